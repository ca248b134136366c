package stream

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// newestOf returns, for each key that the hook of a sink makes of a row, its row whenever that
// changes. Rows of one key may come and go through different subtasks, and so in any order. A
// retraction removes a row of its key even if it equals none.
func newestOf[T any](s Stream[Change[T]], name string, hooks []Hook) Stream[T] {
	var key func(spi.Pointer) string
	for _, h := range hooks {
		if h.Name == "key" && h.Bytes != nil && h.Elem == reflect.TypeFor[T]() {
			key = func(p spi.Pointer) string { return string(h.Bytes(nil, p)) }
		}
	}
	keyed := KeyBy(s, func(c Change[T]) string { return key(spi.Pointer(&c.Row)) })
	rows := newBag[T]("rows", changelogOf(keyed.edge.in()))
	rows.keyed = true
	out := Actors(keyed, name, func() *newest[T] { return &newest[T]{rows: rows} }, rows.rows, rows.aside)
	out.edge.op().typ = ChangesType
	if key == nil {
		out = out.Refuse(fmt.Errorf("the sink keeps one row for each key, and has no key of rows of %v: give it one, such as kafka.Key", reflect.TypeFor[T]()))
	}
	return out
}

// newest is the actor of a key of the sink.
type newest[T any] struct {
	Came int64
	Told content // the row that the sink has
	Has  bool

	rows     *bag[T] `state:"-"`
	gone     *T      `state:"-"` // the last row that went; nil: nothing is to be told
	stray    bool    `state:"-"` // a retraction found no row, which the sink may have from an earlier job
	repaired bool    `state:"-"`
}

// Receive implements Actor.
func (n *newest[T]) Receive(ctx Context[T], c Change[T]) {
	if !n.repaired && n.Came > 0 {
		n.rows.repair(ctx, n.Came)
	}
	n.Came++
	e := n.rows.apply(ctx, c, n.Came)
	n.gone, n.stray, n.repaired = &c.Row, n.stray || e.n == 0, true
}

// OnBundle tells the row that came last of those that are there.
func (n *newest[T]) OnBundle(ctx Context[T]) {
	if n.gone == nil {
		return
	}
	gone, stray := *n.gone, n.stray
	n.gone, n.stray = nil, false
	var last member[T]
	var is content
	for c, m := range n.rows.all(ctx) {
		if m.N > 0 && m.At > last.At {
			last, is = m, c
		}
	}
	switch {
	case last.N == 0 && (n.Has || stray):
		kernel.EmitAs(ctx.r, gone, dataflow.Delete)
	case last.N > 0 && (!n.Has || is != n.Told):
		kind := dataflow.Insert
		if n.Has {
			kind = dataflow.UpdateAfter
		}
		kernel.EmitAs(ctx.r, last.Row, kind)
	}
	if n.Told, n.Has = is, last.N > 0; !n.Has && n.rows.empty(ctx) {
		ctx.Clear()
	}
}
