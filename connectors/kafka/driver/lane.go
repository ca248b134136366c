package driver

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A lane is a client with the context of the records that it is handed. The context ends
// when the brokers refuse a batch as too large.
//
// The client gives back the records of such a batch, and those of its partition behind
// it, by their promises: some moments later. What it is handed in between would be taken
// and stand before them. Its log tells of the refusal at once, while the partition is
// locked, so that from there on everything that is not under way comes back, in order.
type lane struct {
	*kgo.Client
	maxBytes int      // of a batch
	protocol protocol // of its transactions, if it has any

	parent context.Context
	log    clientLog
	mu     sync.Mutex // guards ctx and cancel
	ctx    context.Context
	cancel context.CancelFunc
}

// newLane makes a client. Its records end with parent too.
func newLane(parent context.Context, log clientLog, maxBytes int, opts []kgo.Opt) (*lane, error) {
	l := &lane{maxBytes: maxBytes, parent: parent, log: log}
	l.reopen()
	var err error
	l.Client, err = kgo.NewClient(append(opts, kgo.WithLogger(l))...)
	return l, err
}

// reopen begins a new context, for records that were refused and come again.
func (l *lane) reopen() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil {
		l.cancel()
	}
	l.ctx, l.cancel = context.WithCancel(l.parent)
}

// context is that of records handed over now.
func (l *lane) context() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ctx
}

// produce hands over a record that ends with ctx. franz-go would return it at once if the context of the call had
// ended, and so before the older records of its partition. By its own context, it comes back in its turn.
func (l *lane) produce(ctx context.Context, r *kgo.Record, promise func(*kgo.Record, error)) {
	r.Context = ctx
	l.Produce(context.Background(), r, promise)
}

// Close ends the client and the context.
func (l *lane) Close() {
	l.Client.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancel()
}

// Level asks the client for more than is passed on: a refused batch is no warning.
func (*lane) Level() kgo.LogLevel { return kgo.LogLevelInfo }

// Log closes the lane at the word of a refusal.
func (l *lane) Log(level kgo.LogLevel, msg string, keyvals ...any) {
	for _, v := range keyvals {
		if err, ok := v.(error); ok && tooLarge(err) {
			l.mu.Lock()
			l.cancel()
			l.mu.Unlock()
		}
	}
	if level <= l.log.Level() {
		l.log.Log(level, msg, keyvals...)
	}
}

// tooLarge tells the answers to a batch that would be taken in parts.
func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// home sends records that come again to the partition that they were in: what has no key
// would go to any, and stand there behind newer ones.
type home struct{ kgo.Partitioner }

// ForTopic implements kgo.Partitioner.
func (h home) ForTopic(topic string) kgo.TopicPartitioner {
	p := homeTopic{h.Partitioner.ForTopic(topic)}
	if sticky, ok := p.TopicPartitioner.(kgo.TopicPartitionerOnNewBatch); ok {
		return struct {
			homeTopic
			kgo.TopicPartitionerOnNewBatch
		}{p, sticky}
	}
	return p
}

type homeTopic struct{ kgo.TopicPartitioner }

// RequiresConsistency implements kgo.TopicPartitioner.
func (h homeTopic) RequiresConsistency(r *kgo.Record) bool {
	return cameBack(r) || h.TopicPartitioner.RequiresConsistency(r)
}

// Partition implements kgo.TopicPartitioner.
func (h homeTopic) Partition(r *kgo.Record, n int) int {
	if cameBack(r) && int(r.Partition) < n {
		return int(r.Partition)
	}
	return h.TopicPartitioner.Partition(r, n)
}

// cameBack tells a record that the client gave back: only that has no offset.
func cameBack(r *kgo.Record) bool { return r.Offset < 0 }
