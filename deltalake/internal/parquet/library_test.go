package parquet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"
	"unsafe"

	library "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/encoding"

	"github.com/weirstream/weir/deltalake/column"
)

// This file decodes the same files into column vectors with this package and with parquet-go's page reader. The test
// compares the values, and the benchmark compares the CPU time (see encodings.go).

const comparedBatchRows = 8192

// A comparedColumn is the only column of a file.
type comparedColumn struct {
	name  string
	node  library.Node
	value func(r *rand.Rand, row int) any
}

func comparedColumns() []comparedColumn {
	long, text := library.Int(64), library.String()
	random := func(r *rand.Rand, _ int) any { return r.Int64N(1 << 40) }
	few := func(r *rand.Rand, _ int) any { return r.Int64N(1000) }
	rising := func(r *rand.Rand, row int) any { return int64(row)*1000 + r.Int64N(1000) }
	real := func(r *rand.Rand, _ int) any { return r.Float64() }
	url := func(r *rand.Rand, row int) any { return fmt.Sprintf("https://example.com/%d/%x", row/50, r.Uint32()) }
	city := func(r *rand.Rand, _ int) any { return fmt.Sprint("city number ", r.IntN(500)) }
	list := func(r *rand.Rand, _ int) any { return []int64{r.Int64N(1 << 40), 2, 3, r.Int64()}[:r.IntN(5)] }
	withNulls := func(value func(*rand.Rand, int) any) func(*rand.Rand, int) any {
		return func(r *rand.Rand, row int) any {
			if r.IntN(10) == 0 {
				return nil
			}
			return value(r, row)
		}
	}
	optional := func(n library.Node, e encoding.Encoding) library.Node { return library.Optional(library.Encoded(n, e)) }
	return []comparedColumn{
		{"long-plain", optional(long, &library.Plain), random},
		{"long-plain-nulls", optional(long, &library.Plain), withNulls(random)},
		{"long-dictionary", optional(long, &library.RLEDictionary), few},
		{"long-delta", optional(long, &library.DeltaBinaryPacked), rising},
		{"double-split", optional(library.Leaf(library.DoubleType), &library.ByteStreamSplit), real},
		{"string-plain", optional(text, &library.Plain), url},
		{"string-dictionary", optional(text, &library.RLEDictionary), city},
		{"string-dictionary-nulls", optional(text, &library.RLEDictionary), withNulls(city)},
		{"string-delta-length", optional(text, &library.DeltaLengthByteArray), url},
		{"string-delta", optional(text, &library.DeltaByteArray), url},
		{"list-of-longs", library.List(library.Encoded(long, &library.Plain)), list},
	}
}

func (c comparedColumn) file(t testing.TB, codec compress.Codec, rows int) []byte {
	var out bytes.Buffer
	w := library.NewWriter(&out, library.NewSchema("t", library.Group{"v": c.node}), library.Compression(codec))
	r := rand.New(rand.NewPCG(1, 2))
	for row := range rows {
		if err := w.Write(map[string]any{"v": c.value(r, row)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

type fileBytes []byte

func (b fileBytes) GetRange(_ context.Context, _ string, off, n int64) ([]byte, error) {
	return bytes.Clone(b[off : off+n]), nil // parquet-go copies the pages out of the file too
}

// readOwn yields the vectors of a file's first column, and returns its plan.
func readOwn(t testing.TB, data []byte, yield func(*column.Vector)) *Plan {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, size := context.Background(), int64(len(data))
	f, err := Open(ctx, fileBytes(data), "f", size, FirstRead(size))
	must(err)
	schema, err := f.Schema()
	must(err)
	planner, plans, err := PlanColumns(f, schema.Fields, FileNames{})
	must(err)
	for group := range f.Meta.Groups {
		r, err := NewGroupReader(ctx, f, group, planner, plans)
		must(err)
		for {
			columns, n, err := r.Next(comparedBatchRows)
			must(err)
			if n == 0 {
				break
			}
			yield(columns[0])
		}
	}
	return plans[0]
}

// readWithLibrary takes parquet-go's fastest way: it reads whole pages as typed slices, without a Value for each row,
// the page index or Bloom filters. It builds the vectors with the same code as readOwn.
func readWithLibrary(t testing.TB, data []byte, plan *Plan, yield func(*column.Vector)) {
	f, err := library.OpenFile(bytes.NewReader(data), int64(len(data)),
		library.SkipPageIndex(true), library.SkipBloomFilters(true))
	if err != nil {
		t.Fatal(err)
	}
	leaf := plan
	if plan.Type.Kind == column.KindList {
		leaf = plan.Children[0]
	}
	for _, group := range f.RowGroups() {
		pages := group.ColumnChunks()[0].Pages()
		for {
			page, err := pages.ReadPage()
			if errors.Is(err, io.EOF) {
				break
			}
			if err == nil {
				err = yieldPage(page, plan, leaf, yield)
			}
			if err != nil {
				t.Fatal(err)
			}
			library.Release(page)
		}
		pages.Close()
	}
}

func yieldPage(page library.Page, plan, leaf *Plan, yield func(*column.Vector)) error {
	var codes []int32
	values, defs := viewOf(page, leaf.Type), page.DefinitionLevels()
	if dictionary := page.Dictionary(); dictionary != nil {
		data := page.Data()
		values, codes = viewOf(dictionary.Page(), leaf.Type), data.Int32()
	}
	if plan != leaf {
		levels := &leafLevels{reps: page.RepetitionLevels(), defs: defs, n: len(defs), vals: column.NewVector(leaf.Type)}
		levels.vals.AppendRun(values, 0, values.Len)
		v, err := plan.assemble([]*leafLevels{levels}, 0, 0, int(page.NumRows()))
		yield(v)
		return err
	}
	for from, dense := 0, page.NumNulls() == 0; len(defs) > 0; {
		batch := defs[:min(len(defs), comparedBatchRows)]
		defs = defs[len(batch):]
		v := column.NewVector(leaf.Type)
		v.Reserve(len(batch))
		for len(batch) > 0 {
			run := len(batch)
			if !dense {
				for run = 1; run < len(batch) && batch[run] == batch[0]; run++ {
				}
			}
			if batch[0] == leaf.Node.def {
				appendValues(v, values, codes, from, run)
				from += run
			} else {
				v.AppendNulls(run)
			}
			batch = batch[run:]
		}
		yield(v)
	}
	return nil
}

// viewOf returns the values of a page without copying them. It returns nil for a page of dictionary codes.
func viewOf(page library.Page, t *column.Type) *column.Vector {
	v, data := &column.Vector{Type: t, Len: int(page.NumValues() - page.NumNulls())}, page.Data()
	switch {
	case page.Dictionary() != nil:
		return nil
	case t.Kind == column.KindLong:
		v.Longs = data.Int64()
	case t.Kind == column.KindDouble:
		v.Doubles = data.Double()
	default:
		content, offsets := data.ByteArray()
		v.Data, v.Offsets = content, unsafe.Slice((*int32)(unsafe.Pointer(&offsets[0])), len(offsets))
	}
	return v
}

func eachComparedFile(t testing.TB, rows int, each func(name string, data []byte)) {
	for _, c := range comparedColumns() {
		for _, codec := range []compress.Codec{&library.Snappy, &library.Zstd} {
			each(c.name+"/"+codec.String(), c.file(t, codec, rows))
		}
	}
}

func TestDecodesLikeLibrary(t *testing.T) {
	const rows = 10_000
	eachComparedFile(t, rows, func(name string, data []byte) {
		var got, want []string
		collect := func(to *[]string) func(*column.Vector) {
			return func(v *column.Vector) {
				for i := range v.Len {
					row := column.NewVector(v.Type)
					row.AppendFrom(v, i)
					*to = append(*to, fmt.Sprint(row.Null(0), row.Longs, row.Doubles, row.Data, elementsOf(row)))
				}
			}
		}
		readWithLibrary(t, data, readOwn(t, data, collect(&got)), collect(&want))
		if len(got) != rows || len(want) != rows {
			t.Fatalf("%s: %d and %d rows, want %d", name, len(got), len(want), rows)
		}
		for i := range got {
			if got[i] != want[i] {
				t.Fatalf("%s: row %d is %s, want %s", name, i, got[i], want[i])
			}
		}
	})
}

func elementsOf(list *column.Vector) []int64 {
	if len(list.Children) == 0 {
		return nil
	}
	return list.Children[0].Longs
}

// cpuTime returns the CPU time that the process spends on f, with the garbage collection that f causes.
func cpuTime(b *testing.B, f func()) time.Duration {
	now := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	start := now()
	f()
	return now() - start
}

// BenchmarkLibrary reports parquet-go's CPU time as a multiple of this package's. The two alternate, so that the load
// of the machine affects both alike.
func BenchmarkLibrary(b *testing.B) {
	const rows, readsPerTurn = 250_000, 4
	// Without a heap of a realistic size, the garbage collector would run several times for each file.
	heap := make([]byte, 256<<20)
	defer runtime.KeepAlive(heap)
	eachComparedFile(b, rows, func(name string, data []byte) {
		b.Run(name, func(b *testing.B) {
			var own, other time.Duration
			discard := func(*column.Vector) {}
			plan := readOwn(b, data, discard)
			for b.Loop() {
				own += cpuTime(b, func() {
					for range readsPerTurn {
						readOwn(b, data, discard)
					}
				})
				other += cpuTime(b, func() {
					for range readsPerTurn {
						readWithLibrary(b, data, plan, discard)
					}
				})
			}
			b.ReportMetric(float64(own)/float64(b.N*rows*readsPerTurn), "own-ns/row")
			b.ReportMetric(float64(other)/float64(own), "library/own")
		})
	})
}
