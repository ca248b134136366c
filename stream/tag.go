package stream

import "github.com/weirstream/weir/stream/internal/kernel"

// A Tag names a side output of rows of type T: list it in the call of the
// operator that emits to it, and read it with Side.
//
// A Tag is immutable, safe for concurrent use, and usually a package variable.
type Tag[T any] struct{ name string }

// NewTag returns a tag. Its name is for people and unique within an operator.
func NewTag[T any](name string) *Tag[T] { return &Tag[T]{name} }

// A Sided is what a Tag emits through: the Context of an actor or the Emitter of a
// Process function.
type Sided interface{ sides() *kernel.Sides }

// Emit sends v to the side output, with the event time of the row or timer being
// handled. It panics, which fails the attempt, if the operator was not given the
// tag.
func (t *Tag[T]) Emit(ctx Sided, v T) {
	kernel.EmitSide(ctx.sides(), t, t.name, v)
}

func (t *Tag[T]) use(g *Graph, o *opSpec) { o.addSide(g, t, t.name, kernel.RowsOf[T]()) }

func (o *opSpec) addSide(g *Graph, tag any, name string, rows kernel.RowType) {
	for _, out := range o.outs {
		switch {
		case out.tag == tag:
			g.fault("operator %q lists side output %q twice", o.name, name)
			return
		case out.tag != nil && out.name == name:
			g.fault("operator %q has two side outputs named %q: names must differ", o.name, name)
		}
	}
	if name == "" {
		g.fault("operator %q has a side output without a name: give its tag one", o.name)
	}
	o.outs = append(o.outs, output{tag: tag, name: name, elem: rows.Elem(), rows: rows})
}

// Side returns the side output of the operator that made s, which must list the
// tag in its call.
func Side[T, O any](s Stream[O], t *Tag[T]) Stream[T] {
	return Stream[T]{g: s.g, edge: s.g.side(s.edge, t, t.name, kernel.RowsOf[T]())}
}

func (g *Graph) side(e *edge, tag any, name string, rows kernel.RowType) *edge {
	side := &edge{g: g, rows: rows}
	for _, r := range e.refs() {
		found := false
		for i, out := range r.op.outs {
			if out.tag == tag {
				side.from = append(side.from, outRef{r.op, i})
				found = true
			}
		}
		if !found {
			g.fault("side output %q is read from operator %q, which does not list its tag: pass the tag in the operator's call", name, r.op.name)
			// Stand in for the port, so that what reads it is not a second fault.
			r.op.outs = append(r.op.outs, output{tag: tag, name: name, elem: rows.Elem(), read: true})
			side.from = append(side.from, outRef{r.op, len(r.op.outs) - 1})
		}
	}
	return side
}
