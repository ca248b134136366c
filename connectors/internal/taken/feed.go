// Package taken makes rows of what a connector took that cannot be asked for again: it lies in a log of
// package inbox until a checkpoint has it.
//
// A Reader gives the records of the log of this node. Logs are those of a process, with what fills them.
//
// Concurrency: a Reader belongs to its subtask's turn; what its goroutine shares with it is behind a mutex.
// Logs are safe for concurrent use. Durability: records are in the log, positions in the checkpoint.
package taken

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outside"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/stream/spi"
)

const aheadBytes = 4 << 20 // read and not yet decoded

// A Form says what rows are made of.
type Form struct {
	Package string // of the declaration, as in http.BadRecords; its sources are called so
	URL     string // where the records come from
	// Record returns what the codec decodes of an entry; nil: the entry as it is. The error ErrNone passes
	// over it, ErrOver says that no other follows, and another one refuses what it returns with it.
	Record func(e inbox.Entry) ([]byte, error)
}

// What a Form says of entries that are no records.
var (
	ErrNone = errors.New("the entry is no record")
	ErrOver = errors.New("the source has ended")
)

// A Record is an entry with the log that it lies in.
type Record struct {
	inbox.Entry
	Log string
}

// A Feed is what readers of records share: a goroutine offers them, Poll decodes them.
type Feed struct {
	outside.State
	Env    spi.Env
	Form   Form
	Ctx    context.Context // of the goroutine
	cancel context.CancelFunc
	wg     sync.WaitGroup
	bad    spi.BadRecords
	shape  Shape
	arena  spi.Arena

	// mu guards the rest.
	mu      sync.Mutex
	changed *sync.Cond // room was made, or the reader closes
	queue   []Record
	held    int // bytes of queue
	failure error
}

// Begin prepares a Feed.
func (f *Feed) Begin(env spi.Env, form Form) (err error) {
	f.Env, f.Form, f.bad = env, form, spi.BadRecords(env.Connector.Options[spi.BadRecordsOption])
	f.changed = sync.NewCond(&f.mu)
	f.Ctx, f.cancel = context.WithCancel(context.Background())
	f.shape, err = ShapeOf(env, form.Package)
	return err
}

// Go runs what offers records.
func (f *Feed) Go(run func()) { f.wg.Go(run) }

// End ends the goroutine.
func (f *Feed) End() {
	f.cancel()
	f.mu.Lock()
	f.changed.Broadcast()
	f.mu.Unlock()
	f.wg.Wait()
}

// Offer queues a record when there is room. It returns false when the reader closes.
func (f *Feed) Offer(p Record) bool {
	f.mu.Lock()
	for f.held > aheadBytes && f.Ctx.Err() == nil {
		f.changed.Wait()
	}
	if f.Ctx.Err() != nil {
		f.mu.Unlock()
		return false
	}
	f.queue, f.held = append(f.queue, p), f.held+len(p.Record)
	wake := len(f.queue) < 2
	f.mu.Unlock()
	if wake {
		f.Env.Wake()
	}
	return true
}

// Fail lets Poll return an error behind what is queued.
func (f *Feed) Fail(err error) {
	f.mu.Lock()
	f.failure = err
	f.mu.Unlock()
	f.Env.Wake()
}

// Queued returns how many records wait for Poll.
func (f *Feed) Queued() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return int64(len(f.queue))
}

// Poll decodes records, and tells took of each that is done with.
func (f *Feed) Poll(b spi.Batch, most int, bad *[]spi.Rejected, took func(r Record, over bool)) (n int, err error) {
	f.mu.Lock()
	some := f.queue[:min(most, len(f.queue))]
	f.queue = f.queue[len(some):]
	if err = f.failure; len(some) > 0 {
		err = nil
	}
	for _, p := range some {
		f.held -= len(p.Record)
	}
	f.changed.Signal()
	f.mu.Unlock()
	if len(some) == 0 {
		return 0, err
	}
	from, size := b.Len(), b.Elem().Size()
	base := b.Extend(len(some))
	for _, e := range some {
		p := unsafe.Add(base, uintptr(n)*size)
		record, fault := f.row(e.Entry, p)
		switch {
		case fault == nil:
			b.Head().Times[from+n] = e.At
			n++
		case errors.Is(fault, ErrNone), errors.Is(fault, ErrOver):
		default:
			reflect.NewAt(b.Elem(), p).Elem().SetZero()
			if !Treated(f.Env, f.bad, spi.Rejected{Source: f.Form.URL, Split: stamp(e.At), Offset: e.Number, Error: fault.Error(), Value: record}, bad) {
				err = fmt.Errorf("%s source: record %d of %s: %w: %s", f.Form.Package, e.Number, f.Form.URL, fault, option.Cure(f.Form.Package, f.Env.Elem))
			}
		}
		if err != nil {
			break
		}
		took(e, errors.Is(fault, ErrOver))
	}
	b.Truncate(from + n)
	if err == nil && n == 0 {
		f.Env.Wake()
	}
	return n, err
}

// row decodes an entry into the zero row at p.
func (f *Feed) row(e inbox.Entry, p unsafe.Pointer) (record []byte, err error) {
	record = e.Record
	if f.Form.Record != nil {
		if record, err = f.Form.Record(e); err != nil {
			return record, err
		}
	}
	return record, f.shape.Decode(record, p, time.UnixMicro(e.At).UTC(), f.Form.URL, e.Number, &f.arena)
}

// Note tells people what a reader found otherwise than it was to be.
func (f *Feed) Note(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	f.Env.Log.Warn(f.Form.Package + " source: " + text)
	if f.Env.Note != nil {
		f.Env.Note(text)
	}
}

func stamp(tick int64) string { return time.UnixMicro(tick).UTC().Format(time.RFC3339) }

// A Shape says how a record becomes a row: as its value, as an http.Answer around it, or as a spec.Record.
type Shape struct {
	codec  spi.Codec
	value  uintptr // offset of the value in the row
	whole  bool    // the row is an Answer
	record bool    // the row is a spec.Record
}

// ShapeOf returns the shape of a source's rows.
func ShapeOf(env spi.Env, source string) (s Shape, err error) {
	if env.Value == nil {
		return s, fmt.Errorf("%s source: no format is set for the records: use json or raw", source)
	}
	s.codec = env.Value
	if value, ok := http.ValueField(env.Elem); ok {
		s.value, s.whole = value.Offset, true
	} else if env.Elem == spec.RecordType {
		s.value, s.record = unsafe.Offsetof(spec.Record{}.Value), true
	}
	return s, nil
}

// Decode makes the zero row at p of a record, and of where it comes from.
func (s Shape) Decode(record []byte, p unsafe.Pointer, at time.Time, url string, number int64, arena *spi.Arena) error {
	if s.whole {
		meta := (*http.Answer[struct{}])(p)
		meta.Tick, meta.URL, meta.Number = at, url, number
	} else if s.record {
		r := (*spec.Record)(p)
		r.Time, r.Split, r.Offset = at.UnixMicro(), url, number
	}
	return s.codec.Decode(record, unsafe.Add(p, s.value), arena)
}

// Treated drops or routes a record, if the policy says so.
func Treated(env spi.Env, policy spi.BadRecords, x spi.Rejected, bad *[]spi.Rejected) bool {
	if policy != spi.BadDrop && policy != spi.BadRoute {
		return false
	}
	env.Count("bad_records_total", 1)
	if policy == spi.BadRoute {
		*bad = append(*bad, x)
	}
	return true
}
