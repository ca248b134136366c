package operator_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

// A pattern keeps packed rows in its partial matches, over a checkpoint and a restore at another parallelism.
func TestPackedRowsGoThroughPatterns(t *testing.T) {
	schema := plantest.Schema("a")
	layout := column.NewLayout(schema)
	unpacked := func(r operator.KeyedRow) record.Row {
		b := column.NewBatch(schema)
		operator.Must(layout.Unpack(b.Columns, r.Row))
		return record.Row{Batch: b}
	}
	above := func(limit int64) func(operator.KeyedRow) bool {
		return func(r operator.KeyedRow) bool { return unpacked(r).Value(1).Int > limit }
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		facts := stream.Read(g, "a", gen.Sequence(0, func(int64) fact { return fact{} }), stream.EventTime(func(f fact) time.Time { return time.Unix(f.At, 0) }, 0))
		packed := operator.Pack(stream.Map(facts, "columns", func(f fact) record.Row { return f.Row(schema) }),
			"packed", func(p *operator.RowPacker, r record.Row) (operator.KeyedRow, bool) {
				return operator.KeyedRow{Key: p.Key(r, []int{0}), Row: p.Row(r, layout)}, true
			})
		rises := pattern.Begin("low", above(0)).FollowedBy("high", above(10)).Within(time.Minute).SkipPastLast()
		stream.Discard(pattern.Find(stream.KeyBy(packed, func(r operator.KeyedRow) string { return r.Key }), "rises",
			rises, func(m pattern.Match[operator.KeyedRow]) string {
				return plantest.LineOf(unpacked(m.First("low"))) + ", " + plantest.LineOf(unpacked(m.First("high")))
			}), "end")
		return nil
	}, nil, streamtest.Parallelism(2))
	streamtest.PushAll(h, "a", []fact{{K: 1, V: 1, At: 100}, {K: -1, V: 2, At: 101}, {K: 2, V: 3, At: 102}, {K: 1, V: -1, At: 103}})
	h.Rescale(3)
	streamtest.PushAll(h, "a", []fact{{K: -1, V: 20, At: 104}, {K: 1, V: 30, At: 105}, {K: 2, V: 40, At: 200}})
	h.Drain()
	if got := slices.Sorted(slices.Values(streamtest.Rows[string](h, "rises"))); !slices.Equal(got, []string{"-1 2 101, -1 20 104", "1 1 100, 1 30 105"}) {
		t.Errorf("got %q", got)
	}
}
