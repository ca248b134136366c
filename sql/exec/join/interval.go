package join

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// intervalJoin is a plan.IntervalJoin that is compiled. Two rows are near enough if neither is later than the time
// at which the other expires.
type intervalJoin struct {
	pads      [2]bool // the result has the rows of that input that expire without a match
	unbounded [2]bool // the rows of that input have no bound
	unique    plan.JoinInput
	ttl       time.Duration
	dropped   *operator.Reporter // of late rows; nil if they are joined
}

// AddInterval adds the operators of a join whose rows expire with the watermark.
func AddInterval(b *operator.Builder, n *plan.Node, op plan.IntervalJoin, in []Rows) (Rows, error) {
	m, err := newTimedJoin(b, n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	j := &intervalJoin{unbounded: [2]bool{op.Left == nil, op.Right == nil}, unique: op.Join.Unique, ttl: b.TTL}
	j.pads[0], j.pads[1] = op.Join.Kind.Pads()
	if op.DropsLate {
		j.dropped = b.LateReporter
	}
	expiries := [2]*plan.Expiry{op.Left, op.Right}
	var sides [2]stream.Keyed[string, timedInput]
	for i, s := range []*joinSide{m.left, m.right} {
		own, other := n.Inputs[i], n.Inputs[1-i]
		rows, at, until := in[i], constantTime(math.MinInt64), constantTime(operator.Never)
		e := expiries[1-i]
		if e != nil {
			at.Index, at.Shift = own.Schema.Index(e.Time), own.TimeAttribute(e.Time).Lag.Microseconds()
			if own.TimeOf(e.Time) == plan.ProcessingTime {
				rows = operator.FillProcessingTime(rows, n.Name+" "+s.name, own, e.Time)
			}
		}
		if e := expiries[i]; e != nil {
			until.Index = own.Schema.Index(e.Column)
			until.Shift = (e.Offset + other.TimeAttribute(e.Time).Lag).Microseconds()
		}
		sides[i] = s.timedRows(rows, n.Name, at, until, j.pads[i])
	}
	spec := timedJoinSpec{Timers: true, ProcessingTimers: true, Uses: []stream.Use{btree.LeftChunks, btree.RightChunks}}
	spec.New = func() timedJoinProcessor {
		return &intervalJoiner{join: j, timedJoiner: m.newJoiner(btree.LeftChunks, btree.RightChunks)}
	}
	joined := stream.ProcessKeyed(n.Name, spec, sides[0], sides[1])
	return operator.PassThrough(joined.Keeps(m.stateSignature(op)), n.Name+" rows"), nil
}

// An intervalJoiner is one subtask of such a join.
type intervalJoiner struct {
	timedJoiner
	join    *intervalJoin
	marks   []byte // of the rows of the call
	pending []int  // those of them that may have to be kept or padded
}

// Process implements stream.KeyedProcessor. Rows of one input cannot match each other, so all are joined before any is
// stored.
func (j *intervalJoiner) Process(keys btree.TimedKeys, side int, rows []timedInput) error {
	j.begin(keys)
	j.marks = slices.Grow(j.marks[:0], len(rows))[:len(rows)]
	clear(j.marks)
	j.pending = j.pending[:0]
	watermark := keys.Watermark().UnixMicro()
	unique, matchesOnce := j.join.unique.Is(side), j.join.unique.Is(1-side) && !j.join.pads[side]
	for i := range rows {
		r, s := &rows[i].TimedRow, j.Read(keys, i)
		if j.join.dropped != nil && r.At != math.MinInt64 && r.At-1 <= watermark {
			keys.Count(operator.LateDroppedMetric, 1)
			j.join.dropped.Add(1, j.name, "the watermark had reached the row")
			s.DropIfEmpty(keys)
			continue
		}
		if r.At != math.MinInt64 && r.At <= watermark {
			j.reportLate(keys)
		}
		if unique {
			keys.Change(i).BestScore = 0
		}
		probed := !s.Sides[1-side].Empty()
		if probed {
			j.output.key = i
			j.probe(s, side, r, &j.marks[i])
		}
		if !probed || !matchesOnce {
			j.pending = append(j.pending, i)
		}
	}
	if err := j.output.flush(); err != nil {
		return err
	}
	for _, i := range j.pending {
		r, s := rows[i].TimedRow, keys.Change(i)
		r.Matched, j.output.key = j.marks[i] != 0, i
		if unique {
			if err := j.freePartners(s, side, r.Row); err != nil {
				return err
			}
		}
		j.storeOrPad(keys, s, side, r, watermark)
		s.DropIfEmpty(keys)
	}
	return j.output.flush()
}

// probe pairs a row with the stored ones that are near enough.
func (j *intervalJoiner) probe(s *btree.TimedState, side int, r *btree.TimedRow, mark *byte) {
	other, once := 1-side, j.kind >= plan.SemiJoin // only the first match of a left row counts
	marksOther := j.join.pads[other] || once && other == 0
	if marksOther {
		j.output.keys.Change(j.output.key)
	}
	var rows [2]column.Packed
	var marks [2]*byte
	rows[side], marks[side] = r.Row, mark
	for e := range j.Forests[other].Near(&s.Sides[other], r.At, r.Until, marksOther) {
		rows[other] = e.Row()
		if marksOther {
			marks[other] = e.Mark()
		}
		if !once || *marks[0] == 0 {
			j.output.addPair(rows[0], rows[1], marks[0], marks[1])
		}
		if once && side == 0 && (j.residual == nil || *mark != 0) {
			return
		}
	}
}

// rowsPerTimer is how many rows share a timer if they need not expire punctually.
const rowsPerTimer = 128

// storeOrPad stores a row that has been joined with the kept ones, unless no further row can matter to it.
func (j *intervalJoiner) storeOrPad(keys btree.TimedKeys, s *btree.TimedState, side int, r btree.TimedRow, watermark int64) {
	switch own := &s.Sides[side]; {
	case side == 0 && j.kind >= plan.SemiJoin && r.Matched:
	case j.join.unique.Is(1-side) && r.Matched:
	case r.Until == operator.Never:
		j.Forests[side].Insert(own, r)
		operator.RenewTTL(keys, j.join.ttl)
	case r.Until > watermark:
		if j.join.pads[side] || own.Added%rowsPerTimer == 0 {
			btree.SetTimerBy(keys, r.Until)
		}
		j.Forests[side].Insert(own, r)
	case j.join.pads[side] && !r.Matched:
		j.output.pad(side, r.Row)
	}
}

// OnTimers implements stream.TimedProcessor.
func (j *intervalJoiner) OnTimers(keys btree.TimedKeys) error {
	j.begin(keys)
	now := operator.TimerWatermark(keys)
	for i := range keys.Len() {
		s := j.Change(keys, i)
		j.output.key = i
		j.padExpired(s, 0, now)
		j.padExpired(s, 1, now)
	}
	err := j.output.flush()
	for i := range keys.Len() {
		s, next := keys.Change(i), operator.Never
		for side := range s.Sides {
			j.Forests[side].Expire(&s.Sides[side], now)
			next = min(next, j.Forests[side].NextExpiry(&s.Sides[side], j.join.pads[side]))
		}
		btree.SetTimerBy(keys, next)
		s.DropIfEmpty(keys)
	}
	return err
}

func (j *intervalJoiner) padExpired(s *btree.TimedState, side int, now int64) {
	if !j.join.pads[side] {
		return
	}
	for e := range j.Forests[side].Through(&s.Sides[side], now) {
		if !e.Marked() {
			j.output.pad(side, e.Row())
		}
	}
}

// OnProcessingTimer implements stream.ProcessingTimedProcessor. It frees the rows that no watermark does.
func (j *intervalJoiner) OnProcessingTimer(key btree.TimedKeys, _ string) error {
	j.begin(key)
	s := j.Change(key, 0)
	for side, endless := range j.join.unbounded {
		if endless {
			j.Forests[side].Expire(&s.Sides[side], operator.Never)
		}
	}
	s.DropIfEmpty(key)
	return nil
}
