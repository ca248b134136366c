package changes

import (
	"context"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
)

// Open begins a transaction of the log. again tells that it comes a second time, because the connection broke.
func (r *Reader) Open(again bool) {
	if r.read = 0; !again {
		r.handed = 0
	}
}

// Moved hands on what was gathered: all before a place of the log was read.
func (r *Reader) Moved(to string, at Moment) error {
	r.At.At = to
	if r.At.Until != "" && r.Server.Reached(to, r.At.Until) {
		r.At.Until, r.At.Parts = "", nil
		if err := r.complete(at); err != nil {
			return err
		}
	}
	r.replacing = r.replacing && r.At.Until != ""
	return r.Hand(at.Micros, "log "+to, false)
}

// A Change is a row before and after; nil where there is none, or the log does not tell.
type Change struct {
	Kind     string // Insert, After or Delete
	Old, New []Value
	Key      bool // of the old one only the key is known
	Vanished bool // the new one lacks values, and a later change has deleted it or given it another key
}

// Changed adds what became of a row. rel is nil for a table that nobody reads.
func (r *Reader) Changed(ctx context.Context, rel *Relation, at Moment, c Change) error {
	if rel == nil || r.known() {
		return nil
	}
	for i := range c.Old {
		if c.Key && !slices.Contains(rel.Key, i) {
			c.Old[i] = Value{Absent: !r.Keeps} // which needs but the key, and rows with the same columns stay together
		}
	}
	if c.New != nil && c.Old != nil {
		for i := range c.New {
			if c.New[i].Absent && !c.Key {
				c.New[i] = c.Old[i]
			}
		}
		if r.Keeps && slices.Equal(rel.keyOf(c.Old), rel.keyOf(c.New)) {
			c.Old = nil
		}
	}
	before := Before
	if c.Kind == Delete {
		before = Delete
	}
	oldAs, newAs := c.kinds(rel)
	for _, row := range []struct {
		values []Value
		kind   string
		as     dataflow.ChangeKind
	}{{c.Old, before, oldAs}, {c.New, c.Kind, newAs}} {
		if row.values == nil {
			continue
		}
		if len(r.At.Parts) > 0 {
			if seen, err := r.seen(ctx, rel, rel.keyOf(row.values)); err != nil {
				return err
			} else if seen {
				continue
			}
		}
		if err := r.Rows.Add(rel.Table, row.kind, at, row.values); err != nil {
			return err
		}
		r.Rows.applyAs(row.as)
	}
	return r.full(at)
}

// kinds returns what the old and the new row do in a keyed sink.
func (c *Change) kinds(rel *Relation) (before, after dataflow.ChangeKind) {
	before, after = dataflow.Delete, dataflow.UpdateAfter
	if c.Old != nil && c.New != nil && slices.Equal(rel.keyOf(c.Old), rel.keyOf(c.New)) {
		before = dataflow.UpdateBefore
	}
	switch {
	case c.Vanished:
		after = dataflow.Delete
	case c.Kind == Insert:
		after = dataflow.Insert
	}
	return before, after
}

// Emptied adds that all rows of a table are gone.
func (r *Reader) Emptied(ctx context.Context, rel *Relation, at Moment) error {
	if rel == nil || r.known() {
		return nil
	}
	if seen, err := r.seen(ctx, rel, nil); err != nil || seen {
		return err
	}
	values := make([]Value, len(rel.Columns))
	for i := range values {
		values[i].Absent = true
	}
	if err := r.Rows.Add(rel.Table, Empty, at, values); err != nil {
		return err
	}
	r.Rows.applyAs(spec.Truncate)
	return r.full(at)
}

// known counts a change, and tells whether it was handed on before the connection broke.
func (r *Reader) known() bool {
	r.read++
	return r.read <= r.handed
}

// full hands on what was gathered of a large transaction.
func (r *Reader) full(at Moment) error {
	if !r.Rows.Full() {
		return nil
	}
	if err := r.Hand(at.Micros, "log behind "+r.At.At, true); err != nil {
		return err
	}
	r.handed = r.read
	return nil
}

// Seen tells whether the copy of a table has all of the transaction that is being read.
func (r *Reader) Seen(rel *Relation) (all bool, err error) {
	for _, p := range r.At.Parts {
		if p.Table == rel.Name {
			if all, err = r.Server.Has(p.Seen); !all || err != nil {
				return false, err
			}
		}
	}
	return all, nil
}

// seen tells whether the copy has a row as the transaction left it. Where a copy was interrupted, the key says in which
// part the row lies, and the database knows the order of keys.
func (r *Reader) seen(ctx context.Context, rel *Relation, key []string) (bool, error) {
	var parts []Part
	var has []bool
	for _, p := range r.At.Parts {
		if p.Table == rel.Name {
			is, err := r.Server.Has(p.Seen)
			if err != nil {
				return false, err
			}
			parts, has = append(parts, p), append(has, is)
		}
	}
	if !slices.Contains(has, true) || !slices.Contains(has, false) {
		return len(has) > 0 && has[0], nil
	}
	if key == nil {
		return false, Stop("table %s was emptied while its copy was interrupted: %s", rel.Name, spec.NewSnapshot)
	}
	s, err := r.Aside(ctx)
	if err != nil {
		return false, err
	}
	for i, p := range parts[:len(parts)-1] {
		before, err := one(ctx, s, "SELECT CASE WHEN ("+rel.keys(key)+") <= ("+rel.keys(p.To)+") THEN 1 ELSE 0 END")
		if err != nil {
			return false, err
		}
		if before == "1" {
			return has[i], nil
		}
	}
	return has[len(has)-1], nil
}
