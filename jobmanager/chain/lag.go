package chain

import (
	"math"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// This file tracks the end-to-end lag of a chain of jobs, in processing time. Input has an origin: the time at which it
// was first seen at the first source of the chain. It keeps that origin while it waits in a source's backlog, in a job
// for the next commit, and in a table for the next job:
//
//	source.backlog --read--> source.uncommitted --commit--> reader.unread --read--> source.uncommitted ...
//
// The lag of a dataset is the age of the oldest origin anywhere upstream of it. Origins are kept per report, not per
// row, and neighbouring ones are merged into the older one. So merging can only overstate a lag, and only slightly.

// A source holds the origins of the input that a source operator has not read, or its job has not committed.
type source struct {
	readers     []*reader   // of a table's log, if it follows one
	backlog     originQueue // keyed by the value of read at which the input has been read
	uncommitted originQueue // keyed by the time at which the input was read

	read     int64     // records, in this attempt
	lastRows time.Time // when a reader last finished a version with rows
	// downSince is the origin of any input that has arrived while no attempt ran. It is cleared once the next attempt
	// knows whether there is such input.
	downSince time.Time
	// unknownSince is when the source first reported neither rows nor a known backlog, as a Kafka source does until it
	// has fetched a record. From then on, downSince counts only for input that appears within firstFetchGrace.
	unknownSince time.Time
}

const firstFetchGrace = 10 * time.Second

// takeOrigin returns the origin of input that is seen now.
func (s *source) takeOrigin(now time.Time) time.Time {
	origin := now
	if s.unknownSince.IsZero() || now.Sub(s.unknownSince) <= firstFetchGrace {
		origin = earlier(s.downSince, now)
	}
	s.downSince = time.Time{}
	return origin
}

// readVersion notes that a reader has finished a version with rows. Its origin is zero if it was not announced.
func (s *source) readVersion(now, origin time.Time) {
	s.lastRows = now
	s.uncommitted.push(now, earlier(earlier(origin, s.downSince), now), now.UnixNano())
}

// pendingSince returns the oldest origin of the source's uncommitted input, or zero.
func (s *source) pendingSince() time.Time {
	since := earlier(s.backlog.oldest(), s.uncommitted.oldest())
	if s.unknownSince.IsZero() {
		since = earlier(since, s.downSince)
	}
	for _, r := range s.readers {
		since = earlier(since, r.unread.oldest())
	}
	return since
}

// Observe takes the number of records that a source has read since the last call, and the number of those that are
// waiting, which is negative if it is unknown.
func (p *Pipeline) Observe(now time.Time, name dataflow.OperatorID, read, waiting int64) {
	s := p.sources[name]
	if s == nil {
		return
	}
	if read == 0 && waiting < 0 {
		s.unknownSince = earlier(s.unknownSince, now)
		return
	}
	origin := s.takeOrigin(now)
	s.read += read
	// Without a known backlog, all queued input counts as read.
	upTo := int64(math.MaxInt64)
	if waiting > 0 {
		upTo = s.read
		s.backlog.push(now, origin, s.read+waiting)
	}
	done, readAt := s.backlog.pop(upTo), now
	// A source in rounds reads during a checkpoint, which may be committed by now.
	if len(s.readers) > 0 && s.readers[0].Governed() {
		if !done.IsZero() && (len(s.uncommitted) > 0 || !s.readers[0].AwaitsRound()) {
			s.uncommitted.push(now, done, 0)
		}
		return
	}
	// Readers of tables report their rows at once, so a checkpoint may already have followed.
	if len(s.readers) > 0 {
		readAt = s.lastRows
	} else if read > 0 {
		done = earlier(done, origin)
	}
	if !done.IsZero() && readAt.After(p.committedUpTo) {
		s.uncommitted.push(now, done, readAt.UnixNano())
	}
}

// Committed records that the sinks have committed all that was read up to a time.
func (p *Pipeline) Committed(upTo time.Time) {
	p.committedUpTo = upTo
	for _, s := range p.sources {
		s.uncommitted.pop(upTo.UnixNano())
		if upTo.After(s.downSince) { // for a source that never knows its backlog
			s.downSince = time.Time{}
		}
	}
}

// Pending returns the oldest origin of the input that is not committed, for each source that has any. While no attempt
// runs, every source is taken to have some.
func (p *Pipeline) Pending() map[dataflow.OperatorID]time.Time {
	all := map[dataflow.OperatorID]time.Time{}
	for name, s := range p.sources {
		since := s.pendingSince()
		if !since.IsZero() {
			all[name] = since.UTC()
		}
	}
	return all
}

// pendingFor returns the oldest origin among the sources that lead to a sink, or zero.
func (p *Pipeline) pendingFor(sink dataflow.OperatorID) (since time.Time) {
	seen := map[dataflow.OperatorID]bool{}
	for next := []dataflow.OperatorID{sink}; len(next) > 0; next = next[1:] {
		op := next[0]
		s := p.sources[op]
		if s != nil {
			since = earlier(since, s.pendingSince())
		} else if !seen[op] {
			seen[op], next = true, append(next, p.inputs[op]...)
		}
	}
	return since
}

// earlier returns the earlier of two times, ignoring a zero one.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// An originQueue holds origins until their input has passed some position, such as a version, a count or a time.
type originQueue []originEntry

type originEntry struct {
	added, origin time.Time
	until         int64
}

// precision limits the size of a queue: an entry is merged into the last one if that is younger than 1/precision of the
// queue's age. So a queue grows only with the logarithm of its age, and a lag is too high by at most that fraction.
const precision = 64

func (q *originQueue) push(now, origin time.Time, until int64) {
	n := len(*q)
	if n > 0 {
		last := &(*q)[n-1]
		if until <= last.until || now.Sub(last.added) < now.Sub((*q)[0].added)/precision {
			last.origin, last.until = earlier(last.origin, origin), max(last.until, until)
			return
		}
	}
	*q = append(*q, originEntry{now, origin, until})
}

// pop removes the entries up to a position, and returns their oldest origin, or zero.
func (q *originQueue) pop(position int64) (origin time.Time) {
	for len(*q) > 0 && (*q)[0].until <= position {
		origin, *q = earlier(origin, (*q)[0].origin), (*q)[1:]
	}
	return origin
}

// oldest returns the oldest origin, or zero. It pops from a copy of the slice header, so the queue stays unchanged.
func (q originQueue) oldest() time.Time { return q.pop(math.MaxInt64) }
