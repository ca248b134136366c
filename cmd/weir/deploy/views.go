package deploy

import (
	"cmp"
	"context"
	"strings"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
)

// SayRebuilding tells which views a job is rebuilding, and returns their names. They are "" if there are none.
func SayRebuilding(c *client.Conn, j *jobmanager.Info) string {
	views := strings.Join(sqljob.Rebuilding(&j.Plan.Graph), ", ")
	if views != "" {
		c.Progress.Linef("%s is updating %s, and readers see the old rows until the new ones are complete",
			j.Pipeline, views)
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
	views := cmp.Or(SayRebuilding(c, &j), strings.Join(sqljob.Unpublished(&j), ", "))
	if j.Abandoned == "" && (views == "" || j.Options.Checkpoint.Interval < 0) {
		return nil
	}
	return RebuildDriver(c, nil).Await(ctx, j.ID, views, false)
}
