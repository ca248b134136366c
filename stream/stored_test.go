package stream_test

import (
	"encoding/hex"
	"encoding/json"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager/pack"
)

// stored is the state of one operator as a checkpoint has it.
type stored struct {
	States []dataflow.StateInfo
	Rows   map[string]string // in hexadecimal
}

// released returns state that commit ac35262 wrote, after the input that the caller's comment lists.
func released(t *testing.T, name string) (s stored) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name+".json"))
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A resumed runs one keyed operator on stored state, with the engine's codecs and routers.
type resumed struct {
	spi.Host
	stored
	t      testing.TB
	job    spi.Job
	name   dataflow.OperatorID
	runner spi.Runner
	out    spi.Batch
	now    int64
	counts map[string]int64
}

const resumedGroups = 128

func resume(t testing.TB, build func(*stream.Graph), name dataflow.OperatorID, from stored) *resumed {
	t.Helper()
	r := &resumed{t: t, name: name, counts: map[string]int64{}, stored: stored{slices.Clone(from.States), map[string]string{}}}
	maps.Copy(r.Rows, from.Rows)
	job, err := stream.Build(nil, func(g *stream.Graph) error { build(g); return nil })
	r.must(err)
	r.must(pack.CheckStates(job, r.States))
	g, err := pack.Describe(job)
	r.must(err)
	for _, s := range g.Operator(name).States {
		if !slices.ContainsFunc(r.States, func(had dataflow.StateInfo) bool { return had.Name == s.Name }) {
			s.ID = dataflow.StateID(len(r.States) + 1)
			r.States = append(r.States, s)
		}
	}
	r.job, err = job.(interface {
		ForStates([]dataflow.StateInfo) (spi.Job, error)
	}).ForStates(r.States)
	r.must(err)
	r.runner, err = r.job.NewRunner(name)
	r.must(err)
	r.must(r.runner.Open(r, nil))
	return r
}

func (r *resumed) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// give routes rows to an input, one at a time and each a microsecond later.
func give[T any](r *resumed, port int, rows ...T) {
	r.t.Helper()
	router, err := r.job.NewRouter(slices.IndexFunc(r.job.Graph().Edges, func(e dataflow.Edge) bool { return e.To == r.name && e.ToPort == port }))
	r.must(err)
	for _, row := range rows {
		sent, in := router.NewBatch(1), r.runner.NewBatch(port, 1)
		*(*T)(sent.Extend(1)) = row
		r.now++
		sent.Head().Times[0] = r.now
		router.Route(sent, 0, make([]int32, resumedGroups), []int{1}, []spi.Batch{in})
		_, err := r.runner.Step(port, in, 0)
		r.must(err)
	}
}

// taken returns the output since the last call, with the kinds of change that a sink would see.
func taken[T any](r *resumed) (rows []stream.Change[T]) {
	if r.out == nil || r.out.Len() == 0 {
		return nil
	}
	if r.out.Elem() != reflect.TypeFor[T]() {
		r.t.Fatalf("the output is of %v", r.out.Elem())
	}
	for i, row := range unsafe.Slice((*T)(r.out.Base()), r.out.Len()) {
		rows = append(rows, stream.Change[T]{Kind: r.out.Head().Change(i), Row: row})
	}
	r.out = nil
	return rows
}

func (r *resumed) checkpoint() stored {
	f, err := r.runner.Freeze()
	r.must(err)
	if f != nil {
		r.must(f.Rows(func(key, value []byte) bool {
			r.Rows[hex.EncodeToString(key)] = hex.EncodeToString(value)
			if value == nil {
				delete(r.Rows, hex.EncodeToString(key))
			}
			return true
		}))
		f.Done(nil)
	}
	return r.stored
}

func (r *resumed) State(name string) (id dataflow.StateID, key, value spi.Codec, err error) {
	info := &r.States[slices.IndexFunc(r.States, func(s dataflow.StateInfo) bool { return s.Name == name })]
	for _, s := range r.job.States(r.name) {
		if s.Name == name && s.Key != nil {
			key, err = codec.Of(s.Key)
			r.must(err)
		}
		if s.Name == name && s.Value != nil {
			value, info.Schemas, err = codec.NewStateCodec(s.Value, info.Schemas)
		}
	}
	return info.ID, key, value, err
}

func (r *resumed) Load(_ []uint64, keys [][]byte, got func(int, []byte) error) error {
	for i, key := range keys {
		var row []byte
		if text, ok := r.Rows[hex.EncodeToString(key)]; ok {
			row = r.unhex(text)
		}
		r.must(got(i, row))
	}
	return nil
}

func (r *resumed) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(r.Rows)) {
			if key >= hex.EncodeToString(from) && key < hex.EncodeToString(to) && !yield(r.unhex(key), r.unhex(r.Rows[key])) {
				return
			}
		}
	}
}

func (r *resumed) unhex(text string) []byte {
	b, err := hex.DecodeString(text)
	r.must(err)
	return b
}

func (r *resumed) Send(_ int, b spi.Batch) spi.Batch {
	if r.out == nil {
		r.out = b.New(0)
	}
	r.out.Append(b, 0, b.Len())
	b.Reset()
	return b
}

func (*resumed) Groups() (dataflow.KeyGroups, int) {
	return dataflow.KeyGroups{To: resumedGroups}, resumedGroups
}
func (r *resumed) Count(metric string, n int64)   { r.counts[metric] += n }
func (*resumed) Subtask() (int, int)              { return 0, 1 }
func (*resumed) Room(int) int                     { return 1 << 20 }
func (*resumed) ScanErr() error                   { return nil }
func (*resumed) Empty(dataflow.StateID, int) bool { return false }
func (*resumed) Settled() bool                    { return false }
func (*resumed) Now() int64                       { return 0 }
func (*resumed) Watermark() int64                 { return 0 }
