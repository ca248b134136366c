package sqljob

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A rebuilt output keeps the scans of its generation in the stored plan. When the job manager has brought two scans of
// a table to the same position, header.Readers gives them one source operator. They then read the same columns.
//
//	stored: a <- t, b@3 <- t@3, Readers {t@3: t}  =>  runs: a <- t, b@3 <- t

// ReaderOf returns the name of the source operator of a scan.
func (j *Job) ReaderOf(scan string) string { return cmp.Or(j.Readers[scan], scan) }

// running returns the plan whose nodes have the names of the job's operators.
func (j *Job) running() *plan.Plan { return cmp.Or(j.merged, j.plan) }

func (j *Job) mergeScans() (*plan.Plan, error) {
	merged := *j.plan
	merged.Nodes = nil
	l := layout{plan: &merged, nodes: map[string]*plan.Node{}}
	for _, n := range j.plan.Nodes {
		var inputs []*plan.Node
		for _, in := range n.Inputs {
			inputs = append(inputs, l.nodes[j.ReaderOf(in.Name)])
		}
		if _, err := l.node(j.ReaderOf(n.Name), n.Op, n, inputs...); err != nil {
			return nil, err
		}
	}
	return &merged, nil
}

// forgetReaders keeps those of the scans of a plan.
func (h *header) forgetReaders(p *plan.Plan) {
	all := h.Readers
	h.Readers = map[string]string{}
	for _, n := range p.Nodes {
		if reader, ok := all[n.Name]; ok {
			h.Readers[n.Name] = reader
		}
	}
}

// shareReaders lets the placed outputs keep the sources that they share. It refuses a scan that now has other rows than
// the others of its source.
func (p *planner) shareReaders() {
	if len(p.Readers) == 0 {
		return
	}
	type scan struct{ name, rows string }
	first := map[string]scan{}
	for i := range p.outputs {
		at := &p.outputs[i]
		at.readers = p.Readers
		for _, n := range scansBelow(at.input, map[*plan.Node]bool{}) {
			now := scan{at.nameOf(n), optimize.Meanings([]*plan.Node{n})[n].Rows}
			if other, ok := first[at.readerOf(n)]; !ok {
				first[at.readerOf(n)] = now
			} else if other.name != now.name && other.rows != now.rows {
				p.refuse("the table %s has another source or time column now, and outputs that share its reader need "+
					"both: give the changed table another name", optimize.BaseName(n.Name))
			}
		}
	}
}

func scansBelow(n *plan.Node, seen map[*plan.Node]bool) (scans []*plan.Node) {
	if seen[n] {
		return nil
	}
	seen[n] = true
	if isScan(n) {
		return []*plan.Node{n}
	}
	for _, in := range n.Inputs {
		scans = append(scans, scansBelow(in, seen)...)
	}
	return scans
}

// Mergeable returns the groups of source operators that read the same rows in the same way, each with its oldest first.
// There are none while outputs are staged.
func (j *Job) Mergeable() (groups [][]dataflow.OperatorID) {
	if slices.ContainsFunc(outputsOf(j.plan), func(o output) bool { return o.staged }) {
		return nil
	}
	scans := slices.DeleteFunc(slices.Clone(j.running().Nodes), func(n *plan.Node) bool { return !isScan(n) })
	slices.SortStableFunc(scans, func(a, b *plan.Node) int {
		return optimize.GenerationOf(a.Name) - optimize.GenerationOf(b.Name)
	})
	for len(scans) > 0 {
		var members, rest []*plan.Node
		var names []dataflow.OperatorID
		for _, n := range scans {
			if slices.ContainsFunc(members, func(member *plan.Node) bool { return !readAlike(member, n) }) {
				rest = append(rest, n)
			} else {
				members, names = append(members, n), append(names, dataflow.OperatorID(n.Name))
			}
		}
		if len(names) > 1 {
			groups = append(groups, names)
		}
		scans = rest
	}
	return groups
}

// readAlike reports whether two scans differ only in the columns that they leave out.
func readAlike(a, b *plan.Node) bool {
	how := func(n *plan.Node) string {
		op := n.Op.(plan.Scan)
		op.Columns, op.Optional, op.Order = nil, nil, nil
		if !strings.Contains(strings.ToLower(plan.Fingerprint(op)), "csv") { // its cells are found by their position
			op.Declared = nil
		}
		return plan.Fingerprint(op)
	}
	return optimize.BaseName(a.Name) == optimize.BaseName(b.Name) && sameTypes(a, b) && how(a) == how(b)
}

// Merged returns the job in which the first source of each group has taken over from the others. It may only continue
// from a checkpoint at which they have the same positions.
func (j *Job) Merged(groups [][]dataflow.OperatorID) (*Job, error) {
	h := j.header
	h.Readers = map[string]string{}
	for _, n := range j.plan.Nodes {
		reader := j.ReaderOf(n.Name)
		for _, group := range groups {
			if slices.Contains(group, dataflow.OperatorID(reader)) {
				reader = string(group[0])
			}
		}
		if reader != n.Name {
			h.Readers[n.Name] = reader
		}
	}
	var outputs []placement
	for _, o := range outputsOf(j.plan) {
		at := placement{name: o.Name, op: o.Op, pos: o.Pos, input: o.Inputs[0], stored: true, readers: h.Readers}
		outputs = append(outputs, at)
	}
	logical, err := layOut(j.plan, j.plan, outputs, nil)
	if err != nil {
		return nil, err
	}
	return store(j.connectors, h, logical, j.target)
}
