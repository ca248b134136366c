package driver

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/tally"
	"github.com/weirstream/weir/stream/spi"
)

// A chunk is a run of fetched records of one partition.
type chunk struct {
	split *split
	index int // the split's number
	recs  []*kgo.Record
	at    int   // records before it are handed out
	bytes int64 // still counted in reader.buffered
	skip  int64 // no records: nothing is left before this offset

	archived bool // the records come from the archive
}

// fetch moves what the client fetched into the queue until the reader closes.
func (r *reader) fetch() {
	defer r.wg.Done()
	for {
		r.mu.Lock()
		for r.buffered >= r.cfg.buffer && r.ctx.Err() == nil {
			r.full = true
			r.space.Wait()
		}
		r.mu.Unlock()
		fs := r.client.PollFetches(r.ctx)
		if r.ctx.Err() != nil || fs.IsClientClosed() {
			return
		}
		if !r.take(fs) {
			return
		}
	}
}

// take queues fetched records; false after a fatal error.
func (r *reader) take(fs kgo.Fetches) (more bool) {
	var fatal error
	var chunks []chunk
	for _, f := range fs {
		for _, t := range f.Topics {
			for _, p := range t.Partitions {
				err := p.Err
				if err != nil {
					err = r.fetchError(t.Topic, p.Partition, err)
				}
				if r.healFromArchive(t.Topic, &p, err) {
					continue
				}
				if len(p.Records) > 0 {
					c, other := r.chunkOf(&t, &p)
					err = cmp.Or(err, other)
					if c.split != nil {
						chunks = append(chunks, c)
					}
				}
				fatal = cmp.Or(fatal, err)
			}
		}
	}
	for _, c := range chunks {
		r.row.learn(r.ctx, r.env, r.clock, c.recs)
	}
	if fatal != nil { // what came with it may be the log after it was cut back
		chunks = nil
	}
	r.mu.Lock()
	was := len(r.queue)
	for _, c := range chunks {
		r.enqueue(c)
	}
	wake := was == 0 && len(r.queue) > 0 || fatal != nil
	if fatal != nil && r.failure == nil {
		r.failure = fatal
	}
	r.mu.Unlock()
	if wake {
		r.env.Wake()
	}
	return fatal == nil
}

// enqueue adds a chunk to the queue, or parks it; mu is held.
func (r *reader) enqueue(c chunk) {
	c.split.fetched = c.recs[len(c.recs)-1].Offset + 1
	if c.split.queued++; c.split.held {
		c.split.parked = append(c.split.parked, c)
		return
	}
	r.queue = append(r.queue, c)
	r.buffered += c.bytes
}

func sizeOf(recs []*kgo.Record) (bytes int64) {
	for _, rec := range recs {
		bytes += int64(len(rec.Value) + len(rec.Key) + 64)
	}
	return bytes
}

// chunkOf makes a chunk of fetched records; it has no split if they are of none of
// ours.
func (r *reader) chunkOf(t *kgo.FetchTopic, p *kgo.FetchPartition) (chunk, error) {
	bytes := sizeOf(p.Records)
	r.mu.Lock()
	defer r.mu.Unlock()
	i, ok := r.numbers[splitID(t.Topic, p.Partition)]
	if !ok {
		return chunk{}, nil
	}
	s := r.splits[i]
	if isAnother(s.made, t.TopicID) {
		return chunk{}, errMadeAnew(t.Topic, p.Partition)
	}
	s.high, s.top = p.HighWatermark, max(s.top, p.HighWatermark)
	if r.cfg.committed && p.LastStableOffset >= 0 {
		s.high = p.LastStableOffset
	}
	return chunk{split: s, index: i, recs: p.Records, bytes: bytes}, nil
}

func errMadeAnew(topic string, partition int32) error {
	return fmt.Errorf("kafka source: topic %q partition %d is gone: it was deleted, or made anew, while the job reads it", topic, partition)
}

// fetchError makes a sentence of what kept the client from fetching, nil if the
// client goes on trying.
func (r *reader) fetchError(topic string, partition int32, err error) error {
	var loss *kgo.ErrDataLoss
	switch {
	case errors.As(err, &loss):
		err := fmt.Errorf("kafka source: topic %q partition %d was cut back from offset %d to %d: records already read are gone from the log", topic, partition, loss.ConsumedTo, loss.ResetTo)
		if r.cfg.reset == "none" {
			return fmt.Errorf("%w: set auto.offset.reset to earliest or latest to go on from there", err)
		}
		r.env.Log.Warn("kafka source: reading goes on from there", "error", err)
		return nil
	case errors.Is(err, kerr.OffsetOutOfRange):
		at := int64(-1)
		r.mu.Lock()
		if i, ok := r.numbers[splitID(topic, partition)]; ok {
			at = r.splits[i].next
		}
		r.mu.Unlock()
		return fmt.Errorf("kafka source: topic %q partition %d no longer has offset %d (retention, or the topic was made anew): set auto.offset.reset to earliest or latest to go on without what is missing", topic, partition, at)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("kafka source: the broker does not let us read topic %q: grant READ to the connection's user", topic)
	case errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID):
		return errMadeAnew(topic, partition)
	case kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err) || topic == "":
		r.env.Log.Warn("kafka source: fetching is delayed", "topic", topic, "partition", partition, "error", err)
		return nil
	}
	return fmt.Errorf("kafka source: topic %q partition %d: %w", topic, partition, err)
}

// nextChunk makes the oldest queued chunk the head.
func (r *reader) nextChunk() (ok bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) > 0 {
		c := r.queue[0]
		r.queue[0] = chunk{}
		r.queue = r.queue[1:]
		if c.recs != nil {
			r.head = c
			return true, nil
		}
		c.split.next = max(c.split.next, c.skip)
	}
	return false, r.failure
}

// dropHead gives the head's bytes back.
func (r *reader) dropHead() {
	r.mu.Lock()
	before := r.buffered
	r.buffered -= r.head.bytes
	r.head.split.queued--
	if before >= r.cfg.buffer && r.buffered < r.cfg.buffer {
		r.space.Broadcast()
	}
	if r.head.split.ended() {
		r.mu.Unlock()
		r.client.PauseFetchPartitions(map[string][]int32{r.head.split.topic: {r.head.split.partition}})
		r.mu.Lock()
	}
	r.mu.Unlock()
	r.head = chunk{}
}

// Poll decodes records of the oldest chunk into b.
func (r *reader) Poll(b spi.Batch, max int, bad *[]spi.Rejected) (split, n int, err error) {
	if r.cfg.maxRecords > 0 {
		max = min(max, r.cfg.maxRecords-r.taken)
		if max == 0 {
			return 0, 0, nil
		}
		defer func() { r.taken += n }()
	}
	for range 8 {
		if r.head.recs == nil {
			ok, err := r.nextChunk()
			if !ok || err != nil {
				return 0, 0, err
			}
		}
		split = r.head.index
		rejected := len(*bad)
		n, err = r.decode(b, max, bad)
		if err != nil {
			return split, n, err
		}
		r.env.Count(tally.Partition+r.head.split.id, int64(n+len(*bad)-rejected))
		if r.head.at == len(r.head.recs) {
			r.dropHead()
		}
		if n > 0 {
			return split, n, nil
		}
		if len(*bad) > rejected {
			break
		}
	}
	r.env.Wake() // nothing came of these records, but there are more
	return split, 0, nil
}

// Place implements spi.Placer.
func (r *reader) Place(split int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.splits[split]
	return fmt.Sprintf("topic %q partition %d offset %d", s.topic, s.partition, s.next-1) + r.env.SkipHint(s.id, s.next-1)
}

// endOf returns the first offset of a split that is not handed out, or -1.
func (r *reader) endOf(s *split) int64 {
	if r.env.Until == nil || s.end >= 0 {
		return s.end
	}
	return max(s.next, r.env.Until[s.id])
}

// decode appends up to max rows of the head to b.
func (r *reader) decode(b spi.Batch, max int, bad *[]spi.Rejected) (n int, err error) {
	c := &r.head
	recs := c.recs[c.at:]
	if len(recs) > max {
		recs = recs[:max]
	}
	first := b.Len()
	base := b.Extend(len(recs))
	times := b.Head().Times[first:]
	size := r.row.size
	next, leader, order := c.split.next, c.split.leader, c.split.times
	done, end, deleted := 0, r.endOf(c.split), c.split.deleted
	filter, incarnation := r.filterOf(c.split.topic), r.row.incarnationOf(c.split.made)
	count, due := c.split.count, r.cfg.dueCount(c.split)
	if c.archived && filter != nil { // erasures have taken records out of the archive, so counts are not comparable
		count, due = recordCount{From: c.recs[len(c.recs)-1].Offset + 1}, noCount
	}
	for _, rec := range recs {
		if end >= 0 && rec.Offset >= end {
			next = end
			done = len(c.recs) - c.at // the rest is behind the end
			break
		}
		done++
		if rec.Offset >= due.Next {
			if err = due.Check(c.split.id, count.Records); err != nil {
				break
			}
			due = noCount
		}
		count.add(rec)
		p := unsafe.Add(base, uintptr(n)*size)
		keep, replaced, deletedBefore := true, false, deleted
		if r.env.Skips.Any() {
			rec.Value = r.env.Skips.Corrected(c.split.id, rec.Offset, rec.Value)
		}
		asEvents := r.row.tombstones != nil && !rec.Attrs.IsControl()
		if asEvents {
			deleted = r.row.tombstones.deletedBy(rec, c.recs[c.at+done:])
		}
		if c.split.repeats.omits(rec) || r.env.Skips.Any() &&
			r.env.Skip(c.split.id, rec.Offset, rec.Offset, filter.Loggable(c.split.recordAt(rec.Offset), rec.Value)) {
			keep = false
		} else if asEvents && rec.Value == nil {
			replaced, err = r.replaceTombstone(rec, c.split, deletedBefore, next, bad)
			keep = replaced
		} else if rec.Value == nil || len(rec.Value) > r.cfg.maxRecord || rec.Key == nil && r.cfg.nullKeys == "bad" || rec.Attrs.IsControl() {
			keep, err = r.special(rec, bad)
		}
		if keep && err == nil {
			err = r.row.fill(rec, replaced, p, r.arena)
			if err != nil {
				r.row.zero(p)
				keep = false
				err = r.reject(rec, fmt.Errorf("cannot decode the value%s: %w", option.As(r.row.elem), err), bad)
			} else if filter != nil && filter.Drops(c.split.recordAt(rec.Offset), p, rec.Value) {
				r.row.zero(p)
				keep = false
			} else if incarnation != nil {
				addHeaders(p, incarnation)
			}
		}
		if err != nil {
			break
		}
		if keep {
			times[n] = eventTime(rec)
			n++
		}
		if r.notesTimes && !rec.Attrs.IsControl() {
			order.add(rec.Timestamp.UnixMilli())
		}
		next, leader = rec.Offset+1, rec.LeaderEpoch
		rec.Recycle()
	}
	b.Truncate(first + n)
	if err == nil && next >= due.Next {
		err = due.Check(c.split.id, count.Records)
	}
	if err != nil {
		return n, err
	}
	c.at += done
	r.mu.Lock()
	c.split.next, c.split.leader, c.split.times = next, leader, order
	c.split.deleted, c.split.count = deleted, count
	r.mu.Unlock()
	return n, nil
}

// tombstones returns what becomes of a record with a null value: as the option says, or else as the job can use it.
func (r *reader) tombstones() string {
	switch {
	case r.cfg.tombstones != "":
		return r.cfg.tombstones
	case r.cfg.formats.debezium: // the job takes events, and the one before it was the delete
		return "drop"
	case spec.HasHook(r.env, spec.ChangesHook):
		return "emit"
	case spec.HasHook(r.env, spec.EventsHook):
		return "drop"
	}
	return "bad"
}

// special decides on records that are not plain values: control records,
// tombstones, oversized ones, missing keys.
func (r *reader) special(rec *kgo.Record, bad *[]spi.Rejected) (keep bool, err error) {
	switch {
	case rec.Attrs.IsControl():
		return false, nil
	case rec.Value == nil && r.tombstones() == "drop":
		r.env.Count("tombstones_total", 1)
		return false, nil
	case rec.Value == nil && r.tombstones() == "bad":
		return false, r.reject(rec, errors.New("the value is null (option tombstones takes drop or emit)"), bad)
	case len(rec.Value) > r.cfg.maxRecord:
		return false, r.reject(rec, fmt.Errorf("the value has %d bytes, more than max_record_bytes %d", len(rec.Value), r.cfg.maxRecord), bad)
	case rec.Key == nil && r.cfg.nullKeys == "bad":
		return false, r.reject(rec, errors.New("the key is null"), bad)
	}
	return true, nil
}

// reject treats a record by the policy; its error fails the attempt.
func (r *reader) reject(rec *kgo.Record, why error, bad *[]spi.Rejected) error {
	value := rec.Value
	if unresolved, ok := errors.AsType[*avro.UnresolvedError](why); ok {
		value = unresolved.JSON
	}
	if f := r.filterOf(rec.Topic); f != nil && f.DropsRejected(r.head.split.recordAt(rec.Offset), rec.Key, value) {
		return nil
	}
	switch r.cfg.bad {
	case spi.BadDrop:
		r.env.Count("bad_records_total", 1)
		return nil
	case spi.BadRoute:
		r.env.Count("bad_records_total", 1)
		*bad = append(*bad, spi.Rejected{
			Source: rec.Topic, Split: splitID(rec.Topic, rec.Partition), Offset: rec.Offset, Error: why.Error(),
			Key: append([]byte(nil), rec.Key...), Value: append([]byte(nil), value...),
		})
		return nil
	}
	return fmt.Errorf("kafka source: topic %q partition %d offset %d: %w: %s%s", rec.Topic, rec.Partition, rec.Offset, why, option.Cure("kafka", r.row.elem),
		r.env.SkipHint(splitID(rec.Topic, rec.Partition), rec.Offset))
}

// pool recycles what the client decodes into; it is safe for concurrent use.
type pool struct {
	records sync.Pool
	bytes   sync.Pool
}

func (p *pool) GetRecords(n int) []kgo.Record {
	if s, ok := p.records.Get().(*[]kgo.Record); ok && cap(*s) >= n {
		return (*s)[:n]
	}
	return make([]kgo.Record, n)
}

func (p *pool) PutRecords(s []kgo.Record) { p.records.Put(&s) }

func (p *pool) GetDecompressBytes(compressed []byte, _ kgo.CompressionCodecType) []byte {
	if s, ok := p.bytes.Get().(*[]byte); ok {
		return (*s)[:0]
	}
	return make([]byte, 0, 4*len(compressed))
}

func (p *pool) PutDecompressBytes(s []byte) { p.bytes.Put(&s) }
