package driver

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/internal/deletes"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

const (
	slabRecords = 256
	slabBytes   = 128 << 10
	recordCost  = 64 // bytes a record is counted for beside key and value
)

// An outbox turns rows into records and bounds what the client holds. Records and
// their bytes are cut from slabs, which are used again when the broker has
// acknowledged all of theirs, so that a row costs no allocation.
//
// All methods belong to the turn; promises of the client run on its goroutines.
type outbox struct {
	limit int64
	// partitions of the topic, where it is to be known in which of them records lie; 0: not
	partitions int

	wake  func()
	lost  func(error)
	first func()      // called once per generation, when the broker has its first record; nil: not
	slab  *slab       // being filled; nil: none
	usual int         // bytes that slabs came to need
	gen   *generation // records since the last mark; nil: none
	most  int         // bytes that may be under way, as one batch may have them all; 0: a client sees to its batches

	held    atomic.Int64 // bytes handed to the client and not acknowledged
	starved atomic.Bool  // send gave up for want of room
	spare   sync.Pool    // of *slab

	returning atomic.Bool   // back is not empty
	returns   chan struct{} // tells it
	mu        sync.Mutex    // guards back
	back      []parcel
}

// A slab is a run of records with their bytes.
type slab struct {
	out     *outbox
	gen     *generation
	n       int
	buf     []byte
	bytes   int64
	open    atomic.Int32 // promises owed; below zero while being filled
	broken  atomic.Bool  // a promise brought an error: not used again
	promise func(*kgo.Record, error)
	recs    [slabRecords]kgo.Record
	headers []kgo.RecordHeader
}

// A stretch is where in one partition the records of a transaction lie, between others.
type stretch struct {
	Partition, First, Last, Records int64
}

// add notes a record.
func (s *stretch) add(offset int64) {
	if s.Records == 0 || offset < s.First {
		s.First = offset
	}
	s.Last = max(s.Last, offset)
	s.Records++
}

// A generation is the records between two marks.
type generation struct {
	mu      sync.Mutex
	at      []stretch       // by partition; nil: nobody asks
	by      []producerEpoch // under which the brokers took them; noted with at
	records int64
	open    atomic.Int64 // slabs not done, and one until it is marked
	done    chan struct{}
	wake    func() // called when it is done
	first   func() // outbox.first
	begun   atomic.Bool
}

func (g *generation) finish() {
	if g.open.Add(-1) == 0 {
		close(g.done)
		g.wake()
	}
}

// wait returns when every record of g is acknowledged, or one is lost.
func (g *generation) wait(ctx context.Context, client *lane, lost <-chan struct{}) error {
	flushing, cancel := context.WithCancel(ctx)
	defer cancel()
	go client.Flush(flushing) // ends lingering; may wait for later records, so it is not waited for
	select {
	case <-g.done:
		return nil
	case <-lost:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func newOutbox(cfg *sinkConfig, partitions int, wake func(), lost func(error)) *outbox {
	if cfg.guarantee != exactlyOnce {
		partitions = 0
	}
	return &outbox{limit: cfg.buffer, partitions: partitions, wake: wake, lost: lost, returns: make(chan struct{}, 1)}
}

func (o *outbox) newSlab() *slab {
	s, ok := o.spare.Get().(*slab)
	if !ok {
		s = &slab{out: o, buf: make([]byte, 0, o.usual+o.usual/4)}
		s.promise = s.acknowledged
	}
	if o.gen == nil {
		o.gen = &generation{done: make(chan struct{}), first: o.first, wake: o.wake}
		if o.partitions > 0 {
			o.gen.at = make([]stretch, o.partitions)
		}
		o.gen.open.Store(1)
	}
	s.gen = o.gen
	s.gen.open.Add(1)
	return s
}

// seal ends the filling of the current slab.
func (o *outbox) seal() {
	s := o.slab
	if s == nil {
		return
	}
	o.slab, o.usual = nil, min(max(o.usual, len(s.buf)), slabBytes)
	if s.open.Add(int32(s.n)) == 0 {
		s.finish()
	}
}

// acknowledged is the promise of every record of s.
func (s *slab) acknowledged(r *kgo.Record, err error) {
	if err != nil {
		if comesBack(err) {
			s.out.keep(parcel{r, s})
			return
		}
		s.broken.Store(true)
		s.out.lost(err)
	} else {
		if s.out.returning.Load() && s.out.overtook(r) {
			s.out.lost(errOvertaken)
		}
		if g := s.gen; g.first != nil && !g.begun.Load() && g.begun.CompareAndSwap(false, true) {
			g.first()
		}
	}
	if s.open.Add(-1) == 0 {
		s.finish()
	}
}

// finish runs once, after the last promise of a sealed slab.
func (s *slab) finish() {
	o, g := s.out, s.gen
	if g.at != nil && !s.broken.Load() {
		g.mu.Lock()
		for i := range s.n {
			r := &s.recs[i]
			for int(r.Partition) >= len(g.at) { // the topic has more since
				g.at = append(g.at, stretch{})
			}
			g.at[r.Partition].add(r.Offset)
			if by := (producerEpoch{r.ProducerID, r.ProducerEpoch}); !slices.Contains(g.by, by) {
				g.by = append(g.by, by)
			}
		}
		g.mu.Unlock()
	}
	held := o.held.Add(-s.bytes)
	if !s.broken.Load() {
		for i := range s.n {
			s.recs[i] = kgo.Record{}
		}
		clear(s.headers)
		s.n, s.bytes, s.buf, s.gen, s.headers = 0, 0, s.buf[:0], nil, s.headers[:0]
		o.spare.Put(s)
	}
	if held <= o.limit/2 && o.starved.Swap(false) {
		o.wake()
	}
	g.finish()
}

// mark ends a generation and returns it; nil if there was no record.
func (o *outbox) mark() *generation {
	o.seal()
	g := o.gen
	o.gen = nil
	if g != nil {
		g.finish()
	}
	return g
}

// full tells whether no more may be handed to the client now.
func (o *outbox) full() bool {
	if o.held.Load() < o.limit {
		return false
	}
	o.seal() // what it holds must not wait for rows to come
	o.starved.Store(true)
	return o.held.Load() >= o.limit || !o.starved.Swap(false)
}

// crowded tells whether a record of so many bytes must wait, as it might be in one batch
// with all that is under way.
func (o *outbox) crowded(bytes int64) bool {
	held := o.held.Load()
	return held > 0 && held+bytes > int64(o.most)
}

// send hands rows from index from on to the client, until its room is used up.
func (o *outbox) send(client *lane, enc *encoder, b spi.Batch, from int) (consumed int, err error) {
	ctx := client.context()
	base, size, times, rows := b.Base(), enc.size, b.Head().Times, deletes.Rows(b)
	for i := from; i < b.Len(); i++ {
		if o.full() {
			break
		}
		if o.slab == nil {
			o.slab = o.newSlab()
		}
		s := o.slab
		r := &s.recs[s.n]
		before, restamped := len(s.buf), enc.restamped
		enc.gone = enc.compacted && b.Head().Change(i) == dataflow.Delete || deletes.At(rows, i)
		if err := enc.encode(r, s, unsafe.Add(base, uintptr(i)*size), times[i]); err != nil {
			if bad, ok := err.(badRow); ok { //nolint:errorlint // as it was made
				err = enc.refuse(b, i, r, bad)
			}
			s.buf = s.buf[:before]
			*r = kgo.Record{}
			if err != nil {
				return consumed, err
			}
			consumed++
			continue
		}
		cost := int64(len(s.buf)-before) + recordCost
		if o.most > 0 {
			cost = int64(recordBytes(r))
			if o.crowded(cost) {
				s.buf = s.buf[:before]
				*r = kgo.Record{}
				enc.restamped = restamped
				o.seal() // what it holds may be all that is under way
				o.starved.Store(true)
				if !o.crowded(cost) && o.starved.Swap(false) {
					o.wake()
				}
				break
			}
		}
		s.n++
		s.bytes += cost
		s.gen.records++
		o.held.Add(cost)
		consumed++
		client.produce(ctx, r, s.promise)
		if s.n == slabRecords || len(s.buf) >= slabBytes {
			o.seal()
		}
	}
	return consumed, nil
}
