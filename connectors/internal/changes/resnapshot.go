package changes

import "slices"

// Resnapshot makes the next Copy read a table from scratch. The driver then returns ErrReplaced between two transactions.
func (r *Reader) Resnapshot(rel *Relation) {
	r.At.Tables[rel.Name] = ^rel.ID
	r.At.Parts = slices.DeleteFunc(r.At.Parts, func(p Part) bool { return p.Table == rel.Name })
}

// Resumed reports whether a table's snapshot was taken in several parts that the log has not passed yet.
func (r *Reader) Resumed(rel *Relation) bool {
	n := 0
	for _, p := range r.At.Parts {
		if p.Table == rel.Name {
			n++
		}
	}
	return n > 1
}

// Skip counts a change that the driver leaves out, so that a repeated transaction is counted in the same way.
func (r *Reader) Skip() { r.read++ }

// Altered tells a mirror the columns of a table, without waiting for a row that has them. It is called between two
// transactions, when the log has no more rows with the earlier columns.
func (r *Reader) Altered(t *Table) error {
	at := Moment{Micros: r.Env.Now()}
	if err := r.Rows.Add(t, Columns, at, make([]Value, len(t.Columns))); err != nil {
		return err
	}
	return r.Hand(at.Micros, t.Name, false)
}
