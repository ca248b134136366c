package project

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/lineage"
)

// A tablePlanner plans the steps of topics and tables, and knows what the steps so far do to each dataset.
type tablePlanner struct {
	*basis
	replaced map[api.Dataset]bool   // the tables whose rows this plan replaces
	narrowed map[api.Dataset]bool   // the tables that lose a column, or in which one gets another type
	partial  map[api.ColumnRef]bool // the columns that get no values from earlier records
	pending  map[api.Dataset]*Step  // the first step that may create or change each dataset
	// successors has what becomes of the columns of each changed table, as successorsOf returns it.
	successors map[api.Dataset]map[string]string
}

func newTablePlanner(d *basis) *tablePlanner {
	return &tablePlanner{
		basis: d, replaced: map[api.Dataset]bool{}, narrowed: map[api.Dataset]bool{}, partial: map[api.ColumnRef]bool{},
		pending: map[api.Dataset]*Step{}, successors: map[api.Dataset]map[string]string{},
	}
}

// datasetsRequest returns the topics and tables that are declared and selected.
func (p *tablePlanner) datasetsRequest() api.DatasetsRequest {
	r := api.DatasetsRequest{Settings: p.project.Settings}
	for _, t := range p.project.Topics {
		if p.selects(api.TopicResource, t.Dataset.String()) {
			t.Lenient = true
			r.Topics = append(r.Topics, t)
		}
	}
	for _, t := range p.project.Tables {
		if p.project.mirrored[t.Dataset] != nil {
			if exists, _ := ask[bool](p.facts, question{About: aboutLake, Name: t.Dataset.Name}); exists {
				t.Columns, t.PartitionBy = nil, nil // only its database changes them
			}
		}
		if p.selects(api.TableResource, t.Dataset.String()) {
			r.Tables = append(r.Tables, t)
		}
	}
	return r
}

func (p *tablePlanner) planDatasets() error {
	request := p.datasetsRequest()
	if request.Topics == nil && request.Tables == nil || len(p.facts.open) > 0 {
		return nil
	}
	all, err := p.facts.dryRun(request)
	for i, c := range all.Changes {
		s := &Step{Action: Change, Kind: api.ResourceKind(c.Dataset.Kind), Name: c.Dataset.String(), File: config.FileName}
		if table := i - len(request.Topics); table < 0 {
			s.work.Define = &api.DatasetsRequest{Settings: request.Settings, Topics: request.Topics[i : i+1]}
		} else {
			s.work.Define = &api.DatasetsRequest{Tables: request.Tables[table : table+1]}
		}
		if c.Refused != "" && s.Kind == api.TableResource {
			if c, err = p.previewTable(s, request.Tables[i-len(request.Topics)]); err != nil {
				return err
			}
		}
		for _, warning := range c.Warnings {
			p.warn("%s: %s", s.Name, warning)
		}
		switch _, owned := p.owned[key{s.Kind, s.Name}]; {
		case c.Create:
			s.Action = Create
		case c.Alter != nil || c.Refused != "":
		case owned:
			continue
		default:
			s.Action = Adopt
		}
		p.addDataset(s, c)
	}
	return err
}

// previewTable asks how a table gets a definition if its rows may be rewritten, and makes that the request of a step.
func (p *tablePlanner) previewTable(s *Step, t api.TableDefinition) (api.DatasetChange, error) {
	t.Rewrite, t.LoseHistory = true, p.mayLoseHistory(t.Dataset)
	s.table, s.work.Define = &t, &api.DatasetsRequest{Tables: []api.TableDefinition{t}}
	all, err := p.facts.dryRun(*s.work.Define)
	if err != nil {
		return api.DatasetChange{}, err
	}
	return all.Changes[0], nil
}

func (p *tablePlanner) addDataset(s *Step, c api.DatasetChange) {
	s.Details, s.Refused, s.losesHistory = c.Alter, c.Refused, c.LosesHistory
	if c.Loses != "" && c.Dataset.Kind == api.TopicDataset { // a table that loses rows is refused without its name
		s.risks(c.Loses, c.Dataset)
	} else if c.Loses != "" {
		s.Loses = []string{c.Loses}
	}
	if c.ReplacesRows {
		p.replaced[c.Dataset], p.narrowed[c.Dataset] = true, true
		p.successors[c.Dataset] = c.Renamed
	}
	if p.add(s); s.Action != Adopt {
		p.pending[c.Dataset] = s
	}
}

// planSharedTables plans the tables of several writers. That comes before the jobs, so that a rewrite suspends them all.
func (p *tablePlanner) planSharedTables() error {
	writers := map[api.Dataset][]*Job{}
	for _, j := range p.project.Jobs {
		for _, d := range p.inferredTables(j, true) {
			writers[d] = append(writers[d], j)
		}
	}
	for _, d := range slices.SortedFunc(maps.Keys(writers), api.Dataset.Compare) {
		if !slices.ContainsFunc(writers[d], func(j *Job) bool { return p.selects(api.JobResource, j.Name) }) {
			continue
		}
		if err := p.planWrittenTable(d, writers[d]...); err != nil {
			return err
		}
	}
	return nil
}

// planWrittenTables plans the tables that only the job of a step writes.
func (p *tablePlanner) planWrittenTables(s *Step) error {
	for _, d := range p.inferredTables(s.job, false) {
		if err := p.planWrittenTable(d, s.job); err != nil {
			return err
		}
	}
	return nil
}

// inferredTables returns the shared or the other tables of a job that the project has written, and whose columns
// follow their sinks.
func (p *tablePlanner) inferredTables(j *Job, shared bool) (all []api.Dataset) {
	for _, o := range j.Outputs {
		d, declared := o.Dataset, p.project.loader.declared[o.Dataset]
		isPlain := d.Kind == api.TableDataset && isKept(o) && o.Mode != api.WriteView
		follows := declared.schema == nil && !declared.external && p.before.Writers[d.String()] != ""
		if isPlain && follows && declared.shared == shared && !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	return all
}

// planWrittenTable lets a table take the rows of the new versions of its writers.
func (p *tablePlanner) planWrittenTable(d api.Dataset, writers ...*Job) error {
	t, partitionings := api.TableDefinition{Dataset: d, Written: true}, map[string]bool{}
	for _, j := range writers {
		for _, w := range j.writtenTables() {
			if lineage.Table(w.Table) != d {
				continue
			}
			for _, f := range w.Columns {
				t.Columns = append(t.Columns, api.Column{Name: f.Name, Type: f.Type.String()})
			}
			if len(w.PartitionBy) > 0 {
				t.PartitionBy, partitionings[strings.ToLower(strings.Join(w.PartitionBy, ","))] = w.PartitionBy, true
			}
		}
		if j.Definition == nil {
			stored, err := p.facts.table(d)
			if isLost(err) {
				return err
			}
			t.Columns = append(t.Columns, j.goColumns(d, stored.Columns)...)
		}
	}
	if t.Columns == nil {
		return nil
	}
	s := &Step{Action: Change, Kind: api.TableResource, Name: d.String(), File: writers[0].File}
	if len(partitionings) > 1 {
		p.add(s).Refused = "its writers partition it in different ways: give them the same partition_by"
		return nil
	}
	c, err := p.previewTable(s, t)
	if c.Alter != nil { // if the table cannot even be compared, the sink decides
		p.addDataset(s, c)
	}
	return err
}

// goColumns returns the types that a Go job writes to the stored columns of a table. Its pack has an Avro schema, which
// respells some names and lacks some types. So new columns, decimals and nested types are left to the sink.
func (j *Job) goColumns(d api.Dataset, stored []api.Column) (all []api.Column) {
	for _, o := range j.Outputs {
		for _, c := range o.Columns {
			same := func(has api.Column) bool { return strings.EqualFold(has.Name, c.Name) }
			if o.Dataset == d && c.Type != "" && slices.ContainsFunc(stored, same) {
				all = append(all, api.Column{Name: c.Name, Type: c.Type})
			}
		}
	}
	return all
}

// writtenTables returns what the Delta sinks of a flow or an SQL job write.
func (j *Job) writtenTables() (all []driver.Written) {
	for _, op := range j.operators() {
		if w, ok := driver.WrittenBy(&op); ok {
			all = append(all, w)
		}
	}
	return all
}

// checkDeclaredColumns reports the sinks whose rows do not fit the declared columns of their tables.
func (l *loader) checkDeclaredColumns() {
	owns := func(d api.Dataset) bool { return l.declared[d].schema != nil && !l.declared[d].external }
	for _, j := range l.Jobs {
		if !slices.ContainsFunc(j.Outputs, func(o api.Output) bool { return owns(o.Dataset) }) {
			continue
		}
		for _, w := range j.writtenTables() {
			d := lineage.Table(w.Table)
			if !owns(d) {
				continue
			}
			for _, why := range w.Mismatches(l.declared[d].schema) {
				f := j.fault(spellings(d), "the rows do not fit %s as %s declares it: %s", d, config.FileName, why)
				if w.AddsColumns { // the job runs, but its table is then not as declared
					l.Warnings = append(l.Warnings, f)
				} else {
					l.report(f)
				}
			}
		}
	}
}
