package sqljob

import (
	"cmp"

	"github.com/weirstream/weir/internal/model"
)

// succeeds reports whether an output of the new plan is a version of one of the previous plan.
func (p *planner) succeeds(o, was output) bool {
	return was.view == o.view && was.table == cmp.Or(p.facts.Renames[o.table], o.table)
}

// remove decides about a visible output of the previous plan that has no successor.
func (p *planner) remove(was output) {
	p.begin(nil, &was)
	p.take(model.WayRemove, "the job no longer writes it")
	p.refuseUnlessForced("the job no longer writes %s, so its state would be dropped", was.table)
}
