package exec

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
	"github.com/weirstream/weir/stream"
)

func addPeriods(b *opBuilder, n *plan.Node, rows Rows) (Rows, error) {
	splitter, err := timefilter.NewSplitter(n)
	return b.byRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		periods, origins, err := splitter.Split(run.Pick(nil))
		for i, at := range origins {
			out.For(from + int(at))
			out.Emit(derived(rows[from+int(at)], periods, i))
		}
		return err
	}), err
}

// scheduleBuckets is the number of keys of a plan.During. It is part of the stored state. Rows share keys, so that a
// row costs one entry of a page and no timer.
const scheduleBuckets = 256

// A period is a row on its way to a plan.During.
type period struct {
	Bucket            int64
	From, Until, Sign int64
	Row               column.Packed
}

func addDuring(b *opBuilder, n *plan.Node, op plan.During, rows Rows) (Rows, error) {
	key, err := n.Indexes(n.Key)
	if err != nil {
		return rows, err
	}
	in, layout := n.Inputs[0].Schema, column.NewLayout(n.Schema)
	from, until := in.Index(op.From), in.Index(op.Until) // they are the last columns
	packed := pack(rows, n.Name+" packed", func(p *rowPacker, r Row) (period, bool) {
		row := p.row(r, layout)
		if n.Key != nil { // the changes of a key stay in order
			p.buf = appendKey(p.buf[:0], r.Batch.Columns, key, int(r.At))
		}
		bucket := int64(crc32.ChecksumIEEE(p.buf) % scheduleBuckets)
		return period{bucket, r.Batch.Columns[from].Longs[r.At], r.Batch.Columns[until].Longs[r.At], signOf(r), row}, true
	})
	fixed := testTime(b)
	spec := stream.KeyedSpec[schedule, period, packedChange]{Clocked: fixed == 0, Uses: []stream.Use{treePages}}
	spec.New = func() stream.KeyedProcessor[schedule, period, packedChange] {
		return &scheduler{fixed: fixed, timeCounts: newTimeCounts()}
	}
	changes := stream.ProcessKeyed(n.Name, spec, stream.KeyBy(packed, func(p period) int64 { return p.Bucket }))
	return unpackChanges(changes.Keeps(fmt.Sprint(layoutOf(n.Schema), " by ", key)), n, layout), nil
}

// testTime returns the value of now() in a job's tests, whose processing time is made up. Otherwise it returns 0.
func testTime(b *opBuilder) int64 {
	if !b.Test {
		return 0
	}
	return clock.Wall().Now().UnixMilli() * 1000
}

// timeCounts works on trees whose entries count rows by time:
//
//	| signed count, 8 bytes | microseconds, 8 bytes big-endian | packed row |
type timeCounts struct {
	forest
	key []byte
}

func newTimeCounts() timeCounts {
	return timeCounts{forest: forest{of: 1, width: counterBytes, leafBytes: leafBytes(true)}}
}

func timeOfEntry(entry []byte) int64 { return int64(binary.BigEndian.Uint64(entry[counterBytes:])) }

// count adds n to an entry, and removes it at zero.
func (c *timeCounts) count(t *tree, at int64, row column.Packed, n int64) {
	c.key = append(binary.BigEndian.AppendUint64(c.key[:0], uint64(at)), row...)
	entry := c.put(t, c.key)
	setCounter(entry, 0, counter(entry, 0)+n)
	if counter(entry, 0) == 0 {
		c.remove(t, c.key)
	}
}

// A schedule has the future changes of the rows of a bucket. A retraction cancels those of its row, and the end of a
// period cancels the start of the next if the row is the same in both.
type schedule struct {
	Next    int64 // the time of the first entry, and of the key's expiry
	Changes tree  // of timeCounts
}

// HeapBytes is for the state budget.
func (s *schedule) HeapBytes() int { return cap(s.Changes.Root) }

type scheduleKeys = stream.Keys[schedule, packedChange]

// A scheduler is one subtask of a plan.During.
type scheduler struct {
	timeCounts
	fixed int64 // a clock that stands still, or 0
}

// Process implements stream.KeyedProcessor.
func (s *scheduler) Process(keys scheduleKeys, _ int, periods []period) error {
	s.begin(keys.Scope())
	now := s.fixed
	if now == 0 {
		now = keys.Clock().UnixMicro()
	}
	for i, p := range periods {
		if p.Until <= now {
			continue
		}
		if p.From <= now {
			emitCopies(keys, p.Row, p.Sign)
		} else {
			s.postpone(keys, i, p.From, p.Row, p.Sign)
		}
		s.postpone(keys, i, p.Until, p.Row, -p.Sign)
	}
	return nil
}

// postpone notes that n copies of a row of key i are to be added at a time.
func (s *scheduler) postpone(keys scheduleKeys, i int, at int64, row column.Packed, n int64) {
	if at == timefilter.Forever || s.fixed != 0 {
		return
	}
	state := keys.Change(i)
	isFirst := state.Changes.empty() || at <= state.Next
	s.count(&state.Changes, at, row, n)
	if isFirst {
		s.awaitNext(keys, state)
	}
}

// awaitNext lets the current key expire at its first change, or frees it if it has none.
func (s *scheduler) awaitNext(keys scheduleKeys, state *schedule) {
	if state.Changes.empty() {
		keys.Drop()
		return
	}
	state.Next = timeOfEntry(s.first(&state.Changes))
	keys.SetExpiry(time.UnixMicro(state.Next))
}

// Expire implements stream.KeyedProcessor. It emits one batch, and is called again if more is due.
func (s *scheduler) Expire(key scheduleKeys) {
	s.begin(key.Scope())
	state, now := key.Change(0), key.Clock().UnixMicro()
	for i := 0; i < outputRows && !state.Changes.empty(); i++ {
		entry := s.first(&state.Changes)
		if timeOfEntry(entry) > now {
			break
		}
		row, n := column.Packed(entry[counterBytes+8:]), counter(entry, 0)
		s.remove(&state.Changes, entry[counterBytes:])
		emitCopies(key, row, n)
	}
	s.awaitNext(key, state)
}

// Full implements stream.KeyedProcessor: it holds no keys.
func (*scheduler) Full() bool { return false }

// Release implements stream.KeyedProcessor.
func (*scheduler) Release(scheduleKeys) error { return nil }

// emitCopies adds n copies of a row, or retracts them if n is negative.
func emitCopies(keys scheduleKeys, row column.Packed, n int64) {
	change := packedChange{Kind: stream.Insert, Row: row}
	if n < 0 {
		change.Kind = stream.Delete
	}
	for range max(n, -n) {
		keys.Emit(change)
	}
}
