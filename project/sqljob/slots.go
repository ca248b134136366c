package sqljob

import (
	"slices"

	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// slotReaders returns the scans below some nodes that have a replication slot that the user did not name.
func slotReaders(p *plan.Plan, roots ...*plan.Node) (names []string) {
	for _, n := range only(p, roots...).Nodes {
		scan, _ := n.Op.(plan.Scan)
		o := scan.Source.Options
		if scan.Source.Name == postgres.Kind && slices.Concat(o["slot"], o["query"], o["growing"]) == nil &&
			!slices.Contains(o["once"], "true") {
			names = append(names, n.Name)
		}
	}
	return names
}

// release notes the slots of a plan that are not among some needed ones.
func (h *header) release(p *plan.Plan, needed []string) {
	all := slices.Sorted(slices.Values(slices.Concat(h.Released, slotReaders(p, p.Nodes...))))
	h.Released = slices.DeleteFunc(slices.Compact(all), func(name string) bool { return slices.Contains(needed, name) })
}

// releaseSlots asks for consent to drop the slots that the job will not read once its staged outputs are published.
func (p *planner) releaseSlots(logical *plan.Plan) {
	if p.Released = p.previous.Released; p.publish || p.facts.OlderNodes {
		return
	}
	var needed []string
	for _, o := range outputsOf(logical) {
		if !p.retired[p.stored[o.Name]] {
			needed = append(needed, slotReaders(logical, o.Node)...)
		}
	}
	for _, was := range outputsOf(p.previous.plan) {
		i := slices.IndexFunc(p.changes, func(c *model.OutputChange) bool { return c.Name == was.table })
		p.change = p.changes[max(i, 0)]
		for _, name := range slotReaders(p.previous.plan, was.Node) {
			switch table := optimize.BaseName(name); {
			case slices.Contains(needed, name) || slices.Contains(p.Released, name):
			case p.again != nil:
				p.refuse("%s needs all rows of %s again, but its postgres source does not keep its records for a "+
					"second reader: store them in a table first, and read that", was.table, table)
			default:
				p.refuseUnlessForced("the replication slot of the source %q is dropped after the change, so older "+
					"savepoints cannot be restored; an abandoned change drops its own new slot instead", name)
			}
		}
	}
	p.release(p.previous.plan, needed)
}
