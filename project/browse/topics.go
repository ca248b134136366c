package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/fetch"
)

// Topics lists the topics in the order of their names.
func Topics(ctx context.Context, cl *kgo.Client) ([]api.TopicSummary, error) {
	all, err := kadm.NewClient(cl).ListTopics(ctx)
	list := []api.TopicSummary{}
	for _, t := range all.Sorted() {
		list = append(list, api.TopicSummary{Topic: t.Topic, Partitions: len(t.Partitions)})
	}
	return list, err
}

// A Topic is a Kafka topic that exists, as the REST API describes it.
type Topic struct {
	*fetch.Topic
	adm  *kadm.Client
	opts []kgo.Opt // of its client
}

// OpenTopic finds a topic. The error for a missing one has the code api.NotFound.
func OpenTopic(ctx context.Context, cl *kgo.Client, name string) (*Topic, error) {
	t, err := fetch.Open(ctx, cl, name)
	if errors.As(err, new(*fetch.MissingError)) {
		return nil, api.Wrap(api.NotFound, err)
	}
	if err != nil {
		return nil, err
	}
	return &Topic{t, kadm.NewClient(cl), cl.Opts()}, nil
}

// Describe returns the topic's partitions and settings.
func (t *Topic) Describe(ctx context.Context) (api.Topic, error) {
	name := t.Detail().Topic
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
	for _, p := range t.Detail().Partitions.Sorted() {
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
			if o, ok := fetched.Fetched.Lookup(t.Detail().Topic, p.Partition); ok && o.Err == nil && o.At >= 0 {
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
