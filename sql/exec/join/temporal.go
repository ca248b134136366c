package join

import (
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the event-time temporal join (Flink's TemporalRowTimeJoinOperator). It joins each left row with
// the version of the right row that was valid at the left row's time.
//
//	SELECT * FROM orders o JOIN rates FOR SYSTEM_TIME AS OF o.t r ON o.currency = r.currency
//
//	rate 1.1 at 10:00, order at 10:20, rate 1.2 at 10:15, rate 1.3 at 10:30
//	watermark passes 10:20   =>  (order, 1.2), and rate 1.1 is freed
//
// A left row waits until the watermark reaches its time, because only then have all earlier versions arrived. A key
// keeps the version that is valid at the watermark, unless that is a delete, and all later ones. A late left row is
// joined at once, against the versions that are left. Results are never retracted.

// AddVersions adds the operator that turns a changelog into versions (plan.Versions). It marks insertions as updates,
// so that a later filter turns a version that it rejects into a delete, which ends the version before it.
func AddVersions(n *plan.Node, rows Rows) Rows {
	return stream.Process(rows, n.Name, func(out stream.Emitter[Row], r Row) {
		if r.Change == stream.Insert {
			r.Change = stream.UpdateAfter
		}
		if r.Change != stream.UpdateBefore {
			out.Emit(r)
		}
	})
}

// A keyedVersion is a version on its way to the join.
//
// Stored: schemas have the name keyedVersion and its exported fields. Never rename them.
type keyedVersion struct {
	Key string
	btree.TimedVersion
}

// AddTemporal adds the operators that join each left row with the right version that was valid at its time.
func AddTemporal(b *operator.Builder, n *plan.Node, op plan.TemporalJoin, in []Rows) (Rows, error) {
	m, err := newTimedJoin(b, n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	lag := op.Lag(n.Inputs[0], n.Inputs[1]).Microseconds()
	leftTime := operator.TimeColumn{Index: m.left.schema.Index(op.LeftTime), Shift: lag}
	rightTime := operator.TimeColumn{Index: m.right.schema.Index(op.RightTime), Shift: lag}
	left := m.left.timedRows(in[0], n.Name, leftTime, leftTime, m.kind == plan.LeftJoin)
	right := operator.Pack(in[1], n.Name+" right", func(p *operator.RowPacker, r Row) (keyedVersion, bool) {
		at, timed := rightTime.Of(r)
		if !timed {
			at = operator.Never
		}
		packed, ok := m.right.pack(p, r, false)
		return keyedVersion{packed.Key, btree.TimedVersion{At: at, Gone: r.Gone(), Row: packed.Row}}, ok
	})
	spec := timedJoinSpec{Timers: true, Uses: []stream.Use{btree.WaitingChunks}}
	spec.Conversion = sqlstate.TimedRows(btree.WaitingChunks, btree.WaitingChunks)
	spec.New = func() timedJoinProcessor {
		return &temporalJoiner{m.newJoiner(btree.WaitingChunks, btree.WaitingChunks)}
	}
	joined := stream.ConnectKeyed(n.Name, spec, left, stream.KeyBy(right, func(v keyedVersion) string { return v.Key }))
	return operator.PassThrough(joined.Keeps(m.stateSignature(op)), n.Name+" rows"), nil
}

// A temporalJoiner is one subtask of the join. For each key, side 0 has the waiting left rows. Side 1 has the versions,
// whose Until is the time from which they are valid, and whose mark means a delete.
type temporalJoiner struct{ timedJoiner }

// Process implements stream.KeyedProcessor.
func (j *temporalJoiner) Process(keys btree.TimedKeys, _ int, rows []timedInput) error {
	j.begin(keys)
	watermark := keys.Watermark().UnixMicro()
	for i, l := range rows {
		s := keys.Change(i)
		if l.Until > watermark {
			j.Forests[0].Insert(&s.Sides[0], l.TimedRow)
			btree.SetTimerBy(keys, l.Until)
			continue
		}
		// MinInt64 stands for a null time. Such a row is not late.
		if l.Until != math.MinInt64 {
			j.reportLate(keys)
		}
		j.output.key = i
		j.join(s, l.Row, l.Until)
		s.DropIfEmpty(keys)
	}
	return j.output.flush()
}

// ProcessRight adds versions. Of two with the same time, the later arrival wins. A version without a time is placed
// after the watermark and after all stored versions.
func (j *temporalJoiner) ProcessRight(keys btree.TimedKeys, rows []keyedVersion) error {
	j.begin(keys)
	forest := &j.Forests[1]
	for i, v := range rows {
		versions := &keys.Change(i).Sides[1]
		switch before := forest.LastThrough(versions, v.At); {
		case v.At == operator.Never:
			v.At = keys.Watermark().UnixMicro() + 1
			if before != nil {
				v.At = max(v.At, before.Until()+1)
			}
		case before != nil && before.Until() == v.At:
			forest.Delete(versions, before)
		}
		forest.Insert(versions, v.Stored())
		btree.SetTimerBy(keys, j.nextCleanup(versions))
	}
	return nil
}

// nextCleanup returns the watermark at which the oldest version can be freed: its own time if it is a delete, and
// otherwise the time of its successor.
func (j *temporalJoiner) nextCleanup(versions *btree.TimedTree) int64 {
	second := false
	for v := range j.Forests[1].Through(versions, operator.Never) {
		if second || v.Marked() {
			return v.Until()
		}
		second = true
	}
	return operator.Never
}

func (j *temporalJoiner) join(s *btree.TimedState, l column.Packed, at int64) {
	v := j.Forests[1].LastThrough(&s.Sides[1], at)
	if v != nil && !v.Marked() {
		j.output.addLookupPair(l, v.Row())
	}
	j.output.endLookup(l)
}

// OnTimers implements stream.TimedProcessor. It joins the left rows that are due, and frees old versions.
func (j *temporalJoiner) OnTimers(keys btree.TimedKeys) error {
	j.begin(keys)
	now := operator.TimerWatermark(keys)
	for i := range keys.Len() {
		s := keys.Change(i)
		j.output.key = i
		for l := range j.Forests[0].Through(&s.Sides[0], now) {
			j.join(s, l.Row(), l.Until())
		}
	}
	// The output points into the trees, so it is flushed before they change.
	err := j.output.flush()
	for i := range keys.Len() {
		s := keys.Change(i)
		waiting, versions := &s.Sides[0], &s.Sides[1]
		j.Forests[0].Expire(waiting, now)
		// Future left rows may need the version that is valid now, unless it is a delete. They need no older one.
		valid := j.Forests[1].LastThrough(versions, now)
		if valid != nil && valid.Marked() {
			j.Forests[1].Expire(versions, now)
		} else if valid != nil {
			j.Forests[1].Expire(versions, operator.AddTime(valid.Until(), -1))
		}
		btree.SetTimerBy(keys, min(j.Forests[0].NextExpiry(waiting, true), j.nextCleanup(versions)))
		s.DropIfEmpty(keys)
	}
	return err
}
