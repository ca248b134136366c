// Package provision makes topics and tables match their definitions. It creates and alters them, and deletes none.
//
// Concurrency: any number of calls may run at a time. Durability: that of the brokers and of the lake. A call that was
// interrupted can be repeated.
package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/api"
)

// topicsAtOnce is how many topics one request to a broker names.
const topicsAtOnce = 500

// A topic is a definition, and what has been found out about it.
type topic struct {
	api.TopicDefinition
	change *api.DatasetChange
	grow   bool
	set    []string // keys of Config
}

func (t *topic) refuse(format string, args ...any) {
	t.change.Refused = cmp.Or(t.change.Refused, fmt.Sprintf(format, args...))
}

// Topics returns the change of each topic, and makes it unless dryRun. It calls connect once for each connection.
func Topics(
	ctx context.Context, connect func(connection string) (*kgo.Client, error), mayModify func(topic string) error,
	all []api.TopicDefinition, dryRun bool,
) []api.DatasetChange {
	changes := make([]api.DatasetChange, len(all))
	byConnection, seen := map[string][]*topic{}, map[api.Dataset]bool{}
	for i, d := range all {
		changes[i].Dataset = d.Dataset
		t := &topic{TopicDefinition: d, change: &changes[i]}
		t.Dataset.Connection = cmp.Or(d.Dataset.Connection, "default")
		switch {
		case d.Dataset.Kind != api.TopicDataset || d.Dataset.Name == "" || len(d.Dataset.Name) > 249:
			t.refuse("this is not the name of a topic")
		case d.Partitions < 0 || d.Partitions > math.MaxInt32 || d.Replicas < 0 || d.Replicas > math.MaxInt16:
			t.refuse("a topic cannot have %d partitions with %d replicas", d.Partitions, d.Replicas)
		case seen[t.Dataset]:
			t.refuse("the topic is defined twice")
		default:
			byConnection[t.Dataset.Connection] = append(byConnection[t.Dataset.Connection], t)
		}
		seen[t.Dataset] = true
	}
	for name, topics := range byConnection {
		cl, err := connect(name)
		if err != nil {
			refuseAll(topics, err)
			continue
		}
		for some := range slices.Chunk(topics, topicsAtOnce) {
			b := batch{cl, mayModify, dryRun, map[string]*topic{}}
			refuseAll(some, b.apply(ctx, some))
		}
		cl.Close()
	}
	return changes
}

func refuseAll(topics []*topic, err error) {
	for _, t := range topics {
		if err != nil {
			t.refuse("%v", err)
		}
	}
}

// A batch handles some topics of one connection with one request of each kind. In a dry run the brokers only validate
// the changes.
type batch struct {
	cl        *kgo.Client
	mayModify func(topic string) error
	dryRun    bool
	topics    map[string]*topic
}

func (b batch) apply(ctx context.Context, topics []*topic) error {
	for _, t := range topics {
		b.topics[t.Dataset.Name] = t
	}
	if err := b.compare(ctx); err != nil {
		return err
	}
	for _, t := range topics {
		if t.change.Create || t.grow || len(t.set) > 0 {
			refuseAll([]*topic{t}, b.mayModify(t.Dataset.Name))
		}
	}
	return errors.Join(b.create(ctx), b.addPartitions(ctx), b.configure(ctx))
}

// those returns the topics that are not refused and meet a condition, in the order of their names.
func (b batch) those(meet func(*topic) bool) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(b.topics)) {
		if t := b.topics[name]; t.change.Refused == "" && meet(t) {
			names = append(names, name)
		}
	}
	return names
}

// answer notes the outcome that a broker reports for a topic.
func (b batch) answer(name string, code int16, message *string) {
	t, err := b.topics[name], kerr.ErrorForCode(code)
	switch {
	case t == nil || err == nil:
	case message != nil && *message != "":
		t.refuse("the broker refuses it: %s", *message)
	default:
		t.refuse("the broker refuses it: %v", err)
	}
}

func (b batch) compare(ctx context.Context) error {
	admin := kadm.NewClient(b.cl)
	found, err := admin.ListTopicsWithInternal(ctx, slices.Collect(maps.Keys(b.topics))...)
	if err != nil {
		return err
	}
	for name, t := range b.topics {
		switch has := found[name]; {
		case errors.Is(has.Err, kerr.UnknownTopicOrPartition) || has.Err == nil && len(has.Partitions) == 0:
			t.change.Create = true
		case has.Err != nil:
			t.refuse("the broker does not describe it: %v", has.Err)
		default:
			t.comparePartitions(len(has.Partitions), has.Partitions.NumReplicas())
		}
	}
	configured := b.those(func(t *topic) bool { return !t.change.Create && len(t.Config) > 0 })
	if len(configured) == 0 {
		return nil
	}
	configs, err := admin.DescribeTopicConfigs(ctx, configured...)
	for _, r := range configs {
		switch t := b.topics[r.Name]; {
		case t == nil:
		case r.Err != nil:
			t.refuse("the broker does not describe its config: %v", r.Err)
		default:
			t.compareConfig(r.Configs)
		}
	}
	return err
}

// keeps reports a difference from the definition that stays.
func (t *topic) keeps(format string, args ...any) {
	if t.Lenient {
		t.change.Warnings = append(t.change.Warnings, fmt.Sprintf(format, args...))
	} else {
		t.refuse(format, args...)
	}
}

func (t *topic) comparePartitions(partitions, replicas int) {
	if t.Replicas != 0 && t.Replicas != replicas {
		t.keeps("it keeps its %d replicas, not %d: reassign its partitions with Kafka's own tools, or declare %[1]d",
			replicas, t.Replicas)
	}
	switch {
	case t.Partitions != 0 && t.Partitions < partitions:
		t.keeps("it keeps its %d partitions, because Kafka cannot reduce them to %d: declare %[1]d, or use a new topic",
			partitions, t.Partitions)
	case t.Partitions > partitions:
		t.grow = true
		t.change.Alter = append(t.change.Alter, fmt.Sprintf("partitions from %d to %d, which sends some keys to other partitions", partitions, t.Partitions))
	}
}

func (t *topic) compareConfig(configs []kadm.Config) {
	has := map[string]string{}
	for _, c := range configs {
		has[c.Key] = c.MaybeValue()
	}
	var losses []string
	for _, key := range slices.Sorted(maps.Keys(t.Config)) {
		old, want := has[key], t.Config[key]
		if canonical(key, old) == canonical(key, want) {
			continue
		}
		t.set = append(t.set, key)
		t.change.Alter = append(t.change.Alter, describeSetting(key, old, want))
		if loss := lossBy(key, old, want); loss != "" {
			losses = append(losses, loss)
		}
	}
	t.change.Loses = strings.Join(losses, "; ")
}

func describeSetting(key, old, want string) string {
	if old == "" {
		return fmt.Sprintf("%s to %s", key, want)
	}
	return fmt.Sprintf("%s from %s to %s", key, old, want)
}

// canonical returns one spelling of a value, because a broker reports it in its own.
func canonical(key, value string) string {
	value = strings.TrimSpace(value)
	if key == "cleanup.policy" {
		return strings.Join(slices.Sorted(strings.SplitSeq(strings.ReplaceAll(value, " ", ""), ",")), ",")
	}
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return strconv.FormatInt(n, 10)
	}
	if f, err := strconv.ParseFloat(value, 64); err == nil {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	if strings.EqualFold(value, "true") || strings.EqualFold(value, "false") {
		return strings.ToLower(value)
	}
	return value
}

// lossBy says which records a topic may lose when one of its settings changes.
func lossBy(key, old, want string) string {
	limit := func(text string) int64 {
		if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); err == nil && n >= 0 {
			return n
		}
		return math.MaxInt64 // -1 is no limit
	}
	switch shorter := limit(want) < limit(old); {
	case key == "cleanup.policy":
		return "records that the cleanup policy " + want + " removes"
	case key == "retention.ms" && shorter:
		return "records older than " + want + " ms"
	case key == "retention.bytes" && shorter:
		return "the oldest records of partitions with more than " + want + " bytes"
	case key == "delete.retention.ms" && shorter:
		return "tombstones older than " + want + " ms"
	case key == "min.compaction.lag.ms" && shorter:
		return "superseded records older than " + want + " ms"
	}
	return ""
}

func (b batch) create(ctx context.Context) error {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = b.dryRun
	for _, name := range b.those(func(t *topic) bool { return t.change.Create }) {
		t := b.topics[name]
		r := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(cmp.Or(t.Partitions, -1)), ReplicationFactor: int16(cmp.Or(t.Replicas, -1))}
		for key, value := range t.Config {
			r.Configs = append(r.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		req.Topics = append(req.Topics, r)
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, b.cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		if t := b.topics[r.Topic]; t != nil && r.ErrorCode == kerr.TopicAlreadyExists.Code {
			t.refuse("somebody else has just created it: run the command again")
		}
		b.answer(r.Topic, r.ErrorCode, r.ErrorMessage)
	}
	return nil
}

func (b batch) addPartitions(ctx context.Context) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.ValidateOnly = b.dryRun
	for _, name := range b.those(func(t *topic) bool { return t.grow }) {
		req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name, Count: int32(b.topics[name].Partitions)})
	}
	if len(req.Topics) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, b.cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Topics {
		b.answer(r.Topic, r.ErrorCode, r.ErrorMessage)
	}
	return nil
}

func (b batch) configure(ctx context.Context) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.ValidateOnly = b.dryRun
	for _, name := range b.those(func(t *topic) bool { return t.set != nil }) {
		t := b.topics[name]
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
		for _, key := range t.set {
			r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(t.Config[key])})
		}
		req.Resources = append(req.Resources, r)
	}
	if len(req.Resources) == 0 {
		return nil
	}
	resp, err := req.RequestWith(ctx, b.cl)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		b.answer(r.ResourceName, r.ErrorCode, r.ErrorMessage)
	}
	return nil
}
