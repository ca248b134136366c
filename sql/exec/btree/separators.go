package btree

import (
	"bytes"
	"errors"
)

// This file recomputes the separator keys of the trees in a checkpoint, for the erasure of a user's data.
//
// The key of an entry in an inner page is a prefix of some row. That row may have been retracted since, so its bytes
// can outlive it there. Computing each separator again from the remaining rows removes those bytes. The leaves and the
// shape of the tree do not change.

// StoredTrees gives access to the pages of one key's trees in a checkpoint.
type StoredTrees struct {
	Widths []int // the payload width of each tree's leaves, or 0 to skip the tree; see join.LeafWidths
	Read   func(id int64) ([]byte, error)
	Write  func(id int64, entries []byte)
}

var errTreeOrder = errors.New("a stored tree does not have the layout of its operator")

// ResetBounds recomputes the separator keys of a tree, and returns its new root. The tree stays valid after an error.
func (s StoredTrees) ResetBounds(root []byte, height int) ([]byte, error) {
	if height == 0 || len(root) == 0 {
		return root, nil
	}
	// A page ID modulo the number of trees is the index of its tree; see Forest.addChild.
	width := s.Widths[childAt(root, 0)%int64(len(s.Widths))]
	if width == 0 {
		return root, nil
	}
	reset, _, _, err := s.resetSubtree(root, height, width)
	return reset, err
}

// resetSubtree returns p with new separators, and the first and the last key in the leaves below it. It writes the
// inner pages below p.
func (s StoredTrees) resetSubtree(p Page, height, width int) (rebuilt Page, first, last []byte, _ error) {
	if p.Len() == 0 || height == 0 && min(len(p.Entry(0)), len(p.Entry(p.Len()-1))) < width {
		return nil, nil, nil, errTreeOrder
	}
	if height == 0 {
		return p, p.Entry(0)[width:], p.Entry(p.Len() - 1)[width:], nil
	}
	for i := range p.Len() {
		id := childAt(p, i)
		stored, err := s.Read(id)
		if err != nil {
			return nil, nil, nil, err
		}
		child, low, high, err := s.resetSubtree(stored, height-1, width)
		if err != nil {
			return nil, nil, nil, err
		}
		if height > 1 {
			s.Write(id, child)
		}
		var bound []byte
		switch old := p.Entry(i)[CounterBytes:]; {
		case i == 0:
			first = low
		// The old separator must lie between its neighbours. Otherwise the width is wrong, and these are not keys.
		case bytes.Compare(last, old) >= 0 || bytes.Compare(old, low) > 0:
			return nil, nil, nil, errTreeOrder
		default:
			bound = shortestSeparator(last, low)
		}
		rebuilt, last = rebuilt.insert(i, CounterBytes, bound), high
		SetCounter(rebuilt.Entry(i), 0, id)
	}
	return rebuilt, first, last, nil
}
