package exec

import (
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A timedJoin is what interval, temporal and lookup joins share. Their inputs come as packed rows, which is how they
// are stored. The types of those rows are fixed, because two versions exchange them during a rolling upgrade.
type timedJoin struct {
	*matcher
	out  *column.Schema
	late *reporter
	name string

	contest *contest // may be nil
}

func newTimedJoin(b *opBuilder, n *plan.Node, op plan.Join) (*timedJoin, error) {
	m, err := newMatcher(n, op)
	if err != nil {
		return nil, err
	}
	m.left.copied, m.right.copied = true, true
	late := newReporter(b.Pipeline, lateJoinedMessage)
	contest := contestOf(b, n, op, [2]*joinSide{m.left, m.right})
	return &timedJoin{matcher: m, out: n.Schema, late: late, name: n.Name, contest: contest}, nil
}

func (j *timedJoin) reportLate(keys timedKeys) {
	keys.Count(lateJoinedMetric, 1)
	j.late.add(1, j.name, "the watermark had passed the row")
}

type (
	timedJoinSpec      = stream.KeyedSpec[timedState, timedInput, Row]
	timedJoinProcessor = stream.KeyedProcessor[timedState, timedInput, Row]
)

// A timedJoiner is what the subtasks of those joins share.
type timedJoiner struct {
	*timedJoin
	timedStore
	output pairOutput
}

func (j *timedJoin) newJoiner(left, right chunkStore) timedJoiner {
	return timedJoiner{j, newTimedStore(left, right), pairOutput{join: j, judge: judge{contest: j.contest}}}
}

func (j *timedJoiner) begin(keys timedKeys) {
	j.timedStore.begin(keys)
	j.output.keys = keys
}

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
	return c.in(r.Batch.Columns, r.At), c.at < 0 || !r.Batch.Columns[c.at].Null(int(r.At))
}

func (c timeColumn) in(columns []*column.Vector, row int32) int64 {
	if c.at < 0 {
		return c.shift
	}
	return columns[c.at].Longs[row] + c.shift
}

// timedRows adds the operator that packs the rows of a side with their times. A row with a null key or time matches
// nothing, and is dropped unless the result has such rows.
func (s *joinSide) timedRows(rows Rows, join string, at, until timeColumn, unmatched bool) stream.Keyed[string, timedInput] {
	return stream.KeyBy(stream.ProcessMany(rows, join+" "+s.name, func(out stream.Emitter[timedInput], rows []Row) error {
		var p rowPacker
		for first, run := range record.Runs(rows) {
			nullable := func(c int) bool { return c >= 0 && run.Batch.Columns[c].Valid != nil }
			if !nullable(at.at) && !nullable(until.at) && !slices.ContainsFunc(s.strict, nullable) {
				s.packRun(out.Extend(first, len(run.At)), run, at, until)
				continue
			}
			for i, r := range rows[first:][:len(run.At)] {
				from, hasFrom := at.of(r)
				to, hasTo := until.of(r)
				if !hasFrom || !hasTo {
					from, to = never, math.MinInt64
				}
				if packed, ok := s.pack(&p, r, unmatched); ok && (unmatched || from != never) {
					out.For(first + i)
					out.Emit(timedInput{packed.Key, timedRow{Row: packed.Row, At: from, Until: to}})
				}
			}
		}
		return nil
	}), keyOfTimed)
}

// packRun packs rows that have their keys and times.
func (s *joinSide) packRun(to []timedInput, run record.Run, at, until timeColumn) {
	const blockBytes = 16 << 10
	var block []byte
	columns, size := run.Batch.Columns, len(s.nulls)+9*len(s.keys)
	for i, row := range run.At {
		if cap(block) < size { // the last row is the estimate for the next ones
			block = make([]byte, 0, max(size, min(size*(len(to)-i), blockBytes)))
		}
		packed := s.layout.Append(block, columns, int(row))
		both := appendKey(packed, columns, s.keys, int(row))
		block, size = both[len(both):], len(both)
		r := &to[i]
		r.Row, r.Key = column.Packed(view(packed)), view(both[len(packed):])
		r.At, r.Until = at.in(columns, row), until.in(columns, row)
	}
}
