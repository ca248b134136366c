package partition

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Bounds are the offsets that a log reports.
type Bounds struct {
	Start  int64
	Stable int64 // before it, every transaction has ended
	End    int64
}

// A Span is what a reader gets.
type Span struct {
	Bounds
	Batches []byte
	Aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction // with records in Batches
}

// Bounds returns the offsets that readers may ask for now.
func (l *Log) Bounds() Bounds {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bounds()
}

func (l *Log) bounds() Bounds {
	return Bounds{l.mu.start, l.mu.stable(l.mu.durable), l.mu.durable}
}

// Size is how many bytes the segments hold.
func (l *Log) Size() (n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.mu.segments {
		n += s.size
	}
	return n
}

// Read returns whole batches from the one that holds offset from on, at most maxBytes
// of them; with whole set, the first one even if it is larger. committed leaves out
// what is behind an open transaction.
func (l *Log) Read(from int64, maxBytes int, committed, whole bool) (Span, error) {
	l.mu.Lock()
	out := Span{Bounds: l.bounds()}
	limit := out.End
	if committed {
		limit = out.Stable
	}
	segments := l.mu.segments
	l.mu.Unlock()
	if from < out.Start || from > out.End {
		return out, kerr.OffsetOutOfRange
	}
	for i := len(segments) - 1; i >= 0 && from < limit; i-- {
		if segments[i].base > from && i > 0 {
			continue
		}
		// Offsets may end before the next segment begins: then the first batch is there.
		for ; i < len(segments) && out.Batches == nil; i++ {
			var err error
			if out.Batches, err = l.readSegment(segments[i], from, limit, maxBytes, whole); err != nil {
				return out, fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
			}
		}
		break
	}
	if committed && len(out.Batches) > 0 {
		next := from
		for b := Batch(out.Batches); len(b) > 0; b = b[b.size():] {
			next = b.Next()
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, a := range l.mu.abortedIn(from, next) {
			out.Aborted = append(out.Aborted, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: a.pid, FirstOffset: a.first})
		}
	}
	return out, nil
}

// readSegment returns nil if s has no batch from offset from on.
func (l *Log) readSegment(s *segment, from, limit int64, maxBytes int, whole bool) ([]byte, error) {
	l.mu.Lock()
	pos, end := s.before(from).pos, s.size
	l.mu.Unlock()
	var first Batch
	pos, err := walk(s.file, pos, end, func(_ int64, head Batch) bool {
		if head.Next() <= from {
			return true
		}
		first = head
		return false
	})
	if err != nil || first == nil {
		return nil, err
	}
	if first.Offset() >= limit {
		return []byte{}, nil
	}
	n := int64(maxBytes)
	if size := int64(first.size()); n < size {
		if !whole {
			return []byte{}, nil
		}
		n = size
	}
	b, err := read(s.file, pos, int(min(n, end-pos)))
	if err != nil {
		return nil, err
	}
	fits := 0
	for rest := b; len(rest) >= headerSize && rest.size() <= len(rest) && rest.Offset() < limit; rest = rest[rest.size():] {
		fits += rest.size()
	}
	return b[:fits], nil
}

// A Stamp is a record's place and time, in milliseconds.
type Stamp struct{ Offset, Time int64 }

// Newest returns the first record with the latest time of all; offset -1 if there is none.
func (l *Log) Newest(limit int64) (Stamp, error) {
	l.mu.Lock()
	newest := int64(-1)
	for _, s := range l.mu.segments {
		newest = max(newest, s.maxTime())
	}
	l.mu.Unlock()
	if newest < 0 {
		return Stamp{-1, -1}, nil
	}
	return l.After(newest, limit)
}

// After returns the first record before offset limit that is not older than t, to the
// millisecond; offset -1 if there is none.
func (l *Log) After(t, limit int64) (Stamp, error) {
	l.mu.Lock()
	start := l.mu.start
	type stretch struct {
		f        file
		pos, end int64
	}
	var where []stretch // that may hold it
	for _, s := range l.mu.segments {
		for i, m := range s.marks {
			if m.maxTime < t {
				continue
			}
			end := s.size
			if i+1 < len(s.marks) {
				end = s.marks[i+1].pos
			}
			where = append(where, stretch{s.file, m.pos, end})
		}
	}
	l.mu.Unlock()
	for _, w := range where {
		found := Stamp{-1, -1}
		var failed error
		_, err := walk(w.f, w.pos, w.end, func(pos int64, head Batch) bool {
			if head.maxTime() < t || head.Next() <= start {
				return true
			}
			if head.Offset() >= limit {
				return false
			}
			var b Batch
			if b, failed = read(w.f, pos, head.size()); failed == nil {
				found, failed = b.after(t, start)
			}
			return failed == nil && found.Offset < 0
		})
		if err == nil {
			err = failed
		}
		if err != nil {
			return found, fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
		}
		if found.Offset >= 0 {
			return found, nil
		}
	}
	return Stamp{-1, -1}, nil
}
