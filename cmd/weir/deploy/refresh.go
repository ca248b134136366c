package deploy

import (
	"context"
	"fmt"
	"io"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

// ScheduleViews submits the DAGs of scheduled views, and starts a run of each.
func ScheduleViews(ctx context.Context, c *client.Conn, all []sqljob.Refresh) error {
	for _, r := range all {
		if err := c.API.SubmitDAG(ctx, r.DAG); err != nil {
			return fmt.Errorf("view %s: %w", r.View, err)
		}
		if _, err := c.API.StartRun(ctx, r.DAG.Name, api.RunRequest{}); err != nil {
			return fmt.Errorf("view %s: %w", r.View, err)
		}
		c.Progress.Linef("%s is refreshed now and then %s, by the DAG %s", r.View, r.DAG.Schedule.When, r.DAG.Name)
	}
	return nil
}

// Reschedule submits the scheduled views of the file that a job was started with or upgraded to. They get the job's
// parameters.
func (s *Session) Reschedule(ctx context.Context, path, job string) error {
	if !jobfile.RunsSQL(path) {
		return nil
	}
	j, err := s.conn.API.Job(api.WithCredentials(ctx), job)
	if err != nil {
		return err
	}
	all, _, err := s.Compiler(io.Discard).With(j.Params).Refreshes(ctx, path, string(j.Pipeline))
	if err != nil {
		return err
	}
	return ScheduleViews(ctx, s.conn, all)
}
