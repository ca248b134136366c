package exec

import (
	"bytes"
	"errors"

	"github.com/weirstream/weir/sql/plan"
)

// The key of an inner page's entry is the beginning of a row, which may have been retracted since. An erasure therefore
// computes these keys again from the rows that are left.

// LeafWidths returns the width of a payload for each tree that a node has in the state "pages". It is 0 for a tree whose
// rows are never retracted.
func LeafWidths(p *plan.Plan, n *plan.Node) (widths []int) {
	switch op := n.Op.(type) {
	case plan.During, plan.Stamp:
		return []int{counterBytes}
	case plan.TopN:
		return []int{contenderBytes}
	case plan.Join:
		for i, in := range n.Inputs {
			s := storedSide{retracts: in.Mode == plan.Retract, alone: aloneOf[op.Kind][i]}
			if s.retracts {
				s.addCounters(op.Kind != plan.InnerJoin && (op.Residual != nil || p.TTL > 0), p.TTL > 0)
			}
			widths = append(widths, s.width)
		}
	case plan.Aggregate:
		a, err := newAggregation(n, op)
		u := &updating{aggregation: a, retracts: n.Inputs[0].Mode == plan.Retract, ttl: p.TTL}
		for k := 0; err == nil && op.Window == nil && k < len(a.calls); k++ {
			err = u.addFold(k) // it does not fail for a plan that has run
		}
		for _, s := range u.sets {
			widths = append(widths, s.width())
		}
	}
	return widths
}

// StoredTrees are the trees of one key in a checkpoint.
type StoredTrees struct {
	Widths []int // of LeafWidths
	Read   func(id int64) ([]byte, error)
	Write  func(id int64, entries []byte)
}

var errTreeOrder = errors.New("a stored tree does not have the layout of its operator")

// ResetBounds rewrites the inner pages of a tree, and returns its new root. The tree stays valid after an error.
func (s StoredTrees) ResetBounds(root []byte, height int) ([]byte, error) {
	if height == 0 || len(root) == 0 {
		return root, nil
	}
	width := s.Widths[childAt(root, 0)%int64(len(s.Widths))]
	if width == 0 {
		return root, nil
	}
	reset, _, _, err := s.reset(root, height, width)
	return reset, err
}

// reset also returns the first and the last key in the leaves below a page.
func (s StoredTrees) reset(p page, height, width int) (made page, first, last []byte, _ error) {
	if p.len() == 0 || height == 0 && min(len(p.entry(0)), len(p.entry(p.len()-1))) < width {
		return nil, nil, nil, errTreeOrder
	}
	if height == 0 {
		return p, p.entry(0)[width:], p.entry(p.len() - 1)[width:], nil
	}
	for i := range p.len() {
		id := childAt(p, i)
		stored, err := s.Read(id)
		if err != nil {
			return nil, nil, nil, err
		}
		child, low, high, err := s.reset(stored, height-1, width)
		if err != nil {
			return nil, nil, nil, err
		}
		if height > 1 {
			s.Write(id, child)
		}
		var bound []byte
		switch old := p.entry(i)[counterBytes:]; {
		case i == 0:
			first = low
		case bytes.Compare(last, old) >= 0 || bytes.Compare(old, low) > 0:
			return nil, nil, nil, errTreeOrder
		default:
			bound = between(last, low)
		}
		made, last = made.insert(i, counterBytes, bound), high
		setCounter(made.entry(i), 0, id)
	}
	return made, first, last, nil
}
