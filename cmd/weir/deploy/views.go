package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

// sayRebuilding tells which views a job is rebuilding, and returns their names. They are "" if there are none.
func (c *client) sayRebuilding(j *jobmanager.Info) string {
	views := strings.Join(sqljob.Rebuilding(&j.Plan.Graph), ", ")
	if views != "" {
		c.said.Linef("%s is rebuilding %s beside the running version, and replaces each view when all have caught up", j.ID, views)
	}
	return views
}

// awaitViews waits until the views that a job is rebuilding have replaced the old ones. The job manager does that
// whether or not anybody waits.
func (c *client) awaitViews(ctx context.Context, id string) error {
	j, err := c.job(ctx, id)
	if err != nil {
		return err
	}
	views := c.sayRebuilding(&j)
	if views == "" || j.Options.Checkpoint.Interval < 0 {
		return nil
	}
	return c.during("rebuilding "+views, func() error {
		if err := c.awaitJob(ctx, &j, func() bool { return sqljob.Rebuilding(&j.Plan.Graph) == nil }); err != nil {
			return err
		}
		last := newestEpoch(&j)              // the next one replaces the views
		_, _ = c.api.TakeCheckpoint(ctx, id) // if it fails, the job takes another
		return c.awaitJob(ctx, &j, func() bool {
			return slices.ContainsFunc(j.Epochs, func(e fsm.EpochRecord) bool { return e.Epoch > last && e.Finished })
		})
	})
}

// hopelessRestarts is after how many restarts without a checkpoint a command no longer waits for a rebuild.
const hopelessRestarts = 5

func newestEpoch(j *jobmanager.Info) (last dataflow.Epoch) {
	for _, e := range j.Epochs {
		last = max(last, e.Epoch)
	}
	return last
}

// awaitJob reads a job that rebuilds views again and again, until done reports true.
func (c *client) awaitJob(ctx context.Context, j *jobmanager.Info, done func() bool) (err error) {
	epoch, restarts := newestEpoch(j), j.Restarts
	for id, said := string(j.ID), j.Reason; !done(); said = j.Reason {
		if newest := newestEpoch(j); newest != epoch || j.Restarts < restarts {
			epoch, restarts = newest, j.Restarts
		}
		if j.Restarts-restarts >= hopelessRestarts {
			return fmt.Errorf("%s keeps failing, so neither its new views nor its old ones are updated: correct its file or go back to the previous one, and deploy that: %s", id, j.Reason)
		}
		if j.Phase.Terminal() {
			return fmt.Errorf("%s is %s before it has replaced its views, and weir run continues from its last checkpoint: %s", id, j.Phase, j.Reason)
		}
		if err := clock.Sleep(ctx, clock.Wall(), 100*time.Millisecond); err != nil {
			return err
		}
		if *j, err = c.job(ctx, id); err != nil {
			return fmt.Errorf("%w; the rebuild continues without this command", err)
		}
		if j.Reason != said && j.Reason != "" {
			c.said.Linef("%s failed and is restarting (an upgrade to the previous file ends the rebuild): %s", id, firstLine(j.Reason))
		}
	}
	return nil
}
