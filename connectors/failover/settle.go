package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream/spi"
)

// errSecond marks a fault of the last sink.
var errSecond = errors.New("no sink takes the rows")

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
			said, err = x.commit(ctx, n.Epoch, p.Via, p.Handles)
		}
		if err != nil && (x.essential || errors.Is(err, spi.ErrStop) || errors.Is(err, errSecond)) {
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
		left := n.passOn(i, more)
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

// passOn returns the parts of the epoch with more in place of part i, whose rows they have taken over.
func (n *note) passOn(i int, more []part) []part {
	from := n.parts[i]
	for k := range more {
		more[k].Via = append(slices.Clone(from.Via), from.Sink)
	}
	return slices.Concat(n.parts[:i], more, n.parts[i+1:])
}

// passesOn reports whether a whole batch that sink k rejected goes to the next sink or to the error policy. Otherwise
// the job stops and keeps the rows.
func (c *chooser) passesOn(k int, err error) bool {
	var answer interface{ BlamesContent() bool }
	content := errors.As(err, &answer) && answer.BlamesContent() // and not, say, the credentials
	if c.sinks[k+1].Kind == "" {                                 // drop only what the sink would drop on its own
		return content && c.spec(k).Stores(spec.DropRejectedOption)
	}
	return content || !c.sides[k].essential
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
		_, err := x.commit(ctx, n.Epoch, p.Via, handles)
		refused := new(spi.RowsError)
		is := errors.As(err, &refused)
		if err != nil && !is && (x.rejects == spec.RejectsInTransaction || !errors.Is(err, spi.ErrStop)) {
			if i > 0 && errors.Is(err, spi.ErrNotSent) { // but batches before this one were
				err = errors.New(err.Error())
			}
			return "", nil, err
		}
		if err != nil && !is && !c.passesOn(p.Sink, err) {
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
	if c.drop(p.Sink+1, len(never), whys[0]) {
		return result, nil, nil
	}
	all, err := c.rows(ctx, n)
	if err != nil {
		return "", nil, err
	}
	if x.essential && from != p.of(all).rows.Len() { // a last sink's part has no row numbers
		return "", nil, fmt.Errorf("%s rejects rows that it got before it had a dead-letter queue: %w: "+
			"make it accept them, or set errors: drop: %w", x.name, whys[0], spi.ErrStop)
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
