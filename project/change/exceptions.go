package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file gives each output its coverage. It does not list what can go wrong. It starts from "everything may differ",
// and takes away only what one of these rules proves:
//
//  1. Rows that are computed from inputs without a gap are exact.
//  2. Rows that are kept or derived are as exact as those that they come from, if the inputs are read as before.
//  3. An output that continues has the right rows if both plans choose the same rows and all their state goes on. A
//     column of it is then right if both plans compute it in the same way and its old values are kept.
//
// None holds for a record that passes a lookup again without a log (lookup_logs.go), or for a scan that skips commits
// (skipping.go).
//
// Equal hashes of optimize.Values are the proof of "the same". They may differ for equal queries, which costs an
// exception that was not needed, and never a wrong claim.

// carried says what an output that continues has of the earlier records.
type carried struct {
	rows  bool     // no state has lost them, or gets them twice
	lacks []string // the columns without values from them
}

// except records that the output being placed will differ from its query: in some columns, or without any in its rows.
func (p *planReport) except(cause coverage.Cause, columns []string, format string, args ...any) {
	e := coverage.Exception{Cause: cause, Columns: columns, Reason: fmt.Sprintf(format, args...)}
	p.change.Exceptions = append(p.change.Exceptions, e)
}

// cover sets the coverage of the output that has just been placed. old is the version that it succeeds, or nil. replaces
// says that none of the old rows stay if it is computed again.
func (p *planReport) cover(o Output, old *Output, replaces bool) {
	if p.facts.CaughtUp {
		return
	}
	var r coverage.Record
	var sources []*plan.Node // the old outputs whose rows or state it has
	switch c := p.change; {
	case c.Way == model.WayKeep:
		r, sources = p.recordOf(*old), []*plan.Node{old.Node}
	case c.Way == model.WayContinue && old == nil:
		r = p.exceptGap(o, nil)
	case c.Way == model.WayContinue:
		r, sources = renamed(p.recordOf(*old), c.After.Columns), []*plan.Node{old.Node}
		p.exceptUnproved(o, *old)
		if !slices.ContainsFunc(c.Exceptions, func(e coverage.Exception) bool { return e.Columns == nil }) {
			c.Exceptions = append(c.Exceptions, RejectedBefore(p.previous.Plan, old.Node, o.Node)...)
		}
	case !replaces:
		r = renamed(p.recordOf(*old), c.After.Columns)
		p.except(coverage.Continued, nil, "the rows that its earlier query has written stay")
	case c.Way == model.WayDerive:
		for _, donor := range OutputsOf(p.previous.Plan) {
			own := old != nil && donor.Node == old.Node
			if own && c.DerivedFrom == nil || slices.Contains(c.DerivedFrom, donor.Table) && (own || !donor.Staged) {
				sources = append(sources, donor.Node)
				p.deriveRecord(&r, o, donor)
			}
		}
	default:
		r = p.exceptGap(o, old)
		r.Exceptions = append(r.Exceptions, p.lookups.earlier...)
	}
	p.exceptInputChange(compareInputs(o.Node, sources...))
	if p.looksUpAgain {
		p.change.Exceptions = append(p.change.Exceptions, LookedUpAgain(o.Node, p.lookups.exact...)...)
	}
	p.change.Exceptions = append(p.change.Exceptions, SkippedCommits(o.Node, r)...)
	for _, e := range p.change.Exceptions {
		r.Add(e)
	}
	r.Unknown = cmp.Or(r.Unknown, WhyUnprovable(p.next, o.Node))
	p.change.Coverage = new(r.Coverage())
}

// recordOf returns the coverage of an output of the previous plan.
func (p *planPair) recordOf(was Output) coverage.Record {
	r, ok := p.facts.Coverage[cmp.Or(plan.SwitchOf(was.Node).Sink, was.Name)]
	switch {
	case !ok:
		return coverage.Parse("")
	case isSwitching(was) && r.Next != nil:
		return *r.Next
	}
	return r
}

// WhyUnprovable returns why no rule can show that an output of a plan equals its query, or "".
func WhyUnprovable(p *plan.Plan, output *plan.Node) string {
	expires := func(n *plan.Node) bool { return p.StateOf(n).Expires }
	if p.TTL > 0 && slices.ContainsFunc(Only(p, output).Nodes, expires) {
		return "its state has had a time to live"
	}
	return ""
}

// exceptGap applies rule 1 to an output that takes the place of an old one, which may be nil. It returns the coverage
// without the new exceptions.
func (p *planReport) exceptGap(o Output, old *Output) coverage.Record {
	r := p.replayOf(o)
	record := coverage.Record{Unknown: r.unknown}
	if old != nil && r.gap == "" && r.unread != "" && !r.newUnread { // it lacks what it has lacked before
		isOther := func(e coverage.Exception) bool { return e.Cause != coverage.MissingInput }
		record.Exceptions = slices.DeleteFunc(slices.Clone(p.recordOf(*old).Exceptions), isOther)
	}
	switch {
	case r.snapshot:
		p.except(coverage.CDCHistory, nil, "%s", r.gap)
	case len(record.Exceptions) == 0 && cmp.Or(r.gap, r.unread) != "":
		p.except(coverage.MissingInput, nil, "%s", cmp.Or(r.gap, r.unread))
	}
	return record
}

// exceptInputChange applies the condition of rule 2.
func (p *planReport) exceptInputChange(in inputChange) {
	switch {
	case in.rows != "" && p.change.Way == model.WayKeep:
		p.take(model.WayContinue, in.rows+", and its old rows cannot be computed again")
		fallthrough
	case in.rows != "":
		p.except(coverage.Continued, nil, "%s, and the earlier records were not read again", in.rows)
	case in.start != "":
		p.except(coverage.Continued, nil, "%s, which takes effect only in a rebuild", in.start)
	}
}

// deriveRecord adds the coverage of a donor to that of an output which is derived from it.
func (p *planPair) deriveRecord(r *coverage.Record, o, donor Output) {
	from, n, was := p.recordOf(donor), queryOf(o), queryOf(donor)
	r.Unknown = cmp.Or(r.Unknown, from.Unknown)
	for _, e := range from.Exceptions {
		if e.Columns != nil && p.values[n].Rows == p.values[was].Rows {
			if e.Columns = changedColumns(p.values, n, was, e.Columns); e.Columns == nil {
				continue
			}
		} else {
			e.Columns = nil
		}
		r.Exceptions = append(r.Exceptions, e)
	}
}

// exceptUnproved applies rule 3.
func (p *planReport) exceptUnproved(o, old Output) {
	n, was, k := queryOf(o), queryOf(old), cmp.Or(p.carried, &carried{rows: p.change.Loses == nil})
	sameTarget := o.View || p.targetOf(o).samePlace(p.targetOf(old))
	if p.values[n].Rows != p.values[was].Rows || !k.rows || !sameTarget {
		p.except(coverage.Continued, nil, "%s", p.change.Why)
		return
	}
	var columns []string
	for i, now := range p.change.After.Columns {
		// A table that is no view keeps a renamed column under its old name, and has none of its values under the new one.
		kept := now.From == now.Name || o.View && now.From != ""
		if !kept || slices.Contains(k.lacks, now.Name) || !sameValues(p.values, n, i, was, now.From) {
			columns = append(columns, now.Name)
		}
	}
	if columns != nil {
		p.except(coverage.Continued, columns, "%s", p.change.Why)
	}
}

// RejectedBefore returns the exception of an output that continues, if its old version in a plan may have rejected
// records that the new one accepts: those with a value that did not fit the old type, or at which an expression failed.
func RejectedBefore(previous *plan.Plan, was, now *plan.Node) []coverage.Exception {
	old, next := Only(previous, was).Nodes, Only(previous, now).Nodes
	values := optimize.Values(slices.Concat(old, next))
	for _, n := range old {
		for i, f := range n.Schema.Fields {
			stays := func(m *plan.Node) bool { return slices.Contains(values[m].Columns(), values[n].Columns()[i]) }
			isRead := func(m *plan.Node) bool { return IsScan(n) && IsScan(m) && m.Schema.Index(f.Name) >= 0 }
			op, computes := n.Op.(plan.Project)
			rejects := computes && mayFailOnRows(op.Columns[i].Value) || slices.ContainsFunc(next, isRead)
			if rejects && previous.Errors.Action != plan.Fail && !slices.ContainsFunc(next, stays) {
				why := "records that were rejected for their " + f.Name + " were not read again"
				return []coverage.Exception{{Cause: coverage.Continued, Reason: why}}
			}
		}
	}
	return nil
}

// sameValues reports whether column i of a node is computed like a column of an old node, and has its type.
func sameValues(values map[*plan.Node]optimize.Meaning, n *plan.Node, i int, was *plan.Node, name string) bool {
	k := was.Schema.Index(name)
	return k >= 0 && values[n].Columns()[i] == values[was].Columns()[k] &&
		n.Schema.Fields[i].Type.Equal(was.Schema.Fields[k].Type)
}

// changedColumns returns those of a node that are equal to no column of an old node, or to a doubtful one. Of several
// old columns with the same expression, any may be the one whose values are taken.
func changedColumns(values map[*plan.Node]optimize.Meaning, n, was *plan.Node, doubtful []string) (names []string) {
	for i, name := range n.Names() {
		equals := func(old string) bool { return sameValues(values, n, i, was, old) }
		if !slices.ContainsFunc(was.Names(), equals) || slices.ContainsFunc(doubtful, equals) {
			names = append(names, name)
		}
	}
	return names
}

// renamed returns a record with the successors of the columns that its exceptions name.
func renamed(r coverage.Record, columns []model.OutputColumn) coverage.Record {
	next := coverage.Record{Unknown: r.Unknown}
	for _, e := range r.Exceptions {
		var successors []string
		for _, c := range columns {
			if slices.Contains(e.Columns, c.From) {
				successors = append(successors, c.Name)
			}
		}
		if e.Columns == nil || successors != nil {
			e.Columns = successors
			next.Exceptions = append(next.Exceptions, e)
		}
	}
	return next
}

// Appending returns the exceptions of a flow's sink that keeps its old rows and goes on with another plan. was and now
// are its nodes in both plans. It applies rules 2 and 3.
func Appending(was, now *plan.Node) (all []coverage.Exception) {
	add := func(columns []string, reason string) {
		all = append(all, coverage.Exception{Cause: coverage.Continued, Columns: columns, Reason: reason})
	}
	const stay = ", and the rows that the flow has written stay until weir rebuild"
	n, old := now.Inputs[0], was.Inputs[0]
	values, in := optimize.Values(Only(new(plan.Plan), n, old).Nodes), compareInputs(now, was)
	var columns []string
	for i, name := range n.Names() {
		if !sameValues(values, n, i, old, name) {
			columns = append(columns, name)
		}
	}
	switch {
	case in != inputChange{}:
		add(nil, cmp.Or(in.rows, in.start)+stay)
	case values[n].Rows != values[old].Rows, slices.Contains(columns, plan.Rest):
		add(nil, "its source or its steps have changed"+stay)
	case columns != nil:
		add(columns, "its steps have changed"+stay)
	}
	return all
}
