// Package erase plans the erasure of people from a project, and drives its steps. Design:
// docs/rfc/20270102-erasure.md.
//
// Concurrency: one goroutine drives an erasure. Of two leaders, the one that saves its record second stops.
// Durability: the record is saved before and after each step, and every step can be repeated.
//
// # When a view is rebuilt
//
// The people are deleted from a job's state, views and keyed sinks if it reads a table's changes, or groups, joins or
// partitions by the identity. Other views that hold their rows are rebuilt, and so are the views that read their
// appends. That is left out if it would lose history, read a source without that filter, or stop any other reader of
// appends. An aggregate of append-only input that is not rebuilt stays if it has no identity column. So do rows that
// were appended to a sink under another key. Both are reported.
//
// A view is not rebuilt either if the rows of other people could change: if it uses the clock, random values or a state
// TTL, if its older rows differ from its query, or if a lookup cannot give each record its first answer. An erasure
// deletes the old versions of a table with people, so a later rebuild of a lookup in it has limited coverage. A rebuild
// does not know which records were late the first time.
//
// # Masks
//
// A row is deleted if any of its columns names the person. So the plan warns if a dataset has two, such as a customer
// and the referrer. A column under mask is set to null instead, in tables, views, dead letters in tables, archives and
// the records that sources read again, and the row stays. A view that computes something from the column, or keeps it
// in state, is rebuilt.
package erase

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/identity"
)

// The datasets of the steps that purge texts outside the lineage.
const (
	QueryHistory = "history:statements"
	JobLogs      = "history:logs"
)

const noTable = "there was no Delta table of this name"

// Facts are what a plan needs to know of a cluster. No method changes anything.
type Facts interface {
	// Trace says how people reach the outputs of a job. changed are the tables whose rows the erasure deletes.
	Trace(ctx context.Context, job string, known []api.IdentityColumn, changed []string) (identity.Reach, error)
	// Schema returns that of a Delta table, or nil if there is no such table. A retired view counts as a table.
	Schema(ctx context.Context, table string) (_ *column.Schema, isView bool, _ error)
	// CheckRebuild returns why some views cannot be rebuilt without harm, if the later jobs are rebuilt afterwards.
	CheckRebuild(ctx context.Context, job string, views, later []string) error
	// Dropped returns the folders in the lake's trash, by the names that their tables had.
	Dropped(context.Context) (map[string][]string, error)
}

// A place is what the plan knows of a dataset.
type place struct {
	visited bool
	writers []int            // the steps after which nothing writes the people to it
	way     model.ErasureWay // that its writers ask for; "" if the people do not reach it
	reads   []string         // of a dead-letter queue: the inputs of its jobs
	handled bool             // its writer has steps for it, or has reported it
	missed  bool             // the people may stay in it, and so in what is computed from it
	last    []int            // the steps that its readers wait for
}

// A planner walks the lineage depth first, so that a dataset comes after all its writers.
type planner struct {
	api.Erasure
	ctx    context.Context
	facts  Facts
	record *api.Project
	graph  *lineage.Graph
	places map[string]*place
	jobs   map[string]bool // false while the job's inputs are visited
	cycles []string        // the datasets that were needed before they were planned
	path   []string
	err    error
}

// Plan returns the steps that erase values of some identities. outside are the cluster's other jobs and DAGs.
func Plan(
	ctx context.Context, f Facts, project *api.Project, outside []api.Resource, identities []string,
) (api.Erasure, error) {
	p := &planner{ctx: ctx, facts: f, record: project, graph: lineage.NewGraph(project.Resources)}
	p.Project, p.places, p.jobs = project.Name, map[string]*place{}, map[string]bool{}
	datasets := slices.Clone(p.graph.Datasets())
	for _, c := range project.Identities {
		if slices.Contains(identities, c.Identity) {
			p.addColumns(c)
			datasets = append(datasets, lineage.Parse(c.Dataset))
		}
	}
	declared := slices.Clone(p.Columns)
	for _, d := range datasets {
		p.visit(d)
	}
	for _, name := range slices.Sorted(maps.Keys(p.places)) { // outputs that the record does not name
		p.visit(lineage.Parse(name))
	}
	outside = slices.DeleteFunc(slices.Clone(outside), func(r api.Resource) bool {
		return api.IsReplay(dataflow.Pipeline(r.Name)) // it is erased with the job whose dead letters it has replayed
	})
	p.planPurges(lineage.NewGraph(outside))
	p.warnOfSecondParties(declared)
	p.reportRest(project, declared, lineage.NewGraph(outside))
	return p.Erasure, p.err
}

// Covers reports whether an erasure has all the columns and places of a later plan.
func Covers(e, later *api.Erasure) bool {
	named := map[string]bool{}
	for _, s := range e.Steps {
		named[s.Dataset], named[s.Job] = true, true
	}
	for _, u := range e.Unreached {
		named[u.Name] = named[u.Name] || u.Kind != linkedKind
	}
	isNew := func(u api.Unreached) bool { return !named[u.Name] && u.Kind != linkedKind } // no copy reaches a linked one
	return !slices.ContainsFunc(later.Columns, func(c api.IdentityColumn) bool { return !slices.Contains(e.Columns, c) }) &&
		!slices.ContainsFunc(later.Steps, func(s api.ErasureStep) bool { return !named[s.Dataset] || !named[s.Job] }) &&
		!slices.ContainsFunc(later.Unreached, isNew)
}

func (p *planner) place(name string) *place {
	if p.places[name] == nil {
		p.places[name] = new(place)
	}
	return p.places[name]
}

// add appends a step, and returns it as a list to wait for.
func (p *planner) add(s api.ErasureStep, after ...[]int) []int {
	s.After = slices.Compact(slices.Sorted(slices.Values(slices.Concat(after...))))
	p.Steps = append(p.Steps, s)
	return []int{len(p.Steps) - 1}
}

func (p *planner) addColumns(columns ...api.IdentityColumn) {
	for _, c := range columns {
		if !slices.Contains(p.Columns, c) {
			p.Columns = append(p.Columns, c)
		}
	}
}

func (p *planner) columnsOf(name string) []api.IdentityColumn {
	return slices.DeleteFunc(slices.Clone(p.Columns), func(c api.IdentityColumn) bool { return c.Dataset != name })
}

// personal reports whether the erasure removes rows of a dataset, or keeps them from being read.
func (p *planner) personal(name string) bool {
	return len(p.columnsOf(name)) > 0 || slices.Contains(p.Changed(), name)
}

// miss reports a dataset in which the people may stay.
func (p *planner) miss(name, reason, cure string) {
	p.place(name).missed = true
	p.Report(api.Unreached{Kind: lineage.Parse(name).Kind, Name: name, Reason: reason, Cure: cure})
}

// leaveView reports a view whose rows stay. Its readers must keep their state, because it may retract those rows.
func (p *planner) leaveView(name, reason, cure string) {
	p.miss(name, reason, cure)
	p.Columns = slices.DeleteFunc(p.Columns, func(c api.IdentityColumn) bool { return c.Dataset == name })
}

func (p *planner) visit(d api.Dataset) {
	name, at := d.String(), p.place(d.String())
	unfinished := func(w lineage.Writer) bool {
		done, begun := p.jobs[w.Resource.Name]
		return w.Resource.Kind == api.JobResource && begun && !done
	}
	if slices.Contains(p.path, name) || slices.ContainsFunc(p.graph.Writers(d), unfinished) {
		p.cycles = append(p.cycles, name)
		return
	}
	if at.visited || p.err != nil {
		return
	}
	at.visited, p.path = true, append(p.path, name)
	for _, w := range p.graph.Writers(d) {
		if w.Resource.Kind != api.JobResource {
			p.visitTask(w)
		} else if !p.jobs[w.Resource.Name] {
			p.visitJob(w.Resource)
		}
	}
	p.path = p.path[:len(p.path)-1]
	switch {
	case at.way == model.ByLetters:
		p.planLetters(d)
	case at.way == "" && !p.personal(name):
	case d.Kind != api.TableDataset:
		p.planSource(d)
	case !at.handled:
		p.planTable(d)
	}
}

func (p *planner) planTable(d api.Dataset) {
	name, at := d.String(), p.place(d.String())
	schema, isView, err := p.facts.Schema(p.ctx, name)
	p.err = cmp.Or(p.err, err)
	byJob := func(w lineage.Writer) bool { return w.Resource.Kind == api.JobResource }
	switch {
	case isView && slices.ContainsFunc(p.graph.Writers(d), byJob):
		p.leaveView(name, "no input of this view has the identity", "declare the column that it comes from")
		return
	case isView && p.graph.Writers(d) == nil:
		p.miss(name, "it is a view of a job outside the project", "erase the people there, and then here again")
		return
	case schema == nil:
		p.Report(api.Unreached{Kind: d.Kind, Name: name, Reason: noTable})
	}
	for _, c := range p.columnsOf(name) {
		if schema == nil || !c.Mask {
			continue
		}
		if f, found := erasure.FieldAt(schema.Fields, c.Column); found && !f.Nullable {
			p.miss(name, "its column "+c.Column+" cannot be masked, because it is NOT NULL", "allow nulls, and erase again")
			p.Columns = slices.DeleteFunc(p.Columns, func(k api.IdentityColumn) bool { return k == c })
			at.way = cmp.Or(at.way, model.OnlyPurged)
		}
	}
	s := api.ErasureStep{Action: model.EraseRows, Dataset: name, Way: at.way}
	if len(p.columnsOf(name)) > 0 {
		s.Way = model.ByIdentity
	}
	at.last = p.add(s, at.writers)
}

// planSource plans a dataset outside the lake.
func (p *planner) planSource(d api.Dataset) {
	name, at := d.String(), p.place(d.String())
	at.last = at.writers
	users := p.graph.Readers(d)
	if d.Kind == api.TopicDataset {
		users = slices.Concat(users, p.graph.Writers(d))
	}
	i := slices.IndexFunc(users, func(w lineage.Writer) bool { return w.Resource.Kind == api.JobResource })
	u := api.Unreached{Kind: d.Kind, Name: name, Cure: "delete the records there, or let them expire"}
	if d.Kind == api.TopicDataset && at.way != model.Anonymous && (i < 0 || !p.personal(name)) && p.hasArchive(d) {
		p.Report(api.Unreached{Kind: "archive", Name: archive.Path(d.Name),
			Reason: fmt.Sprintf("it keeps the records of %s after the topic has deleted them", d),
			Cure:   "give the archive a retention, or delete its folder and do without replays of older records"})
	}
	switch hasCut := d.Kind == api.TopicDataset || d.Kind == lineage.FilesDataset; {
	case hasCut && i >= 0 && p.personal(name):
		at.last = p.add(api.ErasureStep{Action: model.EraseFilter, Dataset: name, Job: users[i].Resource.Name}, at.writers)
		u.Reason = "it keeps the records, which jobs no longer read"
		if d.Kind == lineage.FilesDataset {
			u.Reason += " by this path, until a file is modified"
		}
	case at.missed || at.way == model.Anonymous:
		return
	case at.handled || at.way == model.ByRetractions:
		u.Reason, u.Cure = "it gets deletes, but may keep earlier values", "purge its history"
	default:
		u.Reason = "it keeps the records, and what it sends again counts as new"
	}
	p.Report(u)
}

func (p *planner) planLetters(d api.Dataset) {
	name, at := d.String(), p.place(d.String())
	s := api.ErasureStep{Action: model.EraseTexts, Dataset: name, Way: model.ByLetters, Reads: at.reads}
	switch d.Kind {
	case api.TableDataset:
		s.Action = model.EraseRows
	case lineage.FilesDataset:
		s.Job = p.Steps[at.writers[0]].Job
	default:
		p.miss(name, "it keeps its dead letters", "delete the records there, or let them expire")
		if d.Kind != api.TopicDataset {
			return
		}
		s.Action, s.Job = model.EraseFilter, p.Steps[at.writers[0]].Job
	}
	at.last, at.missed = p.add(s, at.writers), true // its readers have no column to go by
}

func (p *planner) hasArchive(d api.Dataset) bool {
	if d.Kind != api.TopicDataset {
		return false
	}
	schema, _, err := p.facts.Schema(p.ctx, archive.Path(d.Name))
	p.err = cmp.Or(p.err, err)
	return schema != nil
}

// planPurges adds the steps that delete what the walk has superseded.
func (p *planner) planPurges(outside *lineage.Graph) {
	walk, readers := p.Steps, map[string][]int{}
	for i, s := range walk {
		if s.Action == model.EraseState {
			p.add(api.ErasureStep{Action: model.EraseCheckpoints, Job: s.Job}, []int{i})
			for _, name := range s.Reads {
				readers[name] = append(readers[name], i)
			}
		}
	}
	for i, s := range walk {
		if s.Action != model.EraseRows {
			continue
		}
		history, d := api.ErasureStep{Action: model.EraseHistory, Dataset: s.Dataset}, lineage.Parse(s.Dataset)
		writers := p.graph.Writers(d) // The erasure cannot wait for a script, as it does for a task.
		uncontrolled := writers == nil || outside.Writers(d) != nil || slices.ContainsFunc(writers, isScript)
		if s.Job == "" && s.Way != model.BySamples && uncontrolled {
			history.Way = model.SparingOrphans
			p.Report(api.Unreached{Kind: "writers", Name: s.Dataset, Cure: "erase the people there too, and run VACUUM",
				Reason: "writers outside the project may add the people again, and their uncommitted files stay"})
		}
		p.add(history, []int{i}, readers[s.Dataset])
	}
	for i, s := range walk {
		if topic := lineage.Parse(s.Dataset); s.Action == model.EraseFilter && p.hasArchive(topic) {
			folder := archive.Path(topic.Name)
			records := api.ErasureStep{Action: model.EraseArchive, Dataset: folder, Way: s.Way, Reads: []string{s.Dataset}}
			p.add(api.ErasureStep{Action: model.EraseHistory, Dataset: folder}, p.add(records, []int{i}))
		}
	}
	p.planTrash()
	p.add(api.ErasureStep{Action: model.EraseTexts, Dataset: QueryHistory})
	p.add(api.ErasureStep{Action: model.EraseTexts, Dataset: JobLogs})
}
