package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// Sink is the spi.SinkDriver of kind "kafka". The zero value is ready to use.
type Sink struct {
	Clock     clock.Clock // nil: the wall clock
	Producers *Producers  // nil: each subtask has a client of its own

	markerTry   time.Duration // of writing a commit marker; markerTry
	closeWithin time.Duration // for the last rows without a guarantee; closeWithin
}

func (s Sink) clock() clock.Clock {
	if s.Clock == nil {
		return clock.Wall()
	}
	return s.Clock
}

// Check refuses a declaration that OpenWriter would refuse without asking a
// broker.
func (s Sink) Check(c dataflow.Connector, settings map[string]string) error {
	cfg, err := readSink(c, settings, "", "")
	if err != nil {
		return err
	}
	return cfg.checkClient()
}

// A writer is the spi.Writer of one subtask.
type writer struct {
	env    spi.Env
	cfg    *sinkConfig
	enc    encoder
	made   topicID
	limits limits
	node   int32         // some broker
	forget time.Duration // after which the coordinator forgets a transactional id that is not used
	raw    *kgo.Client   // requests by hand
	fence  []string      // transactional ids that Start initialises
	clock  clock.Clock
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	over   chan struct{} // closed when sendAgain has returned

	producers *Producers // of Sink
	protocols *protocols // raw is their common client

	claim   *claim         // nil unless this subtask keeps it alive
	claimed sync.WaitGroup // for the goroutine that does

	markerTry   time.Duration
	closeWithin time.Duration
	unmarked    atomic.Bool  // a marker could not be written: no more are tried
	marks       atomic.Int64 // markers tried

	// Owned by the turn.
	open     *producer // takes rows; nil until the first row of an epoch
	unused   bool      // open has a transaction without records, of which the brokers know nothing
	giveBack func()    // open's client, where there are no transactions; nil: there are
	out      *outbox
	told     bool          // that event times are no timestamps here
	before   *generation   // of the last transaction, until it is acknowledged; nil: it is
	answered chan struct{} // closed when the last Prepare has been answered; nil before the first

	// pen is held by who hands records to a client, and guards the rest. The turn only
	// tries: what came back goes first.
	pen   sync.Mutex
	under *lane // what was handed over last
	fresh *lane // for open, from the next row on; nil: it stays
	most  int   // bytes under way that are known to be taken; 0: a client's batch of any size is

	// mu guards the pool and the failure.
	mu      sync.Mutex
	free    []*producer   // in order of k
	busy    []*producer   // prepared and not finished
	ids     int           // of the pool
	failure error         // a lost record; Write and Prepare return it
	broken  chan struct{} // closed with the first failure
}

// A producer is one client of the pool.
type producer struct {
	k      int
	id     string // transactional; "" outside transactions
	client *lane
	epoch  dataflow.Epoch // prepared for; 0 while open or free
	used   time.Duration  // Clock.Monotonic of its last Prepare, or of the creation of its client
	marker *marker        // of the transaction; nil: none is placed
}

// take makes a free producer the open one. The pool grows when all its ids wait
// for their epoch: rows must not wait for an epoch that comes behind them.
func (w *writer) take() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.free) == 0 {
		w.free = append(w.free, &producer{k: w.ids, id: transactionalID(w.cfg.prefix, w.env.Index, firstID(w.env.Attempt)+w.ids)})
		w.ids++
	}
	p := w.free[0]
	if p.client != nil && (w.expires(p) || p.client.maxBytes > w.enc.maxBytes || p.client.protocol != w.protocols.offered()) {
		idle := p.client
		w.wg.Go(idle.Close)
		p.client = nil
	}
	if p.client == nil {
		client, err := w.client(p.id)
		if err != nil {
			return err
		}
		p.client, p.used = client, w.clock.Monotonic()
	}
	if err := p.client.BeginTransaction(); err != nil {
		return fmt.Errorf("kafka sink: transaction %s: %w", p.id, err)
	}
	w.free = w.free[1:]
	w.open, w.under = p, p.client
	w.out.first, w.out.most, p.marker = nil, w.most, nil
	if w.cfg.markers && !w.unmarked.Load() {
		m, id, client := newMarker(), p.id, p.client // the producer is the turn's
		p.marker, w.out.first = m, m.begin
		w.wg.Go(func() { w.mark(id, client, m) })
	}
	return nil
}

// expires reports whether the coordinator has forgotten the id of a producer, or soon will.
func (w *writer) expires(p *producer) bool { return w.clock.Monotonic()-p.used > w.forget/2 }

// Write turns rows into records and hands them to the open producer.
func (w *writer) Write(b spi.Batch, from int) (consumed int, err error) {
	if err := w.failed(); err != nil {
		return 0, err
	}
	if from >= b.Len() || !w.pen.TryLock() {
		return 0, nil
	}
	defer w.pen.Unlock()
	if w.before != nil {
		if !isClosed(w.before.done) {
			return 0, nil // another client would overtake its rows
		}
		w.before = nil
	}
	if w.fresh != nil {
		w.wg.Go(w.giveBack)
		w.open, w.giveBack, w.fresh = &producer{client: w.fresh}, w.fresh.Close, nil
	}
	if w.unused && w.expires(w.open) { // take replaces its client
		w.mu.Lock()
		w.free, w.open = slices.Insert(w.free, 0, w.open), nil
		w.mu.Unlock()
	}
	w.unused = false
	if w.open == nil {
		if err := w.take(); err != nil {
			return 0, err
		}
	}
	w.enc.oldest, w.enc.newest = w.limits.span(w.env.Now())
	consumed, err = w.out.send(w.open.client, &w.enc, b, from)
	if n := w.enc.restamped; n > 0 {
		w.enc.restamped = 0
		w.tellRestamped(n)
	}
	return consumed, err
}

// tellRestamped counts rows whose event time could not be their timestamp, and says so
// once.
func (w *writer) tellRestamped(n int64) {
	w.env.Count("restamped_records_total", n)
	if w.told {
		return
	}
	w.told = true
	day := func(at int64) string {
		if at == 1 || at == math.MaxInt64 {
			return "any"
		}
		return time.UnixMicro(at).UTC().Format(time.RFC3339)
	}
	w.env.Log.Warn("kafka sink: records outside of what the topic's retention.ms and message.timestamp limits let live are stamped with the time of writing; their event time is in the header "+eventTimeHeader,
		"topic", w.cfg.topic, "oldest", day(w.enc.oldest), "newest", day(w.enc.newest))
}

func (w *writer) failed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure
}

// lost notes the first record that the client gave up.
func (w *writer) lost(err error) {
	if w.ctx.Err() != nil {
		return
	}
	if errors.Is(err, kerr.InvalidRecord) {
		w.producers.learn(w.cfg.topic, bounds{invalid: true})
	}
	w.mu.Lock()
	if w.failure == nil {
		w.failure = w.explain(err)
		close(w.broken)
	}
	w.mu.Unlock()
	w.env.Wake()
}

func (w *writer) explain(err error) error {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("kafka sink: the brokers do not let us write to topic %q: grant WRITE to the connection's user", w.cfg.topic)
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		return w.errTimeout()
	}
	return fmt.Errorf("kafka sink: writing to topic %q: %w", w.cfg.topic, err)
}

// Prepare makes the records so far durable. Exactly once, they stay invisible
// until the committer ends their transaction, and nothing more is written under
// its id. Answers come in the order of the epochs, for an epoch that completes
// must carry the transactions of those that were aborted before it.
//
// Without a guarantee only the last one waits for the brokers.
func (w *writer) Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error)) {
	if w.cfg.guarantee == noGuarantee && !last {
		done(spi.Prepared{}, w.failed())
		return
	}
	mark := w.out.mark()
	if mark != nil && mark.records == 0 {
		mark = nil // all rows were refused
	}
	p := w.open
	switch {
	case mark == nil:
		p = nil // what is open has nothing in it, and serves the next epoch
		w.unused = w.open != nil && w.cfg.guarantee == exactlyOnce
	case w.cfg.guarantee == exactlyOnce:
		w.open, w.before = nil, mark
	}
	w.mu.Lock()
	state, _ := json.Marshal(writerState{w.cfg.prefix, w.ids, firstID(w.env.Attempt)}) // of plain fields: cannot fail
	failure := w.failure
	if p != nil && p.id != "" {
		p.epoch, p.used = epoch, w.clock.Monotonic() // Finished may come long after the commit
		w.busy = append(w.busy, p)
	}
	w.mu.Unlock()
	prepared := spi.Prepared{Writer: state}
	if w.cfg.guarantee != exactlyOnce {
		prepared.Writer = nil
	}
	before, mine := w.answered, make(chan struct{})
	w.answered = mine
	work := func() (spi.Prepared, error) { return w.flush(p, mark, epoch, prepared) }
	if failure != nil || p == nil || mark == nil {
		work = func() (spi.Prepared, error) { return prepared, failure }
		if before == nil || isClosed(before) {
			done(work())
			close(mine)
			return
		}
	}
	w.wg.Go(func() {
		defer close(mine)
		out, err := work()
		if before != nil {
			<-before
		}
		if failure := w.failed(); err == nil && failure != nil {
			out, err = spi.Prepared{}, failure
		}
		done(out, err)
	})
}

// NeedsCheckpoint implements spi.Idler. A transaction begins with its first record, so an idle writer has none open.
// Without a guarantee, a record may be lost after its checkpoint, and the next Prepare reports that.
func (w *writer) NeedsCheckpoint() bool { return w.failed() != nil }

// Fences implements spi.Fencer: the first record after a pause may initialize a transactional id.
func (w *writer) Fences() bool { return w.cfg.guarantee == exactlyOnce }

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// errEpochChanged reports that the library has initialized an id by itself in the middle of a transaction.
var errEpochChanged = errors.New("its producer epoch changed, which aborted its earlier records")

// flush waits for the records before a mark and makes the handle of their
// transaction.
func (w *writer) flush(p *producer, mark *generation, epoch dataflow.Epoch, prepared spi.Prepared) (spi.Prepared, error) {
	if err := mark.wait(w.ctx, p.client, w.broken); err != nil {
		return spi.Prepared{}, fmt.Errorf("kafka sink: epoch %d: %w", epoch, err)
	}
	if err := w.failed(); err != nil {
		return spi.Prepared{}, err
	}
	if p.id == "" {
		return prepared, nil
	}
	pid, pepoch, err := p.client.ProducerID(w.ctx)
	if err == nil && !slices.Equal(mark.by, []producerEpoch{{pid, pepoch}}) {
		err = errEpochChanged
	}
	if err != nil {
		w.lost(fmt.Errorf("transaction %s: %w", p.id, err))
		return spi.Prepared{}, fmt.Errorf("kafka sink: transaction %s: %w", p.id, err)
	}
	h := handle{ID: p.id, PID: pid, Epoch: pepoch, Version: p.client.protocol, Records: mark.records, Topic: w.made, At: places(mark.at)}
	if p.marker != nil {
		h.Marked = p.marker.placed(w.ctx, h)
	}
	prepared.Handles = [][]byte{h.encode()}
	failpoint.Hit(failpoint.KafkaPrepared, failpoint.Int("epoch", int64(epoch)), failpoint.Str("id", p.id), failpoint.Int("records", mark.records))
	return prepared, nil
}

// Finished frees the ids of committed transactions, each with a new producer epoch.
func (w *writer) Finished(epoch dataflow.Epoch) {
	w.mu.Lock()
	var over []*producer
	w.busy = slices.DeleteFunc(w.busy, func(p *producer) bool {
		if p.epoch > epoch {
			return false
		}
		over = append(over, p)
		return true
	})
	w.mu.Unlock()
	for _, p := range over {
		w.wg.Go(func() { w.release(p) })
	}
}

func (w *writer) release(p *producer) {
	ctx, cancel := context.WithTimeout(w.ctx, commitTry)
	defer cancel()
	_ = w.protocols.refresh(ctx) // without an answer, the present protocol still works
	if !p.client.protocol.advance(ctx, p.client.Client) {
		// The transaction is committed, so a new client may take the id. It initializes it, which raises the epoch.
		p.client.Close()
		p.client = nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p.epoch = 0
	at, _ := slices.BinarySearchFunc(w.free, p.k, func(q *producer, k int) int { return q.k - k })
	w.free = slices.Insert(w.free, at, p)
}

// closeWithin bounds what Close waits for brokers that may be gone.
const closeWithin = time.Second

// Close drops what was not prepared: its transactions stay open until the next
// attempt or the time-out aborts them. Prepared ones are left to the committer.
// Without a guarantee no epoch waits for rows, so Close gives them a second.
func (w *writer) Close() error {
	if w.cfg.guarantee == noGuarantee && w.failed() == nil {
		if mark := w.out.mark(); mark != nil {
			ctx, cancel := context.WithTimeout(w.ctx, w.closeWithin)
			if err := mark.wait(ctx, w.open.client, w.broken); err != nil {
				w.env.Log.Info("kafka sink: the last rows were not acknowledged in time", "topic", w.cfg.topic)
			}
			cancel()
		}
	}
	w.cancel()
	<-w.over
	w.wg.Wait()
	w.claimed.Wait()
	w.mu.Lock()
	all := slices.Concat(w.free, w.busy)
	w.mu.Unlock()
	if w.fresh != nil {
		w.fresh.Close()
		w.fresh = nil
	}
	if w.giveBack != nil {
		w.giveBack()
		w.giveBack, w.open = nil, nil
	} else if w.open != nil {
		all = append(all, w.open)
	}
	for _, p := range all {
		if p.client != nil {
			p.client.Close()
		}
	}
	w.protocols.close()
	return nil
}
