package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// CallState is the name of the state that says how rows under way are stored.
const CallState = "calls"

// A CallSpec describes an operator that calls the outside for each row.
type CallSpec[In, Out any] struct {
	// Call runs in the background, beside others.
	Call     func(ctx context.Context, row In) (Out, error)
	Capacity int  // calls at a time
	Ordered  bool // answers leave in the order of their rows
}

// overflowRows is how many rows are queued beyond the capacity at most, to let barriers pass.
const overflowRows = 1024

// calls is that operator. Rows whose answer has not left are part of every checkpoint
// and are called for again after a restore.
type calls[In, Out any] struct {
	Stateless
	spec  CallSpec[In, Out]
	row   spi.Codec
	out   *Port
	under []*call[In, Out] // in the order of their rows; the first has not left
	back  []*call[In, Out] // answered and not left, in the order of answers; unordered only
	open  int              // calls whose answer has not left
	later []*call[In, Out] // at the end of under: restored or queued, and more than may be called for at a time

	overflows bool // rows beyond the capacity are queued
	queued    int  // how much of overflowRows is used
}

type call[In, Out any] struct {
	row    In
	time   int64
	change dataflow.ChangeKind
	mark   int64  // watermark reached when the row came: none above it may overtake the answer
	place  string // of the row, where it is known

	answer Out
	err    error
	back   bool
	left   bool
}

// NewCalls returns the operator.
func NewCalls[In, Out any](spec CallSpec[In, Out]) spi.Runner {
	return &calls[In, Out]{spec: spec, out: NewPort(0, RowsOf[Out]())}
}

// Open implements spi.Runner.
func (c *calls[In, Out]) Open(h spi.Host, _ []byte) (err error) {
	c.H = h
	_, _, c.row, err = h.State(CallState)
	return err
}

// NewBatch implements spi.Runner.
func (*calls[In, Out]) NewBatch(_, capacity int) spi.Batch { return NewRows[In](capacity) }

// Room implements spi.Waiter.
func (c *calls[In, Out]) Room() int {
	if c.overflows {
		return c.free() + overflowRows - c.queued
	}
	return c.free()
}

// free returns how many calls may start now.
func (c *calls[In, Out]) free() int { return max(0, c.spec.Capacity-c.open-len(c.later)) }

// Overflow implements spi.Overflower.
func (c *calls[In, Out]) Overflow(on bool) { c.overflows = on }

// Step implements spi.Runner.
func (c *calls[In, Out]) Step(_ int, batch spi.Batch, from int) (int, error) {
	in := batch.(*Rows[In])
	n := min(len(in.Values)-from, c.Room())
	for i := from; i < from+n; i++ {
		c.start(&call[In, Out]{row: in.Values[i], time: in.Meta.Times[i], change: in.Meta.Change(i), mark: c.H.Watermark(), place: in.Meta.Place})
	}
	return n, nil
}

func (c *calls[In, Out]) start(x *call[In, Out]) {
	c.under = append(c.under, x)
	if c.open >= c.spec.Capacity {
		c.later = append(c.later, x)
		if c.overflows {
			c.queued++
		}
		return
	}
	c.call(x)
}

func (c *calls[In, Out]) call(x *call[In, Out]) {
	c.open++
	c.H.Count("calls_started_total", 1)
	c.H.Go(func(ctx context.Context) { x.answer, x.err = c.spec.Call(ctx, x.row) }, func() {
		x.back = true
		c.H.Count("calls_finished_total", 1)
		if !c.spec.Ordered {
			c.back = append(c.back, x)
		}
	})
}

// Returned implements spi.Waiter.
func (c *calls[In, Out]) Returned() (done bool, err error) {
	done = true
	room := c.out.Room(c.H)
	for x := c.next(); x != nil; x = c.next() {
		if x.err != nil {
			if failed, ok := x.err.(failedCall); ok {
				if done = failed.report(c.H, Failure{Row: &x.row, Time: x.time, Change: x.change}); !done {
					break
				}
				c.leave(x)
				continue
			}
			from := ""
			if x.place != "" {
				from = " of " + x.place
			}
			return false, fmt.Errorf("the call for row %+v%s failed: %w", x.row, from, x.err)
		}
		if room == 0 {
			done = false
			break
		}
		room--
		c.out.rows.(*Rows[Out]).Add(x.answer, x.time)
		c.out.mark(c.out.len()-1, x.change)
		c.leave(x)
	}
	c.out.Flush(c.H)
	return done, nil
}

// next returns the answer that may leave now, nil if there is none.
func (c *calls[In, Out]) next() *call[In, Out] {
	switch {
	case c.spec.Ordered && len(c.under) > 0 && c.under[0].back:
		return c.under[0]
	case !c.spec.Ordered && len(c.back) > 0:
		return c.back[0]
	}
	return nil
}

func (c *calls[In, Out]) leave(x *call[In, Out]) {
	*x = call[In, Out]{mark: x.mark, left: true} // one slow call may keep many behind it
	c.open--
	if !c.spec.Ordered {
		c.back[0] = nil
		c.back = c.back[1:]
	}
	for len(c.under) > 0 && c.under[0].left {
		c.under[0] = nil
		c.under = c.under[1:]
	}
	if len(c.later) > 0 {
		next := c.later[0]
		c.later, c.queued = c.later[1:], max(0, c.queued-1)
		c.call(next)
	}
}

// Holds implements spi.Waiter.
func (c *calls[In, Out]) Holds() int64 {
	if len(c.under) == 0 {
		return dataflow.MaxTime
	}
	return c.under[0].mark
}

// Loose implements spi.Waiter: for each row its time, kind of change and value.
func (c *calls[In, Out]) Loose() (rows [][]byte, err error) {
	for _, x := range c.under {
		if x.left {
			continue
		}
		b := append(binary.AppendVarint(nil, x.time), byte(x.change))
		if b, err = c.row.Append(b, unsafe.Pointer(&x.row)); err != nil {
			return nil, fmt.Errorf("row %+v: %w", x.row, err)
		}
		rows = append(rows, b)
	}
	return rows, nil
}

var errLooseRow = errors.New("a row whose call was under way is damaged")

// Resume implements spi.Waiter. What came back at most once before may be called for
// again.
func (c *calls[In, Out]) Resume(rows [][]byte) error {
	for _, b := range rows {
		x := &call[In, Out]{mark: c.H.Watermark()}
		var n int
		if x.time, n = binary.Varint(b); n <= 0 || n == len(b) || b[n] > byte(dataflow.Delete) {
			return errLooseRow
		}
		x.change = dataflow.ChangeKind(b[n])
		if err := c.row.Decode(b[n+1:], unsafe.Pointer(&x.row), nil); err != nil {
			return fmt.Errorf("%w: %w", errLooseRow, err)
		}
		c.start(x)
	}
	return nil
}

// Memory implements spi.Runner.
func (c *calls[In, Out]) Memory() (total, dirty int64) {
	n := int64(len(c.under)) * int64(unsafe.Sizeof(call[In, Out]{}))
	return n, n
}
