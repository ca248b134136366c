package broker

import (
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/broker/partition"
	"github.com/weirstream/weir/internal/clock"
)

// cleanEvery is Kafka's log.cleaner.backoff.ms.
const cleanEvery = 15 * time.Second

// cleaner runs apart from the janitor, so that a long compaction delays no time-out of a transaction or a consumer.
func (b *Broker) cleaner() {
	for {
		select {
		case <-clock.After(b.clock, cleanEvery):
			b.sweepTopics()
		case <-b.closing:
			return
		}
	}
}

func (s settings) compacts() bool { return strings.Contains(s.get("cleanup.policy"), "compact") }

func (b *Broker) compact(t *topic, l *partition.Log) error {
	ratio, err := strconv.ParseFloat(t.get("min.cleanable.dirty.ratio"), 64)
	if err != nil {
		return err
	}
	o := partition.Compaction{
		MinLag: t.number("min.compaction.lag.ms"), MaxLag: t.number("max.compaction.lag.ms"),
		DeleteRetention: t.number("delete.retention.ms"), DirtyRatio: ratio, SegmentBytes: t.limits.SegmentBytes,
	}
	if err := l.RollIfOld(b.now(), o.MaxLag, -1); err != nil {
		return err
	}
	return l.Compact(b.now(), o)
}

// sweepTopics applies the limits that topics have, and forgets producers that are
// gone for a day, as Kafka does.
func (b *Broker) sweepTopics() {
	const day = 24 * 60 * 60 * 1000
	for _, t := range b.allTopics() {
		for p, l := range t.logs {
			l.Forget(b.now() - day)
			if err := b.applyRetention(t, int32(p)); err != nil {
				b.log.Warn("old records are not deleted", "topic", t.name, "partition", p, "error", err)
			}
			if !t.limits.compacted {
				continue
			}
			if err := b.compact(t, l); err != nil {
				b.log.Warn("a partition was not compacted", "topic", t.name, "partition", p, "error", err)
			}
		}
	}
}

// applyRetention deletes the segments of a partition that are beyond retention.ms or retention.bytes. As in Kafka,
// neither applies to a topic that is only compacted.
func (b *Broker) applyRetention(t *topic, p int32) error {
	l, before := t.logs[p], int64(-1)
	if ms := t.number("retention.ms"); ms >= 0 && t.deletes() {
		before = b.now() - ms
	}
	if err := l.RollIfOld(b.now(), t.number("segment.ms"), before); err != nil || !t.deletes() {
		return err
	}
	until := l.Expired(before, t.number("retention.bytes"))
	if until <= l.Bounds().Start {
		return nil
	}
	_, err := b.deleteBefore(t, p, until)
	return err
}
