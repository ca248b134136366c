// Package outbox is the sink of systems that take rows by a request: batches of JSON rows wait in the lake until
// their checkpoint is complete, and are sent then, in order and until they are taken. The layout is in
// docs/format/outbox.md.
//
// Concurrency: a writer belongs to its subtask's turn, a committer to one goroutine. Durability: the lake's. A batch is
// deleted when it was taken; until then it is sent again, with the same key.
package outbox

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync"
	"unsafe"

	"github.com/google/uuid"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/backlog"
	"github.com/weirstream/weir/internal/seal"
	"github.com/weirstream/weir/stream/spi"
)

const waitingBatches = 32 // at most, before they are in the store

// Options are those of each sink with an outbox.
func Options() []option.Option {
	return []option.Option{{Name: "batch", Type: option.Whole, Min: 1}, {Name: "quota", Type: option.Size, Min: 1 << 20}, option.BadRecords()}
}

// open opens where batches wait for their commit.
func open(ctx context.Context, who string, env spi.Env) (deltalake.Store, string, error) {
	store, err := seal.Outbox(ctx, env.Settings)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", who, err)
	}
	return store, path.Join("_outbox", url.PathEscape(string(env.Pipeline)), url.PathEscape(string(env.Operator))) + "/", nil
}

// A handle is a batch that waits.
type handle struct {
	Object string `json:"object"` // its name is the batch's key
	Rows   int    `json:"rows"`
}

// A Writer is the spi.Writer of one subtask: it puts batches into the outbox.
type Writer struct {
	// Check, if set, returns why the system can never take a row, which it gets as JSON. Such a row is a bad record and
	// never enters a checkpoint.
	Check func(row []byte) error

	who, to string
	env     spi.Env
	store   deltalake.Store
	place   string
	most    int
	wg      sync.WaitGroup

	// Owned by the turn.
	body  []byte
	rows  int
	waits backlog.Backlog // batches that nobody has taken

	// mu guards the rest.
	mu      sync.Mutex
	more    *sync.Cond
	queue   []parcel
	starved bool
	closed  bool
	failure error
	done    [][]byte // handles; the goroutine's
}

// A parcel is a batch, or with an answer the end of an epoch.
type parcel struct {
	body   []byte
	rows   int
	answer func(spi.Prepared, error)
}

// Open opens the outbox of a sink whose name begins its faults, with batches of so many rows unless the options say
// otherwise. to is where rows go, for people.
func Open(ctx context.Context, who, to string, env spi.Env, o option.Set, batch int64) (*Writer, error) {
	s := &Writer{who: who, to: to, env: env, most: int(o.Whole("batch", batch))}
	s.waits.Most = o.Size("quota", 1<<30) / int64(env.Parallelism)
	var err error
	if s.store, s.place, err = open(ctx, who, env); err != nil {
		return nil, err
	}
	s.more = sync.NewCond(&s.mu)
	s.wg.Go(s.run)
	return s, nil
}

// Start removes what former attempts left: everything that a manifest names was sent before.
func (s *Writer) Start(ctx context.Context) error {
	for o, err := range s.store.List(ctx, s.place, "") {
		if err != nil {
			return fmt.Errorf("%s: %w", s.who, err)
		}
		index, _, _ := strings.Cut(strings.TrimPrefix(o.Path, s.place), "-")
		if n, err := strconv.Atoi(index); err == nil && n%s.env.Parallelism == s.env.Index {
			if err := s.store.Delete(ctx, o.Path); err != nil {
				return fmt.Errorf("%s: %w", s.who, err)
			}
		}
	}
	return nil
}

// Write encodes rows into batches.
func (s *Writer) Write(b spi.Batch, from int) (consumed int, err error) {
	base, size := b.Base(), b.Elem().Size()
	for i := from; i < b.Len(); i++ {
		if s.rows == s.most && (s.waits.Full() || s.full()) {
			break
		}
		body, err := s.env.Value.Append(append(s.body, map[bool]byte{true: '[', false: ','}[s.rows == 0]), unsafe.Add(base, uintptr(i)*size))
		if err != nil {
			if err = s.env.Refuse(b, i, spi.Refusal{Sink: s.to, Err: err}); err != nil {
				return consumed, fmt.Errorf("%s: a row cannot be JSON: %w", s.who, err)
			}
		} else if no, unfit := s.check(body[len(s.body)+1:]); unfit {
			if err = s.env.Refuse(b, i, no); err != nil {
				return consumed, fmt.Errorf("%s: a row cannot be written to %s: %w", s.who, s.to, err)
			}
		} else {
			s.body = body
			s.rows++
		}
		consumed++
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return consumed, s.failure
}

func (s *Writer) check(row []byte) (no spi.Refusal, unfit bool) {
	if s.Check == nil {
		return no, false
	}
	if err := s.Check(row); err != nil {
		return spi.Refusal{Sink: s.to, Value: bytes.Clone(row), Err: err}, true
	}
	return no, false
}

// full hands the batch over, unless too many wait.
func (s *Writer) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.starved = len(s.queue) >= waitingBatches; !s.starved {
		s.hand(nil)
	}
	return s.starved
}

// hand queues the batch, and the end of an epoch. Called with mu held.
func (s *Writer) hand(answer func(spi.Prepared, error)) {
	p := parcel{rows: s.rows, answer: answer}
	if p.rows > 0 {
		if p.body = append(s.body, ']'); s.most == 1 {
			p.body = p.body[1 : len(p.body)-1]
		}
	}
	s.waits.Add(len(p.body))
	s.queue = append(s.queue, p)
	s.body, s.rows = nil, 0
	s.more.Signal()
}

// Prepare answers when all batches are in the store.
func (s *Writer) Prepare(e dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hand(done)
	s.waits.Cut(e)
}

// Completed implements spi.Bounded.
func (s *Writer) Completed(e dataflow.Epoch) { s.waits.Completed(e) }

// Finished makes room: the batches are gone.
func (s *Writer) Finished(e dataflow.Epoch) {
	full := s.waits.Full()
	if s.waits.Finished(e); full && !s.waits.Full() {
		s.env.Wake()
	}
}

// Close stops the goroutine. What was not prepared is removed by the next Start.
func (s *Writer) Close() error {
	s.mu.Lock()
	s.closed = true
	s.more.Signal()
	s.mu.Unlock()
	s.wg.Wait()
	return nil
}

func (s *Writer) run() {
	for {
		s.mu.Lock()
		for len(s.queue) == 0 && !s.closed {
			s.more.Wait()
		}
		if s.closed {
			s.mu.Unlock()
			return
		}
		p, err := s.queue[0], s.failure
		s.queue = s.queue[1:]
		s.mu.Unlock()
		if p.rows > 0 && err == nil {
			err = s.put(p)
		}
		s.mu.Lock()
		s.failure = err
		wake := err != nil || s.starved && len(s.queue) < waitingBatches/2
		s.starved = s.starved && !wake
		s.mu.Unlock()
		if wake {
			s.env.Wake()
		}
		if p.answer != nil {
			p.answer(spi.Prepared{Handles: s.done}, err)
			s.done = nil
		}
	}
}

func (s *Writer) put(p parcel) error {
	h := handle{Object: fmt.Sprintf("%s%d-%s.json", s.place, s.env.Index, uuid.NewString()), Rows: p.rows}
	if err := s.store.Put(context.Background(), h.Object, p.body); err != nil {
		return fmt.Errorf("%s: %w", s.who, err)
	}
	text, err := json.Marshal(h)
	s.done = append(s.done, text)
	return errors.Join(err)
}
