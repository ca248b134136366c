package project

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/viewdiff"
)

// ChangedViews returns the outputs that the plan changes and those downstream of them, each after its inputs. Those
// that cannot be computed in batch say why.
func (p *Plan) ChangedViews() (all []viewdiff.View) {
	steps := map[*Job]*Step{}
	for _, s := range p.Steps {
		steps[s.job] = s
	}
	changed := map[api.Dataset]bool{} // the datasets whose present rows may change
	isChanged := func(in api.Input) bool { return changed[in.Dataset] }
	for _, j := range p.decided.project.Jobs {
		s := cmp.Or(steps[j], new(Step))
		for _, o := range j.Outputs {
			c := api.OutputChange{Way: api.WayKeep}
			if i := slices.IndexFunc(s.Datasets, func(c api.OutputChange) bool {
				return c.Way != api.WayRemove && j.datasetOf(c) == o.Dataset
			}); i >= 0 {
				c = s.Datasets[i]
			}
			if c.Way == api.WayKeep && (slices.ContainsFunc(o.Inputs, isChanged) || s.awaits && s.Datasets == nil) {
				c.Way = api.WayDerive // it follows the changes of its input, or an earlier apply is still rebuilding it
			}
			changed[o.Dataset] = c.ReplacesRows || c.Way != api.WayKeep && c.Way != api.WayContinue
			v := viewdiff.View{Name: o.Dataset.String(), Definition: j.definitionOf(o.Dataset), Way: c.Way}
			v.Live, v.Tables = cmp.Or(c.RenamedFrom, v.Name), p.decided.tables.alteredTables(j)
			v.FromState, v.FromRows = c.Carries == "state", c.Carries == "rows"
			if !c.View && o.Dataset.Kind != api.TableDataset && c.Name != "" && c.Name != v.Name {
				v.Name = c.Name + " (" + v.Name + ")"
			}
			switch {
			case o.Mode == api.WriteDeadLetters:
				continue
			case s.Refused != "":
				v.Unknown, changed[o.Dataset] = "the step of its job is refused", true
			case !changed[o.Dataset] && (v.Definition == "" || c.Way == api.WayKeep && c.RenamedFrom == ""):
				continue
			case v.Definition == "":
				v.Unknown = "it is not a materialized view, so it records no positions"
			case slices.Contains(p.LeftOut, j.Name):
				v.Unknown = "its job has changes that are not selected"
			case c.Before != nil && c.After != nil:
				v.From = map[string]string{}
				for _, now := range c.After.Columns {
					v.From[now.Name] = now.From
				}
			}
			all = append(all, v)
		}
	}
	return all
}

// alteredTables returns the future columns of those inputs of a job that are no views and that have a step.
func (p *tablePlanner) alteredTables(j *Job) map[string]*column.Schema {
	all := map[string]*column.Schema{}
	for _, d := range inputsOf(j.Outputs) {
		if d.Kind != api.TableDataset || p.pending[d] == nil {
			continue
		}
		if t, _ := (&tableFinder{loader: p.project.loader}).Table(d.Name); t != nil && !t.View { // the job has compiled
			all[d.Name] = t.Schema
		}
	}
	return all
}

// definitionOf returns the script of a view that the job maintains, or "".
func (j *Job) definitionOf(d api.Dataset) string {
	if job, ok := j.Definition.(*sqljob.Job); ok {
		for _, v := range job.Compiled.Views {
			if v.Node != nil && lineage.Table(v.Name) == d {
				return v.Definition
			}
		}
	}
	return ""
}
