package exec

import (
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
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

// A combiner is the memory that adding up a batch needs.
type combiner struct {
	groups   map[string]int // by key, the position in partials
	partials []partial
	first    []int // the first row of each
	batch    foldBatch
	key      []byte
}

// combine adds the operator that turns rows of values into partials.
func (u *updating) combine(values Rows) stream.Keyed[string, partial] {
	pool := &sync.Pool{New: func() any { return &combiner{groups: map[string]int{}} }}
	keys := firstColumns(len(u.keys))
	return stream.KeyBy(stream.ProcessMany(values, u.name+" partials", func(out stream.Emitter[partial], rows []Row) error {
		c := pool.Get().(*combiner)
		defer pool.Put(c)
		c.group(rows, keys, len(u.calls))
		if err := u.foldAll(&c.batch, len(keys)); err != nil {
			return err
		}
		for i, p := range c.partials {
			out.For(c.first[i])
			out.Emit(p)
		}
		return nil
	}), func(p partial) string { return p.Key })
}

// group makes a partial with empty slots for each key, and the batch that folds the rows into them.
func (c *combiner) group(rows []Row, keys []int, calls int) {
	clear(c.groups)
	c.partials, c.first = c.partials[:0], c.first[:0]
	c.batch.reset()
	var texts column.Packer
	for i, r := range rows {
		c.key = appendKey(c.key[:0], r.Batch.Columns, keys, int(r.At))
		at, ok := c.groups[string(c.key)]
		if !ok {
			at = len(c.partials)
			c.partials, c.first = append(c.partials, partial{Key: texts.Keep(c.key)}), append(c.first, i)
			c.groups[c.partials[at].Key] = at
		}
		c.partials[at].Rows += signOf(r)
		c.batch.add(r, signOf(r), at)
	}
	slots := make([]expr.Slot, calls*len(c.partials))
	for i := range c.partials {
		c.partials[i].Slots = slots[i*calls : (i+1)*calls]
		c.batch.accumulators = append(c.batch.accumulators, accumulator{slots: c.partials[i].Slots})
	}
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
