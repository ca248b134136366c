package aggregate

import (
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/rowkey"
)

// This file applies rows to the accumulators of an aggregate. It works column by column: a foldBatch pairs each row
// with its group's accumulator and a sign (+1 to add, -1 to retract), and each call then loops over its argument
// column.
//
// count, and sum, min and max of 64-bit integers, have specialized loops. These must leave a slot exactly as the
// general functions of expr.Aggregate would. Calls that need their individual values are updated in updating_values.go.

// A fold says how an aggregate without windows computes one call.
type fold struct {
	*expr.Aggregate // without DISTINCT, which the valueSet implements

	set      int // the index of the valueSet that has its values, or noSet
	counter  int // the offset of this call's counter in the entries of that set
	distinct bool
	extreme  bool // its result is the first or the last value of that set
	linear   bool // the state is a plain sum, so retractions may come in any order
}

const noSet = -1

// addFold appends the fold of call k, and assigns it a valueSet if it needs one.
func (u *updating) addFold(k int) (err error) {
	plain := u.calls[k].AggregateCall
	extreme := slices.Contains([]string{"min", "max", "min_by", "max_by", "at_min", "at_max"}, plain.Function)
	// DISTINCT does not change a minimum or maximum. Without retractions, one slot is enough for it.
	f := fold{set: noSet, extreme: extreme && u.retracts}
	f.distinct = plain.Distinct && !extreme && !slices.Contains(u.divided, k)
	plain.Distinct = false
	if f.Aggregate, err = expr.NewAggregate(plain); err != nil {
		return err
	}
	f.linear = f.Linear()
	if f.distinct || u.retracts && !f.linear {
		u.assignSet(k, &f)
	}
	u.folds, u.needsTails = append(u.folds, f), u.needsTails || !f.extreme && !f.Fixed() || f.Spills()
	return nil
}

// update adds row i of v to a slot, or retracts it.
func (f *fold) update(s *expr.Slot, t *expr.Tail, v *column.Vector, i int, sign int64) error {
	switch {
	case f.linear:
		return f.AddSignedWith(s, t, v, i, sign)
	case sign < 0:
		return f.Retract(s, t, v, i)
	}
	return f.Add(s, t, v, i)
}

// merge adds the slot of a partial to s.
func (f *fold) merge(s *expr.Slot, t *expr.Tail, other *expr.Slot, otherTail *expr.Tail) error {
	if f.linear {
		return f.MergeSignedWith(s, t, other, otherTail)
	}
	return f.MergeFixed(s, other)
}

// A foldBatch is a list of argument rows, each with the accumulator that it updates.
type foldBatch struct {
	runs         []foldRun
	rows         []foldRow
	accumulators []accumulator
	slots        []expr.Slot // the memory of all accumulators; only setGroups uses it
	tails        []expr.Tail // likewise
}

// A foldRun is a range of foldBatch.rows that share a column batch. It starts where the previous run ends.
type foldRun struct {
	batch *column.Batch
	end   int
}

// A foldRow has the index of a row's accumulator, its position in its column batch, and its sign.
type foldRow struct{ accumulator, at, sign int32 }

// An accumulator has the slot of each call, and its tail if any call needs one.
type accumulator struct {
	slots []expr.Slot
	tails []expr.Tail
}

func (b *foldBatch) reset() {
	b.runs, b.rows, b.accumulators = b.runs[:0], b.rows[:0], b.accumulators[:0]
}

func (b *foldBatch) add(r *Row, sign int64, accumulator int) {
	if len(b.runs) == 0 || b.runs[len(b.runs)-1].batch != r.Batch {
		b.runs = append(b.runs, foldRun{batch: r.Batch})
	}
	b.rows = append(b.rows, foldRow{int32(accumulator), r.At, int32(sign)})
	b.runs[len(b.runs)-1].end = len(b.rows)
}

// setGroups fills b with all rows of a batch, as additions. Each group of g gets an empty accumulator.
func (b *foldBatch) setGroups(batch *column.Batch, g *rowkey.Grouping, calls int, tails bool) {
	b.reset()
	b.slots = rowkey.Zeroed(b.slots, calls*len(g.FirstRows))
	b.accumulators = rowkey.Zeroed(b.accumulators, len(g.FirstRows))
	b.tails = rowkey.Zeroed(b.tails, len(b.slots)*int(oneIf(tails)))
	for i := range b.accumulators {
		b.accumulators[i].slots = b.slots[i*calls : (i+1)*calls]
		if tails {
			b.accumulators[i].tails = b.tails[i*calls : (i+1)*calls]
		}
	}
	b.runs, b.rows = append(b.runs, foldRun{batch, batch.Len}), slices.Grow(b.rows, batch.Len)[:batch.Len]
	for i, group := range g.GroupOf {
		b.rows[i] = foldRow{group, int32(i), 1}
	}
}

// foldAll updates the accumulators call by call, except for the calls that have a valueSet. first is the column that
// has the argument of the first call.
func (u *updating) foldAll(b *foldBatch, first int) error {
	from := 0
	for _, run := range b.runs {
		for k := range u.folds {
			f := &u.folds[k]
			if f.set == noSet {
				if err := f.column(b.accumulators, b.rows[from:run.end], k, run.batch.Columns[first+k], u.dropsUnmatched()); err != nil {
					return u.calls[k].wrapErr(err)
				}
			}
		}
		from = run.end
	}
	return nil
}

// column applies the arguments in v to the slots of call k. If clamp is set, it ignores a retraction from a slot that
// has no values.
func (f *fold) column(to []accumulator, rows []foldRow, k int, v *column.Vector, clamp bool) error {
	longs := len(v.Longs) > 0
	switch {
	case clamp: // only the general loop can clamp
	case f.Function == "count":
		countValues(to, rows, k, v.Valid)
		return nil
	case longs && f.Function == "sum":
		rows = sumLongs(to, rows, k, v)
	case longs && (f.Function == "min" || f.Function == "max") && f.Fixed():
		keepExtremes(to, rows, k, v, f.Function == "max")
		return nil
	}
	for _, r := range rows {
		a := &to[r.accumulator]
		if v.Null(int(r.at)) || clamp && r.sign < 0 && a.slots[k].Count <= 0 {
			continue
		}
		var tail *expr.Tail
		if len(a.tails) > 0 {
			tail = &a.tails[k]
		}
		if err := f.update(&a.slots[k], tail, v, int(r.at), int64(r.sign)); err != nil {
			return err
		}
	}
	return nil
}

// countValues is the loop for count. It does not branch on nulls, because the CPU cannot predict those of a FILTER.
func countValues(to []accumulator, rows []foldRow, k int, valid []bool) {
	for _, r := range rows {
		n := int64(r.sign)
		if valid != nil {
			n *= oneIf(valid[r.at])
		}
		to[r.accumulator].slots[k].Count += n
	}
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// sumLongs is the loop for sum. It stops at the first row that overflows 64 bits, and returns the remaining rows for
// the general loop, which keeps a carry.
func sumLongs(to []accumulator, rows []foldRow, k int, v *column.Vector) []foldRow {
	for i, r := range rows {
		if v.Null(int(r.at)) {
			continue
		}
		s, x := &to[r.accumulator].slots[k], v.Longs[r.at]*int64(r.sign)
		sum := s.Int + x
		// The sum has overflowed if its sign differs from both operands. MinInt64 cannot be negated.
		if (sum^s.Int)&(sum^x) < 0 || x == math.MinInt64 {
			return rows[i:]
		}
		s.Count, s.Int = s.Count+int64(r.sign), sum
	}
	return nil
}

// keepExtremes is the loop for min and max of 64-bit integers. The rows must not include retractions.
func keepExtremes(to []accumulator, rows []foldRow, k int, v *column.Vector, largest bool) {
	for _, r := range rows {
		if v.Null(int(r.at)) {
			continue
		}
		s, x := &to[r.accumulator].slots[k], v.Longs[r.at]
		best := min(s.Int, x)
		if largest {
			best = max(s.Int, x)
		}
		if s.Count == 0 {
			best = x
		}
		s.Count, s.Int = s.Count+1, best
	}
}
