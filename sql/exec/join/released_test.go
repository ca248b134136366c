package join

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
	weirpack "github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/test/rig/plantest"
)

// reread stores a value as c49e4537 did, and reads it as a Now. sum is that of the state in the graphs of that version.
func reread[Now, Old any](t *testing.T, old Old, keySchema, sum string) (now Now) {
	t.Helper()
	writer, schemas, err := codec.NewStateCodec(reflect.TypeFor[Old](), nil)
	operator.Must(err)
	if got := weirpack.Sum([]byte(keySchema + schemas[0]))[:8]; got != sum {
		t.Fatalf("%T is not the released type: its sum is %s", old, got)
	}
	stored, err := writer.Append(nil, spi.Pointer(&old))
	operator.Must(err)
	reader, schemas, err := codec.NewStateCodec(reflect.TypeFor[Now](), schemas)
	operator.Must(err)
	operator.Must(reader.Decode(stored, spi.Pointer(&now), nil))
	if _, _, err := codec.NewStateCodec(reflect.TypeFor[Old](), schemas); err == nil && keySchema == "" {
		t.Errorf("%T would read converted keys as empty ones", old)
	}
	return now
}

// releasedStates returns the state of a key for each operator, and two chunks. They have left as their left rows.
func releasedStates(
	t *testing.T, left, right []btree.TimedRow,
) (states map[string]sqlstate.TimedKey, chunks []btree.Chunk) {
	type currentChunk = btree.Chunk
	type (
		chunk       struct{ Rows []btree.TimedRow }
		chunkBounds struct{ ID, MinAt, MinUntil, MaxUntil int64 }
		rowBuffer   struct {
			Recent []btree.TimedRow
			Chunks []chunkBounds
			NextID int64
		}
		intervalJoiner struct {
			Left, Right rowBuffer
			Alarm       operator.Alarm
		}
		temporalJoiner struct {
			Waiting  rowBuffer
			Versions []btree.TimedVersion
			Alarm    operator.Alarm
		}
		lookupJoiner struct {
			Table   []column.Packed
			Waiting rowBuffer
			Alarm   operator.Alarm
		}
		sorter struct {
			Waiting rowBuffer
			Alarm   operator.Alarm
		}
	)
	rows, first := rowBuffer{Recent: left[256:], NextID: 1}, operator.Alarm{Set: true, At: left[0].Until}
	for part := range slices.Chunk(left[:256], 128) {
		chunks = append(chunks, reread[currentChunk](t, chunk{part}, `"long"`, "a505b89a"))
		rows.Chunks = append(rows.Chunks, chunkBounds{rows.NextID, part[0].At, part[0].Until, part[127].Until})
		rows.NextID++
	}
	versions := []btree.TimedVersion{{At: right[0].At, Row: right[0].Row}, {At: 200e6, Gone: true}}
	table := []column.Packed{right[0].Row, right[1].Row}
	return map[string]sqlstate.TimedKey{
		"interval": reread[sqlstate.TimedKey](t, intervalJoiner{rows, rowBuffer{Recent: right[1:]}, first}, "",
			"0475ab56"),
		"temporal": reread[sqlstate.TimedKey](t, temporalJoiner{rows, versions, first}, "", "7061933c"),
		"lookup": reread[sqlstate.TimedKey](t, lookupJoiner{table, rows, operator.Alarm{Set: true, At: tableLoaded}},
			"", "b9e34506"),
		"sort": reread[sqlstate.TimedKey](t, sorter{rows, first}, "", "8ceb3c31"),
	}, chunks
}

// A releasedActor stores its state, its chunks and its timer as the actors did.
type releasedActor struct {
	State sqlstate.TimedKey

	chunks []btree.Chunk    `state:"-"`
	store  btree.ChunkStore `state:"-"`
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

func timedRowOf(f fact) btree.TimedRow {
	b := f.Row(plantest.Schema("")).Batch
	return btree.TimedRow{Row: column.NewLayout(b.Schema).Pack(nil, b)[0], At: f.At * 1e6, Until: f.At * 1e6}
}

// The restore converts the key, and its stored timer still fires.
func TestReleasedTimedStateResumes(t *testing.T) {
	var left []btree.TimedRow
	want := map[string][]string{"interval": {plantest.Line(1, 1, 101, 1, 9, 101), plantest.Line(1, 8, 500, 1, 7, 500)}}
	for i := range int64(300) {
		left = append(left, timedRowOf(fact{K: 1, V: i, At: 100 + i}))
		own := plantest.Line(1, i, 100+i)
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
	right := []btree.TimedRow{timedRowOf(fact{K: 1, V: 6, At: 50}), timedRowOf(fact{K: 1, V: 7, At: 500})}
	states, chunks := releasedStates(t, left, right)
	for name, state := range states {
		p, on := newPlan(t), plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
		actor, remain := releasedActor{state, chunks, btree.WaitingChunks}, 0
		switch a := p.TimedInput("a"); name {
		case "interval":
			on.Kind, actor.store = plan.LeftJoin, btree.LeftChunks
			p.Node("kept", within(on, 0, 0), a, p.TimedInput("b"))
		case "temporal":
			b := p.Node("versions", plan.Versions{Key: on.RightKeys}, p.TimedInput("b"))
			p.Node("kept", plan.TemporalJoin{Join: on, LeftTime: "aat", RightTime: "bat"}, a, b)
		case "lookup":
			p.Node("kept", plan.LookupJoin{Join: on}, a, p.Input("b", false))
			remain = 1
		case "sort":
			p.Node("kept", plan.Sort{Order: []plan.SortKey{{Column: "aat"}}}, a)
		}
		var h *streamtest.Harness
		if name == "sort" {
			h = startReleased(t, true, actor)
		} else {
			h = startReleased(t, rowkey.BinaryOf([]int{0})(fact{K: 1}.Row(plantest.Schema(""))), actor)
		}
		h.Upgrade(p.Start().Job())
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
