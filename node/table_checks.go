package node

import (
	"errors"

	"golang.org/x/sync/errgroup"
)

// tableChecks are checks of a job's inputs or outputs, each of which may take several round trips.
type tableChecks []func() error

func (c *tableChecks) add(check func() error) { *c = append(*c, check) }

// run runs the checks concurrently, and returns their errors in order.
func (c tableChecks) run() error {
	const atOnce = 16
	errs := make([]error, len(c))
	var g errgroup.Group
	g.SetLimit(atOnce)
	for i, check := range c {
		g.Go(func() error { errs[i] = check(); return nil })
	}
	_ = g.Wait() // errs has the errors
	return errors.Join(errs...)
}
