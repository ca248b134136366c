package exec

import (
	"errors"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// sorting is a plan.Sort that is compiled.
type sorting struct {
	*ranking
	waiting chunkStore
	late    lateRows
}

func (b *builder) sort(n *plan.Node, op plan.Sort, rows Rows) (Rows, error) {
	in := n.Inputs[0]
	if !op.Fits(in) {
		return rows, errors.New("only rows that are added can be sorted, and only by their event time")
	}
	k, err := newRanking(plan.TopN{Order: op.Order}, in)
	if err != nil {
		return rows, err
	}
	s := &sorting{k, newChunkStore("waiting", true), lateRows{b, n.Name, in.Schema}}
	rows, _ = b.byTime(rows, n.Name, in, op.Order[0].Column)
	sorted := stream.Actors(stream.KeyBy(rows, func(Row) bool { return true }), n.Name, func() *sorter { return &sorter{of: s} }, append(s.late.tags(), s.waiting.MapState)...)
	collectLate(s.late, sorted.Keeps(k.keeps))
	return unpackChanges(sorted, n, k.layout), nil
}

// sorter is the actor of all rows.
type sorter struct {
	Waiting rowBuffer
	Alarm   alarm

	of *sorting `state:"-"`
}

// Receive implements stream.Actor.
func (s *sorter) Receive(ctx stream.Context[packedChange], r Row) {
	if at := ctx.Time(); at.After(ctx.Watermark()) {
		s.Alarm.by(ctx, s.Waiting.add(ctx, s.of.waiting, timedRow{Row: s.of.ranked(nil, r).Row, Until: at.UnixMicro()}))
	} else if s.of.late.drop(ctx, r); s.Waiting.empty() {
		ctx.ClearExceptMaps()
	}
}

// OnTimer implements stream.Timed.
func (s *sorter) OnTimer(ctx stream.Context[packedChange], _ string, _ time.Time) {
	var due []column.Packed
	next := s.Waiting.expire(ctx, s.of.waiting, reached(ctx), func(r timedRow) { due = append(due, r.Row) })
	batch := column.NewBatch(s.of.late.in)
	batch.Len = len(due)
	must(s.of.layout.Unpack(batch.Columns, due...))
	ranked := make([]rankedRow, len(due))
	for i, r := range record.All(batch) {
		ranked[i] = rankedRow{string(s.of.appendSortKey(nil, r)), due[i]}
	}
	slices.SortFunc(ranked, rankedRow.compare)
	inPortionsIf(ctx, len(ranked) > fewRows, func() {
		for _, r := range ranked {
			ctx.Emit(packedChange{Row: r.Row})
		}
		s.Alarm.reset(ctx, next, !s.Waiting.empty())
	})
}
