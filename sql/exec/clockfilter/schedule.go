package clockfilter

import (
	"cmp"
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

// This file implements filters on the current time, also known as temporal filters:
//
//	SELECT * FROM orders WHERE ts > now() - INTERVAL '1' HOUR
//
//	+(ts 10:00) arrives at 10:05  =>  +(ts 10:00) at once, and -(ts 10:00) at 11:00
//
// A stateless operator (AddPeriods) first computes the periods [from, until) in which a row matches. A keyed operator
// (AddDuring) then inserts the row when a period begins, and retracts it when the period ends. Its state is the
// schedule of future changes, with a signed count for each time and row. A retraction schedules the opposite counts,
// and so cancels what is left of its row's schedule.
//
// The time is the job's clock (stream.Keys.Clock), which has one value per checkpoint in all subtasks. So each
// checkpoint has the result of the query for a single value of now().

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

// scheduleBuckets is the number of keys of a plan.During. Stored state depends on it, so it must not change. Rows share
// keys, so that a row costs one entry in a B-tree page and no timer of its own.
const scheduleBuckets = 256

// A period is a row with the span in which it matches, on its way to the keyed operator. Sign is -1 for a retraction.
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
		// p.Buf now has the packed row. If the node has a key, hash that instead, so that its changes stay in order.
		if n.Key != nil {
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

// testTime returns the frozen value of now() for a job's tests, whose processing time is simulated. Outside of tests it
// returns 0.
func testTime(b *operator.Builder) int64 {
	if !b.Test {
		return 0
	}
	return cmp.Or(b.Now, clock.Wall().Now().UnixMilli()*1000)
}

// timeCounts accesses B-trees whose entries count rows by time. Entries are sorted by time, and have this layout:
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

// addCount adds n to the count of a time and row, and removes the entry if the count becomes zero.
func (c *timeCounts) addCount(t *btree.Tree, at int64, row column.Packed, n int64) {
	c.key = append(binary.BigEndian.AppendUint64(c.key[:0], uint64(at)), row...)
	entry := c.Put(t, c.key)
	btree.SetCounter(entry, 0, btree.Counter(entry, 0)+n)
	if btree.Counter(entry, 0) == 0 {
		c.Remove(t, c.key)
	}
}

// A schedule has the future changes of the rows of one bucket. The end of a period cancels the start of the next one,
// if the row is the same in both.
//
// Stored: schemas have the name schedule and its exported fields. Never rename them.
type schedule struct {
	Next    int64      // the time of the first entry, and of the key's expiry
	Changes btree.Tree // in the layout of timeCounts
}

// HeapBytes returns the memory behind the state's pointers, for the state budget.
func (s *schedule) HeapBytes() int { return cap(s.Changes.Root) }

type scheduleKeys = stream.Keys[schedule, operator.PackedChange]

// A scheduler is the processor of one subtask of a plan.During.
type scheduler struct {
	timeCounts
	frozenNow int64 // see testTime
}

// Process implements stream.KeyedProcessor.
func (s *scheduler) Process(keys scheduleKeys, _ int, periods []period) error {
	s.Begin(keys.Scope())
	now := s.frozenNow
	if now == 0 {
		now = keys.Clock().UnixMicro()
	}
	for i, p := range periods {
		// If the period is over, an insertion has no effect. For a retraction, the row has left the result already.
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

// scheduleChange records that n copies of a row of key i are added at a time, or retracted if n is negative.
func (s *scheduler) scheduleChange(keys scheduleKeys, i int, at int64, row column.Packed, n int64) {
	// That time never comes, or the clock is frozen.
	if at == timefilter.Forever || s.frozenNow != 0 {
		return
	}
	state := keys.Change(i)
	// The first entry can also change if at equals Next, because the counts may cancel out.
	isFirst := state.Changes.Empty() || at <= state.Next
	s.addCount(&state.Changes, at, row, n)
	if isFirst {
		s.setNextExpiry(keys, state)
	}
}

// setNextExpiry makes the runtime call Expire at the first change of the current key, or frees the key if it has none.
func (s *scheduler) setNextExpiry(keys scheduleKeys, state *schedule) {
	if state.Changes.Empty() {
		keys.Drop()
		return
	}
	state.Next = timeOfEntry(s.First(&state.Changes))
	keys.SetExpiry(time.UnixMicro(state.Next))
}

// Expire implements stream.KeyedProcessor. It serves as the key's timer: it emits one batch of due changes, and is
// called again if more are due.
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
