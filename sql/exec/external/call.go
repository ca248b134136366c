package external

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A Builder adds the operators that call other systems. exec.Options describes its fields.
type Builder struct {
	*operator.Builder
	Connectors *spec.Registry
	Lake, User string
	Functions  udf.Bundle
	Python     *udf.Runtime
}

// callTimeout is how long one answer of another system may take.
const callTimeout = 30 * time.Second

// packed is a row with its schema, as it travels between processes.
type packed []byte

// String returns the row as people read it.
func (p packed) String() string {
	rows, err := record.ReadRows(p, 1)
	if err != nil {
		return err.Error()
	}
	return rows[0].String()
}

// callInOrder is stream.Call for rows. Checkpoints hold those that are waiting for their answers.
func callInOrder(rows Rows, name string, f func(ctx context.Context, r Row) (Row, error), options ...stream.CallOption) Rows {
	waiting := stream.ProcessMany(rows, name+" rows", func(out stream.Emitter[packed], rows []Row) error {
		for i := range rows {
			p, err := record.AppendRows(nil, rows[i:i+1])
			if err != nil {
				return err
			}
			out.For(i)
			out.Emit(p)
		}
		return nil
	})
	return stream.Call(waiting, name, func(ctx context.Context, p packed) (Row, error) {
		rows, err := record.ReadRows(p, 1)
		if err != nil {
			return Row{}, err
		}
		return f(ctx, rows[0])
	}, append(options, stream.InOrder())...)
}

// callWithRetries calls ask until it succeeds or no try is left.
func callWithRetries(ctx context.Context, r plan.Retry, timeout time.Duration, ask func(ctx context.Context) error) error {
	loop := retry.Spread(r.Times, r.Within).Start(clock.Wall())
	for {
		one, cancel := context.WithTimeout(ctx, timeout)
		err := ask(one)
		cancel()
		spi.Requests(ctx).Report("the lookup's source", err)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if loop.Last() {
			return fmt.Errorf("%w (tried %d times within %v)", err, loop.Try(), r.Within)
		}
		if err := loop.Wait(ctx); err != nil {
			return err
		}
	}
}

// AddThrottle adds the operators that limit the rate of rows. A test has none.
func (b *Builder) AddThrottle(n *plan.Node, op plan.Throttle, rows Rows) Rows {
	if b.Test {
		return rows
	}
	interval, inFlight := pacing(op.Rows, op.Per)
	wait := newRateLimiter(interval)
	pass := func(ctx context.Context, r Row) (Row, error) { return r, wait(ctx) }
	rows = callInOrder(rows, n.Name, pass, stream.Capacity(inFlight), stream.Timeout(max(time.Minute, 2*op.Per)))
	return b.KeepOrder(n, rows.Parallelism(1))
}

// pacing returns how long each row has at a rate, and how many wait for their turns at once: a turn may be shorter
// than a timer or a call takes.
func pacing(rows int, per time.Duration) (interval time.Duration, inFlight int) {
	interval = per / time.Duration(rows)
	return interval, 1 + int(min(99, 10*time.Millisecond/max(interval, 1)))
}

// newRateLimiter returns what waits for the next turn, one each interval.
func newRateLimiter(interval time.Duration) func(ctx context.Context) error {
	var mu sync.Mutex
	var next time.Duration
	wall := clock.Wall()
	return func(ctx context.Context) error {
		mu.Lock()
		now := wall.Monotonic()
		at := max(now, next)
		next = at + interval
		mu.Unlock()
		if at == now {
			return ctx.Err()
		}
		return clock.Sleep(ctx, wall, at-now)
	}
}
