package driver

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Event time waits for a partition whose records are not read yet, however slow the job
// is, and must not wait for one that has none. A fetch tells of what it brought alone,
// so the ends of the others are asked for. With new partitions it is the same: both are
// looked at twice within the time that rows may be out of order.

const (
	defaultDiscovery = 30 * time.Second
	leastLook        = 100 * time.Millisecond
	// barrenAfter is how long the client may find nothing before the end of a partition
	// until there is nothing to wait for: records that were compacted away, or whose
	// transaction is left open.
	barrenAfter = time.Minute
)

// lookEvery returns how often to look for partitions and, if ends is true, where they
// end; 0: never.
func (c *sourceConfig) lookEvery(gen spi.SourceRunner) (every time.Duration, ends bool) {
	if c.bounded() {
		return 0, false // the ends are fixed
	}
	if gen == nil {
		return c.discovery, false
	}
	lag, ok := gen.Lag()
	if !ok {
		return c.discovery, false
	}
	every = max(leastLook, time.Duration(lag)*time.Microsecond/2)
	if c.discovery > 0 {
		every = min(every, c.discovery)
	}
	return min(every, defaultDiscovery), true
}

// look looks for new partitions, and for the ends of those that give nothing, until the
// reader closes.
func (r *reader) look(every time.Duration, ends bool) {
	defer r.wg.Done()
	for failed := false; ; {
		var err error
		if ends {
			err = r.findEnds()
		}
		if clock.Sleep(r.ctx, r.clock, every) != nil {
			return
		}
		if r.cfg.discovery > 0 && err == nil {
			err = r.findPartitions()
		}
		if err != nil && !failed && r.ctx.Err() == nil {
			r.env.Log.Warn("kafka source: looking for new partitions and records failed, and is tried again", "every", every, "error", err)
		}
		r.env.Requests.Report("the Kafka brokers", err)
		failed = err != nil
	}
}

// quietAfter is how long a restored reader waits for its first records before it asks for its lag.
const quietAfter = 5 * time.Second

// learnLag makes the lag known although no record comes. The client does not report a fetch without records.
func (r *reader) learnLag() {
	for clock.Sleep(r.ctx, r.clock, quietAfter) == nil && r.Lag() < 0 {
		r.mu.Lock()
		splits := slices.Clone(r.splits)
		r.mu.Unlock()
		if len(splits) == 0 {
			return
		}
		ask := asker{r: r, ctx: r.ctx}
		for _, s := range splits {
			ask.topics = append(ask.topics, s.topic)
		}
		ask.topics = slices.Compact(ask.topics)
		var ends []int64
		for _, s := range splits {
			end, err := ask.latest(s)
			if err != nil { // the fetches report an outage
				ends = nil
				break
			}
			ends = append(ends, end)
		}
		r.mu.Lock()
		for i, end := range ends {
			splits[i].high = max(splits[i].high, end)
		}
		r.mu.Unlock()
	}
}

// findEnds asks where the partitions end that may have been read to their end.
func (r *reader) findEnds() error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	topics := map[string]int{}
	r.mu.Lock()
	full := r.full || r.buffered >= r.cfg.buffer
	r.full = false
	for _, s := range r.splits {
		if s.queued > 0 {
			continue
		}
		i, ok := topics[s.topic]
		if !ok {
			i = len(req.Topics)
			topics[s.topic] = i
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic = s.topic
			req.Topics = append(req.Topics, t)
		}
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = s.partition, -1 // the end
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, p)
	}
	r.mu.Unlock()
	if len(req.Topics) == 0 {
		return nil
	}
	var errs []error
	for _, sh := range r.client.RequestSharded(r.ctx, req) {
		if sh.Err != nil {
			errs = append(errs, sh.Err)
			continue
		}
		for _, t := range sh.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					errs = append(errs, err)
					continue
				}
				r.endsAt(splitID(t.Topic, p.Partition), p.Offset, full)
			}
		}
	}
	return errors.Join(errs...)
}

// endsAt files the end of a partition, and wakes the subtask when it has new records.
// full tells that the client was kept from fetching since the last look.
func (r *reader) endsAt(id string, end int64, full bool) {
	r.mu.Lock()
	i, ok := r.numbers[id]
	if !ok {
		r.mu.Unlock()
		return
	}
	s := r.splits[i]
	now, dry := r.clock.Monotonic(), s.supply() == spi.Dry
	if s.queued > 0 || s.held || s.next != s.stood || end > s.top || full {
		s.stood, s.since = s.next, now
	} else if now-s.since >= barrenAfter {
		s.barren = end
	}
	s.top = max(s.top, end)
	wake := dry && s.supply() != spi.Dry
	r.mu.Unlock()
	if wake {
		r.env.Wake()
	}
}

// supply is what the split has to give, as far as is known; reader.mu is held.
func (s *split) supply() spi.Supply {
	switch {
	case s.ended():
		return spi.Over
	case s.queued == 0 && s.top >= 0 && max(s.next, s.barren) >= s.top:
		return spi.Dry
	}
	return spi.Waiting
}

// Supply implements spi.Supplier.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.splits {
		to = append(to, s.supply())
	}
	return to
}

// RenewBacklog implements spi.BacklogRenewer.
func (r *reader) RenewBacklog() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.splits {
		s.goal = nil
	}
}

// PastBacklog implements spi.BacklogReader.
func (r *reader) PastBacklog() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	past := true
	for _, s := range r.splits {
		if s.goal == nil && s.top >= 0 {
			s.goal = new(s.top)
		}
		past = past && s.goal != nil && max(s.next, s.barren) >= *s.goal
	}
	return past
}
