package changes

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/located"
	"github.com/weirstream/weir/connectors/internal/outside"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

const aheadBytes = 8 << 20 // read and not yet handed out

// A Piece is some rows and the way behind them.
type Piece struct {
	Rows  *column.Batch         // nil: none
	Kinds []dataflow.ChangeKind // of the rows, for spec.Record.Change
	Time  int64                 // when they changed, microseconds
	More  bool                  // what follows belongs together with them
	Next  any                   // the place behind the piece, as JSON; without More
	Where string                // the rows come from, for people
	Over  bool                  // nothing follows

	// Catalog is the field catalog of Next. It is large and seldom changes, so it is encoded only for checkpoints.
	Catalog json.RawMessage
}

// A Feed is a spi.Transactor of one split. A goroutine of the driver reads ahead of it.
type Feed struct {
	copying atomic.Bool // a snapshot is under way, so more rows follow

	outside.State
	// Durable is told the place of each complete checkpoint; nil: nobody cares.
	Durable func(place json.RawMessage)

	env     spi.Env
	gen     spi.SourceRunner
	split   string
	json    spi.Codec // of records; nil: rows bring their columns
	shape   located.Shape
	number  int64 // of the last row of where
	where   string
	text    []byte
	arena   spi.Arena
	commits commitCounter

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// mu guards the rest.
	mu      sync.Mutex
	changed *sync.Cond // room was made, or the reader closes
	queue   []piece
	held    int64
	at      json.RawMessage // behind the last whole piece
	catalog json.RawMessage // belongs to at
	given   string          // where the last row came from
	within  bool
	looked  bool // somebody has looked whether there are rows
	ended   bool
	failure error
}

type piece struct {
	rows       spi.Batch
	from       int // handed out
	more, over bool
	next       json.RawMessage
	catalog    json.RawMessage
	bytes      int64
	where      string
}

// New returns a feed whose split is read by this subtask alone; Owned tells whether it is.
func New(env spi.Env, gen spi.SourceRunner, split string) (*Feed, error) {
	f := &Feed{env: env, gen: gen}
	f.changed = sync.NewCond(&f.mu)
	f.ctx, f.cancel = context.WithCancel(context.Background())
	if spi.OwnsSplit(split, 0, env.Index, env.Parallelism) {
		f.split = split
	}
	if codec.IsRow(env.Elem) {
		return f, nil
	}
	if env.Value == nil {
		return nil, fmt.Errorf("no format is set for the rows: use json or raw")
	}
	f.shape = located.ShapeOf(env.Elem)
	f.json = jsoncodec.ForRows()
	return f, nil
}

// Owned tells whether this subtask reads.
func (f *Feed) Owned() bool { return f.split != "" }

// Run starts the goroutine that reads from a place on. Its error fails the attempt.
func (f *Feed) Run(at json.RawMessage, read func(ctx context.Context) error) {
	f.at = at
	f.wg.Go(func() {
		err := read(f.ctx)
		if err == nil || f.ctx.Err() != nil {
			return
		}
		f.mu.Lock()
		f.failure = err
		f.mu.Unlock()
		f.env.Wake()
	})
}

// Put hands on a piece when there is room for it.
func (f *Feed) Put(p Piece) error {
	q := piece{more: p.More, over: p.Over, where: p.Where, catalog: p.Catalog}
	if p.Rows != nil {
		var err error
		if q.rows, err = f.rows(p.Rows, p.Where); err != nil {
			return err
		}
		for i := range q.rows.Head().Times {
			q.rows.Head().Times[i] = p.Time
		}
		if q.rows.Elem() == spec.RecordType {
			records := unsafe.Slice((*spec.Record)(q.rows.Base()), q.rows.Len())
			for i, kind := range p.Kinds {
				records[i].Change = kind
			}
			f.commits.addHeaders(records, p.Rows)
		}
		q.bytes = p.Rows.Bytes()
	}
	if !p.More {
		var err error
		if q.next, err = json.Marshal(p.Next); err != nil {
			return err
		}
	}
	f.mu.Lock()
	for f.held >= aheadBytes && f.ctx.Err() == nil {
		f.changed.Wait()
	}
	if last := len(f.queue) - 1; q.rows == nil && last >= 0 && !f.queue[last].more && !f.queue[last].over {
		f.queue[last].next, f.queue[last].catalog, f.queue[last].over = q.next, q.catalog, q.over
	} else {
		f.queue = append(f.queue, q)
		f.held += q.bytes
	}
	f.looked = true
	f.mu.Unlock()
	f.Here()
	f.env.Wake()
	return f.ctx.Err()
}

// Dry tells that there are no rows for now.
func (f *Feed) Dry() {
	f.copying.Store(false)
	f.mu.Lock()
	f.looked = true
	f.mu.Unlock()
	f.Here()
}

// rows makes rows of the job's type.
func (f *Feed) rows(b *column.Batch, where string) (spi.Batch, error) {
	out := f.gen.NewBatch(b.Len)
	base, size := out.Extend(b.Len), out.Elem().Size()
	if f.where != where {
		f.where, f.number = where, 0
	}
	for i, row := range record.All(b) {
		p := unsafe.Add(base, uintptr(i)*size)
		if f.json == nil {
			*(*record.Row)(p) = row
			continue
		}
		var err error
		if f.text, err = f.json.Append(f.text[:0], spi.Pointer(&row)); err == nil {
			err = f.env.Value.Decode(f.text, f.shape.Value(p), &f.arena)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w: %.200q", where, err, f.text)
		}
		f.number++
		f.shape.Locate(p, where, f.number)
	}
	return out, nil
}

// Poll implements spi.Reader, as do the others.
func (f *Feed) Poll(b spi.Batch, most int, _ *[]spi.Rejected) (split, n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.queue) > 0 {
		p := &f.queue[0]
		if p.rows != nil {
			n = min(most, p.rows.Len()-p.from)
			b.Append(p.rows, p.from, p.from+n)
			p.from, f.given, f.within = p.from+n, p.where, true
			if p.from < p.rows.Len() {
				return 0, n, nil
			}
		}
		if f.within = p.more; !p.more {
			f.at, f.catalog, f.ended = p.next, p.catalog, p.over
		}
		f.held -= p.bytes
		f.queue[0], f.queue = piece{}, f.queue[1:]
		f.changed.Broadcast()
		if n > 0 {
			return 0, n, nil
		}
	}
	return 0, 0, f.failure
}

// Within implements spi.Transactor.
func (f *Feed) Within() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.within
}

// Place implements spi.Placer.
func (f *Feed) Place(int) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.given
}

// Splits returns the one split, if it is read here.
func (f *Feed) Splits() (ids []string, version int) {
	if f.Owned() {
		ids = []string{f.split}
	}
	return ids, 1
}

// Supply implements spi.Supplier.
func (f *Feed) Supply(to []spi.Supply) []spi.Supply {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !f.Owned():
		return to
	case f.ended:
		return append(to, spi.Over)
	case len(f.queue) > 0 || f.within || !f.looked || f.copying.Load():
		return append(to, spi.Waiting)
	}
	return append(to, spi.Dry)
}

// Ended reports whether everything was read, or another subtask reads.
func (f *Feed) Ended() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ended || !f.Owned()
}

// Snapshot returns the place.
func (f *Feed) Snapshot() []dataflow.SplitState {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.Owned() {
		return nil
	}
	at := f.at
	if f.catalog != nil { // at is then an object that has the log position
		at = fmt.Appendf(nil, `%s,"catalog":%s}`, at[:len(at)-1], f.catalog)
	}
	return []dataflow.SplitState{{Split: f.split, Position: at}}
}

// Completed tells the driver how far a checkpoint is.
func (f *Feed) Completed(_ dataflow.Epoch, at []dataflow.SplitState) {
	if len(at) > 0 && f.Durable != nil {
		f.Durable(json.RawMessage(at[0].Position))
	}
}

// NeedsCheckpoint implements spi.Idler. The position also follows the changes of other tables. That causes the
// checkpoints without which the server could not drop its log, or would drop the part that a restart needs.
func (*Feed) NeedsCheckpoint() bool { return false }

// Lag returns the rows that were read and not handed out.
func (f *Feed) Lag() (rows int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.queue {
		if p.rows != nil {
			rows += int64(p.rows.Len() - p.from)
		}
	}
	return rows
}

// Close ends the goroutine.
func (f *Feed) Close() error {
	f.cancel()
	f.mu.Lock()
	f.changed.Broadcast()
	f.mu.Unlock()
	f.wg.Wait()
	return nil
}
