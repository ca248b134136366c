package sqljob

import (
	"slices"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

// begin starts the record of an output. now is nil if it is removed, and was if it is new.
func (p *planner) begin(now, was *output) {
	c := new(model.OutputChange)
	if was != nil {
		c.Name, c.View, c.Before = was.table, was.view, versionOf(*was)
	}
	if now != nil {
		c.Name, c.View, c.After = now.table, now.view, versionOf(*now)
	}
	if now != nil && was != nil {
		if was.table != now.table {
			c.RenamedFrom = was.table
		}
		for i, from := range p.predecessors(*now, *was) {
			c.After.Columns[i].From = from
		}
	}
	p.change, p.changes = c, append(p.changes, c)
}

func versionOf(o output) *model.OutputVersion {
	v := new(model.OutputVersion)
	if view, ok := o.Op.(plan.Materialize); ok {
		v.SQL = view.Definition
	}
	for _, f := range o.Inputs[0].Schema.Fields {
		v.Columns = append(v.Columns, model.OutputColumn{Name: f.Name, Type: f.Type.String()})
	}
	return v
}

// predecessors returns for each column of an output the column of its old version that it succeeds, or "".
func (p *planner) predecessors(now, was output) []string {
	from := now.Inputs[0].Names()
	for i, name := range from {
		if was.Inputs[0].Schema.Index(name) < 0 {
			from[i] = ""
		}
	}
	return from
}

// records returns the records of all outputs, and refuses a way that is worse than the planned one.
func (p *planner) records() (all []model.OutputChange) {
	for _, c := range p.changes {
		c.ReplacesRows = c.ReplacesRows || slices.ContainsFunc(p.outputs, func(at placement) bool {
			view, ok := at.op.(plan.Materialize)
			return ok && view.Staged && view.Table == c.Name
		})
		if planned, ok := p.facts.Planned[c.Name]; ok && c.Way.Worse(planned) {
			p.refuse("the plan for %s was %q, but now it would be %q, because %s: run the command again for a new plan",
				c.Name, planned, c.Way, c.Why)
		}
		all = append(all, *c)
	}
	return all
}
