package join

import (
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has what interval, temporal and lookup joins share. All three keep their rows in timed trees (package
// btree). The watermark frees the rows, except for the table of a lookup join and rows without an expiry.
//
// An operator before the shuffle packs each row with its key and two times (timedInput), in the form in which the join
// stores it. At is the row's own time, and Until is the watermark at which it expires or becomes due. The right inputs
// of temporal and lookup joins use other types. The types that cross the shuffle must not change, because two releases
// exchange them during a rolling upgrade.

// A timedJoin is the compiled part that the three joins have in common.
type timedJoin struct {
	*matcher
	out  *column.Schema
	late *operator.Reporter
	name string

	pruning *pruning // may be nil
}

func newTimedJoin(b *operator.Builder, n *plan.Node, op plan.Join) (*timedJoin, error) {
	m, err := newMatcher(n, op)
	if err != nil {
		return nil, err
	}
	m.left.copied, m.right.copied = true, true
	late := operator.NewReporter(b.Pipeline, lateJoinedMessage)
	pruning := planPruning(b, n, op, [2]*joinSide{m.left, m.right})
	return &timedJoin{matcher: m, out: n.Schema, late: late, name: n.Name, pruning: pruning}, nil
}

func (j *timedJoin) reportLate(keys btree.TimedKeys) {
	keys.Count(operator.LateJoinedMetric, 1)
	j.late.Add(1, j.name, "the watermark had passed the row")
}

type (
	timedJoinSpec      = stream.KeyedSpec[btree.TimedState, timedInput, Row]
	timedJoinProcessor = stream.KeyedProcessor[btree.TimedState, timedInput, Row]
)

// A timedJoiner is the part that their subtasks have in common.
type timedJoiner struct {
	*timedJoin
	btree.TimedStore
	output pairOutput
}

func (j *timedJoin) newJoiner(left, right btree.ChunkStore) timedJoiner {
	return timedJoiner{j, btree.NewTimedStore(left, right), pairOutput{join: j, pruner: pruner{pruning: j.pruning}}}
}

func (j *timedJoiner) begin(keys btree.TimedKeys) {
	j.TimedStore.Begin(keys)
	j.output.keys = keys
}

// lateJoinedMessage is logged for late rows of joins that still look for their matches.
const lateJoinedMessage = "late rows were joined only with the rows that were still kept: give their watermark a longer delay"

// A timedInput is a row on its way to a join that keeps it for a time.
//
// Stored: schemas have the name timedInput and its exported fields. Never rename them.
type timedInput struct {
	Key string
	btree.TimedRow
}

func keyOfTimed(r timedInput) string { return r.Key }

// constantTime stands for a time column in which every row has the same value.
func constantTime(at int64) operator.TimeColumn { return operator.TimeColumn{Index: -1, Shift: at} }

// timedRows adds the operator that packs the rows of a side with their times. A row with a null key or time matches
// nothing. It is dropped, unless unmatched says that the join emits such rows.
func (s *joinSide) timedRows(
	rows Rows, join string, at, until operator.TimeColumn, unmatched bool,
) stream.Keyed[string, timedInput] {
	return stream.KeyBy(stream.ProcessMany(rows, join+" "+s.name, func(out stream.Emitter[timedInput], rows []Row) error {
		var p operator.RowPacker
		for first, run := range record.Runs(rows) {
			nullable := func(c int) bool { return c >= 0 && run.Batch.Columns[c].Valid != nil }
			if !nullable(at.Index) && !nullable(until.Index) && !slices.ContainsFunc(s.nonNullKeys, nullable) {
				s.packRun(out.Extend(first, len(run.At)), run, at, until)
				continue
			}
			for i, r := range rows[first:][:len(run.At)] {
				from, hasFrom := at.Of(r)
				to, hasTo := until.Of(r)
				if !hasFrom || !hasTo {
					// This empty interval has already expired, so the row is never stored.
					from, to = operator.Never, math.MinInt64
				}
				if packed, ok := s.pack(&p, r, unmatched); ok && (unmatched || from != operator.Never) {
					out.For(first + i)
					out.Emit(timedInput{packed.Key, btree.TimedRow{Row: packed.Row, At: from, Until: to}})
				}
			}
		}
		return nil
	}), keyOfTimed)
}

// packRun is the fast path for rows whose keys and times cannot be null. It packs many rows into one allocation.
func (s *joinSide) packRun(to []timedInput, run record.Run, at, until operator.TimeColumn) {
	const blockBytes = 16 << 10
	var block []byte
	// The first estimate of a row's size is its fixed part, plus 9 bytes for each key, as for a number.
	columns, size := run.Batch.Columns, len(s.nulls)+9*len(s.keys)
	for i, row := range run.At {
		if cap(block) < size { // the last row is the estimate for the next ones
			block = make([]byte, 0, max(size, min(size*(len(to)-i), blockBytes)))
		}
		packed := s.layout.Append(block, columns, int(row))
		both := rowkey.Append(packed, columns, s.keys, int(row))
		block, size = both[len(both):], len(both)
		r := &to[i]
		r.Row, r.Key = column.Packed(operator.StringView(packed)), operator.StringView(both[len(packed):])
		r.At, r.Until = at.At(columns, row), until.At(columns, row)
	}
}
