package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

// retryEvery is the pause between two tries of a request at the start.
const retryEvery = 100 * time.Millisecond

// startTry bounds one try, so that an unreachable broker is noticed in time.
const startTry = 3 * time.Second

// until repeats try until it succeeds, fails for good or the time is over; its
// last error is then returned.
func until(ctx context.Context, clk clock.Clock, limit time.Duration, try func(ctx context.Context) (again bool, err error)) error {
	deadline := clk.Monotonic() + limit
	again := false
	transient := func(error) bool { return again && clk.Monotonic()+retryEvery <= deadline }
	return retry.Every(retryEvery).Do(ctx, clk, transient, func() (err error) {
		one, cancel := context.WithTimeout(ctx, min(limit, startTry))
		defer cancel()
		again, err = try(one)
		return err
	})
}

// errUnreachable makes the sentence for a cluster that does not answer.
func errUnreachable(connection string, props map[string]string, limit time.Duration, err error) error {
	what := " and that the broker runs"
	if p := props["security.protocol"]; p != "" && p != "PLAINTEXT" {
		what = ", that the broker runs, and what it asks for besides " + p
	}
	return fmt.Errorf("kafka: no broker of %s answered within %v: %w: check %sbootstrap.servers%s",
		props["bootstrap.servers"], limit, err, connectionPrefix(connection), what)
}

// errMissing makes the sentence for topics that are not there.
func errMissing(topics []string, servers string) error {
	what := "topic"
	if len(topics) > 1 {
		what = "topics"
	}
	return fmt.Errorf("kafka: %s %s does not exist on %s: create it, or correct the name", what, quoted(topics), servers)
}

func quoted(words []string) string {
	out := make([]string, len(words))
	for i, w := range words {
		out[i] = fmt.Sprintf("%q", w)
	}
	return strings.Join(out, ", ")
}

// topicInfo is what the brokers say of a topic.
type topicInfo struct {
	partitions int
	id         topicID
	replaces   bool // set only by restore; see split.replaces
}

// lookup lists the declared topics. It asks a broker itself:
// the client's own metadata may be seconds old.
func (r *reader) lookup(ctx context.Context) (topics map[string]topicInfo, missing []string, err error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, t := range r.cfg.topics {
		rt := kmsg.NewMetadataRequestTopic()
		rt.Topic = kmsg.StringPtr(t)
		req.Topics = append(req.Topics, rt)
	}
	resp, err := req.RequestWith(ctx, r.client)
	if err != nil {
		return nil, nil, err
	}
	topics = map[string]topicInfo{}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.IsInternal || r.cfg.pattern != nil && !r.cfg.pattern.MatchString(*t.Topic) {
			continue
		}
		err := kerr.ErrorForCode(t.ErrorCode)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, nil, fmt.Errorf("topic %q: %w", *t.Topic, err)
		}
		if err == nil {
			topics[*t.Topic] = topicInfo{partitions: len(t.Partitions), id: t.TopicID}
		}
	}
	for _, t := range r.cfg.topics {
		if topics[t].partitions == 0 {
			missing = append(missing, t)
		}
	}
	return topics, missing, nil
}

// find waits for the topics.
func (r *reader) find(ctx context.Context) (topics map[string]topicInfo, err error) {
	err = until(ctx, r.clock, r.cfg.startup, func(ctx context.Context) (bool, error) {
		found, missing, err := r.lookup(ctx)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return false, fmt.Errorf("kafka source: %w", err)
		}
		if err != nil {
			return true, errUnreachable(r.cfg.connection, r.cfg.props, r.cfg.startup, err)
		}
		topics = found
		if len(missing) > 0 {
			return r.cfg.newest == 0, errMissing(missing, r.cfg.props["bootstrap.servers"])
		}
		if len(topics) == 0 && (r.cfg.bounded() || r.cfg.discovery == 0) {
			return r.cfg.newest == 0, fmt.Errorf("kafka source: no topic on %s matches %q: create one, or correct topic_pattern", r.cfg.props["bootstrap.servers"], r.cfg.pattern)
		}
		return false, nil
	})
	return topics, err
}

// start finds the partitions and where they begin and end.
func (r *reader) start(ctx context.Context, restored []dataflow.SplitState) error {
	topics, err := r.find(ctx)
	if err != nil {
		return err
	}
	maps.Copy(r.topics, topics)
	splits, anew, err := r.restore(restored, topics)
	if err != nil {
		return err
	}
	if r.cfg.bounded() && slices.ContainsFunc(restored, func(st dataflow.SplitState) bool {
		p, err := positionOf(st)
		return err == nil && p.End != nil
	}) {
		topics = anew // what else appeared since is behind the end
	}
	known := map[string]bool{}
	for _, s := range restored {
		topic, _, _ := parseSplit(s.Split)
		_, void := anew[topic]
		known[s.Split] = !void
	}
	fresh := r.owned(topics, known)
	for _, s := range fresh {
		s.replaces = anew[s.topic].replaces
	}
	open := fresh
	for _, s := range splits {
		if r.cfg.bounded() && s.end < 0 { // the checkpoint is of a job without an end
			open = append(open[:len(open):len(open)], s)
		}
	}
	if err := r.resolveRetrying(ctx, open, restored == nil); err != nil {
		return err
	}
	splits = append(splits, fresh...)
	if err := r.chooseFeeds(ctx, splits); err != nil {
		return err
	}
	r.addSplits(splits)
	return nil
}

// owned makes splits of the partitions that this subtask owns and does not know.
func (r *reader) owned(topics map[string]topicInfo, known map[string]bool) (out []*split) {
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		for p := range topics[topic].partitions {
			if !known[splitID(topic, int32(p))] && spi.OwnsSplit(topic, p, r.env.Index, r.env.Parallelism) {
				out = append(out, newSplit(topic, p, topics[topic].id))
			}
		}
	}
	return out
}

// resolveRetrying fixes next (and end, if bounded) of new splits. first tells that
// the job begins: otherwise they appeared since and are read whole.
func (r *reader) resolveRetrying(ctx context.Context, splits []*split, first bool) error {
	if len(splits) == 0 {
		return nil
	}
	return until(ctx, r.clock, r.cfg.startup, func(ctx context.Context) (bool, error) {
		err := r.resolve(ctx, splits, first)
		return !errors.As(err, new(*finalError)), err
	})
}

// A finalError is not worth another try.
type finalError struct{ error }

func (e *finalError) Unwrap() error { return e.error }

func (r *reader) resolve(ctx context.Context, splits []*split, first bool) error {
	ask := r.askerOf(ctx, splits)
	start := r.cfg.start
	if !first {
		start = "earliest"
	}
	for _, s := range splits {
		next, err := s.next, error(nil)
		if first && !r.cfg.since.IsZero() {
			next, err = ask.startRepeating(s)
		} else if !s.begun {
			next, err = r.startOf(ask, s, start)
			s.first = new(next)
		}
		if err == nil && !s.begun {
			err = r.cfg.startCounting(s, next)
		}
		if err != nil {
			return err
		}
		end := int64(-1)
		switch r.cfg.end {
		case "latest":
			end, err = ask.latest(s)
		case "timestamp":
			if end, err = ask.after(s, r.cfg.endAt); err == nil && r.cfg.committed {
				var stable int64
				stable, err = ask.latest(s)
				end = min(end, stable)
			}
		case "specific":
			var ok bool
			if end, ok = r.cfg.endOffs[s.id]; !ok {
				return &finalError{fmt.Errorf("kafka source: option \"end_offsets\" does not name %s", s.id)}
			}
		}
		if err != nil {
			return err
		}
		if r.cfg.newest > 0 {
			next = max(next, end-previewOffsets(r.cfg.newest, len(splits)))
		}
		s.next, s.end = next, end
	}
	return nil
}

// previewOffsets returns how many offsets of each partition a preview reads. A transaction marker may follow each record.
func previewOffsets(records int64, partitions int) int64 {
	const ofAll, least = 20_000, 8
	return max(least, min(2*records, ofAll/int64(partitions)))
}

func (r *reader) startOf(ask *asker, s *split, start string) (int64, error) {
	fallback := func(why string) (int64, error) {
		switch r.cfg.fallback {
		case "earliest":
			return ask.earliest(s)
		case "latest":
			return ask.latest(s)
		}
		return 0, &finalError{fmt.Errorf("kafka source: %s: set start_fallback to earliest or latest to begin there", why)}
	}
	switch start {
	case "latest":
		return ask.latest(s)
	case "timestamp":
		return ask.after(s, r.cfg.startAt)
	case "specific":
		if n, ok := r.cfg.startOffs[s.id]; ok {
			return n, nil
		}
		return fallback(fmt.Sprintf("option \"start_offsets\" does not name %s", s.id))
	case "committed":
		n, ok, err := ask.committed(s)
		if err != nil || ok {
			return n, err
		}
		return fallback(fmt.Sprintf("group %q has no offset of %s", r.cfg.groupOfStart(), s.id))
	}
	return ask.earliest(s)
}

// An asker asks the brokers for offsets, each kind once.
type asker struct {
	r      *reader
	ctx    context.Context
	topics []string
	lists  map[string]kadm.ListedOffsets
	group  kadm.OffsetResponses

	versions  map[string]*archive.Version // by topic
	compacted map[string]bool             // by topic
}

// askerOf returns an asker about the topics of some splits.
func (r *reader) askerOf(ctx context.Context, splits []*split) *asker {
	topics := map[string]bool{}
	for _, s := range splits {
		topics[s.topic] = true
	}
	return &asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
}

func (a *asker) list(kind string, s *split, ask func() (kadm.ListedOffsets, error)) (int64, error) {
	l, ok := a.lists[kind]
	if !ok {
		var err error
		if l, err = ask(); err != nil {
			return 0, errUnreachable(a.r.cfg.connection, a.r.cfg.props, a.r.cfg.startup, err)
		}
		if a.lists == nil {
			a.lists = map[string]kadm.ListedOffsets{}
		}
		a.lists[kind] = l
	}
	o, ok := l.Lookup(s.topic, s.partition)
	if !ok {
		return 0, fmt.Errorf("kafka source: the brokers gave no %s offset of %s", kind, s.id)
	}
	if o.Err != nil {
		return 0, fmt.Errorf("kafka source: %s offset of %s: %w", kind, s.id, o.Err)
	}
	return o.Offset, nil
}

// logStart is the first offset that the topic has.
func (a *asker) logStart(s *split) (int64, error) {
	return a.list("earliest", s, func() (kadm.ListedOffsets, error) { return a.r.admin.ListStartOffsets(a.ctx, a.topics...) })
}

// latest is the end of what may be read: the last stable offset unless
// uncommitted records are wanted.
func (a *asker) latest(s *split) (int64, error) {
	return a.list("latest", s, func() (kadm.ListedOffsets, error) {
		if a.r.cfg.committed {
			return a.r.admin.ListCommittedOffsets(a.ctx, a.topics...)
		}
		return a.r.admin.ListEndOffsets(a.ctx, a.topics...)
	})
}

// afterInTopic is the offset of the first record at or after t, the end if there is none.
// Records have milliseconds: those of the one that t is in came before it.
func (a *asker) afterInTopic(s *split, t time.Time) (int64, error) {
	milli := t.Add(time.Millisecond - 1).UnixMilli()
	return a.list("timestamp "+strconv.FormatInt(milli, 10), s, func() (kadm.ListedOffsets, error) {
		return a.r.admin.ListOffsetsAfterMilli(a.ctx, milli, a.topics...)
	})
}

func (a *asker) committed(s *split) (int64, bool, error) {
	if a.group == nil {
		group := a.r.cfg.groupOfStart()
		g, err := a.r.admin.FetchOffsetsForTopics(a.ctx, group, a.topics...)
		if errors.Is(err, kerr.GroupIDNotFound) {
			g, err = kadm.OffsetResponses{}, nil
		}
		if err != nil {
			return 0, false, fmt.Errorf("kafka source: offsets of group %q: %w", group, err)
		}
		a.group = g
	}
	o, ok := a.group.Lookup(s.topic, s.partition)
	if !ok || o.At < 0 {
		return 0, false, nil
	}
	return o.At, true, o.Err
}

// findPartitions takes up topics and partitions that appeared since. It fails the reader if a topic is another one by
// now, which the fetches of older brokers do not tell. The restore then decides whether the job goes on.
func (r *reader) findPartitions() error {
	topics, _, err := r.lookup(r.ctx)
	if err != nil {
		return err
	}
	for name, now := range topics {
		if isAnother(r.topics[name].id, now.id) {
			r.mu.Lock()
			r.failure = cmp.Or(r.failure, errMadeAnew(name, 0))
			r.mu.Unlock()
			r.env.Wake()
			return nil
		}
	}
	maps.Copy(r.topics, topics)
	r.mu.Lock()
	known := map[string]bool{}
	for id := range r.numbers {
		known[id] = true
	}
	r.mu.Unlock()
	fresh := r.owned(topics, known)
	if len(fresh) == 0 {
		return nil
	}
	if err := r.resolveRetrying(r.ctx, fresh, false); err != nil {
		return err
	}
	if err := r.chooseFeeds(r.ctx, fresh); err != nil {
		return err
	}
	for _, s := range fresh {
		r.env.Log.Info("kafka source: reading a new partition", "split", s.id, "next", s.next)
	}
	r.addSplits(fresh)
	r.env.Wake()
	return nil
}

// An idle job has no checkpoints that would store its group offsets again. Brokers delete those of a group without
// members after offsets.retention.minutes.
const (
	storeAgain = time.Hour
	storeRetry = time.Minute // after a failure
)

// Completed stores the positions as group offsets, so that lag tools see them.
func (r *reader) Completed(_ dataflow.Epoch, at []dataflow.SplitState) {
	if r.cfg.group == "" || len(at) == 0 || r.ctx.Err() != nil {
		return
	}
	if r.completed == nil {
		r.completed = make(chan []dataflow.SplitState, 1)
		r.wg.Go(func() { r.store(at) })
		return
	}
	select {
	case <-r.completed: // the newest positions win
	default:
	}
	r.completed <- at
}

// NeedsCheckpoint implements spi.Idler. Snapshot has a side effect only after rows were counted.
func (r *reader) NeedsCheckpoint() bool { return r.taken > 0 }

// store keeps the group offsets at the positions of the newest complete checkpoint until the reader closes.
func (r *reader) store(at []dataflow.SplitState) {
	for failing := false; r.ctx.Err() == nil; {
		err := r.storeOffsets(at)
		if err != nil && !failing && r.ctx.Err() == nil {
			r.env.Log.Warn("kafka source: storing group offsets failed", "group", r.cfg.group, "error", err)
		}
		failing = err != nil
		pause := storeAgain
		if failing {
			pause = storeRetry
		}
		again := r.clock.NewTimer(pause)
		select {
		case at = <-r.completed:
		case <-again.C():
		case <-r.ctx.Done():
		}
		again.Stop()
	}
}

func (r *reader) storeOffsets(at []dataflow.SplitState) error {
	offsets := kadm.Offsets{}
	for _, st := range at {
		topic, partition, ok := parseSplit(st.Split)
		p, err := positionOf(st)
		if !ok || err != nil {
			return fmt.Errorf("position of %q is damaged", st.Split)
		}
		leader := int32(-1)
		if p.Leader != nil {
			leader = *p.Leader
		}
		offsets.AddOffset(topic, partition, p.Next, leader)
	}
	ctx, cancel := context.WithTimeout(r.ctx, 10*time.Second)
	defer cancel()
	return r.admin.CommitAllOffsets(ctx, r.cfg.group, offsets)
}
