package stream_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// rowQueue holds all rows until they are released.
type rowQueue struct{ rows []heldCount }

func (q *rowQueue) Process(_ stream.Emitter[heldCount], rows []heldCount) error {
	q.rows = append(q.rows, rows...)
	return nil
}

func (q *rowQueue) Release(out stream.Emitter[heldCount], room int) (bool, error) {
	for range min(room, len(q.rows), 2) {
		out.SetTime(time.Unix(0, 0))
		out.Emit(q.rows[0])
		q.rows = q.rows[1:]
	}
	return !q.Holding(), nil
}

func (q *rowQueue) Holding() bool { return len(q.rows) > 0 }
func (*rowQueue) Bytes() int64    { return 0 }
func (*rowQueue) Close()          {}

func queuedTwice(g *stream.Graph) error {
	rows := stream.Read(g, "in", gen.Sequence(0, func(int64) heldCount { return heldCount{} }))
	open := func(string) stream.BufferedProcessor[heldCount, heldCount] { return new(rowQueue) }
	rows = stream.ProcessBuffered(stream.ProcessBuffered(rows, "first", open), "second", open)
	stream.Write(rows, "out", delta.Table("rows"))
	return nil
}

func TestProcessBufferedHoldsRowsUntilTheCheckpoint(t *testing.T) {
	h := streamtest.New(t, queuedTwice, nil, streamtest.Room(1))
	h.Push("in", heldCount{Key: 1}, heldCount{Key: 2})
	h.Wait(time.Hour)
	before := len(streamtest.Rows[heldCount](h, "out"))
	h.Checkpoint()
	h.Restart()
	if after := len(streamtest.Rows[heldCount](h, "out")); before != 0 || after != 2 {
		t.Errorf("the sink has %d rows before the checkpoint and %d after it, want 0 and 2", before, after)
	}
}

// A row that any operator of a chain still holds when a barrier passes would be lost by a restore.
func TestProcessBufferedReleasesBeforeEachBarrier(t *testing.T) {
	streamtest.Stress(t, len(slices.Collect(testenv.Seeds(24))), queuedTwice, nil, func(h *streamtest.Harness) {
		for i := range 30 {
			h.Push("in", heldCount{i, 1}, heldCount{i, 2}, heldCount{i, 3})
		}
		h.Drain()
	})
}
