package driver

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits are what a topic's configuration lets a record be, as read when a writer is
// opened. The zero value knows none.
type limits struct {
	maxBytes int    // of a batch, and so of a record: max.message.bytes
	past     int64  // µs that a timestamp may lie behind the clock; math.MaxInt64: any
	future   int64  // µs that it may lie ahead of it
	policy   string // cleanup.policy; "" if it is not known
}

// kafkaLimits are what Kafka 4 does with a topic that says nothing else. They stand
// where the cluster does not tell.
func kafkaLimits() limits {
	return limitsOf(map[string]string{
		"max.message.bytes": "1048588", "cleanup.policy": "delete", "retention.ms": "604800000", "message.timestamp.after.max.ms": "3600000",
	})
}

// limitsOf reads a topic's configuration. A record must be younger than the time that
// the topic keeps records for and the time that its brokers accept, by a tenth: it is
// to be read by somebody before it is deleted, and clocks differ.
func limitsOf(config map[string]string) limits {
	l := limits{maxBytes: number(config["max.message.bytes"]), past: math.MaxInt64, future: math.MaxInt64, policy: config["cleanup.policy"]}
	if config["message.timestamp.type"] == "LogAppendTime" {
		return l // the brokers set the timestamp themselves
	}
	narrow := func(side *int64, name string) {
		if ms, err := strconv.ParseInt(config[name], 10, 64); err == nil && ms >= 0 && ms < math.MaxInt64/1000 {
			*side = min(*side, ms*900)
		}
	}
	if strings.Contains(config["cleanup.policy"], "delete") {
		narrow(&l.past, "retention.ms")
	}
	for _, name := range []string{"message.timestamp.before.max.ms", "message.timestamp.difference.max.ms"} {
		narrow(&l.past, name)
	}
	for _, name := range []string{"message.timestamp.after.max.ms", "message.timestamp.difference.max.ms"} {
		narrow(&l.future, name)
	}
	return l
}

// span returns the oldest and the newest timestamp that the topic lets live now.
func (l limits) span(now int64) (oldest, newest int64) {
	oldest, newest = 1, math.MaxInt64 // Kafka has no timestamps before 1970
	if l.past < now {
		oldest = now - l.past
	}
	if l.future < math.MaxInt64-now {
		newest = now + l.future
	}
	return oldest, newest
}

// An errNotTold says that the cluster does not tell a topic's limits.
type errNotTold struct{ error }

// readConfig asks for the configuration of a topic or a broker.
func readConfig(ctx context.Context, client *kgo.Client, kind kmsg.ConfigResourceType, name string) (map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, name
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	config := map[string]string{}
	err = errors.New("the answer is empty")
	for _, r := range resp.Resources {
		err = kerr.ErrorForCode(r.ErrorCode)
		for _, c := range r.Configs {
			if c.Value != nil {
				config[c.Name] = *c.Value
			}
		}
	}
	if err != nil && !kerr.IsRetriable(err) {
		err = errNotTold{err}
	}
	return config, err
}

// readLimits asks for a topic's configuration.
func readLimits(ctx context.Context, client *kgo.Client, topic string) (limits, error) {
	config, err := readConfig(ctx, client, kmsg.ConfigResourceTypeTopic, topic)
	if err == nil && number(config["max.message.bytes"]) <= 0 {
		err = errNotTold{errors.New("it does not say max.message.bytes")}
	}
	if err != nil {
		return limits{}, fmt.Errorf("the configuration of topic %q: %w", topic, err)
	}
	return limitsOf(config), nil
}

// idsLive returns how long the coordinator remembers a transactional id that is not used.
func (w *writer) idsLive(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, startTry)
	defer cancel()
	config, err := readConfig(ctx, w.raw, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(w.node)))
	if ms, e := strconv.ParseInt(config["transactional.id.expiration.ms"], 10, 64); err == nil && e == nil && ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return 7 * 24 * time.Hour // Kafka's default
}

// readLimits learns the topic's limits, or takes Kafka's own where the cluster does
// not tell them.
func (w *writer) readLimits(ctx context.Context) error {
	err := until(ctx, w.clock, w.cfg.startup, func(ctx context.Context) (retry bool, err error) {
		w.limits, err = readLimits(ctx, w.raw, w.cfg.topic)
		return !errors.As(err, new(errNotTold)), err
	})
	if errors.As(err, new(errNotTold)) {
		w.env.Log.Info("kafka sink: the topic's limits are not known: Kafka's defaults are taken (grant DESCRIBE_CONFIGS on the topic)", "topic", w.cfg.topic, "error", err)
		w.limits, err = kafkaLimits(), nil
		w.limits.policy = ""
		b := w.producers.bounds(w.cfg.topic)
		w.most = b.batch
		if b.record > 0 {
			w.limits.maxBytes = min(w.limits.maxBytes, b.record-1)
		}
	}
	if err != nil {
		return errUnreachable(w.cfg.connection, w.cfg.props, w.cfg.startup, err)
	}
	if p := w.limits.policy; w.cfg.compacted && p != "" && !strings.Contains(p, "compact") {
		return fmt.Errorf("kafka: topic %q has cleanup.policy=%s, which deletes the rows of keys that are quiet; a compacted sink needs cleanup.policy=compact", w.cfg.topic, p)
	}
	// Kafka refuses records without a key for a compacted topic, but not every broker does, so the sink first has to see it.
	w.enc.needsKey = w.cfg.compacted || strings.Contains(w.limits.policy, "compact") && w.producers.bounds(w.cfg.topic).invalid
	w.limitRecords()
	return nil
}

// limitRecords lets no record be larger than the topic and the job have it.
func (w *writer) limitRecords() {
	w.enc.maxBytes, w.enc.maxName = min(w.limits.maxBytes, maxBatch), "the topic's max.message.bytes"
	if n := number(w.cfg.props["max.request.size"]); n > 0 && n < w.enc.maxBytes {
		w.enc.maxBytes, w.enc.maxName = n, "max.request.size"
	}
}

// maxBatch is the largest batch that the client makes.
const maxBatch = 1 << 30
