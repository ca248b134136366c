package exec

import (
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// versions adds the operator of a plan.Versions. As updates, rows that a filter rejects go on as deletes.
func versions(n *plan.Node, rows Rows) Rows {
	return stream.Process(rows, n.Name, func(out stream.Emitter[Row], r Row) {
		if r.Change == stream.Insert {
			r.Change = stream.UpdateAfter
		}
		if r.Change != stream.UpdateBefore {
			out.Emit(r)
		}
	})
}

// A timedVersion is a row of a table from a time on.
type timedVersion struct {
	At   int64 // never: a delete without a time
	Gone bool
	Row  column.Packed
}

// stored returns a version as its tree has it. The mark says that it is a delete.
func (v timedVersion) stored() timedRow { return timedRow{Row: v.Row, Until: v.At, Matched: v.Gone} }

type keyedVersion struct {
	Key string
	timedVersion
}

func addTemporalJoin(b *opBuilder, n *plan.Node, op plan.TemporalJoin, in []Rows) (Rows, error) {
	m, err := newTimedJoin(b, n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	lag := op.Lag(n.Inputs[0], n.Inputs[1]).Microseconds()
	leftTime, rightTime := timeColumn{m.left.schema.Index(op.LeftTime), lag}, timeColumn{m.right.schema.Index(op.RightTime), lag}
	left := m.left.timedRows(in[0], n.Name, leftTime, leftTime, m.kind == plan.LeftJoin)
	right := pack(in[1], n.Name+" right", func(p *rowPacker, r Row) (keyedVersion, bool) {
		at, timed := rightTime.of(r)
		if !timed {
			at = never
		}
		packed, ok := m.right.pack(p, r, false)
		return keyedVersion{packed.Key, timedVersion{at, r.Gone(), packed.Row}}, ok
	})
	spec := timedJoinSpec{Timers: true, Uses: []stream.Use{waitingChunks}}
	spec.New = func() timedJoinProcessor { return &temporalJoiner{m.newJoiner(waitingChunks, waitingChunks)} }
	joined := stream.ConnectKeyed(n.Name, spec, left, stream.KeyBy(right, func(v keyedVersion) string { return v.Key }))
	return passOn(joined.Keeps(m.keeps(op)), n.Name+" rows"), nil
}

// A temporalJoiner is one subtask of a plan.TemporalJoin. A key has the left rows that wait for the watermark, and the
// versions that they or later rows may need.
type temporalJoiner struct{ timedJoiner }

// Process implements stream.KeyedProcessor.
func (j *temporalJoiner) Process(keys timedKeys, _ int, rows []timedInput) error {
	j.begin(keys)
	watermark := keys.Watermark().UnixMicro()
	for i, l := range rows {
		s := j.change(keys, i)
		if l.Until > watermark {
			j.forests[0].keep(&s.Sides[0], l.timedRow)
			wakeBy(keys, l.Until)
			continue
		}
		if l.Until != math.MinInt64 {
			j.reportLate(keys)
		}
		j.output.key = i
		j.join(s, l.Row, l.Until)
		s.dropIfEmpty(keys)
	}
	return j.output.flush()
}

// ProcessRight adds versions. Of two with one time, the later to arrive counts. One without a time follows all that
// came before it.
func (j *temporalJoiner) ProcessRight(keys timedKeys, rows []keyedVersion) error {
	j.begin(keys)
	forest := &j.forests[1]
	for i, v := range rows {
		versions := &j.change(keys, i).Sides[1]
		switch before := forest.lastThrough(versions, v.At); {
		case v.At == never:
			v.At = keys.Watermark().UnixMicro() + 1
			if before != nil {
				v.At = max(v.At, before.until()+1)
			}
		case before != nil && before.until() == v.At:
			forest.discard(versions, before)
		}
		forest.keep(versions, v.stored())
		wakeBy(keys, j.outdatedAt(versions))
	}
	return nil
}

// outdatedAt returns when the first version is no longer needed.
func (j *temporalJoiner) outdatedAt(versions *timedTree) int64 {
	second := false
	for v := range j.forests[1].through(versions, never) {
		if second || v.marked() {
			return v.until()
		}
		second = true
	}
	return never
}

func (j *temporalJoiner) join(s *timedState, l column.Packed, at int64) {
	v := j.forests[1].lastThrough(&s.Sides[1], at)
	if v != nil && !v.marked() {
		j.output.lookedUp(l, v.row())
	}
	j.output.endLookup(l)
}

// OnTimers implements stream.TimedProcessor.
func (j *temporalJoiner) OnTimers(keys timedKeys) error {
	j.begin(keys)
	now := reached(keys)
	for i := range keys.Len() {
		s := j.change(keys, i)
		j.output.key = i
		for l := range j.forests[0].through(&s.Sides[0], now) {
			j.join(s, l.row(), l.until())
		}
	}
	err := j.output.flush()
	for i := range keys.Len() {
		s := keys.Change(i)
		waiting, versions := &s.Sides[0], &s.Sides[1]
		j.forests[0].expire(waiting, now)
		valid := j.forests[1].lastThrough(versions, now)
		if valid != nil && valid.marked() {
			j.forests[1].expire(versions, now)
		} else if valid != nil {
			j.forests[1].expire(versions, later(valid.until(), -1))
		}
		wakeBy(keys, min(j.forests[0].due(waiting, true), j.outdatedAt(versions)))
		s.dropIfEmpty(keys)
	}
	return err
}
