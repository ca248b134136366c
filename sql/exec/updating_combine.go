package exec

import (
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

// A partial is the sum of the rows that one batch has of a group. It travels in their place, so that a hot group does
// not have all its work at one subtask.
type partial struct {
	Key   string
	Rows  int64
	Slots []expr.Slot
}

// combines reports whether rows are added up before the exchange.
func (u *updating) combines() bool {
	return !u.dropsUnmatched() && !slices.ContainsFunc(u.folds, func(f fold) bool { return f.set != noSet || !f.Fixed() || u.retracts && !f.linear })
}

// foldBatches lends the memory that adding up a batch needs.
var foldBatches = sync.Pool{New: func() any { return new(foldBatch) }}

// combine adds the operator that turns rows of values into partials.
func (u *updating) combine(values Rows) stream.Keyed[string, partial] {
	keys, calls := firstColumns(len(u.keys)), len(u.calls)
	return stream.KeyBy(stream.ProcessMany(values, u.name+" partials", func(out stream.Emitter[partial], rows []Row) error {
		in := record.Gather(rows)
		g, b := groupRows(in, keys), foldBatches.Get().(*foldBatch)
		defer g.release()
		defer foldBatches.Put(b)
		b.setGroups(in, g, calls)
		counts := g.blank()
		for i, group := range g.of {
			if rows[i].Gone() {
				b.rows[i].sign = -1
			}
			counts[group] += int64(b.rows[i].sign)
		}
		if err := u.foldAll(b, len(keys)); err != nil {
			return err
		}
		slots := slices.Clone(b.slots)
		var p rowPacker
		for i, first := range g.first {
			out.For(int(first))
			out.Emit(partial{p.key(rows[first], keys), counts[i], slots[i*calls : (i+1)*calls]})
		}
		return nil
	}), func(p partial) string { return p.Key })
}

// A partialGrouper is a grouper whose input is partials.
type partialGrouper struct{ *grouper }

// Process implements stream.KeyedProcessor.
func (g partialGrouper) Process(keys groupKeys, _ int, partials []partial) error {
	seenOnce := len(g.calls) == 0 && !g.retracts && g.ttl == 0 // a DISTINCT, whose groups never change
	for i, p := range partials {
		if seenOnce && keys.Read(i) != nil && keys.Read(i).Rows > 0 {
			continue
		}
		s, err := g.open(keys, i)
		if err != nil {
			return err
		}
		s.Rows += p.Rows
		for k := range p.Slots {
			if err := g.folds[k].merge(&s.Slots[k], &p.Slots[k]); err != nil {
				return g.calls[k].failed(err)
			}
		}
	}
	return nil
}
