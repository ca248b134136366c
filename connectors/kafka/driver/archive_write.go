package driver

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// This file copies the partitions that a subtask owns of one topic to its archive. It takes the fetched records from
// the queue of an ordinary reader, without decoding them. After any error it begins again where the archive ends.

// commitBytes is the size of the records at which they are committed before the interval is over.
const commitBytes = 256 << 20

// A topicArchiver writes the archive of one topic, on one goroutine.
type topicArchiver struct {
	topic               string
	source              dataflow.Connector // a Kafka source of the topic
	interval, retention time.Duration

	env    spi.Env
	stores tablestore.Opener
	clock  clock.Clock
	lag    atomic.Int64

	buffered int64 // the part of lag that only waits for its commit
}

// An archiveSession lasts until an error.
type archiveSession struct {
	*topicArchiver
	reader *reader
	writer *archive.Writer
	parts  map[*split]*archive.Part
	woken  chan struct{}
}

// archive runs one session. healthy says that it has had nothing left to commit at some time.
func (t *topicArchiver) archive(ctx context.Context) (healthy bool, err error) {
	s := &archiveSession{topicArchiver: t, parts: map[*split]*archive.Part{}, woken: make(chan struct{}, 1)}
	table, err := archive.Locate(ctx, t.stores, t.env.Settings["lake.root"], t.topic, t.clock)
	if err != nil {
		return false, err
	}
	if s.writer, err = table.NewWriter(ctx, string(t.env.Pipeline), t.retention); err != nil {
		return false, err
	}
	defer s.writer.Close()
	if err := s.openReader(ctx); err != nil {
		return false, err
	}
	defer s.reader.Close()
	for {
		if err := s.copyRecords(ctx); err != nil {
			return healthy, err
		}
		records, err := s.writer.Commit(ctx)
		if err != nil {
			return healthy, err
		}
		healthy = true
		t.report(nil)
		t.env.Count("archive_records_written_total", records)
		s.noteLag()
		if !spi.OwnsSplit(t.topic, 0, t.env.Index, t.env.Parallelism) {
			continue
		}
		if err := s.writer.Maintain(ctx); err != nil && ctx.Err() == nil {
			t.env.Log.Warn("kafka archive: maintenance failed", "topic", t.topic, "error", err)
		}
	}
}

// openReader starts to fetch each partition where its archive ends.
func (s *archiveSession) openReader(ctx context.Context) (err error) {
	env := s.env
	env.Connector, env.Elem, env.Hooks, env.Requests = s.source, spec.RecordType, nil, nil
	env.Value, _ = formats.Codec("raw", reflect.TypeFor[[]byte]()) // no record is decoded
	env.Wake = func() {
		select {
		case s.woken <- struct{}{}:
		default:
		}
	}
	r, err := Source{}.reader(env, false)
	if err != nil {
		return err
	}
	s.reader = r
	splits, err := s.resume(ctx)
	if err != nil {
		return errors.Join(err, r.Close())
	}
	r.addSplits(splits)
	r.wg.Add(2)
	go r.fetch()
	go r.look(r.cfg.discovery, false)
	s.noteLag()
	return nil
}

func (s *archiveSession) resume(ctx context.Context) ([]*split, error) {
	topics, err := s.reader.find(ctx)
	if err != nil {
		return nil, err
	}
	if topics[s.topic].id == (topicID{}) {
		return nil, fmt.Errorf("kafka archive: the brokers give the topic %q no id, so it cannot be told from an earlier "+
			"one of its name: upgrade them to Kafka 2.8, or turn its archive off", s.topic)
	}
	splits := s.reader.owned(topics, nil)
	ask := s.reader.askerOf(ctx, splits)
	for _, sp := range splits {
		if sp.next, err = ask.logStart(sp); err != nil {
			return nil, err
		}
		if sp.high, err = ask.latest(sp); err != nil {
			return nil, err
		}
		part, err := s.partOf(sp, sp.high)
		if err != nil {
			return nil, err
		}
		if part.Next > sp.high {
			return nil, fmt.Errorf("kafka archive: %s ends at offset %d, and was archived up to %d, so the brokers have lost "+
				"records: move the folder %s out of the lake to begin a new archive",
				sp.id, sp.high, part.Next, archive.Path(s.topic))
		}
		sp.next, sp.leader = part.Next, part.Leader
	}
	return splits, nil
}

// partOf returns the part of a split that ends at an offset. At first it begins a new span, unless the stored one
// reaches the start of the split.
func (s *archiveSession) partOf(sp *split, end int64) (*archive.Part, error) {
	if s.parts[sp] != nil {
		return s.parts[sp], nil
	}
	part, err := s.writer.Part(sp.inArchive())
	if err != nil {
		return nil, err
	}
	if part.Next == 0 || part.Next < sp.next {
		s.beginSpan(sp, part, sp.next, end)
	}
	s.parts[sp] = part
	return part, nil
}

func (s *archiveSession) beginSpan(sp *split, part *archive.Part, first, end int64) {
	if part.Next > 0 {
		s.env.Log.Warn("kafka archive: records were deleted before they were archived, so replays begin after them",
			"split", sp.id, "archived", part.Next, "next", first)
	}
	part.Span = archive.Span{First: first, Next: first, Dense: first, Backlog: end, Leader: -1, Since: s.clock.Now()}
}

// copyRecords appends fetched records until a commit is due.
func (s *archiveSession) copyRecords(ctx context.Context) error {
	due := s.clock.NewTimer(s.interval)
	defer due.Stop()
	for bytes := int64(0); bytes < commitBytes; {
		ok, err := s.reader.nextChunk()
		if err != nil {
			return err
		}
		if ok {
			bytes += s.reader.head.bytes
			if err := s.append(ctx, s.reader.head); err != nil {
				return err
			}
			s.reader.dropHead()
			s.noteLag()
			s.reader.env.Wake() // more may be queued
		}
		select {
		case <-s.woken:
		case <-due.C():
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (s *archiveSession) append(ctx context.Context, c chunk) error {
	s.reader.mu.Lock()
	end := c.split.high
	s.reader.mu.Unlock()
	part, err := s.partOf(c.split, end)
	if err != nil {
		return err
	}
	if c.recs[0].Offset < part.Next { // of a partition that this session has found after another job
		return archive.ErrOvertaken
	}
	dense, err := s.lastRemoved(ctx, c, part.Next)
	switch {
	case err != nil:
		return err
	case dense > part.Backlog:
		s.beginSpan(c.split, part, dense, end)
	case dense > 0:
		part.Dense = dense
	}
	if err := s.writer.Append(ctx, c.split.inArchive(), c.recs); err != nil {
		return err
	}
	last := c.recs[len(c.recs)-1]
	part.Next, part.Leader = last.Offset+1, last.LeaderEpoch
	for _, rec := range c.recs {
		rec.Recycle()
	}
	s.reader.mu.Lock()
	c.split.next = part.Next
	s.reader.mu.Unlock()
	return nil
}

// lastRemoved returns the offset after the last records that compaction has removed between next and the end of a
// chunk, or 0. Aborted records leave the same gaps in a chunk, but the topic still has them.
func (s *archiveSession) lastRemoved(ctx context.Context, c chunk, next int64) (int64, error) {
	for i := len(c.recs) - 1; i >= 0 && c.recs[i].Offset > next+int64(i); i-- {
		from, to := next, c.recs[i].Offset
		if i > 0 {
			from = c.recs[i-1].Offset + 1
		}
		aborted, err := s.reader.hasEveryOffset(ctx, c.split, from, to)
		if errors.Is(err, kerr.OffsetOutOfRange) { // retention has taken the proof
			return to, nil
		}
		if err != nil || !aborted {
			return to, err
		}
	}
	return 0, nil
}

func (s *archiveSession) noteLag() {
	lag := max(s.reader.Lag(), 0) // it is unknown if the subtask owns no partition
	var buffered int64
	for _, part := range s.parts {
		buffered += part.Uncommitted()
	}
	s.lag.Store(lag + buffered)
	s.env.Count(spi.BufferedRecords, buffered-s.buffered)
	s.buffered = buffered
}
