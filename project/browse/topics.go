package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/api"
)

// ConnectKafka returns a client that has reached one of its brokers.
func ConnectKafka(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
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

// Topics lists the topics in the order of their names.
func Topics(ctx context.Context, cl *kgo.Client) ([]api.TopicSummary, error) {
	all, err := kadm.NewClient(cl).ListTopics(ctx)
	list := []api.TopicSummary{}
	for _, t := range all.Sorted() {
		list = append(list, api.TopicSummary{Topic: t.Topic, Partitions: len(t.Partitions)})
	}
	return list, err
}

// A Topic is a Kafka topic that exists.
type Topic struct {
	cl     *kgo.Client
	adm    *kadm.Client
	detail kadm.TopicDetail
}

// OpenTopic finds a topic. The error for a missing one has the code api.NotFound.
func OpenTopic(ctx context.Context, cl *kgo.Client, name string) (*Topic, error) {
	missing := api.Errorf(api.NotFound, "topic %q does not exist", name)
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

// Describe returns the topic's partitions and settings.
func (t *Topic) Describe(ctx context.Context) (api.Topic, error) {
	name := t.detail.Topic
	spans, err := t.Spans(ctx)
	if err != nil {
		return api.Topic{}, err
	}
	ends, err1 := t.adm.ListEndOffsets(ctx, name)
	configs, err2 := t.adm.DescribeTopicConfigs(ctx, name)
	if err := errors.Join(err1, err2, ends.Error()); err != nil {
		return api.Topic{}, fmt.Errorf("topic %q: %w", name, err)
	}
	newest, _ := t.adm.ListMaxTimestampOffsets(ctx, name) // brokers before 3.0 cannot say
	d := api.Topic{Topic: name, Config: map[string]string{}}
	for _, r := range configs {
		for _, c := range r.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				d.Config[c.Key] = c.MaybeValue()
			}
		}
	}
	for _, p := range t.detail.Partitions.Sorted() {
		n := p.Partition
		row := api.Partition{Partition: n, Leader: p.Leader, Start: spans[n].From, End: ends[name][n].Offset, Committed: spans[n].To}
		if at, ok := newest.Lookup(name, n); ok && at.Err == nil && at.Offset >= 0 {
			if when := time.UnixMilli(at.Timestamp).UTC(); when.Year() <= 9999 { // JSON has no later times
				row.Newest = &when
			}
		}
		d.Partitions = append(d.Partitions, row)
	}
	return d, nil
}

// maxGroups is how many consumer groups Groups asks for their offsets.
const maxGroups = 1000

// Groups returns the consumer groups that have committed offsets in some of the topic's partitions, highest lag
// first. With an error, it returns those that could be read.
func (t *Topic) Groups(ctx context.Context, partitions []api.Partition) (all []api.ConsumerGroup, err error) {
	listed, err := t.adm.ListGroups(ctx)
	names := listed.Groups()
	if len(names) > maxGroups {
		names, err = names[:maxGroups], fmt.Errorf("only the first %d of %d consumer groups were read", maxGroups, len(names))
	}
	for name, fetched := range t.adm.FetchManyOffsets(ctx, names...) {
		if err == nil && fetched.Err != nil {
			err = fmt.Errorf("group %q: %w", name, fetched.Err)
		}
		g := api.ConsumerGroup{Group: name}
		for _, p := range partitions {
			if o, ok := fetched.Fetched.Lookup(t.detail.Topic, p.Partition); ok && o.Err == nil && o.At >= 0 {
				lag := max(0, p.End-max(o.At, p.Start))
				g.Offsets, g.Lag = append(g.Offsets, api.GroupOffset{Partition: p.Partition, Offset: o.At, Lag: lag}), g.Lag+lag
			}
		}
		if g.Offsets != nil {
			all = append(all, g)
		}
	}
	slices.SortFunc(all, func(a, b api.ConsumerGroup) int {
		return cmp.Or(cmp.Compare(b.Lag, a.Lag), cmp.Compare(a.Group, b.Group))
	})
	return all, err
}
