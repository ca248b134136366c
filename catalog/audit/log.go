package audit

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
)

const (
	flushEvery = 30 * time.Second
	maxWait    = 5 * time.Second // of a statement or a shutdown for the store
	maxBatch   = 100_000         // entries; further ones are only counted, except grants and drops
)

// A Log collects the entries of one process, and writes them in batches. It makes no request while it has none.
type Log struct {
	open  func(context.Context) (deltalake.Store, error)
	clock clock.Clock
	log   *slog.Logger

	running     context.Context // until Close
	stop        context.CancelFunc
	mergedUntil atomic.Int64 // in Unix seconds
	failing     atomic.Bool  // the last flush has failed, so statements do not wait for the store

	// writing is the lock of unsent. A failed write is repeated under the same name, so no entry is doubled.
	writing chan struct{}
	unsent  map[string][]byte // by path

	mu    sync.Mutex // guards the rest; never held during a request
	batch []Entry
	reads map[read]bool // that batch has
	lost  int
	timer clock.Timer // nil: no flush is scheduled
}

type read struct {
	by     Actor
	on     catalog.Object
	view   string
	denied bool
}

// New returns the log of a lake. Failed writes are reported to log.
func New(lake string, now clock.Clock, log *slog.Logger) *Log {
	open := func(ctx context.Context) (deltalake.Store, error) {
		return urlstore.Open(ctx, secret.CurrentLocation(lake))
	}
	return NewIn(open, now, log)
}

// NewIn is New for the store that open returns. It is called for each use, because a lake's keys can change.
func NewIn(open func(context.Context) (deltalake.Store, error), now clock.Clock, log *slog.Logger) *Log {
	l := &Log{open: open, clock: now, log: log, writing: make(chan struct{}, 1), reads: map[read]bool{}}
	l.running, l.stop = context.WithCancel(context.Background())
	return l
}

// Watch returns a context whose catalog events are recorded. l may be nil.
func (l *Log) Watch(ctx context.Context, by Actor) context.Context {
	if l == nil {
		return ctx
	}
	if host, _, err := net.SplitHostPort(by.From); err == nil {
		by.From = host // so that the connections of a pool share their entries
	}
	return catalog.WithObserver(ctx, func(e catalog.Event) { l.Record(by, e) })
}

// Record adds an event. A read never waits for the store, and has one entry in a batch however often it is repeated.
func (l *Log) Record(by Actor, e catalog.Event) {
	switch {
	case e.Action == "read":
		l.mu.Lock()
		defer l.mu.Unlock()
		if key := (read{by, e.On, e.View, e.Denied}); !l.reads[key] && l.add(entryOf(l.clock.Now(), by, e)) {
			l.reads[key] = true
		}
	case e.Denied:
		l.Add(entryOf(l.clock.Now(), by, e))
	default:
		l.mu.Lock()
		l.batch = append(l.batch, entryOf(l.clock.Now(), by, e).redacted())
		l.schedule()
		l.mu.Unlock()
		if !l.failing.Load() {
			l.flush(maxWait)
		}
	}
}

// Add adds an entry to the next batch.
func (l *Log) Add(e Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(e)
}

// add reports whether the batch had room. l.mu is held.
func (l *Log) add(e Entry) bool {
	l.schedule()
	if len(l.batch) >= maxBatch {
		l.lost++
		return false
	}
	l.batch = append(l.batch, e.redacted())
	return true
}

// schedule makes sure that a flush follows. l.mu is held.
func (l *Log) schedule() {
	if l.timer == nil {
		l.timer = l.clock.AfterFunc(flushEvery, l.tick)
	}
}

// tick writes all entries, or schedules another try.
func (l *Log) tick() {
	l.unschedule()
	switch written := l.flush(flushEvery); {
	case l.running.Err() != nil:
	case written:
		l.mergeDaily()
	default:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.schedule()
	}
}

func (l *Log) unschedule() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
}

// Close writes what is left, and ends the retries. l may be nil.
func (l *Log) Close() {
	if l != nil {
		l.stop()
		l.unschedule()
		l.flush(maxWait)
	}
}

// flush reports whether it has written all entries.
func (l *Log) flush(limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := l.write(ctx)
	l.failing.Store(err != nil)
	if err != nil {
		l.log.Error("the audit log cannot be written: check that this process can write _audit/ in the lake", "err", err)
	}
	return err == nil
}

func (l *Log) write(ctx context.Context) error {
	select {
	case l.writing <- struct{}{}:
		defer func() { <-l.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := l.send(ctx); err != nil {
		return err
	}
	l.unsent = encode(l.take())
	return l.send(ctx)
}

// encode returns a file for each day of a batch, by its path.
func encode(batch []Entry) map[string][]byte {
	slices.SortStableFunc(batch, func(a, b Entry) int { return a.At.Compare(b.At) })
	files := map[string][]byte{}
	text := new(bytes.Buffer)
	for i, e := range batch {
		_ = json.NewEncoder(text).Encode(e) // strings and numbers, to memory
		if name := pathAt(e.At); i+1 == len(batch) || dayOf(name) != dayOf(pathAt(batch[i+1].At)) {
			files[name+"-"+rand.Text()[:12]+batchSuffix], text = text.Bytes(), new(bytes.Buffer)
		}
	}
	return files
}

// take ends the batch.
func (l *Log) take() []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	batch := l.batch
	if l.lost > 0 {
		with := map[string]string{"entries": strconv.Itoa(l.lost)}
		batch = append(batch, Entry{At: l.clock.Now().UTC(), What: "lost", With: with, Status: http.StatusInsufficientStorage})
	}
	l.batch, l.reads, l.lost = nil, map[read]bool{}, 0
	return batch
}

func (l *Log) send(ctx context.Context) error {
	for path, text := range l.unsent {
		store, err := l.open(ctx)
		if err == nil {
			err = store.Put(ctx, path, text)
		}
		if err != nil {
			return err
		}
		delete(l.unsent, path)
	}
	return nil
}
