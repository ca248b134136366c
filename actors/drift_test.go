package actors_test

import (
	"context"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/connectors/gen"
	gendriver "github.com/weirstream/weir/connectors/gen/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// rowsTable is a fake.Table for the rows of a real job.
type rowsTable struct{ *fake.Table }

func (t rowsTable) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	w, err := t.Table.OpenWriter(ctx, env, restored)
	return rowsWriter{w}, err
}

type rowsWriter struct{ spi.Writer }

func (w rowsWriter) Write(b spi.Batch, from int) (int, error) {
	rows := fake.NewBatch[fake.Row](b.Len())
	for i, r := range unsafe.Slice((*fake.Row)(b.Base()), b.Len()) {
		rows.Push(r, b.Head().Times[i])
	}
	return w.Writer.Write(rows, from)
}

// setupOf runs a job of package stream.
func setupOf(t *testing.T, job spi.Job, p int, c *clock.Fake, table *fake.Table, world *fake.World) *setup {
	plan, err := dataflow.MakePlan(job.Graph(), p, 128)
	if err != nil {
		t.Fatal(err)
	}
	return &setup{table: table, world: world, plan: plan, tune: func(o *actors.Options) {
		o.Job, o.BatchRows = job, 8
		o.Sources = map[string]spi.SourceDriver{gen.Kind: gendriver.Source{Clock: c}}
		o.Sinks = map[string]spi.SinkDriver{"out": rowsTable{table}}
		o.State = func(op dataflow.OperatorID, name string) (id dataflow.StateID, key, value spi.Codec, err error) {
			i := slices.IndexFunc(job.States(op), func(st spi.StateType) bool { return st.Name == name })
			st := job.States(op)[i]
			if st.Key != nil {
				key, _, err = codec.NewStateCodec(st.Key, nil)
			}
			if st.Value != nil && err == nil {
				value, _, err = codec.NewStateCodec(st.Value, nil)
			}
			return dataflow.StateID(i + 1), key, value, err
		}
	}}
}

// pairsOf joins two sources whose rows are a millisecond of event time apart; the second
// gives so many a second.
func pairsOf(t *testing.T, rows int64, rate float64, drift, idle time.Duration) spi.Job {
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		read := func(name string, options ...gen.Option) stream.Keyed[uint64, fake.Row] {
			rule := stream.EventTime(func(r fake.Row) time.Time { return time.UnixMilli(r.Val) }, 0).Idle(idle)
			if drift > 0 {
				rule = rule.Align(drift)
			}
			src := gen.Sequence(rows, func(i int64) fake.Row { return fake.Row{Key: uint64(i), Val: i} }, options...)
			return stream.KeyBy(stream.Read(g, name, src, rule), func(r fake.Row) uint64 { return r.Key })
		}
		pairs := stream.Join(read("fast"), read("slow", gen.Rate(rate)), "pairs", stream.Between(0, time.Millisecond),
			func(l, r *fake.Row) fake.Row { return fake.Row{Key: l.Key, Val: l.Val + r.Val} })
		stream.Write(pairs, "out", stream.Sink{Kind: "out"})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return job
}

// A source that has nothing to give holds nobody back.
func TestAlignIdle(t *testing.T) {
	c := clock.NewFake(time.Time{})
	rt := actors.New(actors.RuntimeOptions{Clock: c})
	defer rt.Close()
	s := setupOf(t, pairsOf(t, 1000, 1e-6, 50*time.Millisecond, time.Second), 2, c, &fake.Table{}, &fake.World{})
	b := s.start(t, rt, 1, 0, nil)
	read := func() (n int64) {
		for _, st := range b.a.Snapshot() {
			if op := st.Operators[0]; op.Operator == "fast" {
				n += op.RowsOut
			}
		}
		return n
	}
	said := false
	defer func() {
		if !said {
			t.Error("the source never said that it waits")
		}
	}()
	for e := dataflow.Epoch(1); read() < 1000; e++ {
		if e > 1000 {
			t.Fatalf("%d rows were read: %+v", read(), b.a.Snapshot())
		}
		if n := read(); e < 50 && n > 100 {
			t.Fatalf("%d rows were read before the other source was idle", n)
		}
		for _, st := range b.a.Snapshot() {
			said = said || st.Operators[0].Operator == "fast" && st.Operators[0].Early
		}
		c.Advance(10 * time.Millisecond)
		b.a.Trigger(e)
		b.wait("an epoch", func() bool { return b.finished == e || b.declined[e] })
	}
	if err := b.a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// A source that may not be far ahead of a slow one leaves its rows where they are, and the
// join keeps few, at any parallelism and over restores. What is joined is the same.
func TestAlign(t *testing.T) {
	const rows = 1000 // a millisecond of event time apart
	free := mostKept(t, rows, 0, 1)
	near := mostKept(t, rows, 50*time.Millisecond, 1, 4, 1)
	if free < rows/2 || near > rows/4 {
		t.Errorf("the join keeps up to %d rows, aligned %d: want more than %d and less than %d", free, near, rows/2, rows/4)
	}
}

// mostKept joins a fast and a slow source, restored at each parallelism in turn, and returns
// the most rows that a checkpoint had in the join's state.
func mostKept(t *testing.T, rows int64, drift time.Duration, parallelism ...int) (most int) {
	job := pairsOf(t, rows, 10_000, drift, 0)
	c := clock.NewFake(time.Time{})
	rt := actors.New(actors.RuntimeOptions{Clock: c})
	defer rt.Close()
	table, world := &fake.Table{}, &fake.World{}
	var from *actors.Restored
	var last dataflow.Epoch
	for i, p := range parallelism {
		s := setupOf(t, job, p, c, table, world)
		b := s.start(t, rt, dataflow.Attempt(i+1), last, from)
		ended := func() (ok bool) { b.locked(func() { ok = len(b.ended) == len(s.plan.Subtasks()) }); return ok }
		if drift == 0 { // nothing holds the fast source back, so it ends before time passes for the slow one
			b.wait("the fast source", func() bool { return b.ended[dataflow.SubtaskID{Chain: "fast"}] })
		}
		for n := 0; !ended() && (n < 4 || i == len(parallelism)-1); n++ {
			if n > 1000 {
				t.Fatalf("it does not end: %+v", b.a.Snapshot())
			}
			c.Advance(10 * time.Millisecond)
			last++
			b.a.Trigger(last)
			b.wait("an epoch", func() bool { return b.finished == last || b.declined[last] })
			kept := 0 // a row has a key of its own, which has one actor
			for key := range world.Open(dataflow.KeyGroups{To: 128}, b.manifest.Parts).Scan(nil, []byte{0xff}) {
				if _, id := dataflow.RowGroup(key); job.States("pairs")[id-1].Name == "actor" {
					kept++
				}
			}
			most = max(most, kept)
		}
		if err := b.a.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		from = b.manifest
	}
	seen := make([]int, rows)
	out, _ := table.Rows()
	for _, r := range out {
		if seen[r.Key]++; r.Val != 2*int64(r.Key) {
			t.Fatalf("row %d was joined as %d", r.Key, r.Val)
		}
	}
	for i, n := range seen {
		if n != 1 {
			t.Fatalf("row %d was joined %d times", i, n)
		}
	}
	return most
}
