package partition

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Compaction keeps the last record of each key in the closed segments. Invariants:
//   - offsets never change, and the last batch of a new segment stays, if only as a header, so that readers get past it;
//   - nothing at or after an open transaction is touched, and an aborted record replaces no other;
//   - a tombstone goes only in a later pass than the values that it deletes, so a kill cannot bring one back;
//   - the headers from which Open derives the state of a live producer stay.

// Compaction is what a topic's configuration says about it. Times are milliseconds.
type Compaction struct {
	MinLag, MaxLag  int64
	DeleteRetention int64 // from the pass that first kept a tombstone
	DirtyRatio      float64
	SegmentBytes    int64
}

// maxKeys bounds the memory of a pass. It takes no further segment once it has seen so many.
const maxKeys = 2_000_000

const compactingName = "compacting.new"

// progress is what earlier passes have done. It is not stored: after a restart, tombstones wait again.
type progress struct {
	clean      int64  // the offset before which keys are unique
	passes     []pass // whose tombstones must still stay, the oldest first
	horizon    int64  // the offset before which tombstones may go
	tombstones int64  // the offset after the first tombstone that was kept; 0 if there is none
}

type pass struct{ end, at int64 }

// A compactor is one pass.
type compactor struct {
	log        *Log
	segments   []*segment
	end        int64
	aborted    map[int64][]aborted // by producer
	live       map[int64]producer
	newest     map[[16]byte]int64 // offsets by the hash of a key
	unended    map[int64]bool     // producers with a kept batch whose marker is still to come
	tombstones int64
}

// Compact makes a pass if one is due. It may run beside readers and writers, but not beside itself.
func (l *Log) Compact(now int64, o Compaction) error {
	p := &l.compacted
	for len(p.passes) > 0 && now-p.passes[0].at >= o.DeleteRetention {
		p.horizon, p.passes = p.passes[0].end, p.passes[1:]
	}
	c := l.planCompaction(now, o)
	if c == nil {
		return nil
	}
	if err := c.index(); err != nil {
		return err
	}
	for rest := c.segments; len(rest) > 0; {
		n, size := 1, rest[0].size
		for ; n < len(rest) && size+rest[n].size <= o.SegmentBytes; n++ {
			size += rest[n].size
		}
		if err := c.merge(rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	p.clean, p.tombstones, p.passes = c.end, c.tombstones, append(p.passes, pass{c.end, now})
	return nil
}

func (l *Log) planCompaction(now int64, o Compaction) *compactor {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, all := &l.compacted, l.mu.segments
	c := &compactor{log: l, aborted: map[int64][]aborted{}, live: map[int64]producer{}, newest: map[[16]byte]int64{}, unended: map[int64]bool{}}
	var total, dirty int64
	due := p.tombstones > 0 && p.tombstones <= p.horizon
	for i, s := range all[:len(all)-1] {
		if all[i+1].base > l.mu.stable(l.mu.durable) || o.MinLag > 0 && !s.olderThan(now-o.MinLag) {
			break
		}
		c.segments, c.end, total = append(c.segments, s), all[i+1].base, total+s.size
		if c.end > p.clean {
			dirty, due = dirty+s.size, due || now-s.begun >= o.MaxLag
		}
	}
	due = due || dirty > 0 && float64(dirty) >= o.DirtyRatio*float64(total)
	if !due || total == 0 || l.mu.failed != nil {
		return nil
	}
	for _, a := range l.mu.abortedIn(0, math.MaxInt64) {
		c.aborted[a.pid] = append(c.aborted[a.pid], a)
	}
	for id, p := range l.mu.byID {
		c.live[id] = producer{epoch: p.epoch, sent: slices.Clone(p.sent)}
	}
	return c
}

// batches reads a closed segment. It checks each batch, because a damaged one would get a new checksum.
func (s *segment) batches(visit func(b Batch, last bool) error) (failed error) {
	end, err := walk(s.file, 0, s.size, func(pos int64, head Batch) bool {
		var b Batch
		if b, failed = read(s.file, pos, head.size()); failed != nil || !b.Valid() {
			return false
		}
		failed = visit(b, pos+int64(len(b)) == s.size)
		return failed == nil
	})
	if err = errors.Join(err, failed); err == nil && end != s.size {
		return errors.New("partition: a segment is damaged: restore the folder from a copy")
	}
	return err
}

func hashOf(key []byte) [16]byte {
	sum := sha256.Sum256(key)
	return [16]byte(sum[:16])
}

func (c *compactor) isAborted(b Batch) bool {
	all := c.aborted[b.ProducerID()]
	i := sort.Search(len(all), func(i int) bool { return all[i].last >= b.Offset() })
	return i < len(all) && all[i].first <= b.Offset()
}

// index finds the newest offset of each key in the segments that no pass has seen.
func (c *compactor) index() error {
	for i, s := range c.segments {
		if len(c.newest) >= maxKeys {
			c.segments, c.end = c.segments[:i], s.base
			break
		}
		if i+1 < len(c.segments) && c.segments[i+1].base <= c.log.compacted.clean {
			continue
		}
		err := s.batches(func(b Batch, _ bool) error {
			if b.control() || c.isAborted(b) {
				return nil
			}
			return b.each(func(offset int64, rec *kmsg.Record, _ []byte) {
				if rec.Key != nil {
					c.newest[hashOf(rec.Key)] = offset
				}
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keeps decides about a committed record. One without a key was written before the topic was compacted, and stays.
func (c *compactor) keeps(offset int64, rec *kmsg.Record) bool {
	switch {
	case rec.Key == nil:
	case c.newest[hashOf(rec.Key)] > offset, rec.Value == nil && offset < c.log.compacted.horizon:
		return false
	case rec.Value == nil && c.tombstones == 0:
		c.tombstones = offset + 1
	}
	return true
}

// rewrite returns what stays of a batch, or nil.
func (c *compactor) rewrite(b Batch, last bool) (_ Batch, err error) {
	id := b.ProducerID()
	p, live := c.live[id]
	stays := last || live && b.ProducerEpoch() == p.epoch && (len(p.sent) == 0 || b.Offset() >= p.sent[0].offset)
	aborted := c.isAborted(b)
	if b.control() {
		// Readers are still told of an aborted transaction, and only its marker ends it for them.
		stays = stays || c.unended[id] || aborted
		delete(c.unended, id)
	} else {
		b, err = b.filter(func(offset int64, rec *kmsg.Record) bool { return !aborted && c.keeps(offset, rec) })
		stays = stays || b.records() > 0
		if stays && b.Transactional() {
			c.unended[id] = true
		}
	}
	if !stays {
		return nil, err
	}
	return b, err
}

// merge replaces consecutive segments by one.
func (c *compactor) merge(group []*segment) (err error) {
	final := group[len(group)-1]
	merged := &segment{base: group[0].base, begun: group[0].begun, written: final.written, file: &memory{}}
	temp := filepath.Join(string(c.log.dir), compactingName)
	if c.log.dir != "" {
		if merged.file, err = os.Create(temp); err != nil {
			return err
		}
		defer os.Remove(temp) // absent after a success
	}
	out := bufio.NewWriterSize(merged.file, 64<<10)
	for i := 0; i < len(group) && err == nil; i++ {
		err = group[i].batches(func(b Batch, last bool) (err error) {
			if b, err = c.rewrite(b, last && group[i] == final); b != nil && err == nil {
				merged.note(b)
				_, err = out.Write(b)
			}
			return err
		})
	}
	if err = errors.Join(err, out.Flush(), merged.file.Sync()); err != nil {
		return errors.Join(err, merged.file.Close())
	}
	return c.log.replace(group, merged, temp)
}

// replace puts a merged segment in place. Open removes the old ones if a kill comes in between.
func (l *Log) replace(group []*segment, merged *segment, temp string) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.Index(l.mu.segments, group[0])
	if at < 0 || l.mu.failed != nil {
		err = errors.New("partition: records were deleted during the compaction")
	} else if l.dir != "" {
		err = os.Rename(temp, l.dir.path(merged.base))
	}
	if err != nil {
		return errors.Join(err, merged.file.Close())
	}
	// Readers may still hold the old slice and its files, which are closed when nobody does.
	l.mu.segments = slices.Concat(l.mu.segments[:at], []*segment{merged}, l.mu.segments[at+len(group):])
	if l.dir != "" {
		err = l.dir.sync()
	}
	for i := 1; i < len(group) && err == nil; i++ {
		err = l.dir.remove(group[i].base)
	}
	return err
}
