package exec

import (
	"math"

	"github.com/weirstream/weir/deltalake/column"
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

func (b *builder) newTimedJoin(n *plan.Node, op plan.Join) (*timedJoin, error) {
	m, err := newMatcher(n, op)
	if err != nil {
		return nil, err
	}
	m.left.copied, m.right.copied = true, true
	late := &reporter{pipeline: b.Pipeline, message: lateJoinedMessage, clock: b.late.clock}
	contest := b.contestOf(n, op.Kind, [2]*joinSide{m.left, m.right})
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
