package exec

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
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
		u.joinSet(k, &f)
	}
	u.folds, u.tails = append(u.folds, f), u.tails || !f.extreme && !f.Fixed()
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
	return f.Merge(s, nil, other, nil)
}

// A foldBatch is rows of arguments, each with the accumulator that it goes to.
type foldBatch struct {
	runs         []foldRun
	rows         []foldRow
	accumulators []accumulator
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

func (b *foldBatch) add(r Row, sign int64, accumulator int) {
	if len(b.runs) == 0 || b.runs[len(b.runs)-1].batch != r.Batch {
		b.runs = append(b.runs, foldRun{batch: r.Batch})
	}
	b.rows = append(b.rows, foldRow{int32(accumulator), r.At, int32(sign)})
	b.runs[len(b.runs)-1].end = len(b.rows)
}

// foldAll updates the accumulators call by call, but for the calls that have a valueSet. The argument of the first call
// is the column first.
func (u *updating) foldAll(b *foldBatch, first int) error {
	from := 0
	for _, run := range b.runs {
		for k := range u.folds {
			if f := &u.folds[k]; f.set == noSet {
				if err := f.column(b.accumulators, b.rows[from:run.end], k, run.batch.Columns[first+k], u.dropsUnmatched()); err != nil {
					return u.calls[k].failed(err)
				}
			}
		}
		from = run.end
	}
	return nil
}

// column folds the arguments of call k. If clamp is set, it ignores a retraction from a slot without values.
func (f *fold) column(to []accumulator, rows []foldRow, k int, v *column.Vector, clamp bool) error {
	counts, longs := f.Function == "count", v.Type.Kind == column.KindLong || v.Type.Kind == column.KindTimestamp
	sums, least, most := longs && f.Function == "sum", longs && f.Function == "min", longs && f.Function == "max"
	for _, r := range rows {
		if v.Null(int(r.at)) {
			continue
		}
		s := &to[r.accumulator].slots[k]
		switch {
		case clamp && r.sign < 0 && s.Count <= 0:
		case counts:
			s.Count += int64(r.sign)
		case sums && r.sign > 0 && s.Int+v.Longs[r.at] > s.Int == (v.Longs[r.at] > 0): // without a carry
			s.Count, s.Int = s.Count+1, s.Int+v.Longs[r.at]
		case least && s.Count > 0:
			s.Count, s.Int = s.Count+1, min(s.Int, v.Longs[r.at])
		case most && s.Count > 0:
			s.Count, s.Int = s.Count+1, max(s.Int, v.Longs[r.at])
		default:
			var tail *expr.Tail
			if tails := to[r.accumulator].tails; len(tails) > 0 {
				tail = &tails[k]
			}
			if err := f.update(s, tail, v, int(r.at), int64(r.sign)); err != nil {
				return err
			}
		}
	}
	return nil
}
