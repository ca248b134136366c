package stream

import (
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// Seed returns a further output of the keyed operator that made s, for operators that a new version of the job adds. It
// begins with rows that the operator makes of its restored state, exactly once for each id. If part is empty, the rows
// of s follow. The operator takes no input and delays checkpoints until it has visited all keys.
//
// The operator must have no broadcast input. Its processor or its actor needs one of these methods, which emits as
// usual and must not change state:
//
//	Seed(keys Keys[S, Out], part string) error
//	Seed(ctx Context[Out], part string)
func Seed[T any](s Stream[T], id, part string) Stream[T] {
	return Stream[T]{g: s.g, edge: s.g.seed(s.edge, id, part)}
}

type seededActor[Out any] interface{ Seed(Context[Out], string) }

type seededProcessor[S, Out any] interface {
	Seed(Keys[S, Out], string) error
}

func (g *Graph) seed(e *edge, id, part string) *edge {
	refs := e.refs()
	if len(refs) != 1 || refs[0].port != 0 || refs[0].op.runner == nil {
		g.fault("the seed %q needs the main output of one keyed operator", id)
		return e
	}
	op := refs[0].op
	seed, plain := kernel.Seed{ID: id, Port: len(op.outs), Part: part}, op.runner
	op.outs = append(op.outs, output{tag: seed, name: id, elem: op.outs[0].elem})
	op.runner = func(sides *kernel.Sides) (spi.Runner, error) {
		r, err := plain(sides)
		if err != nil {
			return nil, err
		}
		return r, kernel.AddSeed(r, seed)
	}
	return &edge{g: g, rows: e.rows, from: []outRef{{op, seed.Port}}}
}
