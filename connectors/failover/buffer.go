package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A buffer is the driver of a sink that gets its rows from the disk: their checkpoint is complete as soon as they
// are there, so that their sources need not keep them. Otherwise it is a chain without a second sink.
type buffer struct{ *chain }

// OpenWriter implements spi.SinkDriver.
func (s *buffer) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	w, err := s.writer(ctx, env, bufferedBytes, bufferedAway)
	if err != nil {
		return nil, err
	}
	w.quiet = true
	return w, nil
}

// A forwarder is the spi.Committer of a buffer. Commit notes what the disk has of a checkpoint; a goroutine gives it
// to the sink.
type forwarder struct {
	chooser *chooser // the goroutine's own, but for note
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	wake    chan struct{}

	mu     sync.Mutex // guards the rest
	coming []*note
	newest dataflow.Epoch // that is noted
	left   int            // epochs that are not through
	bytes  int64          // of their rows
	said   string         // how it goes
	cause  error          // why rows wait
	failed error
}

// OpenCommitter implements spi.SinkDriver.
func (s *buffer) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	c, err := s.chooser(ctx, env)
	if err != nil {
		return nil, err
	}
	c.sides[0].within, c.maySweep = bufferedTake, true
	for name, value := range c.spec(0).WhenBuffered {
		options := c.sides[0].env.Connector.Options
		options[name] = cmp.Or(options[name], value)
	}
	f := &forwarder{chooser: c, wake: make(chan struct{}, 1), left: len(c.queue)}
	for _, n := range c.queue {
		f.newest, f.bytes = max(f.newest, n.Epoch), f.bytes+n.Bytes
	}
	f.ctx, f.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return f, nil
}

// Objects are small, as the machines are.
const (
	bufferedBytes = 512 << 10 // of one, about
	bufferedAway  = 2         // under way to the disk
)

// bufferedTake is how long a sink may need for the rows of a checkpoint: nothing waits for it but the next ones.
const bufferedTake = 15 * time.Minute

// Check tells a Delta sink which table it has written. Only then may rows be forwarded.
func (f *forwarder) Check(ctx context.Context, restored dataflow.Epoch) error {
	if err := f.chooser.Check(ctx, restored); err != nil {
		return err
	}
	f.wg.Go(f.run)
	return nil
}

// Commit implements spi.Committer. It takes nothing while too much waits, and behind the last row waits until the sink
// has all.
func (f *forwarder) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	c := f.chooser
	n, last, err := noteOf(epoch, handles)
	if err != nil {
		return "", err
	}
	f.mu.Lock()
	is, full := len(n.Objects) > 0 && epoch > f.newest, f.bytes >= c.most/2 && f.bytes > 0
	f.mu.Unlock()
	if is && !full {
		is, err = c.note(ctx, n)
	}
	if err != nil {
		return "", err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if is && !full {
		f.coming, f.newest, f.left, f.bytes = append(f.coming, n), epoch, f.left+1, f.bytes+n.Bytes
		select {
		case f.wake <- struct{}{}:
		default:
		}
	}
	if last && f.left > 0 && errors.Is(f.cause, spec.ErrNeedsChange) {
		return "", fmt.Errorf("%w: %w", f.cause, spi.ErrStop)
	}
	if f.failed == nil && (is && full || last && f.left > 0) {
		return "", fmt.Errorf("%s: %d MB of %d checkpoints", cmp.Or(f.said, "rows wait on the disk for "+c.sinks[0].Name), f.bytes>>20, f.left)
	}
	if last && f.failed == nil { // nothing is left, so the goroutine does not use the chooser
		return f.said, c.sweep(ctx)
	}
	return f.said, f.failed
}

// run gives rows to the sink until the forwarder closes or nothing helps any more.
func (f *forwarder) run() {
	c := f.chooser
	for f.ctx.Err() == nil {
		f.mu.Lock()
		c.queue, f.coming = append(c.queue, f.coming...), nil
		f.mu.Unlock()
		said, err := "", error(nil)
		if len(c.queue) > 0 {
			said, err = f.forward()
		}
		if err == nil {
			err = c.sides[0].why
		}
		f.mu.Lock()
		f.left, f.bytes = 0, 0
		for _, n := range slices.Concat(c.queue, f.coming) {
			f.left, f.bytes = f.left+1, f.bytes+n.Bytes
		}
		f.cause = err
		more := len(f.coming) > 0
		switch {
		case errors.Is(err, spi.ErrStop):
			f.failed = err
		case err != nil:
			f.said = fmt.Sprintf("rows wait on the disk for %s: %s", c.sinks[0].Name, plain(err))
		default:
			f.said = said
		}
		f.mu.Unlock()
		switch {
		case errors.Is(err, spi.ErrStop): // the job hears of it with its next checkpoint, and there may be none for long
			c.env.Log.Error("rows wait on the disk for a sink that refuses them for good", "sink", c.sinks[0].Name, "error", plain(err))
			return
		case err != nil:
			rest := firstRest
			if x := c.sides[0]; x.why != nil {
				rest = max(0, x.next-c.clock.Monotonic())
			} else if f.ctx.Err() == nil {
				c.env.Log.Warn("rows that wait on the disk were not forwarded", "sink", c.sinks[0].Name, "error", err)
			}
			_ = clock.Sleep(f.ctx, c.clock, rest) // the loop looks at the context
		case !more:
			select {
			case <-f.wake:
			case <-f.ctx.Done():
			}
		}
	}
}

// forward gives the sink what waits, as far as it takes it.
func (f *forwarder) forward() (string, error) {
	if err := f.chooser.heal(f.ctx); err != nil {
		return "", err
	}
	return f.chooser.advance(f.ctx, false)
}

// Close ends what is under way; the next one goes on with it.
func (f *forwarder) Close() error {
	f.cancel()
	f.wg.Wait()
	return f.chooser.Close()
}

// drop reports whether the rejected rows that would go to sink k are dropped, and counts them if so.
func (c *chooser) drop(k, rows int, why error) bool {
	if c.dropped == nil || c.sinks[k].Kind != "" {
		return false
	}
	c.env.Count("bad_records_total", int64(rows))
	c.dropped(rows, why)
	return true
}

// unwritable returns the error that stops a job whose rejected rows have nowhere to go.
func (c *chooser) unwritable(left share) error {
	return fmt.Errorf("%s can never take the row %s: %w: errors: drop, or a sink behind errors, lets the flow go on: %w", c.sinks[0].Name, left.rows.rows[0], left.whys[0], spi.ErrStop)
}
