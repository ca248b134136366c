package partition

import (
	"math"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"
)

// producers decides whether the next batch of a producer may be appended, and knows
// which transactions are open and which were aborted. It is a function of the
// batches applied: the same log always makes the same producers.
type producers struct {
	byID    map[int64]*producer
	open    map[int64]int64 // producer id to the first offset of its open transaction
	aborted []aborted       // by last offset
}

type producer struct {
	epoch int16
	sent  []sent // the newest of this epoch, oldest first
	seen  int64  // when it last wrote, in milliseconds of the broker's clock
}

// sent is a batch that may be sent again, because its answer was lost.
type sent struct {
	first, last int32
	offset      int64
}

// remembered is how many requests a producer may have in flight.
const remembered = 5

type aborted struct{ pid, first, last int64 }

func newProducers() producers {
	return producers{byID: map[int64]*producer{}, open: map[int64]int64{}}
}

// check says what becomes of b at offset end: it is new (dup < 0), a repeat of the
// batch at offset dup, or refused.
func (ps *producers) check(b Batch, end int64) (dup int64, err error) {
	id := b.ProducerID()
	if id < 0 {
		if b.Transactional() {
			return 0, kerr.InvalidProducerIDMapping
		}
		return -1, nil
	}
	if _, open := ps.open[id]; open && !b.Transactional() {
		return 0, kerr.InvalidTxnState
	}
	p, first := ps.byID[id], b.firstSeq()
	switch {
	case p == nil:
		// Records may have been deleted, and what is known of their producers with
		// them; but a log that never had any has missed the beginning.
		if first != 0 && end == 0 {
			return 0, kerr.OutOfOrderSequenceNumber
		}
		return -1, nil
	case b.ProducerEpoch() < p.epoch:
		return 0, kerr.InvalidProducerEpoch
	case b.ProducerEpoch() > p.epoch:
		if first != 0 {
			return 0, kerr.OutOfOrderSequenceNumber
		}
		return -1, nil
	}
	last := lastSeq(b)
	for _, s := range p.sent {
		if s.first == first && s.last == last {
			return s.offset, nil
		}
	}
	want := int32(0)
	if n := len(p.sent); n > 0 {
		want = addSeq(p.sent[n-1].last, 1)
	}
	if first != want {
		return 0, kerr.OutOfOrderSequenceNumber
	}
	return -1, nil
}

// apply notes a batch that is in the log.
func (ps *producers) apply(b Batch, now int64) {
	id := b.ProducerID()
	if id < 0 {
		return
	}
	p := ps.byID[id]
	if p == nil {
		p = &producer{epoch: b.ProducerEpoch()}
		ps.byID[id] = p
	}
	if b.ProducerEpoch() > p.epoch {
		p.epoch, p.sent = b.ProducerEpoch(), nil
	}
	p.seen = now
	if b.control() {
		if first, ok := ps.open[id]; ok && !b.commits() {
			ps.aborted = append(ps.aborted, aborted{id, first, b.Offset()})
		}
		delete(ps.open, id)
		return
	}
	if len(p.sent) == remembered {
		p.sent = slices.Delete(p.sent, 0, 1)
	}
	p.sent = append(p.sent, sent{b.firstSeq(), lastSeq(b), b.Offset()})
	if _, ok := ps.open[id]; !ok && b.Transactional() {
		ps.open[id] = b.Offset()
	}
}

// stable is the offset before which every transaction has ended.
func (ps *producers) stable(end int64) int64 {
	for _, first := range ps.open {
		end = min(end, first)
	}
	return end
}

// abortedIn lists the aborted transactions with records in [from, to).
func (ps *producers) abortedIn(from, to int64) (out []aborted) {
	i := sort.Search(len(ps.aborted), func(i int) bool { return ps.aborted[i].last >= from })
	for _, a := range ps.aborted[i:] {
		if a.first < to {
			out = append(out, a)
		}
	}
	return out
}

// forget drops producers that wrote nothing since then, and what is said about
// transactions before start.
func (ps *producers) forget(since, start int64) {
	for id, p := range ps.byID {
		if _, open := ps.open[id]; !open && p.seen < since {
			delete(ps.byID, id)
		}
	}
	ps.aborted = slices.DeleteFunc(ps.aborted, func(a aborted) bool { return a.last < start })
}

func lastSeq(b Batch) int32 { return addSeq(b.firstSeq(), b.i32(23)) }

// addSeq counts on from a sequence number: 0 follows the largest.
func addSeq(seq, n int32) int32 {
	if seq > math.MaxInt32-n {
		return n - (math.MaxInt32 - seq) - 1
	}
	return seq + n
}
