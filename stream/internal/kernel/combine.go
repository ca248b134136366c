package kernel

import (
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Rows of a window operator may be added up before they are sent: a row that finds one of its key
// and slice of time in the open batch of its receiver goes into that. So nothing is held back longer
// than rows are anyway, and no watermark or barrier overtakes it. A row that stays alone is sent as it is.

// A Part is what a window operator receives then.
type Part[In, Acc any] struct {
	Row In        // the first
	Sum *Sum[Acc] // of all rows; nil: there is one
}

// A Sum is an accumulator with the number of its rows.
type Sum[Acc any] struct {
	Acc  Acc
	Rows int64
}

// A partLayout finds the fields of a Part and its Sum. Row and Acc have the addresses of their structs.
type partLayout struct{ sum, rows uintptr }

func partLayoutOf(parts RowType) partLayout {
	sum, _ := parts.Elem().FieldByName("Sum")
	return partLayout{sum.Offset, offsetOf(sum.Type.Elem(), "Rows")}
}

func (l partLayout) sumOf(part unsafe.Pointer) *unsafe.Pointer {
	return (*unsafe.Pointer)(unsafe.Add(part, l.sum))
}

func (l partLayout) rowsOf(sum unsafe.Pointer) *int64 { return (*int64)(unsafe.Add(sum, l.rows)) }

// weight returns how many rows a part stands for.
func (l partLayout) weight(part unsafe.Pointer) int64 {
	if sum := *l.sumOf(part); sum != nil {
		return *l.rowsOf(sum)
	}
	return 1
}

// NewCombined makes the runner of one subtask of a window operator that receives parts. Its state is
// that of the operator that receives rows.
func NewCombined(spec WindowSpec, sides *Sides) spi.Runner {
	own := func(acc unsafe.Pointer) unsafe.Pointer { return acc }
	lay, size, add := partLayoutOf(spec.parts), spec.acc.Size(), spec.add
	spec.Keys = &KeyFunc{key: spec.Keys.key, rows: spec.parts, extract: spec.Keys.extract}
	spec.weight = lay.weight
	spec.add = func(acc, part unsafe.Pointer) {
		switch sum := *lay.sumOf(part); {
		case sum == nil:
			add(acc, part)
		case isZero(acc, size): // as it begins, which merge need not know
			spec.assign(acc, own(sum))
		default:
			spec.merge(acc, own(sum))
		}
	}
	r := NewWindowed(spec, sides)
	if s, ok := r.(*sliding); ok {
		own = s.own // for several windows may get it
	}
	return r
}

// isZero reports whether size bytes at p are zero.
func isZero(p unsafe.Pointer, size uintptr) bool {
	return !slices.ContainsFunc(unsafe.Slice((*byte)(p), size), func(b byte) bool { return b != 0 })
}

// combineRows is how many keys a combiner takes at a time. It takes them again if room runs out before their rows.
const combineRows = 64

// hints is how many places of rows a combiner remembers, a power of two.
const hints = 4096

// A combiner is the hashRouter of a window operator that receives parts.
type combiner struct {
	Aggregator
	lay   partLayout
	keys  *KeyFunc
	block keyBlock
	other unsafe.Pointer                 // scratch: the key of a part
	cut   func(t int64) (from, to int64) // the longest time around t in which no window begins or ends

	from, to int64  // slice of the last row
	salt     uint32 // sets its places apart from those of others
	// places has for a hash and slice where a row of them was put last, in the open batch of its receiver. That may
	// have been sent since, so what is there now tells whether it is one of the key.
	places [hints]int32
	dests  []combinerDest
}

type combinerDest struct {
	rowView
	batch spi.Batch
	most  int // rows that it may have
}

// NewCombiner returns the router of the edge to an operator that NewCombined runs.
func NewCombiner(spec WindowSpec) spi.Router {
	c := &combiner{Aggregator: spec.Aggregator, lay: partLayoutOf(spec.parts), keys: spec.Keys, cut: spec.Cut}
	c.other = spec.Keys.key.new()
	switch {
	case spec.Step > 0:
		c.cut = func(t int64) (from, to int64) {
			from = floorTo(t-spec.Offset, spec.Step) + spec.Offset
			return from, from + spec.Step
		}
	case spec.Cut == nil:
		c.cut = spec.slice
	}
	return c
}

// NewBatch implements spi.Router.
func (c *combiner) NewBatch(capacity int) spi.Batch { return c.parts.New(capacity) }

// Key implements spi.Keyer.
func (c *combiner) Key(b spi.Batch, i int) string { return c.keys.text(viewOf(b, c.parts).from(i)) }

// Route implements spi.Router.
func (c *combiner) Route(batch spi.Batch, from int, owner []int32, room []int, out []spi.Batch) int {
	in := viewOf(batch, c.keys.rows)
	c.dests = c.dests[:0]
	for i, o := range out {
		c.dests = append(c.dests, combinerDest{viewOf(o, c.parts), o, o.Len() + room[i]})
	}
	defer clear(c.dests)
	for i := from; i < in.len(); i += combineRows {
		times := in.Times[i:min(i+combineRows, in.len())]
		if n := c.route(in.from(i), times, owner); n < len(times) {
			return i + n - from
		}
	}
	return in.len() - from
}

// route is Route for one block of rows.
func (c *combiner) route(rows array, times []int64, owner []int32) int {
	hashes := c.block.hashes[:len(times)]
	c.block.hash(c.keys, rows, hashes)
	for i, at := range times {
		if at < c.from || at >= c.to {
			c.from, c.to = c.cut(at)
			c.salt = uint32(uint64(c.from) * 0x9e3779b97f4a7c15 >> 32)
		}
		h := hashes[i]
		d, place := &c.dests[owner[dataflow.GroupOf(h, len(owner))]], &c.places[(h^c.salt)%hints]
		if j := int(*place); j < d.len() && d.Hashes[j] == h && c.from <= d.Times[j] && d.Times[j] < c.to {
			c.keys.extract(c.other, d.from(j), 1)
			if c.keys.key.equal(c.other, c.block.at(i)) {
				sum := c.lay.sumOf(d.at(j))
				if *sum == nil {
					*sum = c.newSum()
					c.add(*sum, d.at(j))
				}
				c.add(*sum, rows.at(i))
				*c.lay.rowsOf(*sum)++
				continue
			}
		}
		if d.len() >= d.most {
			return i
		}
		*place = int32(d.len())
		d.base = c.appendPart(d.batch, rows.at(i), at)
		d.Hashes = append(d.Hashes, h)
	}
	return len(times)
}
