package drive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

// settles is how long a new job must run for its start to have gone well: the first records are looked at when it does.
const settles = 500 * time.Millisecond

// AwaitRunning waits until a new job runs. One that fails before is cancelled, so that a mistake leaves nothing behind
// that restarts for ever; the checkpoints of earlier jobs that it would have resumed stay. One with a checkpoint of its
// own has run.
func (d Driver) AwaitRunning(ctx context.Context, id string) (api.JobInfo, error) {
	var latest atomic.Pointer[api.Job]
	latest.Store(new(api.Job))
	text := func(time.Duration) string {
		j := latest.Load()
		return fmt.Sprintf("%s is %s %s", id, j.Phase, cmp.Or(j.Progress, j.Reason))
	}
	err := d.showing(text, func() error { return d.awaitStart(ctx, id, &latest) })
	j := *latest.Load()
	if err == nil && isCurable(&j) {
		if err = d.AwaitViews(ctx, id); err == nil {
			j, err = d.client.Job(ctx, string(j.Pipeline))
		}
	}
	return j.JobInfo, err
}

// isCurable reports whether the leader takes the failing side out of a job.
func isCurable(j *api.Job) bool { return sqljob.BlameFor(&j.Plan.Graph, j.Reason).Curable() }

func (d Driver) awaitStart(ctx context.Context, id string, latest *atomic.Pointer[api.Job]) error {
	wall, ran := clock.Wall(), time.Duration(0)
	for pause := pollEvery / 2; ; pause = min(pause*3/2, settles/2) { // an apply may be waiting for hundreds of jobs
		j, err := d.client.Job(ctx, id)
		latest.Store(&j)
		if err != nil || isCurable(&j) {
			return err
		}
		phase := j.Phase
		if phase == fsm.Running && j.Restarts > 0 && j.Trouble != "" { // a region of it
			phase = fsm.Restarting
		}
		switch phase {
		case fsm.Running:
			ran = cmp.Or(ran, wall.Monotonic())
			if wall.Monotonic()-ran >= settles || len(j.Own()) > 0 {
				return nil
			}
			pause = min(pause, ran+settles-wall.Monotonic())
		case fsm.Finished, fsm.Stopping:
			return nil
		case fsm.Failed, fsm.Canceled:
			return fmt.Errorf("%s: %s", id, cmp.Or(j.Reason, "it was cancelled"))
		case fsm.Restarting:
			if len(j.Own()) > 0 {
				return nil
			}
			_, err := d.client.CancelJob(ctx, id)
			return errors.Join(fmt.Errorf("%s did not start and was cancelled: %s", id, j.Reason), err)
		}
		pause = max(pause, pollEvery/2)
		if err := clock.Sleep(ctx, wall, pause); err != nil {
			return err
		}
	}
}

// SayRebuilding tells which views a job is rebuilding, and returns their names. They are "" if there are none.
func (d Driver) SayRebuilding(j *api.JobInfo) string {
	views := strings.Join(sqljob.Rebuilding(&j.Plan.Graph), ", ")
	if views != "" {
		d.say("%s is updating %s, and readers see the old rows until the new ones are complete", j.Pipeline, views)
	}
	return views
}

// AwaitViews waits until the views that a job is rebuilding have replaced the old ones. The job manager does that
// whether or not anybody waits.
func (d Driver) AwaitViews(ctx context.Context, id string) error {
	j, err := d.client.Job(ctx, id)
	if err != nil {
		return err
	}
	views := cmp.Or(d.SayRebuilding(&j.JobInfo), strings.Join(sqljob.Unpublished(&j.JobInfo), ", "))
	if views == "" && j.Rebuild != nil { // an INSERT is replacing the rows of its table
		views = strings.Join(j.Rebuild.Tables, ", ")
	}
	if j.Abandoned == "" && (views == "" || j.Options.Checkpoint.Interval < 0) {
		return nil
	}
	return d.Await(ctx, j.ID, views, false)
}
