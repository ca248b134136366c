package failover

import (
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

const (
	stagedRows  = 10_000 // of one object, about
	stagedBytes = 8 << 20
	stagedAway  = 4 // objects under way to the lake
)

// A rowBatch has rows for a sink's writer, which looks at them and at their times alone.
type rowBatch struct {
	spi.Batch
	rows []Row
	head spi.Head
}

func (b *rowBatch) Len() int             { return len(b.rows) }
func (b *rowBatch) Head() *spi.Head      { return &b.head }
func (b *rowBatch) Elem() reflect.Type   { return reflect.TypeFor[Row]() }
func (b *rowBatch) Base() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b.rows)) }

// size returns roughly the memory that rows take.
func size(rows []Row) (n int64) {
	var of *column.Batch
	each := int64(0)
	for _, r := range rows {
		if r.Batch != of {
			of, each = r.Batch, r.Batch.Bytes()/int64(max(r.Batch.Len, 1))
		}
		n += each
	}
	return n
}

// some returns the rows with these numbers.
func (b *rowBatch) some(at []int) *rowBatch {
	out := &rowBatch{}
	for _, i := range at {
		out.rows, out.head.Times = append(out.rows, b.rows[i]), append(out.head.Times, b.head.Times[i])
	}
	return out
}

// but returns the others than the rows with these numbers, which grow.
func (b *rowBatch) but(at []int) *rowBatch { return b.some(b.others(at)) }

func (b *rowBatch) others(at []int) []int {
	left := make([]int, 0, b.Len())
	for i := range b.rows {
		if _, is := slices.BinarySearch(at, i); !is {
			left = append(left, i)
		}
	}
	return left
}

// alone yields the batch as the only one.
func (b *rowBatch) alone() iter.Seq2[*rowBatch, error] {
	return func(yield func(*rowBatch, error) bool) { yield(b, nil) }
}

// encode writes the times of rows and then the rows (docs/internals/format/outbox.md).
func (b *rowBatch) encode() ([]byte, error) {
	text := binary.AppendUvarint(nil, uint64(len(b.rows)))
	for _, at := range b.head.Times {
		text = binary.LittleEndian.AppendUint64(text, uint64(at))
	}
	return record.AppendRows(text, b.rows)
}

var errStaged = errors.New("rows that wait in the lake are damaged")

// add appends the rows that encode wrote.
func (b *rowBatch) add(text []byte) error {
	n, k := binary.Uvarint(text)
	if k <= 0 || n > uint64(len(text)-k)/8 {
		return errStaged
	}
	for text = text[k:]; k > 0 && len(b.head.Times) < len(b.rows)+int(n); text = text[8:] {
		b.head.Times = append(b.head.Times, int64(binary.LittleEndian.Uint64(text)))
	}
	rows, err := record.ReadRows(text, int(n))
	b.rows = append(b.rows, rows...)
	return err
}

// folderSuffix tells the outbox of a chain from that of its first sink, which has the same operator name.
const folderSuffix = ".standby"

// A writer is the spi.Writer of a subtask. It stages rows in the outbox.
type writer struct {
	*outbox.Stager
	box   *outbox.Box
	rows  *rowBatch
	bytes int64 // of rows
	most  int64 // of one object, about
	quiet bool  // an epoch without rows has no handle
	drain bool  // the next commit waits until no rows are queued
}

// OpenWriter implements spi.SinkDriver.
func (s *chain) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	return s.writer(ctx, env, stagedBytes, stagedAway)
}

// writer returns one that makes objects of about the given size. It gets half of the quota, and the committer the rest.
func (s *chain) writer(ctx context.Context, env spi.Env, objectBytes int64, pending int) (*writer, error) {
	box, err := outbox.OpenBox(ctx, s.connectors.LakeStores(), env, folderSuffix)
	if err != nil {
		return nil, err
	}
	stager := outbox.NewStager(box, env, outbox.Staging{
		Who: s.sinks[0].Name, Extension: ".rows", Pending: pending, Quota: s.most / 2, Memory: jobmem.FromContext(ctx),
	})
	return &writer{Stager: stager, box: box, rows: new(rowBatch), most: objectBytes}, nil
}

// Start removes rows that former attempts left and no complete checkpoint has: others are the committer's, which
// has noted them.
func (w *writer) Start(ctx context.Context) error {
	all, err := noted(ctx, w.box)
	if err != nil {
		return err
	}
	keep := map[string]bool{}
	for _, n := range all {
		for _, object := range n.Objects {
			keep[object] = true
		}
	}
	return w.Clean(ctx, keep)
}

// Write keeps rows, which do not change, until there are enough for an object.
func (w *writer) Write(b spi.Batch, from int) (int, error) {
	if err := w.Err(); err != nil {
		return 0, err
	}
	if w.rows.Len() >= stagedRows || w.bytes >= w.most {
		if !w.Ready() {
			return 0, nil
		}
		w.flush()
	}
	rows := unsafe.Slice((*Row)(b.Base()), b.Len())[from:]
	w.rows.rows, w.rows.head.Times = append(w.rows.rows, rows...), append(w.rows.head.Times, b.Head().Times[from:]...)
	w.bytes += size(rows)
	return len(rows), nil
}

func (w *writer) flush() {
	if w.rows.Len() > 0 {
		w.Add(w.rows.Len(), w.bytes, w.rows.encode)
		w.rows, w.bytes = new(rowBatch), 0
	}
}

// BeforePrepare implements spi.Flusher.
func (w *writer) BeforePrepare(flush spi.Flush, _ int64) { w.drain = flush == spi.FlushQueues }

// Prepare answers when all rows are in the lake. Each epoch has a handle, so that the committer looks after what waits.
func (w *writer) Prepare(e dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	last = last || w.drain
	w.flush()
	w.Seal(e, func(handles []outbox.Handle, err error) {
		if len(handles) == 0 && !w.quiet || last {
			handles = append(handles, outbox.Handle{Last: last})
		}
		done(outbox.Prepared(handles), err)
	})
}

// NeedsCheckpoint implements spi.Idler. The committer asks for the checkpoints that queued rows need.
func (*writer) NeedsCheckpoint() bool { return false }
