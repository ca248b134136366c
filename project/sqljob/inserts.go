package sqljob

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// changeInsert places an INSERT with another query. The rows that it has written cannot be taken back, so it continues
// where the old query is, and may have no state that this lacks.
func (p *planner) changeInsert(o, was output) {
	now, before := only(p.next, o.Node).Nodes, only(p.previous.plan, was.Node).Nodes
	readsOnAnyInput := slices.ContainsFunc(now, func(n *plan.Node) bool { return isScan(n) && p.twinAmong(before, n) != nil })
	if !readsOnAnyInput {
		p.refuseUnlessForced("INSERT INTO %s reads other inputs now, so its positions in the old ones would be dropped", o.table)
		p.start(o, "INSERT INTO "+o.table+" reads other inputs")
		return
	}
	at := placed(o, generationOf(was), false)
	p.outputs = append(p.outputs, at)
	for _, n := range now {
		stored := p.stored[at.nameOf(n)]
		switch {
		case isScan(n) && stored != nil && (p.meanings[stored].Rows != p.meanings[n].Rows || !sameTypes(stored, n) && p.hasViews()):
			p.refusals = append(p.refusals, fmt.Errorf("INSERT INTO %s cannot continue, because the table %s has another source, time column or column type: give that table another name", o.table, n.Name))
		case !isScan(n) && stored == nil && n.State().Keeps != "":
			p.refuseUnlessForced("the changed INSERT INTO %s has the new state %q, which would start empty in the middle of its input; a materialized view would be rebuilt instead", o.table, n.Name)
		}
	}
	for _, n := range before {
		if n.State().Keeps != "" && !slices.ContainsFunc(now, func(kept *plan.Node) bool { return at.nameOf(kept) == n.Name }) {
			p.refuseUnlessForced("the changed INSERT INTO %s no longer has the state %q", o.table, n.Name)
		}
	}
	if o.Mode != plan.Append || was.Mode != plan.Append {
		p.refuseUnlessForced("the changed INSERT INTO %s updates rows, and those of the old query would stay in the table", o.table)
	}
}

// hasViews reports whether the previous plan has a view, which may go on reading a table with its old types.
func (p *planner) hasViews() bool {
	return slices.ContainsFunc(outputsOf(p.previous.plan), func(o output) bool { return o.view })
}

// sameTypes reports whether the columns that two nodes have in common have the same types.
func sameTypes(a, b *plan.Node) bool {
	for _, f := range a.Schema.Fields {
		if i := b.Schema.Index(f.Name); i >= 0 && !b.Schema.Fields[i].Type.Equal(f.Type) {
			return false
		}
	}
	return true
}
