package aggregate

import (
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/rowkey"
)

// A fold is how an updating aggregation computes one call.
type fold struct {
	*expr.Aggregate // without DISTINCT, which its valueSet takes care of

	set      int // the valueSet that has its values, or noSet
	counter  int // where the entries of that set count the values of this call
	distinct bool
	extreme  bool // its result is the first or the last value of that set
	linear   bool // see expr.Aggregate.Linear
}

const noSet = -1

func (u *updating) addFold(k int) (err error) {
	plain := u.calls[k].AggregateCall
	extreme := slices.Contains([]string{"min", "max", "min_by", "max_by", "at_min", "at_max"}, plain.Function)
	f := fold{set: noSet, distinct: plain.Distinct && !extreme, extreme: extreme && u.retracts}
	plain.Distinct = false
	if f.Aggregate, err = expr.NewAggregate(plain); err != nil {
		return err
	}
	f.linear = f.Linear()
	if f.distinct || u.retracts && !f.linear {
		u.assignSet(k, &f)
	}
	u.folds, u.needsTails = append(u.folds, f), u.needsTails || !f.extreme && !f.Fixed()
	return nil
}

// update adds row i of v to a slot, or retracts it.
func (f *fold) update(s *expr.Slot, t *expr.Tail, v *column.Vector, i int, sign int64) error {
	switch {
	case f.linear:
		return f.AddSigned(s, v, i, sign)
	case sign < 0:
		return f.Retract(s, t, v, i)
	}
	return f.Add(s, t, v, i)
}

// merge adds the slot of a partial.
func (f *fold) merge(s, other *expr.Slot) error {
	if f.linear {
		return f.MergeSigned(s, other)
	}
	return f.MergeFixed(s, other)
}

// A foldBatch is rows of arguments, each with the accumulator that it goes to.
type foldBatch struct {
	runs         []foldRun
	rows         []foldRow
	accumulators []accumulator
	slots        []expr.Slot // of all accumulators, after setGroups
}

// A foldRun is the rows up to end, which are in one batch.
type foldRun struct {
	batch *column.Batch
	end   int
}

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

// setGroups makes it all rows of a batch, each as an addition to the empty slots of its group.
func (b *foldBatch) setGroups(batch *column.Batch, g *rowkey.Grouping, calls int) {
	b.reset()
	b.slots = rowkey.Zeroed(b.slots, calls*len(g.FirstRows))
	b.accumulators = rowkey.Zeroed(b.accumulators, len(g.FirstRows))
	for i := range b.accumulators {
		b.accumulators[i].slots = b.slots[i*calls : (i+1)*calls]
	}
	b.runs, b.rows = append(b.runs, foldRun{batch, batch.Len}), slices.Grow(b.rows, batch.Len)[:batch.Len]
	for i, group := range g.GroupOf {
		b.rows[i] = foldRow{group, int32(i), 1}
	}
}

// foldAll updates the accumulators call by call, but for the calls that have a valueSet. The argument of the first call
// is the column first.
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

// column folds the arguments of call k. If clamp is set, it ignores a retraction from a slot without values.
func (f *fold) column(to []accumulator, rows []foldRow, k int, v *column.Vector, clamp bool) error {
	longs := len(v.Longs) > 0
	switch {
	case clamp:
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

// countValues does not branch on nulls, because those that a FILTER makes cannot be predicted.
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

// sumLongs stops at the first row that needs a carry, and returns the rows from there on.
func sumLongs(to []accumulator, rows []foldRow, k int, v *column.Vector) []foldRow {
	for i, r := range rows {
		if v.Null(int(r.at)) {
			continue
		}
		s, x := &to[r.accumulator].slots[k], v.Longs[r.at]*int64(r.sign)
		sum := s.Int + x
		if (sum^s.Int)&(sum^x) < 0 || x == math.MinInt64 {
			return rows[i:]
		}
		s.Count, s.Int = s.Count+int64(r.sign), sum
	}
	return nil
}

// keepExtremes folds the minimum or maximum of longs that are only added.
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
