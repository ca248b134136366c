package exec

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
	weirpack "github.com/weirstream/weir/taskmanager/pack"
)

// reread stores a value as c49e4537 did, and reads it as a Now. sum is that of the state in the graphs of that version.
func reread[Now, Old any](t *testing.T, old Old, keySchema, sum string) (now Now) {
	t.Helper()
	writer, schemas, err := codec.NewStateCodec(reflect.TypeFor[Old](), nil)
	must(err)
	if got := weirpack.Sum([]byte(keySchema + schemas[0]))[:8]; got != sum {
		t.Fatalf("%T is not the released type: its sum is %s", old, got)
	}
	stored, err := writer.Append(nil, spi.Pointer(&old))
	must(err)
	reader, schemas, err := codec.NewStateCodec(reflect.TypeFor[Now](), schemas)
	must(err)
	must(reader.Decode(stored, spi.Pointer(&now), nil))
	if _, _, err := codec.NewStateCodec(reflect.TypeFor[Old](), schemas); err == nil && keySchema == "" {
		t.Errorf("%T would read converted keys as empty ones", old)
	}
	return now
}

// releasedStates returns the state of a key for each operator, and two chunks. They have left as their left rows.
func releasedStates(t *testing.T, left, right []timedRow) (states map[string]timedState, chunks []chunk) {
	type currentChunk = chunk
	type (
		chunk       struct{ Rows []timedRow }
		chunkBounds struct{ ID, MinAt, MinUntil, MaxUntil int64 }
		rowBuffer   struct {
			Recent []timedRow
			Chunks []chunkBounds
			NextID int64
		}
		intervalJoiner struct {
			Left, Right rowBuffer
			Alarm       alarm
		}
		temporalJoiner struct {
			Waiting  rowBuffer
			Versions []timedVersion
			Alarm    alarm
		}
		lookupJoiner struct {
			Table   []column.Packed
			Waiting rowBuffer
			Alarm   alarm
		}
		sorter struct {
			Waiting rowBuffer
			Alarm   alarm
		}
	)
	rows, first := rowBuffer{Recent: left[256:], NextID: 1}, alarm{true, left[0].Until}
	for part := range slices.Chunk(left[:256], 128) {
		chunks = append(chunks, reread[currentChunk](t, chunk{part}, `"long"`, "a505b89a"))
		rows.Chunks = append(rows.Chunks, chunkBounds{rows.NextID, part[0].At, part[0].Until, part[127].Until})
		rows.NextID++
	}
	versions := []timedVersion{{At: right[0].At, Row: right[0].Row}, {At: 200e6, Gone: true}}
	table := []column.Packed{right[0].Row, right[1].Row}
	return map[string]timedState{
		"interval": reread[timedState](t, intervalJoiner{rows, rowBuffer{Recent: right[1:]}, first}, "", "0475ab56"),
		"temporal": reread[timedState](t, temporalJoiner{rows, versions, first}, "", "7061933c"),
		"lookup":   reread[timedState](t, lookupJoiner{table, rows, alarm{true, tableLoaded}}, "", "b9e34506"),
		"sort":     reread[timedState](t, sorter{rows, first}, "", "8ceb3c31"),
	}, chunks
}

// A releasedActor stores its state, its chunks and its timer as the actors did.
type releasedActor struct {
	State timedState

	chunks []chunk    `state:"-"`
	store  chunkStore `state:"-"`
}

func (a *releasedActor) Receive(ctx stream.Context[int], _ int) {
	for i, c := range a.chunks {
		a.store.Put(ctx, int64(i+1), c)
	}
	ctx.SetTimer("close", time.UnixMicro(a.State.Alarm.At))
}

func (*releasedActor) OnTimer(stream.Context[int], string, time.Time) {}

// startReleased runs a job whose operator "kept" has that actor for one key.
func startReleased[K comparable](t *testing.T, key K, a releasedActor) *streamtest.Harness {
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := stream.Read(g, "once", gen.Sequence(0, func(int64) int { return 0 }))
		keyed := stream.KeyBy(rows, func(int) K { return key })
		stream.Discard(stream.Actors(keyed, "kept", func() *releasedActor { return &a }, a.store), "none")
		return nil
	}, nil, streamtest.EvictAlways(), streamtest.Room(50))
	h.Push("once", 0)
	return h
}

func (f fact) timed() timedRow {
	b := f.row(factSchema("")).Batch
	return timedRow{Row: column.NewLayout(b.Schema).Pack(nil, b)[0], At: f.At * 1e6, Until: f.At * 1e6}
}

// The interval join converts its key for a row, and the others for the stored timer.
func TestReleasedTimedStateResumes(t *testing.T) {
	var left []timedRow
	want := map[string][]string{"interval": {line(1, 1, 101, 1, 9, 101), line(1, 8, 500, 1, 7, 500)}}
	for i := range int64(300) {
		left = append(left, fact{K: 1, V: i, At: 100 + i}.timed())
		own := line(1, i, 100+i)
		want["sort"] = append(want["sort"], own)
		want["lookup"] = append(want["lookup"], own+" 1 6 50", own+" 1 7 500")
		if i < 100 {
			want["temporal"] = append(want["temporal"], own+" 1 6 50")
		}
		if i >= 2 {
			want["interval"] = append(want["interval"], own+" -1 -1 -1")
		}
	}
	left[0].Matched = true
	right := []timedRow{fact{K: 1, V: 6, At: 50}.timed(), fact{K: 1, V: 7, At: 500}.timed()}
	states, chunks := releasedStates(t, left, right)
	for name, state := range states {
		p, on := &testPlan{t: t}, plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
		actor, remain := releasedActor{state, chunks, waitingChunks}, 0
		switch a := p.timedInput("a"); name {
		case "interval":
			on.Kind, actor.store = plan.LeftJoin, leftChunks
			p.add("kept", within(on, 0, 0), a, p.timedInput("b"))
		case "temporal":
			b := p.add("versions", plan.Versions{Key: on.RightKeys}, p.timedInput("b"))
			p.add("kept", plan.TemporalJoin{Join: on, LeftTime: "aat", RightTime: "bat"}, a, b)
		case "lookup":
			p.add("kept", plan.LookupJoin{Join: on}, a, p.input("b", false))
			remain = 1
		case "sort":
			p.add("kept", plan.Sort{Order: []plan.SortKey{{Column: "aat"}}}, a)
		}
		var h *streamtest.Harness
		if name == "sort" {
			h = startReleased(t, true, actor)
		} else {
			h = startReleased(t, binaryKeyOf([]int{0})(fact{K: 1}.row(factSchema(""))), actor)
		}
		h.Upgrade(p.start().Job())
		if name == "interval" {
			h.Push("b", fact{K: 1, V: 9, At: 101})
			h.Rescale(2)
			h.Push("a", fact{K: 1, V: 8, At: 500})
		}
		h.Drain()
		var got []string
		for _, c := range streamtest.Rows[stream.Change[string]](h, "result") {
			got = append(got, c.Row)
		}
		if !slices.Equal(got, want[name]) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, want[name])
		}
		if n := h.State("kept"); n != remain {
			t.Errorf("%s: %d rows of state remain, want %d", name, n, remain)
		}
	}
}
