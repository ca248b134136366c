package exec

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// lateJoinedMessage is logged for late rows of joins that still look for their matches.
const lateJoinedMessage = "late rows were joined only with the rows that were still kept: give their watermark a longer delay"

// A timedInput is a row on its way to a join that keeps it for a time.
type timedInput struct {
	Key string
	timedRow
}

func keyOfTimed(r timedInput) string { return r.Key }

// A timeColumn reads a column as a time on the scale of the watermark.
type timeColumn struct {
	at    int // -1: every row has the time shift
	shift int64
}

func (c timeColumn) of(r Row) (at int64, ok bool) {
	if c.at < 0 {
		return c.shift, true
	}
	v := r.Batch.Columns[c.at]
	return v.Longs[r.At] + c.shift, !v.Null(int(r.At))
}

// timedRows adds the operator that packs the rows of a side with their times. A row with a null key or time matches
// nothing, and is dropped unless the result has such rows.
func (s *joinSide) timedRows(rows Rows, join string, at, until timeColumn, unmatched bool) stream.Keyed[string, timedInput] {
	return stream.KeyBy(pack(rows, join+" "+s.name, func(p *rowPacker, r Row) (timedInput, bool) {
		from, hasFrom := at.of(r)
		to, hasTo := until.of(r)
		if !hasFrom || !hasTo {
			from, to = never, math.MinInt64
		}
		packed, ok := s.pack(p, r, unmatched)
		return timedInput{packed.Key, timedRow{Row: packed.Row, At: from, Until: to}}, ok && (unmatched || from != never)
	}), keyOfTimed)
}

// A matcher is the part of a join that does not depend on when rows are kept.
type matcher struct {
	left, right *joinSide
	kind        plan.JoinKind
	on          func(l, r column.Packed) bool // nil without a residual condition
}

func newMatcher(n *plan.Node, op plan.Join) (*matcher, error) {
	left, right, err := joinSides(n, op)
	m := &matcher{left: left, right: right, kind: op.Kind}
	if err != nil || op.Residual == nil {
		return m, err
	}
	pairs, err := plan.Pairs(n.Inputs[0], n.Inputs[1])
	if err != nil {
		return nil, err
	}
	residual, err := compile(op.Residual, pairs)
	m.on = pairCondition(residual, pairs, left, right)
	return m, err
}

// keeps says what the state of a join depends on.
func (m *matcher) keeps(op plan.Signed) string {
	return fmt.Sprint(op.Signature(), ", ", m.left.keeps(), ", ", m.right.keeps())
}

func (m *matcher) holds(l, r column.Packed) bool {
	return m.on == nil || m.on(l, r)
}

// rows adds the operator that turns pairs into rows.
func (m *matcher) rows(pairs stream.Stream[pair], n *plan.Node) Rows {
	return unpackPairs(pairs, n, m.left, m.right, nil, func(p *pair) *pair { return p })
}

// intervalJoining is a plan.IntervalJoin that is compiled. Two rows are near enough if neither is later than the time
// at which the other expires.
type intervalJoining struct {
	*matcher
	stores [2]chunkStore
	late   func()

	endless [2]bool // the rows of that input have no bound
	ttl     time.Duration
}

func (b *builder) intervalJoin(n *plan.Node, op plan.IntervalJoin, in []Rows) (Rows, error) {
	m, err := newMatcher(n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	padsLeft, padsRight := op.Join.Kind.Pads()
	j := &intervalJoining{m, [2]chunkStore{newChunkStore("left", padsLeft), newChunkStore("right", padsRight)}, b.lateJoined(n), [2]bool{op.Left == nil, op.Right == nil}, b.ttl}
	expiries := [2]*plan.Expiry{op.Left, op.Right}
	var sides [2]stream.Keyed[string, timedInput]
	for i, s := range []*joinSide{m.left, m.right} {
		own, other := n.Inputs[i], n.Inputs[1-i]
		rows, at, until := in[i], timeColumn{-1, math.MinInt64}, timeColumn{-1, never}
		if e := expiries[1-i]; e != nil {
			at = timeColumn{own.Schema.Index(e.Time), own.TimeAttribute(e.Time).Lag.Microseconds()}
			if own.TimeOf(e.Time) == plan.ProcessingTime {
				rows = clockColumn(rows, n.Name+" "+s.name, own, e.Time)
			}
		}
		if e := expiries[i]; e != nil {
			until = timeColumn{own.Schema.Index(e.Column), (e.Offset + other.TimeAttribute(e.Time).Lag).Microseconds()}
		}
		sides[i] = s.timedRows(rows, n.Name, at, until, j.stores[i].punctual)
	}
	pairs := stream.Connect(sides[0], sides[1], n.Name, func() *intervalJoiner { return &intervalJoiner{of: j} }, j.stores[0].MapState, j.stores[1].MapState)
	return m.rows(pairs.Keeps(m.keeps(op)), n), nil
}

// lateJoined returns the function that reports a late row of a join.
func (b *builder) lateJoined(n *plan.Node) func() {
	log := &reporter{pipeline: b.Pipeline, message: lateJoinedMessage, clock: b.late.clock}
	return func() { log.add(1, n.Name, "the watermark had passed the row") }
}

// intervalJoiner is the actor of a join key.
type intervalJoiner struct {
	Left, Right rowBuffer
	Alarm       alarm

	of *intervalJoining `state:"-"`
}

// ReceiveLeft implements stream.Actor2.
func (j *intervalJoiner) ReceiveLeft(ctx stream.Context[pair], r timedInput) {
	if j.Right.large() {
		row := r.timedRow
		ctx.InPortions(func() { j.joinLeft(ctx, row) })
		return
	}
	j.joinLeft(ctx, r.timedRow)
}

// ReceiveRight implements stream.Actor2.
func (j *intervalJoiner) ReceiveRight(ctx stream.Context[pair], r timedInput) {
	if j.Left.large() {
		row := r.timedRow
		ctx.InPortions(func() { j.joinRight(ctx, row) })
		return
	}
	j.joinRight(ctx, r.timedRow)
}

func (j *intervalJoiner) joinLeft(ctx stream.Context[pair], l timedRow) {
	j.Right.probe(ctx, j.of.stores[1], l.At, l.Until, func(r *timedRow) bool {
		matches := j.of.match(ctx, l, *r)
		l.Matched = l.Matched || matches
		return matches && j.of.stores[1].punctual
	})
	j.keep(ctx, 0, &j.Left, l)
}

func (j *intervalJoiner) joinRight(ctx stream.Context[pair], r timedRow) {
	j.Left.probe(ctx, j.of.stores[0], r.At, r.Until, func(l *timedRow) bool {
		matches := j.of.match(ctx, *l, r)
		r.Matched = r.Matched || matches
		return matches && (j.of.stores[0].punctual || j.of.kind == plan.SemiJoin)
	})
	j.keep(ctx, 1, &j.Right, r)
}

// match emits the result of two rows that are near enough, and reports whether they match.
func (j *intervalJoining) match(ctx stream.Context[pair], l, r timedRow) bool {
	if j.kind >= plan.SemiJoin && l.Matched || !j.holds(l.Row, r.Row) {
		return false
	}
	if j.kind != plan.AntiJoin {
		ctx.Emit(pair{l.Row, r.Row})
	}
	return true
}

// keep stores a row that has been joined with the kept ones, unless no further row can matter to it.
func (j *intervalJoiner) keep(ctx stream.Context[pair], side int, to *rowBuffer, r timedRow) {
	watermark := ctx.Watermark().UnixMicro()
	if r.At != math.MinInt64 && r.At <= watermark {
		ctx.Count(lateJoinedMetric, 1)
		j.of.late()
	}
	switch {
	case side == 0 && j.of.kind >= plan.SemiJoin && r.Matched:
	case r.Until == never:
		to.add(ctx, j.of.stores[side], r)
		renew(ctx, j.of.ttl)
	case r.Until > watermark:
		j.Alarm.by(ctx, to.add(ctx, j.of.stores[side], r))
	case j.of.stores[side].punctual:
		j.of.pad(ctx, side, r)
	}
	if j.Left.empty() && j.Right.empty() {
		ctx.ClearExceptMaps()
	}
}

// pad emits a row that has expired without a match.
func (j *intervalJoining) pad(ctx stream.Context[pair], side int, r timedRow) {
	switch {
	case r.Matched:
	case side == 0:
		ctx.Emit(pair{r.Row, j.right.nulls})
	default:
		ctx.Emit(pair{j.left.nulls, r.Row})
	}
}

// OnTimer implements stream.Timed.
func (j *intervalJoiner) OnTimer(ctx stream.Context[pair], _ string, _ time.Time) {
	if j.Left.large() && j.of.stores[0].punctual || j.Right.large() && j.of.stores[1].punctual {
		ctx.InPortions(func() { j.expire(ctx) })
		return
	}
	j.expire(ctx)
}

// OnProcessingTimer implements stream.ProcessingTimed. It frees the rows that no watermark does.
func (j *intervalJoiner) OnProcessingTimer(ctx stream.Context[pair], _ string, _ time.Time) {
	for side, rows := range []*rowBuffer{&j.Left, &j.Right} {
		if j.of.endless[side] {
			rows.expire(ctx, j.of.stores[side], never, nil)
		}
	}
	if j.Left.empty() && j.Right.empty() {
		ctx.ClearExceptMaps()
	}
}

func (j *intervalJoiner) expire(ctx stream.Context[pair]) {
	now := reached(ctx)
	left := j.Left.expire(ctx, j.of.stores[0], now, func(r timedRow) { j.of.pad(ctx, 0, r) })
	right := j.Right.expire(ctx, j.of.stores[1], now, func(r timedRow) { j.of.pad(ctx, 1, r) })
	j.Alarm.reset(ctx, min(left, right), !j.Left.empty() || !j.Right.empty())
}
