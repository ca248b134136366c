package kernel

import "github.com/weirstream/weir/stream/spi"

// A Loop appends at most room rows to out, for the rows of in from index from on. It returns how many it consumed.
type Loop func(in, out spi.Batch, from, room int) int

// looper is the operator that runs a Loop.
type looper struct {
	unary
	loop Loop
	out  *Port
}

// NewLoop returns the operator that runs loop while there is room.
func NewLoop(in, out RowType, loop Loop) spi.Runner {
	return &looper{unary{in: in}, loop, NewPort(0, out)}
}

// Step implements spi.Runner.
func (l *looper) Step(_ int, batch spi.Batch, from int) (int, error) {
	room := l.out.Room(l.H)
	if room == 0 {
		return 0, nil
	}
	n := l.loop(batch, l.out.rows, from, room)
	l.out.Flush(l.H)
	return n, nil
}

// Map returns the loop that applies f to each row.
//
//go:noinline
func Map[In, Out any](f func(In) Out) Loop {
	return func(in, out spi.Batch, from, room int) int {
		at, n := growLike(in, out, from, room)
		dst, src := out.(*Rows[Out]).Values[at:at+n], in.(*Rows[In]).Values[from:from+n]
		for i := range dst {
			dst[i] = f(src[i])
		}
		return n
	}
}

// growLike appends n rows at index at of out, with the times and changes of those of in. The caller sets their values.
func growLike(in, out spi.Batch, from, room int) (at, n int) {
	n = min(in.Len()-from, room)
	at = out.(growable).Grow(n)
	src, dst := in.Head(), out.Head()
	copy(dst.Times[at:], src.Times[from:from+n])
	dst.CopyChanges(at, src, from, n)
	return at, n
}

// pass is the loop that passes all rows on, without their hashes.
func pass(in, out spi.Batch, from, room int) int {
	n := min(in.Len()-from, room)
	out.Append(in, from, from+n)
	out.Head().Hashes = out.Head().Hashes[:0]
	return n
}

// Filter returns the loop that keeps the rows for which keep is true.
//
//go:noinline
func Filter[T any](keep func(T) bool) Loop {
	return func(src, dst spi.Batch, from, room int) int {
		in, out := src.(*Rows[T]), dst.(*Rows[T])
		i := from
		for ; i < len(in.Values) && room > 0; i++ {
			if !keep(in.Values[i]) {
				continue
			}
			if i < len(in.Meta.Changes) {
				out.Meta.SetChange(len(out.Values), in.Meta.Changes[i])
			}
			out.Add(in.Values[i], in.Meta.Times[i])
			room--
		}
		return i - from
	}
}
