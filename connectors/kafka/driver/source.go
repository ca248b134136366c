package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/internal/erased"
	"github.com/weirstream/weir/connectors/internal/outside"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Source is the spi.SourceDriver of kind "kafka". The zero value is ready to use.
type Source struct {
	Clock clock.Clock // nil: the wall clock
	// Archives opens the archives of topics in the lake. If it is nil, only the topics are read.
	Archives tablestore.Opener
}

// Check refuses a declaration that Open would refuse without asking a broker.
func (s Source) Check(c dataflow.Connector, settings map[string]string) error {
	cfg, err := readSource(c, settings, "", "")
	if err != nil {
		return err
	}
	return checkClient(sourceSide, cfg.props, cfg.fetchOptions())
}

// Bound implements spi.Bounder.
func (s Source) Bound(c dataflow.Connector) (map[string]string, error) {
	if end := c.Options["end"]; end != "" && end != "never" {
		return nil, nil
	}
	return map[string]string{"end": "latest"}, nil
}

// Open finds the partitions, fixes where each starts and ends, and starts to
// fetch those that this subtask owns. It waits at most startup_timeout for
// brokers and topics.
func (s Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (spi.Reader, error) {
	erasures, err := erased.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	l, limited := gen.(spi.Limited)
	r, err := s.reader(env, limited && l.Drift() > 0)
	if err != nil {
		return nil, err
	}
	r.erasures, r.filters = erasures, map[string]*erased.Filter{}
	if err := r.start(ctx, restored); err != nil {
		r.cancel(errClosed)
		r.client.Close()
		return nil, err
	}
	r.wg.Add(1)
	go r.fetch()
	if r.cfg.bounded() && r.cfg.committed {
		r.wg.Add(1)
		go r.tails()
	}
	if len(restored) > 0 && !r.cfg.bounded() {
		r.wg.Go(r.learnLag)
	}
	every, ends := r.cfg.lookEvery(gen)
	if env.Watched && !ends && !r.cfg.bounded() { // an empty partition would never be known to be read to its end
		every, ends = cmp.Or(every, defaultDiscovery), true
	}
	if every > 0 {
		r.wg.Add(1)
		go r.look(every, ends)
	}
	return r, nil
}

// Rereadable implements spi.Rereadable: a reader joins no group, and stores offsets in Completed alone.
func (Source) Rereadable(dataflow.Connector) bool { return true }

// Separable implements spi.Separable: partitions are assigned without a group.
func (Source) Separable(dataflow.Connector) bool { return true }

// Probe implements spi.Prober.
func (s Source) Probe(ctx context.Context, env spi.Env) error {
	r, err := s.reader(env, false)
	if err != nil {
		return err
	}
	defer r.client.Close()
	defer r.cancel(errClosed)
	r.cfg.startup = min(r.cfg.startup, probeWithin)
	_, err = r.find(ctx)
	return err
}

// probeWithin is how long brokers may take to answer a Probe.
const probeWithin = 5 * time.Second

// reader makes a reader that has asked nobody yet; holds: it may be told to leave splits unread.
func (s Source) reader(env spi.Env, holds bool) (*reader, error) {
	cfg, err := readSource(env.Connector, env.Settings, env.Pipeline, env.Operator)
	if err != nil {
		return nil, err
	}
	cfg.holds = holds
	row, err := rowShapeOf(env, cfg.props)
	if err != nil {
		return nil, err
	}
	row.converter, err = newConverter(cfg, env)
	if err == nil {
		row.tombstones, err = newTombstoneReader(cfg, env, row.converter)
	}
	if err != nil {
		return nil, fmt.Errorf("kafka source: %w", err)
	}
	opts, err := clientOptions(sourceSide, cfg.props, env)
	if err != nil {
		return nil, err
	}
	r := &reader{env: env, cfg: cfg, row: row, clock: s.Clock, numbers: map[string]int{}, arena: new(spi.Arena)}
	r.topics = map[string]topicInfo{}
	r.notesTimes = spec.HasHook(env, spec.MetadataHook+spec.Timestamp)
	if r.client, err = kgo.NewClient(append(append(opts, cfg.fetchOptions()...), kgo.WithHooks(answers{&r.State}))...); err != nil {
		return nil, fmt.Errorf("kafka source: %w", err)
	}
	r.admin, r.archives = kadm.NewClient(r.client), s.archivesOf(env, cfg)
	r.clock = cmp.Or(r.clock, clock.Wall())
	r.space = sync.NewCond(&r.mu)
	r.ctx, r.cancel = context.WithCancelCause(context.Background())
	r.idleClient = sync.OnceValue(func() *kgo.Client {
		client, _ := kgo.NewClient(opts...) // the first one has checked the options
		r.wg.Go(func() {
			<-r.ctx.Done()
			client.Close()
		})
		return client
	})
	return r, nil
}

var errClosed = errors.New("kafka source: closed")

// fetchWait is how long a broker may wait for records to come. It answers with the first one, so that asking
// more often only costs both sides their sleep. But a record may wait that long where more bytes are asked for, and
// so may what comes behind the fetch: a split that is no longer held, a look at the end of a bounded one.
func (c *sourceConfig) fetchWait() time.Duration {
	usual := "2000"
	if c.holds || c.bounded() || number(def(c.props["fetch.min.bytes"], "1")) > 1 {
		usual = "500"
	}
	return millis(def(c.props["fetch.max.wait.ms"], usual))
}

func (c *sourceConfig) fetchOptions() []kgo.Opt {
	level := kgo.ReadUncommitted()
	if c.committed {
		level = kgo.ReadCommitted()
	}
	maxBytes := number(def(c.props["fetch.max.bytes"], strconv.Itoa(8<<20)))
	reset := kgo.NoResetOffset()
	switch c.reset {
	case "earliest":
		reset = kgo.NewOffset().AtStart()
	case "latest":
		reset = kgo.NewOffset().AtEnd()
	}
	return []kgo.Opt{
		kgo.FetchIsolationLevel(level),
		kgo.FetchMaxWait(c.fetchWait()),
		kgo.KeepControlRecords(), // a bounded split may end behind a transaction marker
		kgo.FetchMaxBytes(int32(maxBytes)),
		kgo.FetchMaxPartitionBytes(int32(min(maxBytes, number(def(c.props["max.partition.fetch.bytes"], strconv.Itoa(1<<20)))))),
		kgo.BrokerMaxReadBytes(int32(max(100<<20, 2*maxBytes))),
		kgo.ConsumeResetOffset(reset),
		kgo.WithPools(&pool{}),
	}
}

// A reader is the spi.Reader of one subtask.
type reader struct {
	outside.State
	env    spi.Env
	cfg    *sourceConfig
	row    rowShape
	client *kgo.Client
	admin  *kadm.Client
	clock  clock.Clock
	ctx    context.Context // done when closed
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup

	notesTimes bool // it keeps split.times

	topics map[string]topicInfo // as they were last found; after the start, only look uses them

	archives *archives // nil if only the topics are read
	// idleClient returns one for single fetches, which would otherwise queue behind the long polls of client.
	idleClient func() *kgo.Client

	// Owned by the subtask's turn.
	arena *spi.Arena
	head  chunk // being decoded; no records: none
	taken int   // rows since the last Snapshot, counted only under max_records

	erasures *erased.Source            // nil without any
	filters  map[string]*erased.Filter // by topic; the turn owns them too

	// mu guards what the turn shares with the goroutines.
	mu       sync.Mutex
	space    *sync.Cond // signalled when buffered or windows fall, when a split is no longer held, and at the end
	splits   []*split   // grows, never shrinks: the index is the split's number
	ids      []string
	numbers  map[string]int // by id
	queue    []chunk
	buffered int64 // bytes of queue and head
	full     bool  // they kept the client from fetching since the last look
	windows  int   // of archives, that are being loaded
	failure  error // fatal; the next Poll returns it

	completed chan []dataflow.SplitState // positions for store; nil until the first checkpoint
}

// addSplits takes up new splits, in order of topic and partition, and starts to
// fetch those that are not at their end.
func (r *reader) addSplits(fresh []*split) {
	slices.SortFunc(fresh, func(a, b *split) int {
		if a.topic != b.topic {
			return compare(a.topic, b.topic)
		}
		return int(a.partition) - int(b.partition)
	})
	assign := map[string]map[int32]kgo.Offset{}
	r.mu.Lock()
	ids := slices.Clone(r.ids) // Splits hands out the old slice
	for _, s := range fresh {
		r.numbers[s.id] = len(r.splits)
		r.splits = append(r.splits, s)
		ids = append(ids, s.id)
		s.fetched = s.next
		if s.ended() {
			continue
		}
		if s.replaying {
			s.queued++
			r.wg.Go(func() { r.replay(s, -1, nil) })
			continue
		}
		if assign[s.topic] == nil {
			assign[s.topic] = map[int32]kgo.Offset{}
		}
		assign[s.topic][s.partition] = kgo.NewOffset().At(s.next).WithEpoch(s.leader)
	}
	r.ids = ids
	r.mu.Unlock()
	r.client.AddConsumePartitions(assign)
}

func compare(a, b string) int {
	if a < b {
		return -1
	}
	return 1
}

// Splits returns the partitions owned; new ones are appended.
func (r *reader) Splits() (ids []string, version int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ids, len(r.ids)
}

// Ended reports whether every split is bounded and read to its end.
func (r *reader) Ended() bool {
	if !r.cfg.bounded() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return !slices.ContainsFunc(r.splits, func(s *split) bool { return !s.ended() })
}

// Snapshot returns the position of every split owned. The count for max_records starts again.
func (r *reader) Snapshot() []dataflow.SplitState {
	if r.taken > 0 {
		r.taken = 0
		r.env.Wake() // records may have waited for it
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]dataflow.SplitState, len(r.splits))
	for i, s := range r.splits {
		out[i] = s.state()
	}
	return out
}

// Lag returns the records between what was handed out and the ends of the
// partitions as of their last fetch.
func (r *reader) Lag() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	lag, known := int64(0), false
	for _, s := range r.splits {
		if s.high >= 0 {
			known = true
			lag += max(0, s.high-s.next)
		}
	}
	if !known {
		return -1
	}
	return lag
}

// Close stops fetching and leaves the brokers. Offsets on their way to the group
// are given up.
func (r *reader) Close() error {
	r.cancel(errClosed)
	r.mu.Lock()
	r.space.Broadcast()
	r.mu.Unlock()
	r.client.Close()
	r.wg.Wait()
	return nil
}
