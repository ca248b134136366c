package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/kafka/archive"
)

// This file feeds a split from the archive of its topic. The records go through the same queue as fetched ones, so
// positions, decoding, skipped records and erasures are the same for both.
//
// Invariant: a split is fed either by the client or by one goroutine here, each from split.fetched on. While it is that
// goroutine, split.queued counts it too, so that nothing takes the split to be read to its end.

// archiveReads is how many windows of archives a reader loads at once.
const archiveReads = 4

// chooseFeeds marks the splits that begin in the archive.
func (r *reader) chooseFeeds(ctx context.Context, splits []*split) error {
	if r.archives == nil || len(splits) == 0 {
		return nil
	}
	return until(ctx, r.clock, r.cfg.startup, func(ctx context.Context) (again bool, err error) {
		ask := r.askerOf(ctx, splits)
		for _, s := range splits {
			if s.replaying, err = ask.needsArchive(s, s.next); err != nil {
				return true, err
			}
		}
		return false, nil
	})
}

// healFromArchive reports whether retention has overtaken a split, and then takes it away from the client. fetchErr is
// the error that stands for p.Err, and the reader's failure if the archive lacks the records too.
func (r *reader) healFromArchive(topic string, p *kgo.FetchPartition, fetchErr error) bool {
	if r.archives == nil {
		return false
	}
	r.mu.Lock()
	i, ok := r.numbers[splitID(topic, p.Partition)]
	if !ok || r.splits[i].replaying {
		r.mu.Unlock()
		return ok
	}
	s := r.splits[i]
	// With auto.offset.reset, the client goes on behind the gap and reports no error.
	jumped := p.Err == nil && len(p.Records) > 0 && p.Records[0].Offset > s.fetched && p.LogStartOffset > s.fetched
	overtaken := jumped || errors.Is(p.Err, kerr.OffsetOutOfRange)
	s.replaying = overtaken
	if overtaken {
		s.queued++
	}
	r.mu.Unlock()
	if !overtaken {
		return false
	}
	r.client.RemoveConsumePartitions(map[string][]int32{topic: {p.Partition}})
	resume := int64(-1)
	if jumped {
		resume = p.Records[0].Offset
	}
	r.wg.Go(func() { r.replay(s, resume, fetchErr) })
	return true
}

// replay feeds a split from the archive, and hands it to the client at the archive's end. If the archive has nothing
// for it, the reader fails with lacking, or else the client goes on at resume, unless that is negative.
func (r *reader) replay(s *split, resume int64, lacking error) {
	from := s.fetched
	cursor := &archive.Cursor{Partition: s.inArchive(), Next: from}
	leader, err := r.readArchive(s, cursor)
	if cursor.Next == from {
		err = cmp.Or(err, lacking)
		cursor.Next = max(from, resume)
	}
	r.mu.Lock()
	if err != nil {
		r.failure = cmp.Or(r.failure, err)
	} else {
		s.replaying, s.fetched = false, cursor.Next
		s.queued--
	}
	r.mu.Unlock()
	if err == nil && (s.end < 0 || cursor.Next < s.end || cursor.Next == resume) {
		offset := kgo.NewOffset().At(cursor.Next).WithEpoch(leader)
		r.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: {s.partition: offset}})
	}
	r.env.Wake()
}

// readArchive queues records for as long as the split needs the archive, which may grow meanwhile. It returns the
// leader epoch at which it has stopped, or -1.
func (r *reader) readArchive(s *split, cursor *archive.Cursor) (leader int32, err error) {
	for leader = -1; s.end < 0 || cursor.Next < s.end; {
		ask := r.askerOf(r.ctx, []*split{s})
		needed, err := ask.needsArchive(s, cursor.Next)
		if err != nil || !needed {
			return leader, err
		}
		if err := r.askPermission(ask, s); err != nil {
			return leader, err
		}
		found, _ := ask.archived(s) // needsArchive has loaded it
		cursor.Version, leader = found.version, found.Leader
		r.env.Log.Info("kafka source: reading the archive", "split", s.id, "next", cursor.Next, "end", found.Next)
		for cursor.Next < found.Next && (s.end < 0 || cursor.Next < s.end) {
			if err := r.queueWindow(s, cursor, found.Span); err != nil {
				return leader, fmt.Errorf("kafka source: %w", err)
			}
		}
	}
	return leader, nil
}

// askPermission fetches from the end of a partition, so that the archive is closed to whomever the brokers refuse. It
// also notes that end, for the lag.
func (r *reader) askPermission(ask *asker, s *split) error {
	end, err := ask.latest(s)
	if err != nil {
		return err
	}
	at := place{s.topic, s.made, s.partition, end}
	if _, err := fetchRaw(r.ctx, r.idleClient(), at, kgo.ReadCommitted(), 1); err != nil {
		return cmp.Or(r.fetchError(s.topic, s.partition, err), err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.high, s.top = end, max(s.top, end)
	return nil
}

// queueWindow waits until the split is wanted and the buffer has room, and queues its next records.
func (r *reader) queueWindow(s *split, cursor *archive.Cursor, span archive.Span) error {
	r.mu.Lock()
	for (s.held || r.buffered >= r.cfg.buffer || r.windows >= archiveReads) && r.ctx.Err() == nil {
		r.space.Wait()
	}
	r.windows++
	r.mu.Unlock()
	records, err := cursor.Read(r.ctx, span.Next)
	if err == nil {
		r.env.Count("archive_records_read_total", int64(len(records)))
		r.row.learn(r.ctx, r.env, r.clock, records)
		// The archive has no markers. This one moves the position to the end of the window, as those of the topic would.
		if len(records) == 0 || records[len(records)-1].Offset < cursor.Next-1 {
			marker := kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Control: true})
			records = append(records, &kgo.Record{Offset: cursor.Next - 1, LeaderEpoch: -1, Attrs: marker})
		}
		if cursor.Next == span.Next {
			records[len(records)-1].LeaderEpoch = span.Leader
		}
	}
	r.mu.Lock()
	if r.windows--; err == nil {
		r.enqueue(chunk{split: s, index: r.numbers[s.id], recs: records, bytes: sizeOf(records), archived: true})
	}
	r.space.Broadcast()
	r.mu.Unlock()
	r.env.Wake()
	return cmp.Or(err, r.ctx.Err())
}
