package join

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the interval join (Flink's TimeIntervalJoin): a join of insert-only inputs whose condition
// bounds the distance between their times, so that the watermark can free rows.
//
//	SELECT * FROM orders o LEFT JOIN shipments s ON o.id = s.id AND s.t BETWEEN o.t AND o.t + INTERVAL '1' HOUR
//
//	order 1 at 10:00, order 2 at 10:10
//	shipment 1 at 10:30                   =>  (order 1, shipment 1)
//	watermark passes 11:10                =>  (order 2, NULL), and both orders are freed
//
// Each row has its own time (At), and the latest time that a partner may have (Until). Two rows of a key are candidates
// if neither's At is after the other's Until. A row probes the stored rows of the other input, and is then stored
// itself until the watermark reaches its Until. An outer or anti join pads a row with nulls only when it expires
// without a match, so no result is ever retracted.

// An intervalJoin is a compiled plan.IntervalJoin. Its arrays are indexed by input.
type intervalJoin struct {
	pads      [2]bool // rows that expire without a match are emitted
	unbounded [2]bool // the watermark never expires the rows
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
		e = expiries[i]
		if e != nil {
			until.Index = own.Schema.Index(e.Column)
			until.Shift = (e.Offset + other.TimeAttribute(e.Time).Lag).Microseconds()
		}
		sides[i] = s.timedRows(rows, n.Name, at, until, j.pads[i])
	}
	spec := timedJoinSpec{Timers: true, ProcessingTimers: true, Uses: []stream.Use{btree.LeftChunks, btree.RightChunks}}
	spec.Conversion = sqlstate.TimedRows(btree.LeftChunks, btree.RightChunks)
	spec.New = func() timedJoinProcessor {
		return &intervalJoiner{join: j, timedJoiner: m.newJoiner(btree.LeftChunks, btree.RightChunks)}
	}
	joined := stream.ProcessKeyed(n.Name, spec, sides[0], sides[1])
	return operator.PassThrough(joined.Keeps(m.stateSignature(op)), n.Name+" rows"), nil
}

// An intervalJoiner is one subtask of an interval join.
type intervalJoiner struct {
	timedJoiner
	join    *intervalJoin
	marks   []byte // for each row of the call: 1 if it has matched
	pending []int  // the rows of the call that may have to be stored or padded
}

// Process implements stream.KeyedProcessor. Rows of one input cannot match each other, so all are joined before any is
// stored.
func (j *intervalJoiner) Process(keys btree.TimedKeys, side int, rows []timedInput) error {
	j.begin(keys)
	j.marks = slices.Grow(j.marks[:0], len(rows))[:len(rows)]
	clear(j.marks)
	j.pending = j.pending[:0]
	watermark := keys.Watermark().UnixMicro()
	// If the other input is unique, a row has only one possible partner. Once it has probed that, it is not needed any
	// more, unless it may have to be padded.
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
			// The best score belonged to the pairs of the key's previous unique row.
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
	// The flush sets the marks that the loop below reads. It must also precede any change to the trees.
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

// probe pairs a row with the stored rows of the other input whose intervals overlap its own.
func (j *intervalJoiner) probe(s *btree.TimedState, side int, r *btree.TimedRow, mark *byte) {
	// In a semi or anti join, only the first match of a left row counts.
	other, once := 1-side, j.kind >= plan.SemiJoin
	marksOther := j.join.pads[other] || once && other == 0
	if marksOther {
		// The marks of stored rows are state, so the key must be opened for writing.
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

// rowsPerTimer is how many rows share a timer if their expiry emits nothing, and so need not be on time.
const rowsPerTimer = 128

// storeOrPad stores a row that has probed the other input, unless no future row can matter to it. A row that has
// already expired is padded at once if the join emits unmatched rows.
func (j *intervalJoiner) storeOrPad(keys btree.TimedKeys, s *btree.TimedState, side int, r btree.TimedRow,
	watermark int64) {
	switch own := &s.Sides[side]; {
	case side == 0 && j.kind >= plan.SemiJoin && r.Matched: // its outcome is final
	case j.join.unique.Is(1-side) && r.Matched: // it has found its only partner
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

// OnTimers implements stream.TimedProcessor. It emits the padded rows before it frees any row, because the output
// points into the trees until it is flushed.
func (j *intervalJoiner) OnTimers(keys btree.TimedKeys) error {
	j.begin(keys)
	now := operator.TimerWatermark(keys)
	for i := range keys.Len() {
		s := keys.Change(i)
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

// OnProcessingTimer implements stream.ProcessingTimedProcessor. When the TTL of a key is over, it frees the rows that
// no watermark expires.
func (j *intervalJoiner) OnProcessingTimer(key btree.TimedKeys, _ string) error {
	j.begin(key)
	s := key.Change(0)
	for side, endless := range j.join.unbounded {
		if endless {
			j.Forests[side].Expire(&s.Sides[side], operator.Never)
		}
	}
	s.DropIfEmpty(key)
	return nil
}
