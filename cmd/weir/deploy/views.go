package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/rebuild/drive"
	"github.com/weirstream/weir/project/sqljob"
)

// SayRebuilding tells which views a job is rebuilding, and returns their names. They are "" if there are none.
func SayRebuilding(c *client.Conn, j *jobmanager.Info) string {
	views := strings.Join(sqljob.Rebuilding(&j.Plan.Graph), ", ")
	if views != "" {
		c.Progress.Linef("%s is rebuilding %s beside the running version, and replaces each view when all have caught up", j.ID, views)
	}
	return views
}

// AwaitViews waits until the views that a job is rebuilding have replaced the old ones. The job manager does that
// whether or not anybody waits.
func AwaitViews(ctx context.Context, c *client.Conn, id string) error {
	j, err := c.Job(ctx, id)
	if err != nil {
		return err
	}
	views := SayRebuilding(c, &j)
	if views == "" || j.Options.Checkpoint.Interval < 0 {
		return nil
	}
	return c.During("rebuilding "+views, func() error {
		asked := clock.Wall().Monotonic()
		caughtUp := func() bool { // only a checkpoint shows that, and a freshness goal may put it off for an hour
			const every = checkpoint.DefaultInterval
			if j.Options.Checkpoint.Interval > every && clock.Wall().Monotonic()-asked > every {
				_, _ = c.API.TakeCheckpoint(ctx, id) // if it fails, it is asked for again
				asked = clock.Wall().Monotonic()
			}
			return sqljob.Rebuilding(&j.Plan.Graph) == nil
		}
		if err := awaitJob(ctx, c, &j, caughtUp); err != nil {
			return err
		}
		last := newestEpoch(&j) // the next one replaces the views
		requested := false
		return awaitJob(ctx, c, &j, func() bool {
			if !requested || j.Idle() && newestEpoch(&j) == last { // an idle job takes none by itself
				_, _ = c.API.TakeCheckpoint(ctx, id) // if it fails, another follows
				requested = true
			}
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
func awaitJob(ctx context.Context, c *client.Conn, j *jobmanager.Info, done func() bool) (err error) {
	epoch, restarts := newestEpoch(j), j.Restarts
	var inputs drive.InputWatch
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
		if err := inputs.Check(j); err != nil {
			return err
		}
		if err := clock.Sleep(ctx, clock.Wall(), 100*time.Millisecond); err != nil {
			return err
		}
		if *j, err = c.Job(ctx, id); err != nil {
			return fmt.Errorf("%w; the rebuild continues without this command", err)
		}
		if j.Reason != said && j.Reason != "" {
			c.Progress.Linef("%s failed and is restarting (an upgrade to the previous file ends the rebuild): %s", id, cli.FirstLine(j.Reason))
		}
	}
	return nil
}
