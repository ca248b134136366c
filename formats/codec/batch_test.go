package codec

import (
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/internal/codectest"
	"github.com/weirstream/weir/stream/spi"
)

// sliceBatch is a batch on reflection.
type sliceBatch struct {
	rows reflect.Value
	head spi.Head
}

func newSliceBatch(t reflect.Type) *sliceBatch {
	return &sliceBatch{rows: reflect.New(reflect.SliceOf(t)).Elem()}
}

func (b *sliceBatch) Len() int             { return b.rows.Len() }
func (b *sliceBatch) Head() *spi.Head      { return &b.head }
func (b *sliceBatch) Elem() reflect.Type   { return b.rows.Type().Elem() }
func (b *sliceBatch) Base() unsafe.Pointer { return b.rows.UnsafePointer() }
func (b *sliceBatch) Extend(n int) unsafe.Pointer {
	at := b.Len()
	b.rows.Grow(n)
	b.rows.SetLen(at + n)
	b.rows.Slice(at, at+n).Clear()
	b.head.Times = append(b.head.Times, make([]int64, n)...)
	b.head.Hashes = b.head.Hashes[:0]
	return unsafe.Add(b.Base(), uintptr(at)*b.Elem().Size())
}
func (b *sliceBatch) Append(spi.Batch, int, int) { panic("not needed") }
func (b *sliceBatch) Truncate(n int) {
	b.rows.SetLen(n)
	b.head.Times = b.head.Times[:n]
	b.head.Hashes = b.head.Hashes[:min(n, len(b.head.Hashes))]
	b.head.Changes = b.head.Changes[:min(n, len(b.head.Changes))]
}
func (b *sliceBatch) Reset()            { b.Truncate(0) }
func (b *sliceBatch) New(int) spi.Batch { return newSliceBatch(b.Elem()) }

func randBatch(r *rand.Rand, t reflect.Type, rows int, hashes bool) *sliceBatch {
	b := newSliceBatch(t)
	if rows > 0 {
		b.Extend(rows)
	}
	for i := range rows {
		codectest.RandFill(r, b.rows.Index(i), 2)
		b.head.Times[i] = 1.7e15 + r.Int64N(1e6)
		if r.IntN(10) == 0 {
			b.head.Times[i] = []int64{math.MinInt64, math.MaxInt64, 0}[r.IntN(3)]
		}
		if hashes {
			b.head.Hashes = append(b.head.Hashes, r.Uint32())
		}
	}
	if r.IntN(2) == 0 {
		for i := range rows {
			b.head.SetChange(i, dataflow.ChangeKind(r.IntN(4)))
		}
	}
	b.head.Watermark = int64(r.Uint64())
	return b
}

// A batch arrives as it left, also in pieces and behind other rows.
func TestBatchRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(15, 16))
	for range 500 {
		typ := codectest.RandType(r, 2)
		c, err := Of(typ)
		if err != nil {
			t.Fatal(err)
		}
		in := randBatch(r, typ, r.IntN(40), r.IntN(2) == 0)
		in.head.Place = []string{"", "topic \"t\" partition 1 offset 7"}[r.IntN(2)]
		cut := r.IntN(in.Len() + 1)
		first, err := AppendRows(nil, in, 0, cut, c)
		if err != nil {
			t.Fatal(err)
		}
		second, err := AppendRows([]byte("x"), in, cut, in.Len(), c)
		if err != nil {
			t.Fatal(err)
		}
		out := newSliceBatch(typ)
		out.head.Place = "where rows came from that were in it before"
		for _, src := range [][]byte{first, second[1:]} {
			if err := DecodeBatch(src, out, c, new(spi.Arena)); err != nil {
				t.Fatalf("%s: %v", typ, err)
			}
		}
		if in.Len() > 0 && !reflect.DeepEqual(in.rows.Interface(), out.rows.Interface()) {
			t.Fatalf("%s:\n%#v\nbecame %#v", typ, in.rows, out.rows)
		}
		if in.head.Place != out.head.Place || in.Len() != out.Len() || in.Len() > 0 && !reflect.DeepEqual(in.head.Times, out.head.Times) || in.head.Watermark != out.head.Watermark ||
			strings.TrimSpace(string(bytesOf(in.head.Hashes))) != strings.TrimSpace(string(bytesOf(out.head.Hashes))) {
			t.Fatalf("head %+v became %+v", in.head, out.head)
		}
		for i := range in.Len() {
			if in.head.Change(i) != out.head.Change(i) {
				t.Fatalf("row %d: %s became %s", i, in.head.Change(i), out.head.Change(i))
			}
		}
		whole, _ := AppendBatch(nil, in, c)
		for range min(20, len(whole)) {
			at := out.Len()
			if err := DecodeBatch(whole[:r.IntN(len(whole))], out, c, nil); err == nil || out.Len() != at {
				t.Fatalf("a part of a batch: %v, %d rows before, %d after", err, at, out.Len())
			}
		}
	}
}

func bytesOf(h []uint32) (b []byte) {
	for _, x := range h {
		b = append(b, byte(x), byte(x>>8), byte(x>>16), byte(x>>24))
	}
	return b
}

func BenchmarkBatch(b *testing.B) {
	c, err := Of(reflect.TypeFor[flatRow]())
	if err != nil {
		b.Fatal(err)
	}
	const rows = 1024
	in := newSliceBatch(reflect.TypeFor[flatRow]())
	in.Extend(rows)
	for i := range rows {
		in.rows.Index(i).Set(reflect.ValueOf(flatValue))
		in.head.Times[i] = 1.7e15 + int64(i)
		in.head.Hashes = append(in.head.Hashes, uint32(i)*2654435761)
	}
	for name, encode := range map[string]func([]byte, spi.Batch, spi.Codec) ([]byte, error){"": AppendBatch, "Columns": AppendColumns} {
		frame, err := encode(nil, in, c)
		if err != nil {
			b.Fatal(err)
		}
		b.Run("Append"+name+"1024", func(b *testing.B) {
			defer codectest.CPUPerOp(b)()
			var buf []byte
			for b.Loop() {
				buf, _ = encode(buf[:0], in, c)
			}
			b.ReportMetric(float64(len(frame))/rows, "bytes/row")
		})
		b.Run("Decode"+name+"1024", func(b *testing.B) {
			defer codectest.CPUPerOp(b)()
			out, arena := newSliceBatch(in.Elem()), new(spi.Arena)
			for b.Loop() {
				out.Reset()
				if err := DecodeBatch(frame, out, c, arena); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
