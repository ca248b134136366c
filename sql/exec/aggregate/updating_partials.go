package aggregate

import (
	"encoding/binary"
	"slices"
	"sync"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/stream"
)

// This file pre-aggregates the input of an aggregate without windows, which Flink calls local-global aggregation.
// Before the exchange, the rows that one batch has for a group are added up into one partial. So a hot key does not put
// all its work on one subtask:
//
//	+(a, 5), +(b, 1), +(a, 2), -(a, 4)  =>  {a, rows 1, sum 3}, {b, rows 1, sum 1}
//
// The first phase keeps no state between batches. Merging a partial must have the same effect as applying its rows, so
// pre-aggregation is used only where preAggregates allows it.

// A partial is the sum of the rows that one batch has for one group. Rows and the slots' counts may be negative.
//
// Stored: schemas have the name partial and its exported fields. Never rename them.
type partial struct {
	Key   string
	Rows  int64
	Slots []expr.Slot
}

// preAggregates reports whether rows are added up before the exchange. Every call must have fixed-size state and no
// valueSet, and must be linear (a plain sum) if there are retractions. Dropping unmatched retractions rules it out,
// because that is decided row by row against the state.
func (u *updating) preAggregates() bool {
	return !u.dropsUnmatched() && !slices.ContainsFunc(u.folds, func(f fold) bool { return f.set != noSet || !f.Fixed() || u.retracts && !f.linear })
}

// foldBatches is a pool of the scratch memory for adding up a batch.
var foldBatches = sync.Pool{New: func() any { return new(foldBatch) }}

// addPreAggregation adds the operator that turns rows of values into partials.
func (u *updating) addPreAggregation(values Rows) stream.Keyed[string, partial] {
	keys, calls := rowkey.FirstColumns(len(u.keys)), len(u.calls)
	return stream.KeyBy(stream.ProcessMany(values, u.name+" partials", func(out stream.Emitter[partial], rows []Row) error {
		in := record.Gather(rows)
		g, b := rowkey.GroupRows(in, keys), foldBatches.Get().(*foldBatch)
		defer g.Release()
		defer foldBatches.Put(b)
		b.setGroups(in, g, calls, u.needsTails)
		counts := g.BlankWords()
		for i, group := range g.GroupOf {
			if rows[i].Gone() {
				b.rows[i].sign = -1
			}
			counts[group] += int64(b.rows[i].sign)
		}
		if err := u.foldAll(b, len(keys)); err != nil {
			return err
		}
		// The partials outlive this call, while b goes back to the pool.
		slots := slices.Clone(b.slots)
		var p operator.RowPacker
		for i, first := range g.FirstRows {
			out.For(int(first))
			key := p.Key(rows[first], keys)
			out.Emit(partial{key, counts[i], slots[i*calls : (i+1)*calls]})
			emitSpilled(out, key, b.accumulators[i].tails)
		}
		return nil
	}), func(p partial) string { return p.Key })
}

// emitSpilled emits what the floating-point sums of a group have spilled. A partial has no tails, so each term becomes
// a further partial without rows.
func emitSpilled(out stream.Emitter[partial], key string, tails []expr.Tail) {
	for k := range tails {
		if tails[k].Text == "" {
			continue
		}
		for term := range tails[k].SpilledTerms() {
			slots := make([]expr.Slot, len(tails))
			slots[k].Real = term
			out.Emit(partial{Key: key, Slots: slots})
		}
	}
}

// A partialGrouper is a grouper whose input is partials.
type partialGrouper struct{ *grouper }

// Process implements stream.KeyedProcessor.
func (g partialGrouper) Process(keys groupKeys, _ int, partials []partial) error {
	seenOnce := len(g.calls) == 0 && !g.retracts && g.ttl == 0 // SELECT DISTINCT: a known group never changes
	for i, p := range partials {
		if seenOnce && keys.Read(i) != nil && keys.Read(i).Rows > 0 {
			continue
		}
		s, err := g.holdGroup(keys, i)
		if err != nil {
			return err
		}
		s.Rows += p.Rows
		for k := range p.Slots {
			if err := g.folds[k].merge(&s.Slots[k], s.tail(k), &p.Slots[k], nil); err != nil {
				return g.calls[k].wrapErr(err)
			}
		}
	}
	return nil
}

// A partialCodec encodes partials for the temporary files of bulk processing (see operator.SorterFor). A record has the
// row count, the raw memory of the slots, and the key.
type partialCodec struct{ calls int }

func (u *updating) newPartialCodec() operator.BulkCodec[partial] { return partialCodec{len(u.calls)} }

// slotBytes returns the memory of slots without a copy. It is safe because a slot has no pointers.
func slotBytes(slots []expr.Slot) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(slots))), len(slots)*int(unsafe.Sizeof(expr.Slot{})))
}

func (partialCodec) Encode(dst []byte, p *partial) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(p.Rows))
	return append(append(dst, slotBytes(p.Slots)...), p.Key...)
}

func (c partialCodec) Decode(dst []partial, records [][]byte) ([]partial, error) {
	var keys column.Packer
	slots := make([]expr.Slot, c.calls*len(records))
	for i, r := range records {
		p := partial{Rows: btree.Counter(r, 0), Slots: slots[i*c.calls : (i+1)*c.calls]}
		n := copy(slotBytes(p.Slots), r[btree.CounterBytes:])
		p.Key = keys.Keep(r[btree.CounterBytes+n:])
		dst = append(dst, p)
	}
	return dst, nil
}
