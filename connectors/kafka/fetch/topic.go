package fetch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Connect returns a client that has reached one of its brokers.
func Connect(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), 12) // later ones name topics by id
	cl, err := kgo.NewClient(append(opts, kgo.MaxVersions(versions), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := cl.Ping(soon); err != nil {
		cl.Close()
		return nil, err
	}
	return cl, nil
}

// A MissingError reports that a topic does not exist.
type MissingError struct{ Topic string }

func (e *MissingError) Error() string { return fmt.Sprintf("topic %q does not exist", e.Topic) }

// A Topic is a Kafka topic that exists.
type Topic struct {
	cl     *kgo.Client
	adm    *kadm.Client
	detail kadm.TopicDetail
}

// Open finds a topic. The error for a missing one is a *MissingError.
func Open(ctx context.Context, cl *kgo.Client, name string) (*Topic, error) {
	missing := &MissingError{name}
	if len(name) > 249 { // Kafka's limit
		return nil, missing
	}
	adm := kadm.NewClient(cl)
	all, err := adm.ListTopics(ctx, name)
	t := all[name]
	switch err = cmp.Or(err, t.Err); {
	case err == nil && len(t.Partitions) == 0, errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.InvalidTopicException):
		return nil, missing
	case err != nil:
		return nil, fmt.Errorf("topic %q: %w", name, err)
	}
	return &Topic{cl, adm, t}, nil
}

// Detail returns the name and the partitions that the topic had when it was opened.
func (t *Topic) Detail() kadm.TopicDetail { return t.detail }

// A Span is a range of offsets, without To.
type Span struct{ From, To int64 }

// Spans returns the offsets that can be read of each partition: from its start to the first open transaction.
func (t *Topic) Spans(ctx context.Context) (map[int32]Span, error) {
	name := t.detail.Topic
	starts, err1 := t.adm.ListStartOffsets(ctx, name)
	ends, err2 := t.adm.ListCommittedOffsets(ctx, name)
	if err := errors.Join(err1, err2, starts.Error(), ends.Error()); err != nil {
		return nil, fmt.Errorf("topic %q: %w", name, err)
	}
	spans := map[int32]Span{}
	for p, end := range ends[name] {
		spans[p] = Span{starts[name][p].Offset, end.Offset}
	}
	return spans, nil
}
