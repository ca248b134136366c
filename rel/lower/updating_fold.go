package lower

import (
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
	extreme := plain.Function == "min" || plain.Function == "max"
	f := fold{set: noSet, distinct: plain.Distinct && !extreme, extreme: extreme && u.retracts}
	plain.Distinct = false
	if f.Aggregate, err = expr.NewAggregate(plain); err != nil {
		return err
	}
	f.linear = f.Linear()
	if f.distinct || u.retracts && !f.linear && plain.Argument.Ordered() {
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

// A foldBatch is rows of arguments, each with the accumulators that it goes to.
type foldBatch struct {
	runs []foldRun
	rows []foldRow
}

// A foldRun is the rows up to end, which are in one batch.
type foldRun struct {
	batch *column.Batch
	end   int
}

type foldRow struct {
	slots []expr.Slot
	tails []expr.Tail
	at    int32
	sign  int32
}

func (b *foldBatch) reset() { b.runs, b.rows = b.runs[:0], b.rows[:0] }

func (b *foldBatch) add(r Row, sign int64, slots []expr.Slot, tails []expr.Tail) {
	if len(b.runs) == 0 || b.runs[len(b.runs)-1].batch != r.Batch {
		b.runs = append(b.runs, foldRun{batch: r.Batch})
	}
	b.rows = append(b.rows, foldRow{slots, tails, r.At, int32(sign)})
	b.runs[len(b.runs)-1].end = len(b.rows)
}

// foldAll updates the accumulators call by call, but for the calls that have a valueSet. The argument of the first call
// is the column first.
func (u *updating) foldAll(b *foldBatch, first int) error {
	from := 0
	for _, run := range b.runs {
		for k := range u.folds {
			if f := &u.folds[k]; f.set == noSet {
				if err := f.column(b.rows[from:run.end], k, run.batch.Columns[first+k], u.dropsUnmatched()); err != nil {
					return u.calls[k].failed(err)
				}
			}
		}
		from = run.end
	}
	return nil
}

// column folds the arguments of call k. If clamp is set, it ignores a retraction from a slot without values.
func (f *fold) column(rows []foldRow, k int, v *column.Vector, clamp bool) error {
	if f.Function == "count" && !clamp {
		for i := range rows {
			if r := &rows[i]; !v.Null(int(r.at)) {
				r.slots[k].Count += int64(r.sign)
			}
		}
		return nil
	}
	for i := range rows {
		r := &rows[i]
		var tail *expr.Tail
		if len(r.tails) > 0 {
			tail = &r.tails[k]
		}
		if clamp && r.sign < 0 && r.slots[k].Count <= 0 {
			continue
		}
		if err := f.update(&r.slots[k], tail, v, int(r.at), int64(r.sign)); err != nil {
			return err
		}
	}
	return nil
}
