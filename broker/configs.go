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
	value      string
	kind       kmsg.ConfigType
	words      []string // what a value may be, where it is one of a few words
	least      int64    // of a number
	whyIgnored string   // why values other than the default have no effect; "" if they have one
}

func number(v string) setting { return atLeast(math.MinInt64, v) }
func atLeast(least int64, v string) setting {
	return setting{value: v, kind: kmsg.ConfigTypeLong, least: least}
}
func word(v string, words ...string) setting {
	return setting{value: v, kind: kmsg.ConfigTypeString, words: append(words, v)}
}

// ignored marks a setting that is stored and has no effect. It changes no record that a consumer gets.
func (k setting) ignored(because string) setting {
	k.whyIgnored = because
	return k
}

// forever is the largest limit, which is none.
var forever = strconv.FormatInt(math.MaxInt64, 10)

// topicSettings are those that Kafka knows. The broker honours each, or warns that it does not.
func topicSettings() map[string]setting {
	const (
		byProducer = "batches are stored as producers send them, so set the compression in the producer"
		ownFiles   = "it does not tune its files as Kafka does"
		noTiers    = "there is no tiered storage"
		oneReplica = "there is one replica"
	)
	codecs := []string{"uncompressed", "gzip", "snappy", "lz4", "zstd"}
	return map[string]setting{
		"cleanup.policy":                          word("delete", "compact", "compact,delete", "delete,compact"),
		"compression.type":                        word("producer", codecs...).ignored(byProducer),
		"compression.gzip.level":                  number("-1").ignored(byProducer),
		"compression.lz4.level":                   number("9").ignored(byProducer),
		"compression.zstd.level":                  number("3").ignored(byProducer),
		"delete.retention.ms":                     atLeast(0, "86400000"),
		"file.delete.delay.ms":                    number("60000").ignored(ownFiles),
		"flush.messages":                          number("1"), // every answered record is on disk
		"flush.ms":                                number("0"),
		"index.interval.bytes":                    number("32768").ignored(ownFiles),
		"local.retention.bytes":                   number("-2").ignored(noTiers),
		"local.retention.ms":                      number("-2").ignored(noTiers),
		"max.compaction.lag.ms":                   atLeast(1, forever),
		"max.message.bytes":                       atLeast(0, "1048588"),
		"message.timestamp.after.max.ms":          atLeast(0, forever),
		"message.timestamp.before.max.ms":         atLeast(0, forever),
		"message.timestamp.type":                  word("CreateTime", "LogAppendTime"),
		"min.cleanable.dirty.ratio":               {value: "0.5", kind: kmsg.ConfigTypeDouble},
		"min.compaction.lag.ms":                   atLeast(0, "0"),
		"min.insync.replicas":                     number("1").ignored(oneReplica),
		"preallocate":                             word("false", "true").ignored(ownFiles),
		"remote.storage.enable":                   word("false"),
		"retention.bytes":                         number("-1"),
		"retention.ms":                            atLeast(-1, "-1"),
		"segment.bytes":                           atLeast(14, "104857600"),
		"segment.index.bytes":                     number("10485760").ignored(ownFiles),
		"segment.jitter.ms":                       number("0").ignored(ownFiles),
		"segment.ms":                              atLeast(1, "604800000"),
		"unclean.leader.election.enable":          word("false", "true").ignored(oneReplica),
		"follower.replication.throttled.replicas": setting{kind: kmsg.ConfigTypeList}.ignored(oneReplica),
		"leader.replication.throttled.replicas":   setting{kind: kmsg.ConfigTypeList}.ignored(oneReplica),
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

// get returns the value that is in effect.
func (s settings) get(name string) string {
	k := topicSettings()[name]
	if v, ok := s.set[name]; ok && k.whyNoEffect(v) == "" {
		return v
	}
	return k.value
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
	if k.words != nil && !slices.Contains(k.words, v) {
		return fmt.Errorf("want one of %s", strings.Join(k.words, ", "))
	}
	if _, err := strconv.ParseInt(v, 10, 64); err != nil && k.kind == kmsg.ConfigTypeLong {
		return fmt.Errorf("want a whole number")
	}
	return nil
}

// whyNoEffect returns why the default applies in place of a value, or "" if the value applies.
func (k setting) whyNoEffect(v string) string {
	switch {
	case v == k.value:
		return ""
	case k.kind == kmsg.ConfigTypeLong:
		if n, err := strconv.ParseInt(v, 10, 64); err == nil && n < k.least {
			return fmt.Sprintf("Kafka requires at least %d", k.least)
		}
	case k.kind == kmsg.ConfigTypeDouble:
		if x, err := strconv.ParseFloat(v, 64); err != nil || !(x >= 0 && x <= 1) {
			return "Kafka requires a number from 0 to 1"
		}
	}
	return k.whyIgnored
}

// warnIgnored logs the settings of a topic that have no effect.
func (b *Broker) warnIgnored(t *topic) {
	known := topicSettings()
	for _, name := range slices.Sorted(maps.Keys(t.set)) {
		if why := known[name].whyNoEffect(t.set[name]); why != "" {
			b.log.Warn("a topic setting has no effect in the embedded broker",
				"topic", t.name, "setting", name, "value", t.set[name], "reason", why)
		}
	}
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
