package failover

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unsafe"

	"github.com/google/uuid"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/backlog"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/seal"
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

// encode writes the times of rows and then the rows (docs/format/outbox.md).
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

// outbox returns where the rows of a sink wait.
func outbox(ctx context.Context, env *spi.Env) (deltalake.Store, string, error) {
	store, err := seal.Outbox(ctx, env.Settings)
	return store, path.Join("_outbox", url.PathEscape(string(env.Pipeline)), url.PathEscape(string(env.Operator))+".standby") + "/", err
}

// A staged is what a checkpoint holds of rows that wait.
type staged struct {
	Object string `json:"object,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"` // of the object
	Last   bool   `json:"last,omitempty"`  // no row follows
}

// A stager is the spi.Writer of a subtask: it puts rows into the lake.
type stager struct {
	env   spi.Env
	store deltalake.Store
	place string
	rows  *rowBatch
	bytes int64           // of rows
	most  int64           // of one object, about
	waits backlog.Backlog // rows that the committer has not taken
	room  chan struct{}
	wg    sync.WaitGroup
	quiet bool // an epoch without rows has no handle

	mu      sync.Mutex // guards the rest
	waiting bool       // for room
	failure error
	written int             // bytes that are not in waits yet
	epoch   *sync.WaitGroup // objects of the epoch
	objects *[]*staged
}

// OpenWriter implements spi.SinkDriver.
func (s *chain) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	return s.stager(ctx, env)
}

func (s *chain) stager(ctx context.Context, env spi.Env) (*stager, error) {
	w := &stager{env: env, rows: new(rowBatch), most: stagedBytes, room: make(chan struct{}, stagedAway), epoch: new(sync.WaitGroup), objects: new([]*staged)}
	w.waits.Most = s.most / 2 / int64(env.Parallelism)
	var err error
	w.store, w.place, err = outbox(ctx, &env)
	return w, err
}

// Start removes rows that former attempts left and no complete checkpoint has: others are the committer's, which
// has noted them.
func (w *stager) Start(ctx context.Context) error {
	kept := map[string]bool{}
	all, err := noted(ctx, w.store, w.place)
	if err != nil {
		return err
	}
	for _, n := range all {
		for _, object := range n.Objects {
			kept[object] = true
		}
	}
	for o, err := range w.store.List(ctx, w.place, "") {
		if err != nil {
			return err
		}
		index, _, _ := strings.Cut(strings.TrimPrefix(o.Path, w.place), "-")
		if n, err := strconv.Atoi(index); err == nil && strings.HasSuffix(o.Path, ".rows") && n%w.env.Parallelism == w.env.Index && !kept[o.Path] {
			if err := w.store.Delete(ctx, o.Path); err != nil {
				return err
			}
		}
	}
	return nil
}

// Write keeps rows, which do not change, until there are enough for an object.
func (w *stager) Write(b spi.Batch, from int) (int, error) {
	if err := w.count(); err != nil {
		return 0, err
	}
	if (len(w.rows.rows) >= stagedRows || w.bytes >= w.most) && (w.waits.Full() || !w.away(false)) {
		return 0, nil
	}
	rows := unsafe.Slice((*Row)(b.Base()), b.Len())[from:]
	w.rows.rows, w.rows.head.Times = append(w.rows.rows, rows...), append(w.rows.head.Times, b.Head().Times[from:]...)
	w.bytes += size(rows)
	return len(rows), nil
}

// count adds what went to the lake to what waits.
func (w *stager) count() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waits.Add(w.written)
	w.written = 0
	return w.failure
}

// away sends the rows to the lake; false if there is no room now.
func (w *stager) away(always bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	taken := false
	select {
	case w.room <- struct{}{}:
		taken = true
	default:
		if w.waiting = !always; !always {
			return false
		}
	}
	rows, done, objects := w.rows, w.epoch, w.objects
	object := &staged{Object: fmt.Sprintf("%s%d-%s.rows", w.place, w.env.Index, uuid.NewString())}
	*objects, w.rows, w.bytes = append(*objects, object), new(rowBatch), 0
	done.Add(1)
	w.wg.Go(func() {
		defer done.Done()
		text, err := rows.encode()
		if err == nil {
			object.Bytes = int64(len(text))
			err = w.store.Put(context.Background(), object.Object, text)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.written += len(text)
		if err != nil {
			w.failure = err
		}
		if taken {
			<-w.room
		}
		if w.waiting || err != nil {
			w.waiting = false
			w.env.Wake()
		}
	})
	return true
}

// Prepare answers when all rows are in the lake. Each epoch has a handle, so that the committer looks after what waits.
func (w *stager) Prepare(e dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	if len(w.rows.rows) > 0 {
		w.away(true)
	}
	w.mu.Lock()
	w.waits.Add(w.written)
	w.written = 0
	w.waits.Cut(e)
	epoch, objects := w.epoch, w.objects
	w.epoch, w.objects = new(sync.WaitGroup), new([]*staged)
	w.mu.Unlock()
	w.wg.Go(func() {
		epoch.Wait()
		var p spi.Prepared
		all := *objects
		if len(all) == 0 && !w.quiet || last {
			all = append(all, new(staged))
		}
		for _, object := range all {
			object.Last = last
			text, err := json.Marshal(object)
			if err != nil {
				panic(err) // it is of plain fields
			}
			p.Handles = append(p.Handles, text)
		}
		w.mu.Lock()
		err := w.failure
		w.mu.Unlock()
		done(p, err)
	})
}

// Completed implements spi.Bounded.
func (w *stager) Completed(e dataflow.Epoch) { w.waits.Completed(e) }

// Finished makes room: the committer has the rows.
func (w *stager) Finished(e dataflow.Epoch) {
	full := w.waits.Full()
	if w.waits.Finished(e); full && !w.waits.Full() {
		w.env.Wake()
	}
}

// Close waits for what is under way. The next Start removes it.
func (w *stager) Close() error {
	w.wg.Wait()
	return nil
}
