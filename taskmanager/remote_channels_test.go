package taskmanager

import (
	"bytes"
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Rows that were aggregated before they are sent come to another task manager as they are.
func TestPreAggregatedRowsAreEncoded(t *testing.T) {
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(0, func(i int64) int64 { return i }), stream.RecordTime[int64](0))
		stream.Discard(stream.Windowed(stream.KeyBy(rows, func(i int64) int64 { return i % 2 }), "all", stream.Tumbling(time.Minute),
			func(a *[]int64, i int64) { *a = append(*a, i) }, func(a *[]int64, b []int64) { *a = append(*a, b...) },
			func(_ stream.Pane[int64], a []int64) int { return len(a) }, stream.CombineFirst()), "out")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	g := job.Graph()
	edge := g.In("all")[0]
	c, err := newRowsCodec(job, &g, edge, 1)
	if err != nil {
		t.Fatal(err)
	}
	r, err := job.NewRouter(edge)
	if err != nil {
		t.Fatal(err)
	}
	src, err := job.NewSource("rows")
	if err != nil {
		t.Fatal(err)
	}
	in, out := src.NewBatch(0), r.NewBatch(0)
	unsafe.Slice((*int64)(in.Extend(4)), 4)[3] = 1 // 0, 0, 0, 1
	r.Route(in, 0, make([]int32, 16), []int{9}, []spi.Batch{out})
	if out.Len() != 2 {
		t.Fatalf("4 rows of 2 keys are %d parts", out.Len())
	}
	b, err := c.Append(nil, out)
	if err != nil {
		t.Fatal(err)
	}
	back, err := c.Decode(b, nil)
	if err != nil {
		t.Fatal(err)
	}
	parts := func(b spi.Batch) any {
		return reflect.NewAt(reflect.ArrayOf(b.Len(), b.Elem()), b.Base()).Elem().Interface()
	}
	if !reflect.DeepEqual(parts(back), parts(out)) || !reflect.DeepEqual(back.Head().Hashes, out.Head().Hashes) {
		t.Errorf("got %+v, want %+v", parts(back), parts(out))
	}

	out.Append(back, 0, 2) // enough for columns
	rows, _ := c.Append(nil, out)
	columns, err := c.For(frame.Columns).Append(nil, out)
	if back, err1 := c.Decode(columns, nil); err != nil || err1 != nil || bytes.Equal(rows, columns) || !reflect.DeepEqual(parts(back), parts(out)) {
		t.Errorf("by columns: got %+v, want %+v; %v, %v", parts(back), parts(out), err, err1)
	}
}
