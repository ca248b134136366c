package audit

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
)

const (
	dir        = "_audit/"
	fileLayout = "2006-01-02/150405.000"

	flushEvery = 30 * time.Second
	maxWait    = 5 * time.Second // of a statement or a shutdown for the store
	maxBatch   = 100_000         // entries; further ones are only counted, except grants and drops
)

// A Log collects the entries of one process, and writes them in batches. It makes no request while it has none.
type Log struct {
	open  func(context.Context) (deltalake.Store, error)
	clock clock.Clock
	log   *slog.Logger

	// writing is the lock of file and unsent. A failed write is repeated under the same name, so no entry is doubled.
	writing chan struct{}
	file    string
	unsent  []byte

	mu     sync.Mutex // guards the rest; never held during a request
	batch  []Entry
	reads  map[read]bool // that batch has
	lost   int
	timer  clock.Timer // nil: no flush is scheduled
	closed bool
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
		return cloud.Open(ctx, secret.CurrentLocation(lake))
	}
	return &Log{open: open, clock: now, log: log, writing: make(chan struct{}, 1), reads: map[read]bool{}}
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
		l.mu.Unlock()
		l.flush(maxWait)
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
		l.timer = l.clock.AfterFunc(flushEvery, func() { l.flush(flushEvery) })
	}
}

// Close writes what is left, and ends the retries. l may be nil.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.flush(maxWait)
}

// flush writes all entries, or schedules another try.
func (l *Log) flush(limit time.Duration) {
	l.mu.Lock()
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if err := l.write(ctx); err != nil {
		l.log.Error("the audit log cannot be written: check that this process can write _audit/ in the lake", "err", err)
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.closed {
			l.schedule()
		}
	}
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
	var text bytes.Buffer
	for _, e := range l.take() {
		_ = json.NewEncoder(&text).Encode(e) // strings and numbers, to memory
	}
	l.file, l.unsent = pathAt(l.clock.Now())+"-"+rand.Text()[:12]+".jsonl", text.Bytes()
	return l.send(ctx)
}

func pathAt(t time.Time) string { return dir + t.UTC().Format(fileLayout) }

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
	if len(l.unsent) == 0 {
		return nil
	}
	store, err := l.open(ctx)
	if err == nil {
		err = store.Put(ctx, l.file, l.unsent)
	}
	if err == nil {
		l.unsent = nil
	}
	return err
}
