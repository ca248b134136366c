package clockfilter

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// AddPeriods adds the operator that repeats each row for each period in which a condition on the clock holds.
func AddPeriods(b *operator.Builder, n *plan.Node, rows Rows) (Rows, error) {
	splitter, err := timefilter.NewSplitter(n)
	return b.ProcessRuns(rows, n.Name, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) error {
		periods, origins, err := splitter.Split(run.Pick(nil))
		for i, at := range origins {
			out.For(from + int(at))
			out.Emit(operator.Derive(rows[from+int(at)], periods, i))
		}
		return err
	}), err
}

// scheduleBuckets is the number of keys of a plan.During. It is part of the stored state. Rows share keys, so that a
// row costs one entry of a page and no timer.
const scheduleBuckets = 256

// A period is a row on its way to a plan.During.
//
// Stored: schemas have the name period and its exported fields. Never rename them.
type period struct {
	Bucket            int64
	From, Until, Sign int64
	Row               column.Packed
}

// AddDuring adds the operators of a plan.During, which emit each row when its period begins and retract it at its end.
func AddDuring(b *operator.Builder, n *plan.Node, op plan.During, rows Rows) (Rows, error) {
	key, err := n.Indexes(n.Key)
	if err != nil {
		return rows, err
	}
	in, layout := n.Inputs[0].Schema, column.NewLayout(n.Schema)
	from, until := in.Index(op.From), in.Index(op.Until) // they are the last columns
	packed := operator.Pack(rows, n.Name+" packed", func(p *operator.RowPacker, r Row) (period, bool) {
		row := p.Row(r, layout)
		if n.Key != nil { // the changes of a key stay in order
			p.Buf = rowkey.Append(p.Buf[:0], r.Batch.Columns, key, int(r.At))
		}
		bucket := int64(crc32.ChecksumIEEE(p.Buf) % scheduleBuckets)
		start, end := r.Batch.Columns[from].Longs[r.At], r.Batch.Columns[until].Longs[r.At]
		return period{bucket, start, end, operator.SignOf(r), row}, true
	})
	fixed := testTime(b)
	spec := stream.KeyedSpec[schedule, period, operator.PackedChange]{Clocked: fixed == 0,
		Uses: []stream.Use{btree.Pages}}
	spec.New = func() stream.KeyedProcessor[schedule, period, operator.PackedChange] {
		return &scheduler{frozenNow: fixed, timeCounts: newTimeCounts()}
	}
	changes := stream.ProcessKeyed(n.Name, spec, stream.KeyBy(packed, func(p period) int64 { return p.Bucket }))
	return operator.UnpackChanges(changes.Keeps(fmt.Sprint(rowkey.LayoutOf(n.Schema), " by ", key)), n, layout), nil
}

// testTime returns the value of now() in a job's tests, whose processing time is made up. Otherwise it returns 0.
func testTime(b *operator.Builder) int64 {
	if !b.Test {
		return 0
	}
	return clock.Wall().Now().UnixMilli() * 1000
}

// timeCounts works on trees whose entries count rows by time:
//
//	| signed count, 8 bytes | microseconds, 8 bytes big-endian | packed row |
type timeCounts struct {
	btree.Forest
	key []byte
}

func newTimeCounts() timeCounts {
	return timeCounts{Forest: btree.Forest{Trees: 1, Width: btree.CounterBytes, LeafBytes: btree.LeafBytes(true)}}
}

func timeOfEntry(entry []byte) int64 {
	return int64(binary.BigEndian.Uint64(entry[btree.CounterBytes:]))
}

// addCount adds n to an entry, and removes it at zero.
func (c *timeCounts) addCount(t *btree.Tree, at int64, row column.Packed, n int64) {
	c.key = append(binary.BigEndian.AppendUint64(c.key[:0], uint64(at)), row...)
	entry := c.Put(t, c.key)
	btree.SetCounter(entry, 0, btree.Counter(entry, 0)+n)
	if btree.Counter(entry, 0) == 0 {
		c.Remove(t, c.key)
	}
}

// A schedule has the future changes of the rows of a bucket. A retraction cancels those of its row, and the end of a
// period cancels the start of the next if the row is the same in both.
//
// Stored: schemas have the name schedule and its exported fields. Never rename them.
type schedule struct {
	Next    int64      // the time of the first entry, and of the key's expiry
	Changes btree.Tree // of timeCounts
}

// HeapBytes is for the state budget.
func (s *schedule) HeapBytes() int { return cap(s.Changes.Root) }

type scheduleKeys = stream.Keys[schedule, operator.PackedChange]

// A scheduler is one subtask of a plan.During.
type scheduler struct {
	timeCounts
	frozenNow int64 // a clock that stands still, or 0
}

// Process implements stream.KeyedProcessor.
func (s *scheduler) Process(keys scheduleKeys, _ int, periods []period) error {
	s.Begin(keys.Scope())
	now := s.frozenNow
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
			s.scheduleChange(keys, i, p.From, p.Row, p.Sign)
		}
		s.scheduleChange(keys, i, p.Until, p.Row, -p.Sign)
	}
	return nil
}

// scheduleChange notes that n copies of a row of key i are to be added at a time.
func (s *scheduler) scheduleChange(keys scheduleKeys, i int, at int64, row column.Packed, n int64) {
	if at == timefilter.Forever || s.frozenNow != 0 {
		return
	}
	state := keys.Change(i)
	isFirst := state.Changes.Empty() || at <= state.Next
	s.addCount(&state.Changes, at, row, n)
	if isFirst {
		s.setNextExpiry(keys, state)
	}
}

// setNextExpiry lets the current key expire at its first change, or frees it if it has none.
func (s *scheduler) setNextExpiry(keys scheduleKeys, state *schedule) {
	if state.Changes.Empty() {
		keys.Drop()
		return
	}
	state.Next = timeOfEntry(s.First(&state.Changes))
	keys.SetExpiry(time.UnixMicro(state.Next))
}

// Expire implements stream.KeyedProcessor. It emits one batch, and is called again if more is due.
func (s *scheduler) Expire(key scheduleKeys) {
	s.Begin(key.Scope())
	state, now := key.Change(0), key.Clock().UnixMicro()
	for i := 0; i < operator.OutputRows && !state.Changes.Empty(); i++ {
		entry := s.First(&state.Changes)
		if timeOfEntry(entry) > now {
			break
		}
		row, n := column.Packed(entry[btree.CounterBytes+8:]), btree.Counter(entry, 0)
		s.Remove(&state.Changes, entry[btree.CounterBytes:])
		emitCopies(key, row, n)
	}
	s.setNextExpiry(key, state)
}

// Full implements stream.KeyedProcessor: it holds no keys.
func (*scheduler) Full() bool { return false }

// Release implements stream.KeyedProcessor.
func (*scheduler) Release(scheduleKeys) error { return nil }

// emitCopies adds n copies of a row, or retracts them if n is negative.
func emitCopies(keys scheduleKeys, row column.Packed, n int64) {
	change := operator.PackedChange{Kind: stream.Insert, Row: row}
	if n < 0 {
		change.Kind = stream.Delete
	}
	for range max(n, -n) {
		keys.Emit(change)
	}
}
