package project

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/plan"
)

// noteOutputs tells the later steps what a step does to the tables of its job.
func (p *tablePlanner) noteOutputs(s *Step) {
	for _, o := range s.job.Outputs {
		if o.Dataset.Kind == api.TableDataset && s.Action != Adopt && o.Mode != api.WriteDeadLetters {
			p.pending[o.Dataset] = cmp.Or(p.pending[o.Dataset], s)
		}
	}
	for i, c := range s.Datasets {
		if c.After == nil {
			continue
		}
		d := s.job.datasetOf(c)
		p.notePartial(s.job, d, &s.Datasets[i])
		if c.ReplacesRows {
			p.replaced[d] = true
		}
		if c.View && c.Before != nil {
			p.successors[d] = successorsOf(c)
		}
		for _, was := range cmp.Or(c.Before, c.After).Columns {
			stays := func(now api.OutputColumn) bool { return now.Name == was.Name && now.Type == was.Type }
			if !slices.ContainsFunc(c.After.Columns, stays) {
				p.narrowed[d] = true
			}
		}
	}
}

// notePartial notes the columns of an output that are computed from partial ones, and tells the later steps of both.
func (p *tablePlanner) notePartial(j *Job, d api.Dataset, c *api.OutputChange) {
	for _, o := range j.Outputs {
		if o.Dataset != d {
			continue
		}
		for _, column := range o.Columns {
			i := slices.IndexFunc(column.From, func(from api.ColumnRef) bool { return p.partial[from] })
			if i >= 0 && !slices.Contains(c.Partial, column.Name) {
				c.Partial = append(c.Partial, column.Name)
				c.Notes = append(c.Notes, fmt.Sprintf("the column %s is partial, because %s of %s has no values "+
					"from the earlier records", column.Name, column.From[i].Column, column.From[i].Dataset))
			}
		}
	}
	for _, name := range c.Partial {
		p.partial[api.ColumnRef{Dataset: d, Column: name}] = true
	}
}

// datasetOf returns the dataset that a record is about. That of an INSERT has the name of a table in its file.
func (j *Job) datasetOf(c api.OutputChange) api.Dataset {
	if !c.View {
		if written := j.endpoints()[dataflow.OperatorID(c.Name)]; len(written) > 0 {
			return written[0]
		}
	}
	return lineage.Parse(c.Name)
}

// endpoints returns the datasets of each source and sink of an SQL job, or nil for another kind.
func (j *Job) endpoints() (all map[dataflow.OperatorID][]api.Dataset) {
	if job := sqlOf(j); job != nil {
		all, _ = lineage.OfEndpoints(job.Compiled.Plan, job.Connectors()) // it has been compiled
	}
	return all
}

// describeOutputs makes the records of a job for which the cluster has none. The outputs that it had take one way.
func (p *jobPlanner) describeOutputs(s *Step, way api.Way, why string) {
	was, owned := p.owned[key{s.Kind, s.Name}]
	s.Datasets = nil
	for _, o := range s.job.Outputs {
		if o.Mode == api.WriteDeadLetters {
			continue
		}
		c := api.OutputChange{Name: o.Dataset.String(), View: o.Mode == api.WriteView, Way: way, Why: why}
		c.After = versionOf(o, sqlOf(s.job))
		i := slices.IndexFunc(was.Outputs, func(old api.Output) bool { return old.Dataset == o.Dataset })
		switch {
		case i >= 0 && way != api.WayCreate:
			c.Before = versionOf(was.Outputs[i], cmp.Or(p.deployed[s.Name], sqlOf(s.job)))
			succeedColumns(&c, o.Dataset.Kind == api.TableDataset && p.project.loader.declared[o.Dataset].schema == nil)
		case way == api.WayRebuild && owned && p.before.Writers[c.Name] == "":
			c.Way, c.Why = api.WayCreate, "it is new"
		case way == api.WayContinue && owned && i < 0:
			c.Why = "it is new, and the job continues at its position, so it gets only later rows"
		}
		for _, in := range o.Inputs {
			if way != api.WayContinue {
				c.Reads = append(c.Reads, api.InputRead{Input: in.Dataset.String()})
			}
		}
		s.Datasets = append(s.Datasets, c)
	}
	s.Datasets = append(s.Datasets, removedOutputs(was.Outputs, s.job.Outputs)...)
}

// sqlOf returns the SQL job, or nil for another kind.
func sqlOf(j *Job) *sqljob.Job {
	job, _ := j.Definition.(*sqljob.Job)
	return job
}

// succeedColumns matches the columns of a record by name. grows says that the table never loses one.
func succeedColumns(c *api.OutputChange, grows bool) {
	for _, was := range c.Before.Columns {
		if i := slices.IndexFunc(c.After.Columns, func(now api.OutputColumn) bool { return now.Name == was.Name }); i >= 0 {
			c.After.Columns[i].From = was.Name
		} else if grows && c.Way == api.WayContinue {
			c.Notes = append(c.Notes, fmt.Sprintf("the table keeps the column %s, which is null in new rows", was.Name))
		}
	}
	for _, now := range c.After.Columns {
		if now.From == "" && grows && c.Way == api.WayContinue {
			c.Partial = append(c.Partial, now.Name)
			c.Notes = append(c.Notes, fmt.Sprintf("old rows get no value of %s until weir rebuild %s", now.Name, c.Name))
		}
	}
}

// removedOutputs returns a record for each output that a job no longer has.
func removedOutputs(before, now []api.Output) (all []api.OutputChange) {
	for _, o := range before {
		stays := slices.ContainsFunc(now, func(other api.Output) bool { return other.Dataset == o.Dataset })
		if !stays && o.Mode != api.WriteDeadLetters {
			all = append(all, api.OutputChange{
				Name: o.Dataset.String(), View: o.Mode == api.WriteView, Before: versionOf(o, nil),
				Way: api.WayRemove, Why: "the job no longer writes it",
			})
		}
	}
	return all
}

// versionOf returns the columns of an output, and its query if it is a view of a job, which may be nil.
func versionOf(o api.Output, job *sqljob.Job) *api.OutputVersion {
	v := new(api.OutputVersion)
	for _, c := range o.Columns {
		v.Columns = append(v.Columns, api.OutputColumn{Name: c.Name, Type: c.Type})
	}
	if job == nil {
		return v
	}
	stored, _ := job.Plan(nil) // that of an SQL job cannot fail
	for _, n := range stored.Nodes {
		if view, ok := n.Op.(plan.Materialize); ok && lineage.Table(view.Table) == o.Dataset {
			v.SQL = view.Definition
		}
	}
	return v
}
