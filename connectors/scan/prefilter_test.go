package scan

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A scanRun runs the two operators of a scan, and stands for their subtask.
type scanRun struct {
	spi.Host
	source   spi.SourceRunner
	fields   spi.Runner
	records  spi.Batch
	emitted  func(r record.Row, time int64)
	rejected []string
}

func (*scanRun) Subtask() (index, parallelism int) { return 0, 1 }
func (*scanRun) Room(int) int                      { return 1024 }
func (*scanRun) Now() int64                        { return 0 }
func (*scanRun) Watermark() int64                  { return 0 }

func (*scanRun) Count(string, int64) {}

func (r *scanRun) Send(_ int, b spi.Batch) spi.Batch {
	for i, row := range unsafe.Slice((*record.Row)(b.Base()), b.Len()) {
		r.emitted(row, b.Head().Times[i])
	}
	b.Reset()
	return b
}

// newScanRun reads the columns kind, note and n. Its prefilter keeps the kind "yes", and fails at the kind "fail".
func newScanRun(t testing.TB, filters, ignoresErrors bool) *scanRun {
	r, text := new(scanRun), column.Of(column.KindString)
	s := &Scan{
		Input:  &spec.Input{Source: &spec.Source{Records: true}},
		Schema: column.NewSchema(column.Col("kind", text), column.Col("note", text), column.Col("n", column.Of(column.KindLong))),
		Format: &record.Format{Name: record.JSON, IgnoreErrors: ignoresErrors}, Time: &EventTime{Field: "at"},
	}
	s.Input.Source.Kind = "given"
	s.Reject = func(_ stream.Emitter[record.Row], text string, _ *record.Origin, why error) error {
		r.rejected = append(r.rejected, fmt.Sprint(text, why))
		return nil
	}
	if filters {
		s.Prefilter = &Prefilter{Reads: []bool{true, false, false}, Keep: func(b *column.Batch) (kept []int32, err error) {
			for i := range b.Len {
				switch string(b.Columns[0].Bytes(i)) {
				case "yes":
					kept = append(kept, int32(i))
				case "fail":
					return kept, errors.New("the condition fails")
				}
			}
			return kept, nil
		}}
	}
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		stream.Write(s.Read(g, "in"), "out", stream.Sink{Kind: "none"})
		return nil
	})
	check(t, err)
	r.source, err = job.NewSource("in")
	check(t, err)
	r.fields, err = job.NewRunner("in fields")
	check(t, err)
	check(t, r.fields.Open(r, nil))
	r.source.Assign([]string{"split"}, []int64{0})
	r.records = r.source.NewBatch(0)
	return r
}

func check(t testing.TB, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

func (r *scanRun) push(t testing.TB, values [][]byte) {
	r.records.Reset()
	for _, value := range values {
		(*spec.Record)(r.records.Extend(1)).Value = value
	}
	check(t, r.source.Stamp(0, r.records, 0, 1<<60))
	for from := 0; from < len(values); {
		n, err := r.fields.Step(0, r.records, from)
		check(t, err)
		from += n
	}
}

// A prefilter changes neither the rows that pass, nor any event time, nor which records are rejected and why.
func TestPrefilterDropsOnlyUnwantedRows(t *testing.T) {
	var unwanted [2]int
	for seed := range testenv.Seeds(80) {
		var results [2][]string
		for k := range results {
			random, run := rand.New(rand.NewPCG(seed, 4)), newScanRun(t, k == 1, seed%3 == 0)
			rarely := func(n int, usual string, others ...string) string {
				if random.IntN(n) > 0 {
					return usual
				}
				return others[random.IntN(len(others))]
			}
			run.emitted = func(r record.Row, time int64) {
				if r.Value(0).Text() == "no" {
					unwanted[k]++
				} else {
					results[k] = append(results[k], fmt.Sprint(r, time))
				}
			}
			for range 4 {
				values := make([][]byte, 20+random.IntN(50))
				for i := range values {
					note := rarely(3, fmt.Sprintf(`"note %d"`, i), `""`, `"é"`, `null`, `7`, `"a","note":"b"`)
					values[i] = fmt.Appendf(nil, `{"kind":%q,"note":%s,"n":%s,"at":"2026-03-01 12:00:%s"}`,
						rarely(500, rarely(4, "no", "yes"), "fail"), rarely(500, note, `"\x"`, "\"\xff\""),
						rarely(300, "1", `"x"`, "01"), rarely(500, fmt.Sprint(10+i/2), "61"))
				}
				run.push(t, values)
				results[k] = append(results[k], fmt.Sprint(run.records.Head().Times))
			}
			results[k] = append(results[k], run.rejected...)
		}
		if !slices.Equal(results[0], results[1]) {
			t.Fatalf("seed %d:\n got %q\nwant %q", seed, results[1], results[0])
		}
	}
	if unwanted[1] >= unwanted[0] {
		t.Errorf("%d of %d unwanted rows were emitted", unwanted[1], unwanted[0])
	}
}

// BenchmarkPrefilter reads batches of 1,000 records, of which ten are wanted.
func BenchmarkPrefilter(b *testing.B) {
	values := make([][]byte, 1000)
	for i := range values {
		values[i] = fmt.Appendf(nil, `{"kind":%q,"note":%q,"n":%d,"at":"2026-03-01 12:00:00"}`,
			[]string{"yes", "no"}[min(i%100, 1)], strings.Repeat("a", 200), i)
	}
	for _, filters := range []bool{false, true} {
		run := newScanRun(b, filters, false)
		run.emitted = func(record.Row, int64) {}
		run.push(b, values)
		b.Run(fmt.Sprint(filters), func(b *testing.B) {
			for b.Loop() {
				run.push(b, values)
			}
		})
	}
}
