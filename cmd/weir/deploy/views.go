package deploy

import (
	"cmp"
	"context"
	"strings"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/optimize"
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
	views := cmp.Or(SayRebuilding(c, &j), unpublished(&j))
	if j.Abandoned == "" && (views == "" || j.Options.Checkpoint.Interval < 0) {
		return nil
	}
	return RebuildDriver(c, nil).Await(ctx, j.ID, views, false)
}

// unpublished returns the views that may have yet to replace older rows although they are not staged, as in a job that
// has started from scratch.
func unpublished(j *jobmanager.Info) string {
	var views []string
	for _, op := range j.Plan.Graph.Operators {
		result, committed := j.Sinks[op.Name]
		replaces := optimize.GenerationOf(string(op.Name)) > 0 || j.Resumed == nil && j.After > 0
		if op.Connector != nil && op.Connector.Kind == view.Kind && replaces && (!committed || progress.IsStaged(result)) {
			views = append(views, view.WithoutQuery(op.Connector.Options[view.TableOption]))
		}
	}
	return strings.Join(views, ", ")
}
