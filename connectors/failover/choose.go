package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A chooser is the spi.Committer of a chain. It records each epoch (notes.go), prepares its rows in the sinks that take
// them (route.go), makes them visible (settle.go), and retries the sinks that are down (health.go).
//
// Invariants:
//   - rows go to a sink only when nothing that it prepared before is open, and those before it refuse them;
//     but rows that are passed on late may find a part open (see side.open);
//   - the parts with the same Sink and Via are committed in the order of their epochs, and an epoch has at most one;
//   - rows that a sink has prepared go on to the next one only if its system cannot have any: it was never reached;
//   - what a sink has prepared is made visible only when the decision for it is in the lake, and of an epoch
//     there is one decision.
type chooser struct {
	*chain
	env   spi.Env
	box   *outbox.Box
	sides []*side
	queue []*note // by epoch
	clock clock.Clock

	// adopting tells that direct batches of further epochs may follow, which the first sink's writer would delete when it opens.
	adopting bool
	// maySweep is false while a batch without a note may still belong to the restored checkpoint.
	maySweep bool

	unsettled atomic.Bool // the last Commit left rows in the queue, or a sink that is down
}

// OpenCommitter implements spi.SinkDriver.
func (s *chain) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	return s.chooser(ctx, env)
}

func (s *chain) chooser(ctx context.Context, env spi.Env) (*chooser, error) {
	s = s.storedIn(env.Connector)
	c := &chooser{chain: s, env: env, clock: clock.Wall()}
	var err error
	if c.box, err = outbox.OpenBox(ctx, s.connectors.LakeStores(), env, folderSuffix); err != nil {
		return nil, err
	}
	for k := range s.sinks {
		x, err := s.side(k, env)
		if err != nil {
			return nil, err
		}
		c.sides = append(c.sides, x)
	}
	for _, x := range c.sides {
		if x.essential || x.rejects != spec.RejectsInTransaction { // a table that is not there is told at once
			continue
		}
		w, err := x.driver.OpenWriter(ctx, x.env, nil)
		if errors.Is(err, spi.ErrStop) {
			return nil, err
		}
		if err == nil {
			err = w.Close()
		}
		if err != nil {
			c.env.Log.Warn("a sink is not there yet", "sink", x.name, "error", err)
		}
	}
	c.queue, err = noted(ctx, c.box)
	for _, n := range c.queue {
		for _, p := range n.parts {
			if p.Sink >= len(c.sinks) || p.Kind != "" && p.Kind != c.sinks[p.Sink].Kind {
				return nil, fmt.Errorf("rows of checkpoint %d wait for %s, which was its %s sink: put it back there until it has them: %w", n.Epoch, cmp.Or(p.Kind, "one"), ordinal(p.Sink), spi.ErrStop)
			}
		}
	}
	return c, err
}

// Close leaves all sinks.
func (c *chooser) Close() (err error) {
	for _, x := range c.sides {
		err = errors.Join(err, x.close())
	}
	return err
}

// awaited returns the sink for which the oldest epoch waits.
func (c *chooser) awaited() *side {
	if parts := c.queue[0].parts; len(parts) > 0 {
		return c.sides[parts[0].Sink]
	}
	return c.sides[max(0, slices.IndexFunc(c.sides, func(x *side) bool { return x.why != nil }))]
}

// Commit notes the epoch, from when on its rows are safe, and gives what waits to the sinks as far as they take it.
func (c *chooser) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (result string, err error) {
	defer func() {
		c.unsettled.Store(len(c.queue) > 0 || slices.ContainsFunc(c.sides, func(x *side) bool { return x.why != nil }))
	}()
	if c.continues && !c.staged(handles) {
		return c.sides[0].commitHandles(ctx, epoch, nil, handles)
	}
	n, last, err := noteOf(epoch, handles)
	if err != nil {
		return "", err
	}
	known := len(n.Objects) == 0 || slices.ContainsFunc(c.queue, func(q *note) bool { return q.Epoch == epoch })
	c.adopting = isDirect(n)
	c.maySweep = len(handles) > 0 && !c.adopting
	if c.adopting && !known {
		if n, err = c.adopt(ctx, epoch, handles); err != nil {
			return "", err
		}
		if known = true; n != nil {
			c.queue = append(c.queue, n)
		}
	}
	for again := true; again; {
		if again = !known && c.full(); !again && !known {
			if is, err := c.note(ctx, n); err != nil {
				return "", err
			} else if is {
				c.queue = append(c.queue, n)
			}
		}
		if err := c.heal(ctx); err != nil {
			return "", err
		}
		if result, err = c.advance(ctx, last); err != nil {
			return "", err
		}
		if again && c.full() {
			x := c.awaited()
			return "", fmt.Errorf("%d MB of rows wait for %s, and no more may: %w", c.most>>20, x.name, x.why)
		}
	}
	if last && len(c.queue) > 0 {
		x := c.awaited()
		return "", fmt.Errorf("%s may have taken rows of %d checkpoints, which wait for it: %w", x.name, len(c.queue), x.why)
	}
	switch why := c.sides[0].why; {
	case why != nil && c.alone:
		result = fmt.Sprintf("rows of %d checkpoints wait for %s: %s", len(c.queue), c.sinks[0].Name, plain(why))
	case why != nil:
		result = c.instead()
	case len(c.queue) > 0:
		x := c.awaited()
		result = fmt.Sprintf("%s may have taken rows of %d checkpoints, which wait for it: %s", x.name, len(c.queue), plain(x.why))
	}
	return result, nil
}

// NeedsCheckpoint implements spi.Idler. Only a Commit retries queued rows and notices that a sink is back.
func (c *chooser) NeedsCheckpoint() bool {
	return c.unsettled.Load() || slices.ContainsFunc(c.sides, func(x *side) bool {
		return slices.ContainsFunc(x.maintained(), spi.Maintainer.NeedsCheckpoint)
	})
}

// Completed implements spi.Maintainer.
func (c *chooser) Completed(epoch dataflow.Epoch) {
	for _, x := range c.sides {
		for _, m := range x.maintained() {
			m.Completed(epoch)
		}
	}
}

// full tells whether no epoch may be noted until others are through.
func (c *chooser) full() bool {
	bytes := int64(0)
	for _, n := range c.queue {
		bytes += n.Bytes
	}
	return bytes >= c.most/2 && bytes > 0
}

// advance gives rows to the sinks, epoch by epoch.
func (c *chooser) advance(ctx context.Context, last bool) (result string, err error) {
	for _, n := range slices.Clone(c.queue) {
		if n.parts == nil {
			if wait, err := c.decide(ctx, n, last); wait || err != nil {
				return result, err
			}
		}
		for again := true; again; {
			said, err := c.settle(ctx, n)
			if err == nil {
				again, err = c.move(ctx, n, last)
			}
			if err != nil {
				return "", err
			}
			result = cmp.Or(said, result)
		}
	}
	return result, c.sweep(ctx)
}
