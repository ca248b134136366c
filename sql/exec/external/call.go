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
	"github.com/weirstream/weir/sql/tablecopy"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file has what the operators that call other systems share: the Builder, ordered asynchronous calls (like Flink's
// AsyncDataStream.orderedWait), and retries. It also has the throttle step, which is such a call that only waits.
//
// Calls overlap, but their results are emitted in the order of the input. Rows whose calls are in flight are part of
// each checkpoint, so a call is made at least once and may be repeated after a failure.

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
	LookupLogs map[string]plan.LookupLog

	logs map[string]*tablecopy.Log // by name
}

// callTimeout limits one try of a call to another system.
const callTimeout = 30 * time.Second

// packed is a serialized row with its schema. Checkpoints hold the rows of calls in flight in this form.
type packed []byte

// String returns the row as readable text, for the message of a failed call.
func (p packed) String() string {
	rows, err := record.ReadRows(p, 1)
	if err != nil {
		return err.Error()
	}
	return rows[0].String()
}

// callInOrder adds the operators that call f for each row and emit the results in order. Each row is serialized on its
// own first, so that it can be checkpointed without the batch that it points into. With keys, f finds the row's
// idempotency key in its context.
func callInOrder(
	rows Rows, name string, keys *requestKeys, f func(ctx context.Context, r Row) (Row, error), options ...stream.CallOption,
) Rows {
	waiting := stream.ProcessMany(rows, name+" rows", func(out stream.Emitter[packed], rows []Row) error {
		for i := range rows {
			row := rows[i : i+1]
			if keys != nil {
				row = []Row{keys.attach(rows[i])}
			}
			p, err := record.AppendRows(nil, row)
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
		row, key := detachKey(rows[0])
		if key != "" {
			ctx = context.WithValue(ctx, keyInContext{}, key)
		}
		return f(ctx, row)
	}, append(options, stream.InOrder())...)
}

// callWithRetries calls try until it succeeds or the retry policy is exhausted. timeout limits each try.
func callWithRetries(ctx context.Context, r plan.Retry, timeout time.Duration, try func(context.Context) error) error {
	loop := retry.Spread(r.Times, r.Within).Start(clock.Wall())
	for {
		one, cancel := context.WithTimeout(ctx, timeout)
		err := try(one)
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

// AddThrottle adds the operators that limit the rate of rows. A test job is not throttled.
func (b *Builder) AddThrottle(n *plan.Node, op plan.Throttle, rows Rows) Rows {
	if b.Test {
		return rows
	}
	interval, inFlight := pacing(op.Rows, op.Per)
	wait := newRateLimiter(interval)
	pass := func(ctx context.Context, r Row) (Row, error) { return r, wait(ctx) }
	rows = callInOrder(rows, n.Name, nil, pass, stream.Capacity(inFlight), stream.Timeout(max(time.Minute, 2*op.Per)))
	// The limit is for the whole job, so one subtask handles all rows.
	return b.KeepOrder(n, rows.Parallelism(1))
}

// pacing returns the interval between two rows at a rate, and how many rows may wait at the same time. At high rates
// the interval is shorter than the overhead of a timer or a call, so the rows of 10 ms wait together, up to 100.
func pacing(rows int, per time.Duration) (interval time.Duration, inFlight int) {
	interval = per / time.Duration(rows)
	return interval, 1 + int(min(99, 10*time.Millisecond/max(interval, 1)))
}

// newRateLimiter returns a function that blocks until the caller's time slot. Slots are one interval apart. Unused
// slots are not saved up, so there is no burst after an idle period. The function is safe for concurrent use.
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
