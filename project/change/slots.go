package change

import (
	"slices"

	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// slotReaders returns the scans below some nodes that have a replication slot that the user did not name.
func slotReaders(p *plan.Plan, roots ...*plan.Node) (names []string) {
	for _, n := range Only(p, roots...).Nodes {
		scan, _ := n.Op.(plan.Scan)
		o := scan.Source.Options
		if scan.Source.Name == postgres.Kind && slices.Concat(o["slot"], o["query"], o["growing"]) == nil &&
			!slices.Contains(o["once"], "true") {
			names = append(names, n.Name)
		}
	}
	return names
}

// releasedSlots returns Past.Released once a job has left all slots of a plan but some needed ones.
func releasedSlots(released []string, p *plan.Plan, needed []string) []string {
	all := slices.Sorted(slices.Values(slices.Concat(released, slotReaders(p, p.Nodes...))))
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return slices.Contains(needed, name) })
}

// releaseSlots asks for consent to drop the slots that the job will not read once its staged outputs are published.
func (p *planner) releaseSlots(logical *plan.Plan) {
	if p.facts.CaughtUp {
		return
	}
	var needed []string
	for _, o := range OutputsOf(logical) {
		if !p.retired[p.stored[o.Name]] {
			needed = append(needed, slotReaders(logical, o.Node)...)
		}
	}
	for _, was := range OutputsOf(p.previous.Plan) {
		i := slices.IndexFunc(p.changes, func(c *model.OutputChange) bool { return c.Name == was.Table })
		p.change = p.changes[max(i, 0)]
		for _, name := range slotReaders(p.previous.Plan, was.Node) {
			switch {
			case slices.Contains(needed, name) || slices.Contains(p.Released, name):
			case p.again != nil: // the user has asked for a new snapshot, which has a slot of its own
			default:
				p.refuseUnlessForced("the replication slot of the source %q is dropped after the change, so older "+
					"savepoints cannot be restored; an abandoned change drops its own new slot instead", name)
			}
		}
	}
	p.Released = releasedSlots(p.Released, p.previous.Plan, needed)
}

// NamedSlots returns the tables that some outputs read by key, from a snapshot on, through a slot that the user has
// named. Such a slot has one reader, so a rebuild of those outputs must replace it (Facts.Resnapshot).
func NamedSlots(p *plan.Plan, outputs []string) (tables []string) {
	for _, o := range OutputsOf(p) {
		for _, n := range Only(p, o.Node).Nodes {
			scan, _ := n.Op.(plan.Scan)
			options := scan.Source.Options
			named := scan.Source.Name == postgres.Kind && options["slot"] != nil && !slices.Contains(options["start"], "now")
			if named && slices.Contains(outputs, o.Table) && !NeedsHistory(p, n) {
				tables = append(tables, optimize.BaseName(n.Name))
			}
		}
	}
	return tables
}
