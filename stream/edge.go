package stream

import (
	"cmp"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// An edge is a Stream or a Keyed without its type parameters: where rows come from, and how they travel. It is
// immutable, and nil in a stream that no operator made.
//
// Every method of Stream is compiled three times for each row type, in each package that can see that type. So they
// only call the functions here, which must not be inlined into them.
type edge struct {
	g    *Graph
	rows kernel.RowType
	from []outRef                            // several after Union
	via  dataflow.Exchange                   // "" means Forward
	to   func(row unsafe.Pointer, n int) int // of Partition
	key  reflect.Type                        // of KeyBy
	keys *kernel.KeyFunc                     // likewise
}

// clone returns a copy that may be changed. That of nil is empty.
func (e *edge) clone() *edge {
	if e == nil {
		return new(edge)
	}
	return new(*e)
}

// refs returns the outputs that the rows come from.
func (e *edge) refs() []outRef { return e.clone().from }

// op returns the operator that has just returned the stream.
func (e *edge) op() *opSpec { return e.from[0].op }

// in returns the edge as an input port.
func (e *edge) in() input {
	e = e.clone()
	in := input{refs: e.from, exchange: cmp.Or(e.via, dataflow.Forward), router: e.router}
	in.key, in.keys = e.key, e.keys
	if e.rows != nil {
		in.elem = e.rows.Elem()
	}
	return in
}

func (e *edge) router() spi.Router {
	switch {
	case e.via == dataflow.Hash:
		return kernel.NewHashRouter(e.keys)
	case e.via == dataflow.Broadcast:
		return kernel.NewBroadcast(e.rows)
	case e.to != nil:
		return kernel.NewPartitioner(e.rows, e.to)
	}
	return kernel.NewRebalance(e.rows)
}

// routed returns the same rows with another exchange.
//
//go:noinline
func (e *edge) routed(via dataflow.Exchange, to func(row unsafe.Pointer, n int) int) *edge {
	e = e.clone()
	e.via, e.to = via, to
	return e
}

// keyBy returns the same rows with keys of type key. err says why that type cannot be a key.
func (e *edge) keyBy(key reflect.Type, keys *kernel.KeyFunc, err error) *edge {
	e = e.routed(dataflow.Hash, nil)
	if err != nil && e.g != nil {
		e.g.fault("KeyBy with keys of %v: %w", key, err)
	}
	e.key, e.keys = key, keys
	return e
}

func union(edges []*edge) *edge {
	u := edges[0].clone()
	u.from, u.to = nil, nil
	for _, e := range edges {
		e = e.clone()
		u.from = append(u.from, e.from...)
		if (e.via != u.via || e.to != nil) && u.g != nil {
			u.g.fault("a union of streams that travel differently (%q and %q): call Rebalance, Partition or Broadcast on the union", u.via, e.via)
		}
	}
	return u
}

// option applies an option to the operator that made the stream.
func (e *edge) option(name string, set func(o *opSpec)) {
	if len(e.refs()) == 1 {
		set(e.op())
	} else if e != nil && e.g != nil {
		e.g.fault("%s is set on a union, which is not an operator: set it on the operators before or after it", name)
	}
}

// produces records what the operator guarantees about its changes, and whether their event times are those of
// whichever row caused them.
func (e *edge) produces(c func() changelog, unsteady bool) {
	e.op().changelog, e.op().unsteady = c, unsteady
}

//go:noinline
func (e *edge) refuse(err error) {
	if err != nil {
		e.option("Refuse", func(o *opSpec) { e.g.fault("operator %q: %w", o.name, err) })
	}
}

//go:noinline
func (e *edge) setParallelism(n int) {
	e.option("Parallelism", func(o *opSpec) { o.setParallelism(e.g, n) })
}

//go:noinline
func (e *edge) setDescribe(text string) {
	e.option("Describe", func(o *opSpec) { o.describe = text })
}

//go:noinline
func (e *edge) setKeeps(bounds string) {
	e.option("Keeps", func(o *opSpec) { o.bounds = bounds })
}

//go:noinline
func (e *edge) setNoChain() {
	e.option("NoChain", func(o *opSpec) { o.noChain = true })
}

//go:noinline
func (e *edge) setSlotGroup(group string) {
	e.option("SlotGroup", func(o *opSpec) { o.slotGroup = group })
}

//go:noinline
func (e *edge) setKeyColumns(columns []dataflow.KeyType) {
	e.option("KeyColumns", func(o *opSpec) {
		o.keyColumns = &dataflow.KeyType{Kind: dataflow.KeyColumns, Fields: columns}
	})
}

//go:noinline
func (e *edge) awaitsTime() {
	e.option("AwaitsTime", func(o *opSpec) { awaitEnds(o.name, untimed(o.ins...)) })
}
