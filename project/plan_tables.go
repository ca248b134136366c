package project

import (
	"context"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/lineage"
)

// datasetsRequest returns the topics and tables that are declared and selected, and have no request of their own.
func (p *Plan) datasetsRequest(dry bool) api.DatasetsRequest {
	r := api.DatasetsRequest{Settings: p.project.Settings, DryRun: dry}
	for _, t := range p.project.Topics {
		if p.selects(api.TopicResource, t.Dataset.String()) {
			r.Topics = append(r.Topics, t)
		}
	}
	for _, t := range p.project.withoutMirroredColumns(p.project.Tables) {
		if s := p.pending[t.Dataset]; p.selects(api.TableResource, t.Dataset.String()) && (s == nil || s.table == nil) {
			r.Tables = append(r.Tables, t)
		}
	}
	return r
}

func (p *Plan) planDatasets(ctx context.Context) error {
	request := p.datasetsRequest(true)
	if request.Topics == nil && request.Tables == nil {
		return nil
	}
	all, err := p.cluster.ApplyDatasets(ctx, request)
	for i, c := range all.Changes {
		s := &Step{Action: Change, Kind: api.ResourceKind(c.Dataset.Kind), Name: c.Dataset.String(), File: config.FileName}
		if c.Refused != "" && s.Kind == api.TableResource && !p.older {
			if c, err = p.previewTable(ctx, s, request.Tables[i-len(request.Topics)]); err != nil {
				return err
			}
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
func (p *Plan) previewTable(ctx context.Context, s *Step, t api.TableDefinition) (api.DatasetChange, error) {
	t.Rewrite, t.LoseHistory = true, p.mayLoseHistory(t.Dataset)
	s.table = &t
	all, err := p.cluster.ApplyDatasets(ctx, api.DatasetsRequest{Tables: []api.TableDefinition{t}, DryRun: true})
	if err != nil {
		return api.DatasetChange{}, err
	}
	return all.Changes[0], nil
}

func (p *Plan) mayLoseHistory(d api.Dataset) bool {
	return slices.ContainsFunc(p.project.LoseHistory, func(name string) bool { return lineage.Table(name) == d })
}

func (p *Plan) addDataset(s *Step, c api.DatasetChange) {
	s.Details, s.Refused = c.Alter, c.Refused
	if c.Loses != "" {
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

// planWrittenTables lets the undeclared tables that the project has written take the rows of a job's new version.
func (p *Plan) planWrittenTables(ctx context.Context, job *Step) error {
	if p.older || p.before.Writers == nil {
		return nil
	}
	for _, w := range job.job.writtenTables() {
		t := api.TableDefinition{Dataset: lineage.Table(w.Table), PartitionBy: w.PartitionBy, Written: true}
		declared := p.project.loader.declared[t.Dataset]
		if p.before.Writers[t.Dataset.String()] == "" || declared.schema != nil || declared.shared || declared.external {
			continue
		}
		for _, f := range w.Columns {
			t.Columns = append(t.Columns, api.Column{Name: f.Name, Type: f.Type.String()})
		}
		s := &Step{Action: Change, Kind: api.TableResource, Name: t.Dataset.String(), File: job.File}
		c, err := p.previewTable(ctx, s, t)
		if err != nil {
			return err
		}
		if c.Alter != nil { // if the table cannot even be compared, the sink decides
			p.addDataset(s, c)
		}
	}
	return nil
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
