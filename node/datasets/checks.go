package datasets

import (
	"errors"

	"golang.org/x/sync/errgroup"
)

// Checks is a batch of independent checks of a job's inputs or outputs. Each may take several network round trips, so
// they run concurrently. A failed check does not stop the others, and the user sees all errors at once.
type Checks []func() error

// Add adds a check without running it.
func (c *Checks) Add(check func() error) { *c = append(*c, check) }

// Run runs the checks concurrently, and returns their errors in order.
func (c Checks) Run() error {
	const maxConcurrent = 16
	errs := make([]error, len(c))
	var g errgroup.Group
	g.SetLimit(maxConcurrent)
	for i, check := range c {
		g.Go(func() error { errs[i] = check(); return nil })
	}
	_ = g.Wait() // errs has the errors
	return errors.Join(errs...)
}
