package failover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream/spi"
)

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

// give prepares rows of an epoch in the sinks from k on: each gets what those before it do not take. wait tells that one
// of them is still to be tried.
func (c *chooser) give(ctx context.Context, n *note, k int, left share, last bool) (parts []part, wait bool, err error) {
	for ; !c.sides[k].last; k++ {
		x := c.sides[k]
		if x.why == nil {
			p, others, err := c.offer(ctx, n, k, left)
			if err != nil && x.essential {
				return nil, false, c.allRefuse(k, left, err)
			}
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
	if c.drop(k, left.rows.Len(), left.whys[0]) {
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
		return nil, false, c.allRefuse(k, left, err)
	}
	c.env.Count("standby_rows_total", int64(rows.Len()))
	return append(parts, part{Sink: k, Kind: c.sinks[k].Kind, Handles: p.Handles}), false, nil
}

// allRefuse returns the error of a commit in which sink k fails on the rows that those before it left.
func (c *chooser) allRefuse(k int, left share, err error) error {
	refuse := " refuses"
	if k > 1 {
		refuse = " refuse"
	}
	return fmt.Errorf("%s%s rows (%w), and so does %s: %w",
		strings.Join(c.names(k), " and "), refuse, left.whys[0], c.sinks[k].Name, err)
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
		return true, c.keep(ctx, n, n.passOn(i, more))
	}
	return false, nil
}
