package failover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

const (
	firstRest   = time.Second // before the first sink is asked again
	longestRest = time.Minute
	// longestAlone is the same where nothing but waiting is left.
	longestAlone = 10 * time.Second
	// askTimeout is how long a sink that was down may take to show that it is back.
	askTimeout = 30 * time.Second
)

// A chooser is the spi.Committer of a chain.
//
// Invariants:
//   - rows go to a sink only when nothing that it prepared before is open, and those before it refuse them;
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
		if x.last || x.rejects != spec.RejectsInTransaction { // a table that is not there is told at once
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
		return c.sides[0].commitHandles(ctx, epoch, handles)
	}
	n, last, err := noteOf(epoch, handles)
	if err != nil {
		return "", err
	}
	known := len(n.Objects) == 0 || slices.ContainsFunc(c.queue, func(q *note) bool { return q.Epoch == epoch })
	if c.adopting = isDirect(n); c.adopting && !known {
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
		m := x.maintainer.Load()
		return m != nil && (*m).NeedsCheckpoint()
	})
}

// Completed implements spi.Maintainer.
func (c *chooser) Completed(epoch dataflow.Epoch) {
	for _, x := range c.sides {
		if m := x.maintainer.Load(); m != nil {
			(*m).Completed(epoch)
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

// note writes down that an epoch is complete; false if it went through before.
func (c *chooser) note(ctx context.Context, n *note) (bool, error) {
	has, err := c.box.Has(ctx, n.Objects[len(n.Objects)-1]) // it goes last
	if !has {
		return false, err
	}
	text, err := json.Marshal(n)
	if err == nil {
		err = c.box.Put(ctx, n.path(c.box.Folder, noteEnd), text)
	}
	return err == nil, err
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
	return result, nil
}

// down notes that a sink refuses rows.
func (c *chooser) down(x *side, err error) {
	if x.why == nil {
		x.tries = 0
		c.env.Log.Warn("a sink refuses rows", "sink", x.name, "error", err)
	}
	x.why = err
	x.tries++
	rest := retry.Policy{First: firstRest, Max: longestRest}.Pause(x.tries)
	if c.alone {
		rest = min(rest, longestAlone)
	} else if x.tries <= c.patience.Times {
		rest = c.patience.Pause(x.tries)
	}
	x.next = c.clock.Monotonic() + rest
}

// heal asks the sinks that refuse rows again when it is time: for what they may have taken, and whether they take more.
func (c *chooser) heal(ctx context.Context) error {
	for _, x := range c.sides {
		if x.why == nil || c.clock.Monotonic() < x.next {
			continue
		}
		if err := c.ask(ctx, x); err != nil {
			return err
		}
	}
	return nil
}

func (c *chooser) ask(ctx context.Context, x *side) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	tries := x.tries
	x.why = nil
	for _, n := range slices.Clone(c.queue) {
		if n.parts != nil && x.why == nil {
			if _, err := c.settle(ctx, n); err != nil {
				return err
			}
		}
	}
	if x.why == nil && !c.adopting {
		if err := x.open(ctx); err != nil {
			c.down(x, err)
		}
	}
	if x.why == nil {
		c.env.Log.Info("a sink takes rows again", "sink", x.name)
	} else if tries >= x.tries { // it never was well
		x.tries = tries
		c.down(x, x.why)
	}
	return nil
}

// batches reads the rows of an epoch, an object at a time.
func (c *chooser) batches(ctx context.Context, n *note) iter.Seq2[*rowBatch, error] {
	return func(yield func(*rowBatch, error) bool) {
		for _, object := range n.Objects {
			rows := new(rowBatch)
			text, err := c.box.Get(ctx, object)
			if err == nil {
				err = rows.add(text)
			}
			if err != nil {
				err = fmt.Errorf("%s: %w", object, err)
			}
			if !yield(rows, err) || err != nil {
				return
			}
		}
	}
}

// rows reads all rows of an epoch.
func (c *chooser) rows(ctx context.Context, n *note) (*rowBatch, error) {
	all := new(rowBatch)
	for b, err := range c.batches(ctx, n) {
		if err != nil {
			return nil, err
		}
		all.rows, all.head.Times = append(all.rows, b.rows...), append(all.head.Times, b.head.Times...)
	}
	return all, nil
}

// give prepares rows of an epoch in the sinks from k on: each gets what those before it do not take. wait tells that one
// of them is still to be tried.
func (c *chooser) give(ctx context.Context, n *note, k int, left share, last bool) (parts []part, wait bool, err error) {
	for ; !c.sides[k].last; k++ {
		x := c.sides[k]
		if x.why == nil {
			p, others, err := c.offer(ctx, n, k, left)
			if x.rejects == spec.RejectsInTransaction && errors.Is(err, spi.ErrStop) {
				return nil, false, err
			}
			if err == nil {
				parts = append(parts, p)
				if left = others; left.rows == nil {
					return parts, false, nil
				}
				continue
			}
			c.down(x, err)
		}
		if c.alone || x.tries <= c.patience.Times && !last && len(parts) == 0 {
			return nil, true, nil
		}
		left.whys = []error{x.why}
		if left.rows == nil {
			if left.rows, err = c.rows(ctx, n); err != nil {
				return nil, false, err
			}
		}
	}
	if c.drop(left.rows.Len(), left.whys[0]) {
		return parts, false, nil
	}
	if c.sinks[k].Kind == "" {
		return nil, false, c.unwritable(left)
	}
	rows := left.rows
	if c.turned != nil {
		rows = &rowBatch{rows: c.turned(rows.rows, left.whys), head: rows.head}
	}
	p, _, err := c.sides[k].take(ctx, n.Epoch, rows.alone())
	for err != nil && k+1 < len(c.sides) {
		c.env.Log.Warn("a sink refuses dead letters, which go to its failover", "sink", c.sides[k].name, "error", err)
		k++
		p, _, err = c.sides[k].take(ctx, n.Epoch, rows.alone())
	}
	if err != nil {
		refuse := " refuses"
		if k > 1 {
			refuse = " refuse"
		}
		return nil, false, fmt.Errorf("%s%s rows (%w), and so does %s: %w", strings.Join(c.names(k), " and "), refuse, left.whys[0], c.sinks[k].Name, err)
	}
	c.env.Count("standby_rows_total", int64(rows.Len()))
	return append(parts, part{Sink: k, Kind: c.sinks[k].Kind, Handles: p.Handles}), false, nil
}

// offer prepares the rows that a sink can write, and returns the others with a reason each.
func (c *chooser) offer(ctx context.Context, n *note, k int, all share) (own part, others share, err error) {
	x := c.sides[k]
	batches := c.batches(ctx, n)
	if all.rows != nil {
		batches = all.rows.alone()
	}
	p, refused, err := x.take(ctx, n.Epoch, batches)
	own = part{Sink: k, Kind: c.sinks[k].Kind, Only: all.at, fresh: true}
	if err == nil && refused { // some it can never write
		if all.rows == nil {
			all.rows, err = c.rows(ctx, n)
		}
		var at []int
		var whys []error
		if err == nil {
			at, whys, err = x.never(ctx, all.rows)
		}
		if err == nil {
			p, _, err = x.take(ctx, n.Epoch, all.rows.but(at).alone())
		}
		if len(at) > 0 {
			others = all.some(at)
			others.whys = whys
		}
		if all.at == nil {
			own.Without = at
		} else {
			own.Only = all.but(at).at
		}
	}
	own.Handles = p.Handles
	if k > 0 && err == nil {
		c.env.Count("standby_rows_total", int64(all.rows.Len()-len(others.at)))
	}
	return own, others, err
}

// post sends the batches of an epoch to a server, and gives those that it refuses for good to the sinks behind it.
// It reads the epoch's rows only to pass them on: after a crash in through, the epoch comes again without them.
func (c *chooser) post(ctx context.Context, n *note, p part) (result string, more []part, err error) {
	x := c.sides[p.Sink]
	var never []int
	var whys []error
	from, some := 0, slices.Collect(slices.Chunk(p.Handles, 1))
	if x.rejects == spec.RejectsInTransaction {
		some = [][][]byte{p.Handles}
	}
	for i, handles := range some {
		_, err := x.commit(ctx, n.Epoch, handles)
		refused := new(spi.RowsError)
		is := errors.As(err, &refused)
		if err != nil && !is && (x.rejects == spec.RejectsInTransaction || !errors.Is(err, spi.ErrStop)) {
			if i > 0 && errors.Is(err, spi.ErrNotSent) { // but batches before this one were
				err = errors.New(err.Error())
			}
			return "", nil, err
		}
		count := 0
		for _, h := range handles {
			batch, err := outbox.ParseHandle(h)
			if err != nil {
				return "", nil, err
			}
			count += batch.Rows
		}
		if err != nil && !is { // all of them
			refused.Err = err
			for i := range count {
				refused.Rows = append(refused.Rows, i)
			}
		}
		for k, i := range refused.Rows {
			why := refused.Err
			if refused.Each != nil {
				why = refused.Each[k]
			}
			never, whys = append(never, from+i), append(whys, why)
		}
		from += count
	}
	if result = fmt.Sprintf("%d rows", from-len(never)); len(never) == 0 {
		return result, nil, nil
	}
	if c.drop(len(never), whys[0]) {
		return result, nil, nil
	}
	all, err := c.rows(ctx, n)
	if err != nil {
		return "", nil, err
	}
	left := p.of(all).some(never)
	left.whys = whys
	if c.sinks[p.Sink+1].Kind == "" {
		return "", nil, c.unwritable(left)
	}
	if more, _, err = c.give(ctx, n, p.Sink+1, left, true); err != nil {
		return "", nil, fmt.Errorf("%w: %w", err, errSecond)
	}
	return result, more, nil
}

// errSecond marks a fault of the last sink.
var errSecond = errors.New("no sink takes the rows")

// keep writes down what is still to be made visible of an epoch.
func (c *chooser) keep(ctx context.Context, n *note, parts []part) error {
	text, err := json.Marshal(parts)
	if err == nil {
		err = c.box.Put(ctx, n.path(c.box.Folder, decidedEnd), text)
	}
	if err == nil {
		n.parts = parts
	}
	return err
}

// decide finds the sinks that take the rows of an epoch, and writes it down. wait tells that one is still to be tried.
func (c *chooser) decide(ctx context.Context, n *note, last bool) (wait bool, err error) {
	parts, wait, err := c.give(ctx, n, 0, share{}, last)
	if wait || err != nil {
		return wait, err
	}
	text, err := json.Marshal(append([]part{}, parts...))
	if err == nil {
		err = c.box.PutIfAbsent(ctx, n.path(c.box.Folder, decidedEnd), text)
	}
	if err == nil {
		_, err = c.box.Stat(ctx, n.path(c.box.Folder, noteEnd)) // gone if another process was faster, all the way
	}
	if err != nil {
		return false, errors.Join(err, c.Close(), spi.ErrStop)
	}
	n.parts = append([]part{}, parts...)
	return false, nil
}

// settle makes the rows of an epoch visible. What a sink does not answer for stays its own.
func (c *chooser) settle(ctx context.Context, n *note) (result string, err error) {
	best := len(c.sides) // that has said something
	for i := len(n.parts) - 1; i >= 0; i-- {
		p := n.parts[i]
		x := c.sides[p.Sink]
		if x.why != nil {
			continue
		}
		if err := c.rememberTable(ctx, x); err != nil {
			return "", err
		}
		var said string
		var more []part // of rows that the sink's server refused
		if !x.last && x.rejects != spec.RejectsNothing {
			said, more, err = c.post(ctx, n, p)
		} else {
			said, err = x.commit(ctx, n.Epoch, p.Handles)
		}
		if err != nil && (x.last || errors.Is(err, spi.ErrStop) || errors.Is(err, errSecond)) {
			return "", err
		}
		if err != nil {
			n.parts[i].fresh = p.fresh && errors.Is(err, spi.ErrNotSent)
			c.down(x, err)
			continue
		}
		if p.Sink < best && said != "" {
			best, result = p.Sink, said
		}
		left := slices.Concat(n.parts[:i], more, n.parts[i+1:])
		if len(left) == 0 {
			return result, c.through(ctx, n)
		}
		if err := c.keep(ctx, n, left); err != nil {
			return "", err
		}
		i += len(more)
	}
	if len(n.parts) == 0 {
		return result, c.through(ctx, n)
	}
	return result, nil
}

// through forgets an epoch whose rows are all visible.
func (c *chooser) through(ctx context.Context, n *note) error {
	marks := []string{n.path(c.box.Folder, noteEnd), n.path(c.box.Folder, decidedEnd)}
	if err := c.box.Remove(ctx, slices.Concat(n.Direct, n.Objects, marks)...); err != nil {
		return err
	}
	c.queue = slices.DeleteFunc(c.queue, func(q *note) bool { return q == n })
	return nil
}

// move gives the rows of a part whose sink cannot have any, for it was never reached, to those behind it.
func (c *chooser) move(ctx context.Context, n *note, last bool) (bool, error) {
	for i, p := range n.parts {
		x := c.sides[p.Sink]
		if !p.fresh || x.why == nil || x.last || c.alone || x.tries <= c.patience.Times && !last {
			continue
		}
		all, err := c.rows(ctx, n)
		if err != nil {
			return false, err
		}
		left := p.of(all)
		left.whys = []error{x.why}
		more, wait, err := c.give(ctx, n, p.Sink+1, left, last)
		if wait || err != nil {
			return false, err
		}
		return true, c.keep(ctx, n, slices.Concat(n.parts[:i], more, n.parts[i+1:]))
	}
	return false, nil
}

// Bypassed implements spi.Failover.
func (c *chooser) Bypassed() (n int) {
	for !c.alone && c.sides[n].why != nil {
		n++
	}
	return n
}

// instead says which sink has the rows, and why.
func (c *chooser) instead() string {
	var names, whys []string
	to := c.Bypassed()
	for k := range to {
		names, whys = append(names, c.sinks[k].Name), append(whys, plain(c.sides[k].why))
	}
	if to == 1 {
		return fmt.Sprintf("instead of %s rows go to %s, for it refuses them: %s", names[0], c.sinks[to].Name, whys[0])
	}
	return fmt.Sprintf("instead of %s rows go to %s, for they refuse them: %s", strings.Join(names, " and "), c.sinks[to].Name, strings.Join(whys, "; "))
}
