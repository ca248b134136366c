package node

import (
	"context"

	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
)

// This file changes the tasks of an existing DAG run, like "clear" and "mark" in Airflow. Package schedule/book applies
// the change.

// ClearRun makes tasks of a DAG's run start again, and returns their names. Tasks whose committed writes are out of
// date get new idempotency keys. With dry, it changes nothing.
func (s *Scheduler) ClearRun(ctx context.Context, dag string, request book.Clear, dry bool) ([]string, error) {
	if err := s.versions.RequireLevel(ctx, fsm.VersionOf(request), "clear tasks in this way"); err != nil {
		return nil, err
	}
	request.Renew = true
	return s.changeTasks(request.Run, book.Command{Clear: &request}, dry)
}

// MarkTasks sets the state of tasks of a run, and returns the names of all tasks that this changes. With dry, it
// changes nothing.
func (s *Scheduler) MarkTasks(ctx context.Context, request book.Mark, dry bool) ([]string, error) {
	return s.changeTasks(request.Run, book.Command{Mark: &request}, dry)
}

// changeTasks executes a command, or previews it if dry is set, and returns the names of the affected tasks. The list
// is never nil.
func (s *Scheduler) changeTasks(run string, command book.Command, dry bool) (_ []string, err error) {
	var answer any
	if dry {
		answer, err = s.book.Preview(run, command)
	} else {
		answer, err = s.runner.Load().Do(command)
	}
	tasks, _ := answer.([]string)
	return append([]string{}, tasks...), err
}
