package failover

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/retry"
)

const (
	firstRest   = time.Second // before the first sink is asked again
	longestRest = time.Minute
	// longestAlone is the same where nothing but waiting is left.
	longestAlone = 10 * time.Second
	// askTimeout is how long a sink that was down may take to show that it is back.
	askTimeout = 30 * time.Second
)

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
