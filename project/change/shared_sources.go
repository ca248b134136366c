package change

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A rebuilt output keeps the scans of its generation in the stored plan. When the job manager has brought two scans of
// a table to the same position, Past.Readers gives them one source operator. They then read the same columns.
//
//	stored: a <- t, b@3 <- t@3, Readers {t@3: t}  =>  runs: a <- t, b@3 <- t

// MergeScans returns a plan with one node for the scans that share a source.
func MergeScans(p *plan.Plan, readers map[string]string) (*plan.Plan, error) {
	merged := *p
	merged.Nodes = nil
	l := layout{plan: &merged, nodes: map[string]*plan.Node{}}
	for _, n := range p.Nodes {
		var inputs []*plan.Node
		for _, in := range n.Inputs {
			inputs = append(inputs, l.nodes[cmp.Or(readers[in.Name], in.Name)])
		}
		if _, err := l.node(cmp.Or(readers[n.Name], n.Name), n.Op, n, inputs...); err != nil {
			return nil, err
		}
	}
	return &merged, nil
}

// ShareColumns returns a plan in which the scans that share a source read the same columns.
func ShareColumns(p *plan.Plan, readers map[string]string) (*plan.Plan, error) {
	var outputs []placement
	for _, o := range OutputsOf(p) {
		at := placement{name: o.Name, op: o.Op, pos: o.Pos, input: o.Inputs[0], stored: true, readers: readers}
		outputs = append(outputs, at)
	}
	return layOut(p, p, outputs, nil)
}

// ReadAlike reports whether two scans differ only in the columns that they leave out.
func ReadAlike(a, b *plan.Node) bool {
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
