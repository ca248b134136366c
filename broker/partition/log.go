package partition

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Log is the log of one partition.
type Log struct {
	dir       folder
	compacted progress // only Compact uses it

	mu struct { // guards all below
		sync.Mutex
		producers
		segments []*segment // the last one is written to
		start    int64      // the first offset that readers may ask for
		end      int64      // of what was written
		durable  int64      // of what readers see
		flushing bool
		failed   error // the disk refused a flush: what it holds is unknown until a restart
		watchers map[chan struct{}]struct{}
	}
	flushed sync.Cond // a flush has ended
}

// Open opens the log in a folder, which it creates; an empty name keeps it in memory.
// now is the time in milliseconds. A batch that was being written when the process or
// the machine died is cut off: nobody was told that it is there.
func Open(dir string, start, now int64) (*Log, error) {
	l := &Log{dir: folder(dir)}
	l.flushed.L = &l.mu
	l.mu.producers, l.mu.watchers = newProducers(), map[chan struct{}]struct{}{}
	if dir != "" {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
	}
	bases, err := l.dir.bases()
	if err != nil {
		return nil, err
	}
	for i, base := range bases {
		last := i == len(bases)-1
		if !last && bases[i+1] <= l.mu.end { // a compaction has merged it into an earlier one
			err = l.dir.remove(base)
		} else {
			err = l.load(base, last, now)
		}
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	if len(bases) == 0 {
		if err := l.roll(start); err != nil {
			return nil, err
		}
		l.mu.end = start
	}
	l.mu.start = min(max(start, l.mu.segments[0].base), l.mu.end)
	l.mu.durable = l.mu.end
	return l, nil
}

// load reads a segment; only the last one may end in the middle of a batch.
func (l *Log) load(base int64, last bool, now int64) error {
	f, err := l.dir.create(base)
	if err != nil {
		return err
	}
	s := &segment{base: base, file: f, begun: now, written: now}
	l.mu.segments = append(l.mu.segments, s)
	l.mu.end = max(l.mu.end, base)
	info, err := os.Stat(l.dir.path(base))
	if err != nil {
		return err
	}
	var damage error
	end, err := walk(f, 0, info.Size(), func(pos int64, head Batch) bool {
		b := head
		if last || head.control() {
			if b, damage = read(f, pos, head.size()); damage != nil || !b.Valid() {
				return false
			}
		}
		l.mu.producers.apply(b, now)
		s.note(b)
		l.mu.end = b.Next()
		return true
	})
	if err := errors.Join(err, damage); err != nil {
		return fmt.Errorf("partition: %s: %w", l.dir.path(base), err)
	}
	if end == info.Size() {
		return nil
	}
	if !last {
		return fmt.Errorf("partition: %s is damaged at byte %d of %d: restore the folder from a copy, or delete the topic's folder", l.dir.path(base), end, info.Size())
	}
	return errors.Join(f.Truncate(end), f.Sync())
}

// roll begins a new segment. The one before it is flushed first, so only the last
// segment is ever in doubt.
func (l *Log) roll(base int64) error {
	if n := len(l.mu.segments); n > 0 {
		if err := l.mu.segments[n-1].file.Sync(); err != nil {
			l.mu.failed = err
			return err
		}
	}
	f, err := l.dir.create(base)
	if err != nil {
		return err
	}
	l.mu.segments = append(l.mu.segments, &segment{base: base, file: f})
	return nil
}

// Appended says where a batch is.
type Appended struct {
	Offset int64 // of the first record
	Next   int64 // Sync takes it
	Start  int64 // of the log
}

// Limits are what a topic's configuration says about appends.
type Limits struct {
	SegmentBytes int64
	Stamp        bool // records get the time of writing
}

// Append writes a batch, whose offset it sets. A repeat of one of the producer's
// newest batches is not written: its first place is returned. Errors are those of
// the Kafka protocol.
func (l *Log) Append(b Batch, now int64, lim Limits) (Appended, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	dup, err := l.mu.check(b, l.mu.end)
	if err != nil {
		return Appended{}, err
	}
	if dup >= 0 {
		return Appended{dup, dup + int64(b.records()), l.mu.start}, nil
	}
	if lim.Stamp {
		b.stamp(now)
	}
	a := Appended{Offset: l.mu.end, Start: l.mu.start}
	if err := l.write(b, now, lim.SegmentBytes); err != nil {
		return Appended{}, err
	}
	a.Next = l.mu.end
	return a, nil
}

// EndTxn ends the open transaction of a producer, if it has one here, and returns the
// offset for Sync. epoch is the one that the producer goes on with.
func (l *Log) EndTxn(pid int64, epoch int16, commit bool, now int64) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, open := l.mu.open[pid]; !open {
		return l.mu.end, nil
	}
	err := l.write(marker(pid, epoch, commit, now), now, 0)
	return l.mu.end, err
}

func (l *Log) write(b Batch, now, segmentBytes int64) error {
	if l.mu.failed != nil {
		return fmt.Errorf("%w: %w", kerr.KafkaStorageError, l.mu.failed)
	}
	s := l.mu.segments[len(l.mu.segments)-1]
	if segmentBytes > 0 && s.size > 0 && s.size+int64(len(b)) > segmentBytes {
		if err := l.roll(l.mu.end); err != nil {
			return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
		}
		s = l.mu.segments[len(l.mu.segments)-1]
	}
	b.place(l.mu.end)
	if _, err := s.file.Write(b); err != nil {
		// A full disk: what fitted is taken back, and there may be room for the next.
		if cut := s.file.Truncate(s.size); cut != nil {
			l.mu.failed = errors.Join(err, cut)
		}
		return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
	}
	if s.size == 0 {
		s.begun = now
	}
	s.written = now
	s.note(b)
	l.mu.end = b.Next()
	l.mu.producers.apply(b, now)
	return nil
}

// Sync returns when all before offset is on disk, where readers see it.
func (l *Log) Sync(offset int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.mu.durable < offset {
		if l.mu.failed != nil {
			return fmt.Errorf("%w: %w", kerr.KafkaStorageError, l.mu.failed)
		}
		if l.mu.flushing {
			l.flushed.Wait()
			continue
		}
		f, end := l.mu.segments[len(l.mu.segments)-1].file, l.mu.end
		l.mu.flushing = true
		l.mu.Unlock()
		err := f.Sync()
		l.mu.Lock()
		l.mu.flushing = false
		if err != nil {
			l.mu.failed = err
		} else {
			l.mu.durable = end
			for w := range l.mu.watchers {
				select {
				case w <- struct{}{}:
				default:
				}
			}
		}
		l.flushed.Broadcast()
	}
	return nil
}

// Err tells why nothing can be written any more: what the disk holds is unknown.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.failed
}

// Watch makes the log send to w, without waiting, when there is more to read.
func (l *Log) Watch(w chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.watchers[w] = struct{}{}
}

// Unwatch ends that.
func (l *Log) Unwatch(w chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.watchers, w)
}

// Open transactions of the log: producer ids with the epoch of their records.
func (l *Log) OpenTxns() map[int64]int16 {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make(map[int64]int16, len(l.mu.open))
	for pid := range l.mu.open {
		out[pid] = l.mu.byID[pid].epoch
	}
	return out
}

// DeleteBefore makes offset the first that readers see; segments that hold nothing
// else are removed. The caller remembers the start for the next Open.
func (l *Log) DeleteBefore(offset int64) (start int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.start = min(max(l.mu.start, offset), l.mu.durable)
	for len(l.mu.segments) > 1 && l.mu.segments[1].base <= l.mu.start {
		s := l.mu.segments[0]
		if err := l.dir.remove(s.base); err != nil {
			return l.mu.start, err
		}
		l.mu.segments = l.mu.segments[1:]
		// A reader may still hold the file: it is closed when nobody does.
	}
	return l.mu.start, nil
}

// RollIfOld starts a new segment if the active one got its first batch at least maxAge ago, or if all its records are
// older than before. Expired can then include it. A negative before is no limit.
func (l *Log) RollIfOld(now, maxAge, before int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.segments[len(l.mu.segments)-1]
	if l.mu.failed != nil || s.size == 0 || now-s.begun < maxAge && !s.olderThan(before) {
		return nil
	}
	return l.roll(l.mu.end)
}

// Expired returns the offset before which everything is older than the time, or more
// than so many bytes from the end; negative limits are none. Whole segments count.
func (l *Log) Expired(before, keepBytes int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	total := int64(0)
	for _, s := range l.mu.segments {
		total += s.size
	}
	until := l.mu.start
	for i, s := range l.mu.segments[:len(l.mu.segments)-1] {
		next := l.mu.segments[i+1].base
		if old, large := s.olderThan(before), keepBytes >= 0 && total-s.size >= keepBytes; !old && !large {
			break
		}
		if next > l.mu.stable(l.mu.durable) {
			break
		}
		total, until = total-s.size, next
	}
	return until
}

// Forget drops what is known of producers that wrote nothing since then.
func (l *Log) Forget(since int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.forget(since, l.mu.start)
}

// Close closes the files; a log in use fails from then on.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	if l.mu.failed == nil {
		l.mu.failed = os.ErrClosed
		errs = append(errs, l.mu.segments[len(l.mu.segments)-1].file.Sync())
	}
	for _, s := range l.mu.segments {
		errs = append(errs, s.file.Close())
	}
	l.flushed.Broadcast()
	return errors.Join(errs...)
}

// Remove closes the log and deletes its folder.
func (l *Log) Remove() error {
	err := l.Close()
	if l.dir == "" {
		return err
	}
	return errors.Join(err, os.RemoveAll(string(l.dir)))
}

// Producers lists who wrote to the log of late, as DescribeProducers shows them.
func (l *Log) Producers() (out []kmsg.DescribeProducersResponseTopicPartitionActiveProducer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(l.mu.byID)) {
		p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		p.ProducerID, p.ProducerEpoch, p.LastTimestamp = id, int32(l.mu.byID[id].epoch), l.mu.byID[id].seen
		p.LastSequence, p.CurrentTxnStartOffset = -1, -1
		if sent := l.mu.byID[id].sent; len(sent) > 0 {
			p.LastSequence = sent[len(sent)-1].last
		}
		if first, open := l.mu.open[id]; open {
			p.CurrentTxnStartOffset = first
		}
		out = append(out, p)
	}
	return out
}
