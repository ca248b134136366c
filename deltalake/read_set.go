package deltalake

import "context"

// A ReadSet is the part of a table from which the caller computed the rows that it writes to the same table. The
// write then commits against that version: it fails with a *ConflictError if another commit has since added or
// removed rows in that part, and the caller must compute the rows again.
type ReadSet struct {
	Snapshot *Snapshot
	Filter   *Expr // all rows that were read satisfy it; nil: the whole table was read
}

// Or returns the disjunction of two conditions; nil stands for true.
func Or(a, b *Expr) *Expr {
	if a == nil || b == nil {
		return nil
	}
	e := And(a, b)
	e.Op, e.Text = "or", "("+a.Text+") OR ("+b.Text+")"
	return e
}

// base returns the version that a write builds on: the one that was read, or else the newest.
func (t *Table) base(ctx context.Context, read *ReadSet) (*Snapshot, error) {
	if read != nil {
		return read.Snapshot, nil
	}
	return t.Refresh(ctx)
}

// addTo extends what a commit has read. A nil ReadSet adds nothing.
func (r *ReadSet) addTo(c *Commit) {
	if r == nil {
		return
	}
	c.Base = r.Snapshot
	switch {
	case r.Filter == nil:
		c.ReadAll = true
	case c.Filter == nil:
		c.Filter = r.Filter
	default:
		c.Filter = Or(c.Filter, r.Filter)
	}
}
