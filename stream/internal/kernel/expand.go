package kernel

import (
	"context"
	"errors"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An Expansion is the two calls that run at once for one row. Both may block.
type Expansion[T any] struct {
	Produce func(context.Context) error
	Receive func() (rows []T, more bool) // the next batch that Produce has made, until that has returned
}

// expand is the operator that replaces some rows by those that a call in the background produces. Such a row counts as
// consumed only after its last result, so nothing behind it in the input can overtake them.
type expand[T any] struct {
	unary
	out     *Port
	expands func(T) bool
	begin   func(T) Expansion[T]

	current   *Expansion[T] // nil between two rows
	pending   []T           // the rest of the batch that was received last
	receiving bool          // a call waits for the next batch
	producing bool          // the error of Produce is not known yet
	drained   bool          // no batch follows
	err       error
}

// NewExpand returns that operator.
func NewExpand[T any](expands func(T) bool, begin func(T) Expansion[T]) spi.Runner {
	return &expand[T]{unary: unary{in: RowsOf[T]()}, out: NewPort(0, RowsOf[T]()), expands: expands, begin: begin}
}

// Step implements spi.Runner.
func (x *expand[T]) Step(_ int, batch spi.Batch, from int) (int, error) {
	defer x.out.Flush(x.H)
	in, room := batch.(*Rows[T]), min(x.out.Room(x.H), outputRows)
	if x.current == nil {
		n := 0
		for n < room && from+n < in.Len() && !x.expands(in.Values[from+n]) {
			n++
		}
		if n > 0 || room == 0 {
			x.out.rows.Append(in, from, from+n)
			return n, nil
		}
		x.start(in.Values[from])
	}
	n := min(room, len(x.pending))
	for _, v := range x.pending[:n] {
		x.out.rows.(*Rows[T]).Add(v, in.Meta.Times[from])
	}
	switch x.pending = x.pending[n:]; {
	case len(x.pending) > 0, x.receiving:
	case !x.drained:
		x.receive()
	case !x.producing && x.err == nil:
		x.current, x.drained = nil, false
		return 1, nil
	}
	return 0, x.err
}

func (x *expand[T]) start(row T) {
	current := x.begin(row)
	var err error
	x.current, x.producing = &current, true
	x.H.Go(func(ctx context.Context) { err = current.Produce(ctx) }, func() { x.producing, x.err = false, err })
}

func (x *expand[T]) receive() {
	receive := x.current.Receive
	var rows []T
	var more bool
	x.receiving = true
	x.H.Go(func(context.Context) { rows, more = receive() },
		func() { x.pending, x.drained, x.receiving = rows, !more, false })
}

// Room implements spi.Waiter.
func (x *expand[T]) Room() int {
	if x.current != nil {
		return 0
	}
	return outputRows
}

// Returned implements spi.Waiter. Step emits the results.
func (x *expand[T]) Returned() (bool, error) { return true, x.err }

// Holds implements spi.Waiter.
func (*expand[T]) Holds() int64 { return dataflow.MaxTime }

// Loose implements spi.Waiter.
func (*expand[T]) Loose() ([][]byte, error) { return nil, nil }

// Resume implements spi.Waiter.
func (*expand[T]) Resume([][]byte) error {
	return errors.New("the checkpoint has rows whose calls were under way, and the operator no longer makes calls: " +
		"drain the job before it is changed like that")
}
