package exec

import (
	"cmp"
	"math"
	"slices"
	"time"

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

type keyedVersion struct {
	Key string
	timedVersion
}

// temporalJoining is a plan.TemporalJoin that is compiled.
type temporalJoining struct {
	*matcher
	waiting chunkStore
	late    func()
}

func (b *builder) temporalJoin(n *plan.Node, op plan.TemporalJoin, in []Rows) (Rows, error) {
	m, err := newMatcher(n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	j := &temporalJoining{m, newChunkStore("waiting", true), b.lateJoined(n)}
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
	pairs := stream.Connect(left, stream.KeyBy(right, func(v keyedVersion) string { return v.Key }), n.Name,
		func() *temporalJoiner { return &temporalJoiner{of: j} }, j.waiting.MapState)
	return m.rows(pairs.Keeps(m.keeps(op)), n), nil
}

// temporalJoiner is the actor of a key of the table.
type temporalJoiner struct {
	Waiting  rowBuffer
	Versions []timedVersion // by time
	Alarm    alarm

	of *temporalJoining `state:"-"`
}

// ReceiveLeft implements stream.Actor2.
func (j *temporalJoiner) ReceiveLeft(ctx stream.Context[pair], l timedInput) {
	if l.Until > ctx.Watermark().UnixMicro() {
		j.Alarm.by(ctx, j.Waiting.add(ctx, j.of.waiting, l.timedRow))
		return
	}
	if l.Until != math.MinInt64 {
		ctx.Count(lateJoinedMetric, 1)
		j.of.late()
	}
	if j.join(ctx, l.timedRow); j.Waiting.empty() && len(j.Versions) == 0 {
		ctx.ClearExceptMaps()
	}
}

// ReceiveRight implements stream.Actor2. Of two versions with one time, the later to arrive counts. One without a time
// follows all that came before it.
func (j *temporalJoiner) ReceiveRight(ctx stream.Context[pair], v keyedVersion) {
	if v.At == never {
		v.At = ctx.Watermark().UnixMicro() + 1
		if n := len(j.Versions); n > 0 {
			v.At = max(v.At, j.Versions[n-1].At+1)
		}
	}
	if i, found := j.find(v.At); found {
		j.Versions[i] = v.timedVersion
	} else {
		j.Versions = slices.Insert(j.Versions, i, v.timedVersion)
	}
	j.Alarm.by(ctx, j.outdatedAt())
}

func (j *temporalJoiner) find(at int64) (int, bool) {
	return slices.BinarySearchFunc(j.Versions, at, func(v timedVersion, at int64) int { return cmp.Compare(v.At, at) })
}

// validAt returns the position of the newest version that is not after a time, or -1.
func (j *temporalJoiner) validAt(at int64) int {
	i, found := j.find(at)
	if !found {
		i--
	}
	return i
}

// outdatedAt returns when the first version is no longer needed.
func (j *temporalJoiner) outdatedAt() int64 {
	switch {
	case len(j.Versions) > 0 && j.Versions[0].Gone:
		return j.Versions[0].At
	case len(j.Versions) > 1:
		return j.Versions[1].At
	}
	return never
}

func (j *temporalJoiner) join(ctx stream.Context[pair], l timedRow) {
	if i := j.validAt(l.Until); i >= 0 && !j.Versions[i].Gone && j.of.holds(l.Row, j.Versions[i].Row) {
		ctx.Emit(pair{l.Row, j.Versions[i].Row})
	} else if j.of.kind == plan.LeftJoin {
		ctx.Emit(pair{l.Row, j.of.right.nulls})
	}
}

// OnTimer implements stream.Timed.
func (j *temporalJoiner) OnTimer(ctx stream.Context[pair], _ string, _ time.Time) {
	if j.Waiting.large() {
		ctx.InPortions(func() { j.advance(ctx) })
		return
	}
	j.advance(ctx)
}

func (j *temporalJoiner) advance(ctx stream.Context[pair]) {
	now := reached(ctx)
	next := j.Waiting.expire(ctx, j.of.waiting, now, func(l timedRow) { j.join(ctx, l) })
	if i := j.validAt(now); i >= 0 {
		if j.Versions[i].Gone {
			i++
		}
		j.Versions = slices.Delete(j.Versions, 0, i)
	}
	j.Alarm.reset(ctx, min(next, j.outdatedAt()), !j.Waiting.empty() || len(j.Versions) > 0)
}
