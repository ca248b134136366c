package sink

import (
	"fmt"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// A rowBatch has what a changeWriter needs of a batch.
type rowBatch struct {
	spi.Batch
	rows []Row
	head spi.Head
}

func (b *rowBatch) Len() int { return len(b.rows) }

func (b *rowBatch) Head() *spi.Head { return &b.head }

func (b *rowBatch) Base() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b.rows)) }

func (b *rowBatch) New(int) spi.Batch { return new(rowBatch) }

func (b *rowBatch) Reset() { *b = rowBatch{} }

func (b *rowBatch) Extend(int) unsafe.Pointer {
	b.rows, b.head.Times = append(b.rows, Row{}), append(b.head.Times, 0)
	return unsafe.Pointer(&b.rows[len(b.rows)-1])
}

// A slowWriter takes rows while it has room.
type slowWriter struct {
	spi.Writer
	room int
	got  []string
}

func (w *slowWriter) Write(b spi.Batch, from int) (int, error) {
	n := min(w.room, b.Len()-from)
	for _, r := range b.(*rowBatch).rows[from : from+n] {
		w.got = append(w.got, fmt.Sprint(r.Change, " ", r.Value(0).Text()))
	}
	w.room -= n
	return n, nil
}

// What a sink gets depends neither on where batches end nor on how many rows it takes at once.
func TestChangeWriter(t *testing.T) {
	const insert, before, after, gone = dataflow.Insert, dataflow.UpdateBefore, dataflow.UpdateAfter, dataflow.Delete
	keys := column.NewBatch(column.NewSchema(column.Col("key", column.Of(column.KindString))))
	var rows []Row
	for i, c := range []struct {
		kind     dataflow.ChangeKind
		key      string
		excluded bool
	}{
		{insert, "a", false}, {before, "a", false}, {after, "a", false}, {before, "a", false}, {after, "b", false},
		{before, "b", false}, {insert, "c", false}, {after, "d", false}, {before, "c", false}, {after, "c", true}, {gone, "e", true},
	} {
		keys.Columns[0].AppendString(c.key)
		keys.Len++
		rows = append(rows, Row{Batch: keys, At: int32(i), Change: c.kind, Excluded: c.excluded})
	}
	for applies, want := range map[bool]string{
		true:  "insert a, update_postimage a, delete a, update_postimage b, insert c, update_postimage d, delete c, delete e",
		false: "insert a, insert a, insert a, insert a, insert b, insert b, insert c, insert d, insert c",
	} {
		for size := 1; size <= len(rows); size++ {
			for room := 1; room <= 4; room++ {
				sink := new(slowWriter)
				w := &changeWriter{Writer: sink, adapter: changeAdapter{appliesChanges: applies, key: []int{0}}}
				for first := 0; first < len(rows); first += size {
					b := &rowBatch{rows: rows[first:min(first+size, len(rows))], head: spi.Head{Times: make([]int64, size)}}
					for from, turn := 0, 0; from < b.Len(); turn++ {
						sink.room = room * (turn % 2)
						n, err := w.Write(b, from)
						if err != nil {
							t.Fatal(err)
						}
						from += n
					}
				}
				if got := strings.Join(sink.got, ", "); got != want {
					t.Fatalf("batches of %d, room for %d:\ngot  %s\nwant %s", size, room, got, want)
				}
			}
		}
	}
}
