package broker

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/broker/partition"
)

// A setting is one of Kafka's for topics: its value here unless a topic has its own.
type setting struct {
	value string
	kind  kmsg.ConfigType
	words []string // what a value may be, where it is one of a few words
	least int64    // of a number
	fixed string   // why no value but the default can be honoured; "" if others can
}

func number(v string) setting { return atLeast(math.MinInt64, v) }
func atLeast(least int64, v string) setting {
	return setting{value: v, kind: kmsg.ConfigTypeLong, least: least}
}
func word(v string, words ...string) setting {
	return setting{value: v, kind: kmsg.ConfigTypeString, words: append(words, v)}
}

// only marks a setting whose other values the broker would violate.
func (k setting) only(because string) setting {
	k.fixed = because
	return k
}

// forever is the largest limit, which is none.
var forever = strconv.FormatInt(math.MaxInt64, 10)

// topicSettings are those that Kafka knows. The broker honours each, or accepts only its default.
func topicSettings() map[string]setting {
	const (
		byProducer = "batches are stored as producers send them, so set the compression in the producer"
		ownFiles   = "it does not tune its files as Kafka does"
		noTiers    = "there is no tiered storage"
		oneReplica = "there is one replica"
	)
	return map[string]setting{
		"cleanup.policy":                          word("delete", "compact", "compact,delete", "delete,compact"),
		"compression.type":                        word("producer").only(byProducer),
		"compression.gzip.level":                  number("-1").only(byProducer),
		"compression.lz4.level":                   number("9").only(byProducer),
		"compression.zstd.level":                  number("3").only(byProducer),
		"delete.retention.ms":                     atLeast(0, "86400000"),
		"file.delete.delay.ms":                    number("60000").only(ownFiles),
		"flush.messages":                          number("1"), // every answered record is on disk
		"flush.ms":                                number("0"),
		"index.interval.bytes":                    number("32768").only(ownFiles),
		"local.retention.bytes":                   number("-2").only(noTiers),
		"local.retention.ms":                      number("-2").only(noTiers),
		"max.compaction.lag.ms":                   atLeast(1, forever),
		"max.message.bytes":                       atLeast(0, "1048588"),
		"message.timestamp.after.max.ms":          atLeast(0, forever),
		"message.timestamp.before.max.ms":         atLeast(0, forever),
		"message.timestamp.type":                  word("CreateTime", "LogAppendTime"),
		"min.cleanable.dirty.ratio":               {value: "0.5", kind: kmsg.ConfigTypeDouble},
		"min.compaction.lag.ms":                   atLeast(0, "0"),
		"min.insync.replicas":                     number("1").only(oneReplica),
		"preallocate":                             word("false").only(ownFiles),
		"remote.storage.enable":                   word("false"),
		"retention.bytes":                         number("-1"),
		"retention.ms":                            atLeast(-1, "-1"),
		"segment.bytes":                           atLeast(14, "104857600"),
		"segment.index.bytes":                     number("10485760").only(ownFiles),
		"segment.jitter.ms":                       number("0").only(ownFiles),
		"segment.ms":                              atLeast(1, "604800000"),
		"unclean.leader.election.enable":          word("false").only(oneReplica),
		"follower.replication.throttled.replicas": setting{kind: kmsg.ConfigTypeList}.only(oneReplica),
		"leader.replication.throttled.replicas":   setting{kind: kmsg.ConfigTypeList}.only(oneReplica),
	}
}

// nodeSettings are those of the node that clients ask for; none can be changed.
func (b *Broker) nodeSettings() map[string]setting {
	return map[string]setting{
		"auto.create.topics.enable":      word(strconv.FormatBool(b.autoCreate > 0)),
		"default.replication.factor":     number("1"),
		"log.message.timestamp.type":     word("CreateTime"),
		"log.retention.bytes":            number("-1"),
		"log.retention.ms":               number("-1"),
		"log.segment.bytes":              number("104857600"),
		"message.max.bytes":              number("1048588"),
		"num.partitions":                 number(fmt.Sprint(max(b.autoCreate, 1))),
		"transaction.max.timeout.ms":     number(strconv.Itoa(maxTxnTimeout)),
		"transactional.id.expiration.ms": number(strconv.Itoa(idleID)),
		"offsets.retention.minutes":      number(strconv.Itoa(idleID / 60000)),
	}
}

// settings are what a topic has of its own.
type settings struct{ set map[string]string }

func (s settings) get(name string) string {
	if v, ok := s.set[name]; ok {
		return v
	}
	return topicSettings()[name].value
}

func (s settings) number(name string) int64 {
	n, err := strconv.ParseInt(s.get(name), 10, 64)
	if err != nil { // imported unchecked; as a retention, 0 would delete everything
		return settings{}.number(name)
	}
	return n
}

// deletes reports whether the cleanup policy allows deleting records regardless of their keys.
func (s settings) deletes() bool { return strings.Contains(s.get("cleanup.policy"), "delete") }

// limits are the settings that every append heeds.
type limits struct {
	partition.Limits
	compacted         bool
	messageBytes      int64
	maxAge, maxFuture int64 // of timestamps against the clock, in milliseconds
}

func (s settings) limits() limits {
	return limits{
		Limits:       partition.Limits{SegmentBytes: s.number("segment.bytes"), Stamp: s.get("message.timestamp.type") == "LogAppendTime"},
		compacted:    s.compacts(),
		messageBytes: s.number("max.message.bytes"),
		maxAge:       s.number("message.timestamp.before.max.ms"),
		maxFuture:    s.number("message.timestamp.after.max.ms"),
	}
}

// with returns s with some settings changed; a nil value means the default.
func (s settings) with(changes map[string]*string) (settings, error) {
	known := topicSettings()
	out := maps.Clone(s.set)
	if out == nil {
		out = map[string]string{}
	}
	for name, v := range changes {
		k, ok := known[name]
		if !ok {
			return s, fmt.Errorf("%w: a topic has no setting %q", kerr.InvalidConfig, name)
		}
		if v == nil {
			delete(out, name)
			continue
		}
		if err := k.check(*v); err != nil {
			return s, fmt.Errorf("%w: %s=%s: %w", kerr.InvalidConfig, name, *v, err)
		}
		out[name] = *v
	}
	return settings{out}, nil
}

func (k setting) check(v string) error {
	switch {
	case k.fixed != "" && v != k.value:
		return fmt.Errorf("the embedded broker supports only %q: %s", k.value, k.fixed)
	case k.words != nil && !slices.Contains(k.words, v):
		return fmt.Errorf("want one of %s", strings.Join(k.words, ", "))
	case k.kind == kmsg.ConfigTypeLong:
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			return fmt.Errorf("want a whole number")
		}
		if n < k.least {
			return fmt.Errorf("want at least %d", k.least)
		}
	case k.kind == kmsg.ConfigTypeDouble:
		if x, err := strconv.ParseFloat(v, 64); err != nil || !(x >= 0 && x <= 1) {
			return fmt.Errorf("want a number from 0 to 1")
		}
	}
	return nil
}

func (c *call) describeConfigs(req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
	for _, rr := range req.Resources {
		r := kmsg.NewDescribeConfigsResponseResource()
		r.ResourceType, r.ResourceName = rr.ResourceType, rr.ResourceName
		known, own := topicSettings(), settings{}
		var err error
		switch rr.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			var t *topic
			if t, err = c.topicOf(&rr.ResourceName, topicID{}); err == nil {
				own = t.settings
			}
		case kmsg.ConfigResourceTypeBroker:
			known = c.nodeSettings()
		default:
			err = kerr.InvalidRequest
		}
		r.ErrorCode, r.ErrorMessage = code(err), message(err)
		if err == nil {
			r.Configs = describeSettings(known, own, rr.ConfigNames, rr.ResourceType == kmsg.ConfigResourceTypeBroker)
		}
		resp.Resources = append(resp.Resources, r)
	}
}

func describeSettings(known map[string]setting, own settings, names []string, fixed bool) (out []kmsg.DescribeConfigsResponseResourceConfig) {
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if names != nil && !slices.Contains(names, name) {
			continue
		}
		e := kmsg.NewDescribeConfigsResponseResourceConfig()
		e.Name, e.ConfigType, e.ReadOnly = name, known[name].kind, fixed
		v, mine := own.set[name]
		if mine {
			e.Source = kmsg.ConfigSourceDynamicTopicConfig
		} else {
			v, e.Source, e.IsDefault = known[name].value, kmsg.ConfigSourceDefaultConfig, true
		}
		e.Value = &v
		out = append(out, e)
	}
	return out
}

// configure changes settings of a topic.
func (c *call) configure(kind kmsg.ConfigResourceType, name string, dry bool, change func(settings) (settings, error)) error {
	if kind != kmsg.ConfigResourceTypeTopic {
		return fmt.Errorf("%w: only topics have settings that can be changed", kerr.InvalidRequest)
	}
	t, err := c.topicOf(&name, topicID{})
	if err != nil {
		return err
	}
	next := *t
	if next.settings, err = change(t.settings); err != nil || dry {
		return err
	}
	if err := c.put(&next, t); err != nil {
		return err
	}
	return c.journal.Sync()
}

func (c *call) alterConfigs(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	for _, rr := range req.Resources {
		err := c.configure(rr.ResourceType, rr.ResourceName, req.ValidateOnly, func(settings) (settings, error) {
			all := map[string]*string{}
			for _, e := range rr.Configs {
				all[e.Name] = e.Value
			}
			return settings{}.with(all) // what is not named returns to its default
		})
		r := kmsg.NewAlterConfigsResponseResource()
		r.ResourceType, r.ResourceName, r.ErrorCode, r.ErrorMessage = rr.ResourceType, rr.ResourceName, code(err), message(err)
		resp.Resources = append(resp.Resources, r)
	}
}

func (c *call) incrementalAlterConfigs(req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse) {
	for _, rr := range req.Resources {
		err := c.configure(rr.ResourceType, rr.ResourceName, req.ValidateOnly, func(s settings) (settings, error) {
			some := map[string]*string{}
			for _, e := range rr.Configs {
				switch e.Op {
				case kmsg.IncrementalAlterConfigOpSet:
					some[e.Name] = e.Value
				case kmsg.IncrementalAlterConfigOpDelete:
					some[e.Name] = nil
				default:
					return s, fmt.Errorf("%w: %s: a list is set as a whole here", kerr.InvalidConfig, e.Name)
				}
			}
			return s.with(some)
		})
		r := kmsg.NewIncrementalAlterConfigsResponseResource()
		r.ResourceType, r.ResourceName, r.ErrorCode, r.ErrorMessage = rr.ResourceType, rr.ResourceName, code(err), message(err)
		resp.Resources = append(resp.Resources, r)
	}
}

// message is the text that goes with an error's code.
func message(err error) *string {
	if err == nil {
		return nil
	}
	return kmsg.StringPtr(err.Error())
}
