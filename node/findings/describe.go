package findings

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/health"
	"github.com/weirstream/weir/project/lineage"
)

// This file puts signals into words. Figures are only in the cause of a finding, which viewers do not get.

// A wording has the texts of a kind. Their arguments are the dataset, the name, and the present and the usual figure.
type wording struct{ summary, figures, cause string }

var wordings = map[health.Kind]wording{
	health.FieldVanished: {"the field %[2]s has vanished from %[1]s", "%[3]s of the records lack %[2]s (usually %[4]s)",
		"its producer has dropped the field"},
	health.FieldAppeared: {"a new field %[2]s has appeared in %[1]s", "%[3]s of the records have %[2]s (usually %[4]s)",
		"its producer has added the field"},
	health.PartitionSilent: {"partition %[2]s of %[1]s is silent while the others get records",
		"partition %[2]s got none of the last %[3]s records (usually %[4]s)",
		"one of its producers has stopped, or their keys have changed"},
	health.Nulls: {"the nulls in the column %[2]s of %[1]s have jumped",
		"%[1]s.%[2]s is null in %[3]s of the rows written since (usually %[4]s)",
		"its input has nulls, or a cast or a join gives no value"},
	health.Expectation: {"many rows of %[1]s violate the expectation %[2]s", "%[3]s of the rows violate %[2]s (usually %[4]s)",
		"the values of its input have changed"},
	health.DeadRecords: {"many more records of %[1]s are rejected", "%[3]s of the records of %[1]s are rejected (usually %[4]s)",
		"the form or the values of the records have changed"},
	health.RescuedRecords: {"many more records of %[1]s have rescued values",
		"%[3]s of the records of %[1]s have rescued values (usually %[4]s)", "a field is new or has another type"},
	health.LateRecords: {"many more rows come too late for %[1]s", "%[3]s of the rows for %[1]s are late (usually %[4]s)",
		"a producer is delayed, or its clock is wrong"},
	health.Volume: {"the volume of %[1]s is far from that of other days", "%[1]s gets %[3]s rows an hour (usually %[4]s)",
		"a producer has stopped, or sends records again"},
}

const (
	applyWithin      = 15 * time.Minute // after an apply, a finding is blamed on it
	firstApplyWithin = 5 * time.Second  // after the first rows of a job, the apply that created it may still end
)

func idOf(root health.Signal) string {
	_, name := root.Check.Split()
	return strings.TrimSuffix(root.Dataset+"/"+name, "/")
}

// merged returns the open signals of a project, grouped by their causes. s.mu is held.
func (s *Service) merged(p *api.Project) [][]health.Signal {
	var all []health.Signal
	for _, name := range jobsOf(p) {
		j := s.jobs[name]
		if j == nil || s.graph == nil {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(j.Watches)) {
			for _, signal := range j.Watches[id].Signals() {
				signal.Job, signal.Dataset = name, id
				switch kind, name := signal.Check.Split(); kind {
				case health.Nulls, health.FieldVanished, health.FieldAppeared:
					signal.Columns = []string{name}
				case health.Expectation:
					signal.Columns = j.expectation(id, name).Columns
				}
				all = append(all, signal)
			}
		}
	}
	return health.Merge(all, func(c health.Column) (upstream []health.Column) {
		for _, e := range s.graph.Walk([]api.ColumnRef{{Dataset: s.dataset(c.Dataset), Column: c.Name}}, lineage.Up) {
			upstream = append(upstream, health.Column{Dataset: e.From.Dataset.String(), Name: e.From.Column})
		}
		return upstream
	})
}

// dataset returns the dataset with an id. s.mu is held.
func (s *Service) dataset(id string) api.Dataset {
	d, err := s.graph.Resolve(id)
	if err != nil { // the project has changed since
		return lineage.Parse(id)
	}
	return d
}

// Findings is the status.FindingSource of the rules.
func (s *Service) Findings(p *api.Project) (all []api.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, signals := range s.merged(p) {
		all = append(all, s.describe(signals))
	}
	return all
}

func (s *Service) describe(signals []health.Signal) api.Problem {
	root := signals[0]
	kind, name := root.Check.Split()
	p := api.Problem{ID: idOf(root), Kind: api.ProblemKind(kind), Job: root.Job, Since: root.Since, Acceptable: true}
	p.Summary, p.Help = fill(wordings[kind].summary, root), s.help(root)
	if len(root.Columns) == 1 {
		p.Column = root.Columns[0]
	}
	cause, figures := wordings[kind].cause, []string(nil)
	var reaches []api.ColumnRef
	for _, signal := range signals {
		effect, other := signal.Check.Split()
		d := s.dataset(signal.Dataset)
		if kind == health.FieldVanished && effect == health.FieldAppeared {
			cause = fmt.Sprintf("its producer has renamed %s to %s", shown(name), shown(other))
		}
		if text := fill(wordings[effect].figures, signal); !slices.Contains(figures, text) {
			figures = append(figures, text)
		}
		if !slices.Contains(p.Datasets, d) {
			p.Datasets = append(p.Datasets, d)
		}
		if p.SampleQuery == "" {
			p.SampleQuery = s.sampleQuery(signal)
		}
		// Rows that are missing or dropped affect all columns.
		ref := api.ColumnRef{Dataset: d}
		if len(signal.Columns) == 1 && (effect != health.Expectation || s.jobs[signal.Job].expectation(signal.Dataset, other).Keeps) {
			ref.Column = signal.Columns[0]
		}
		reaches = append(reaches, ref)
	}
	p.Downstream = []api.Dataset{}
	for _, e := range s.graph.Walk(reaches, lineage.Down) {
		if d := e.To.Dataset; e.Output.Mode != api.WriteDeadLetters && !slices.Contains(slices.Concat(p.Datasets, p.Downstream), d) {
			p.Downstream = append(p.Downstream, d)
		}
	}
	if root.FromStart {
		cause = "the expectation does not fit its input, since it fails from the start"
	} else if a, ok := s.jobs[root.Job].applyBefore(root.Since); ok {
		cause = fmt.Sprintf("revision %d, which was applied at %s; otherwise %s", a.Revision, a.At.UTC().Format(time.RFC3339), cause)
	}
	const mostFigures = 6
	if len(figures) > mostFigures {
		figures = append(figures[:mostFigures], fmt.Sprint("and ", len(figures)-mostFigures, " more"))
	}
	p.Cause = strings.Join(figures, "; ") + ". Likely cause: " + cause
	return p
}

// applyBefore returns the apply that may have caused what began at a time. The one that created the job changed no data.
func (j *job) applyBefore(since time.Time) (apply, bool) {
	for _, a := range slices.Backward(j.Applies) {
		// An apply changes jobs before its last record is written.
		if gap := since.Sub(a.At); gap > -time.Minute && gap < applyWithin && a.At.After(j.Began.Add(firstApplyWithin)) {
			return a, true
		}
	}
	return apply{}, false
}

func fill(text string, s health.Signal) string {
	kind, name := s.Check.Split()
	now, usual := fmt.Sprintf("%.0f%%", 100*s.Now), fmt.Sprintf("%.0f%%", 100*s.Usual)
	if kind == health.Volume || kind == health.PartitionSilent {
		now = fmt.Sprintf("%.0f", s.Now)
	}
	if kind == health.Volume {
		usual = fmt.Sprintf("%.0f", s.Usual)
	}
	if s.FromStart {
		text, _, _ = strings.Cut(text, " (usually")
	}
	return fmt.Sprintf(text, s.Dataset, shown(name), now, usual)
}

var plainName = regexp.MustCompile(`^[\pL\pN_.-]+$`)

// shown quotes a name unless it is plain. That of a field is whatever a producer has written.
func shown(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

// help returns the command that shows most about a signal.
func (s *Service) help(root health.Signal) string {
	kind, name := root.Check.Split()
	d := s.dataset(root.Dataset)
	hasQueue := slices.ContainsFunc(s.jobs[root.Job].outputs(), func(o api.Output) bool { return o.Mode == api.WriteDeadLetters })
	switch rejects := kind == health.DeadRecords || kind == health.LateRecords; {
	case rejects && hasQueue:
		return "errors list " + root.Job
	case rejects:
		return "log " + root.Job
	case d.Kind == api.TopicDataset && d.Connection == "" && kind == health.PartitionSilent: // its last records
		from := root.Since.Add(-2 * root.Gap).UTC().Format(time.RFC3339)
		return fmt.Sprintf("topic read %s --long --partition %s --from %s -n 10", d.Name, name, from)
	case d.Kind == api.TopicDataset && d.Connection == "":
		return fmt.Sprintf("topic read %s --long --from %s -n 10", d.Name, root.Since.UTC().Format(time.RFC3339))
	case len(root.Columns) == 1 && d.Kind == api.TableDataset && plainName.MatchString(root.Columns[0]):
		return "lineage " + root.Dataset + "." + root.Columns[0]
	}
	return "why " + root.Job
}

func (j *job) outputs() []api.Output {
	if j.outline == nil {
		return nil
	}
	return j.outline.Outputs
}

// NullsQueryEnd ends a query for samples that has nothing but the names of a table and a column.
const NullsQueryEnd = " IS NULL LIMIT 10"

// sampleQuery returns a query for rows that show a signal, or "" if no table of the lake has them.
func (s *Service) sampleQuery(signal health.Signal) string {
	kind, name := signal.Check.Split()
	d, e := s.dataset(signal.Dataset), s.jobs[signal.Job].expectation(signal.Dataset, name)
	database, table, inLake := tablename.Split(d.Name)
	var where string
	switch {
	case d.Kind != api.TableDataset || !inLake:
		return ""
	case kind == health.Nulls:
		where = syntax.QuoteName(name, syntax.Spark) + NullsQueryEnd
	case kind == health.Expectation && e.Keeps:
		where = "NOT coalesce(" + e.Condition + ", false) LIMIT 10"
	default:
		return ""
	}
	return fmt.Sprintf("SELECT * FROM %s.%s WHERE %s",
		syntax.QuoteName(database, syntax.Spark), syntax.QuoteName(table, syntax.Spark), where)
}

// Unchecked returns the rules that are not applied to a dataset, each with the reason.
func (s *Service) Unchecked(d api.Dataset) (all []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.watchOf(d)
	if w == nil {
		return []string{"the data, because no job has counted its rows yet"}
	}
	add := func(is bool, format string, args ...any) {
		if is {
			all = append(all, fmt.Sprintf(format, args...))
		}
	}
	shares, volume := w.Learning()
	written := slices.ContainsFunc(s.graph.Writers(d), func(w lineage.Writer) bool { return w.Resource.Kind == api.JobResource })
	add(shares, "jumps, until %d checkpoints have had rows", health.BaselineWindows)
	add(volume, "the volume, until this hour has been counted a week before")
	add(w.Count(health.Nulls) == 0 && (written || d.Kind == api.TableDataset),
		"nulls, which Go jobs and tasks do not count")
	add(w.Count(health.FieldAppeared) == 0 && !written && d.Kind != api.TableDataset,
		"fields, which are counted only in JSON and Avro records that SQL jobs and flows read")
	add(w.Count(health.FieldAppeared) >= health.MaxFields, "new fields, because there are %d already", health.MaxFields)
	add(len(w.Partitions) == 0 && !written && (d.Kind == api.TopicDataset || d.Kind == lineage.PatternDataset),
		"partitions, which are not counted for a pattern of topics")
	return all
}
