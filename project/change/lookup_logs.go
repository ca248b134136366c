package change

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file hands the log of a lookup join to its successor, which is the lookup of the same topic in the same table in
// the next version of a view (docs/rfc/20270104-lookup-versions.md). A lookup that reads old records is exact if
//
//  1. it has the log of its predecessor, and the table has all versions in that log; or
//  2. it is added to a view over that topic, so that the records meet the table for the first time.
//
// Invariant: a lookup has a log only if that has all records which the views above it have looked up, or if those views
// have an exception for the others. Such an exception outlasts rebuilds, which repeat the wrong versions.

// LookupLogs has the log of each lookup join that keeps one, by the name of its node.
type LookupLogs map[string]plan.LookupLog

// A LoggedLookup asks whether a table has all versions in a log.
type LoggedLookup struct {
	Log, Table string
	Unchanged  bool   // it asks instead whether they all have the current rows, apart from erased ones
	columns    string // with a zero byte between them
}

// Columns returns those that the versions must have.
func (l LoggedLookup) Columns() []string {
	return strings.FieldsFunc(l.columns, func(r rune) bool { return r == 0 })
}

// A lookupProof is what is known about the lookups of an output that reads its inputs again.
type lookupProof struct {
	exact   []*plan.Node         // the joins, and their tables
	earlier []coverage.Exception // of the old rows
}

func lookupsBelow(n *plan.Node) []*plan.Node {
	return slices.DeleteFunc(Only(new(plan.Plan), n).Nodes, func(n *plan.Node) bool { return !isLookup(n) })
}

// sameLookup reports whether two nodes can keep a log, and look the same topic up in the same table.
func sameLookup(a, b *plan.Node) bool {
	x, y := plan.LookedUpTopic(a), plan.LookedUpTopic(b)
	return x != nil && y != nil && optimize.SameInput(x.Op.(plan.Scan), y.Op.(plan.Scan)) &&
		askedBy(a).Table == askedBy(b).Table
}

// tableNodeOf returns the plan.LookupTable of a join, which is the first node of its right input.
func tableNodeOf(join *plan.Node) *plan.Node { return Only(new(plan.Plan), join.Inputs[1]).Nodes[0] }

func askedBy(join *plan.Node) plan.LookupTable { return tableNodeOf(join).Op.(plan.LookupTable) }

// inheritLogs gives the lookups of the view that has just been placed the logs of those in old, which may be nil.
func (p *planner) inheritLogs(o Output, old *Output) {
	i := slices.IndexFunc(p.outputs, func(at placement) bool {
		view, ok := at.op.(plan.Materialize)
		return ok && view.Table == o.Table && !at.retired
	})
	if i < 0 || old == nil {
		return
	}
	at := p.outputs[i]
	now, before, rereads := lookupsBelow(at.input), lookupsBelow(old.Node), p.started[at.name] != ""
	// A lookup without a successor may have read the same rows under another name.
	onlyAdds := !slices.ContainsFunc(before, func(was *plan.Node) bool {
		return !slices.ContainsFunc(now, func(n *plan.Node) bool { return sameLookup(n, was) })
	})
	for _, n := range now {
		scan := plan.LookedUpTopic(n)
		if scan == nil {
			continue
		}
		log, found := p.logAmong(before, n)
		shared, taken := p.LookupLogs[at.nameOf(n)] // by another view with this node
		fits := !taken || shared.Name == log.Name
		switch {
		case !found && onlyAdds && scanAmong(Only(p.previous.Plan, old.Node).Nodes, scan) != nil:
			p.proveLookup(n, rereads)
		case !rereads && fits:
			p.LookupLogs[at.nameOf(n)] = log
		case !rereads:
			p.LookupLogs[at.nameOf(n)] = plan.LookupLog{}
		case log.Name != "" && p.facts.Erases && p.facts.names(p.facts.Personal, askedBy(n).Table):
			// The old versions have the people. The newest stands for them all if only erasures have changed the table.
			unchanged := LoggedLookup{Log: log.Name, Table: askedBy(n).Table, Unchanged: true}
			p.proveLookup(n, p.ask(Question{Kind: WhichVersionIsLost, Lookup: unchanged}).Lost == "")
			p.lookups.earlier = lookupExceptions(p.recordOf(*old))
		case log.Name != "" && fits:
			log.Gaps = !p.hasVersions(log, n)
			p.LookupLogs[at.nameOf(n)] = log
			p.proveLookup(n, !log.Gaps)
			p.lookups.earlier = lookupExceptions(p.recordOf(*old))
		}
	}
}

// logAmong returns the log of the predecessors of a lookup, and whether it has any. The log is zero unless all have it.
func (p *planPair) logAmong(before []*plan.Node, n *plan.Node) (log plan.LookupLog, found bool) {
	for _, was := range before {
		if !sameLookup(n, was) {
			continue
		}
		own := p.previous.LookupLogs[was.Name]
		if found && own.Name != log.Name {
			return plan.LookupLog{}, true
		}
		log, found = own, true
	}
	return log, found
}

func (p *planReport) hasVersions(log plan.LookupLog, join *plan.Node) bool {
	table, columns := askedBy(join), strings.Join(tableNodeOf(join).Names(), "\x00")
	logged := LoggedLookup{Log: log.Name, Table: table.Table, columns: columns}
	lost := p.ask(Question{Kind: WhichVersionIsLost, Lookup: logged}).Lost
	if lost != "" {
		p.note("not all records can meet their first version of %s again: %s", table.Table, lost)
	}
	return lost == ""
}

func (p *planReport) proveLookup(n *plan.Node, holds bool) {
	if holds {
		p.lookups.exact = append(p.lookups.exact, n, tableNodeOf(n))
	}
}

// lookupExceptions returns the exceptions of a record that are due to lookups, for any columns of a new query.
func lookupExceptions(r coverage.Record) (all []coverage.Exception) {
	for _, e := range r.Exceptions {
		if e.Cause == coverage.LookupVersions {
			e.Columns = nil
			all = append(all, e)
		}
	}
	return all
}

// WithNew returns the logs with one for each lookup of a view that can keep a log, and of which they say nothing.
// Lookups in running, which may be nil, have already seen records.
func (logs LookupLogs) WithNew(p *plan.Plan, running map[string]*plan.Node) LookupLogs {
	all := LookupLogs{}
	maps.Copy(all, logs)
	for _, o := range OutputsOf(p) {
		lookups := lookupsBelow(o.Node)
		for _, n := range lookups {
			_, decided := all[n.Name]
			if decided || !o.View || running[n.Name] != nil || plan.LookedUpTopic(n) == nil {
				continue
			}
			// The lookups of a view in one table share a log, so that their successors need not be told apart.
			first := lookups[slices.IndexFunc(lookups, func(other *plan.Node) bool { return sameLookup(n, other) })]
			all[n.Name] = plan.LookupLog{Name: first.Name}
		}
	}
	return all
}

// Within returns the logs of the nodes of a plan, or nil if there are none.
func (logs LookupLogs) Within(p *plan.Plan) (kept LookupLogs) {
	for _, n := range p.Nodes {
		if logs[n.Name].Name == "" || plan.LookedUpTopic(n) == nil {
			continue
		}
		if kept == nil {
			kept = LookupLogs{}
		}
		kept[n.Name] = logs[n.Name]
	}
	return kept
}
