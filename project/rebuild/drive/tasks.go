package drive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/rebuild"
	"github.com/weirstream/weir/schedule/book"
)

// A rerun is how a DAG rebuilds some tables: their tasks are cleared in past runs.
type rerun struct {
	tasks  []string  // that write the tables
	behind []string  // the other tasks that clearing these runs again
	runs   []api.Run // oldest interval first
}

// rebuildTasks is Rebuild for a DAG. Its tasks replace what they write, so running them twice does no harm.
func (d Driver) rebuildTasks(ctx context.Context, r api.Rebuild, dry bool) error {
	again, err := d.planRerun(ctx, r)
	if err != nil || dry {
		return err
	}
	for _, run := range again.runs {
		err := d.during(fmt.Sprintf("rebuilding %s in the run %s of %s", strings.Join(r.Tables, ", "), run.ID, r.Name), func() error {
			return d.client.AcrossLeaders(ctx, func() error { return d.rerunTasks(ctx, run, again.tasks) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// planRerun finds the tasks and the runs that rebuild some tables, or says why there are none.
func (d Driver) planRerun(ctx context.Context, r api.Rebuild) (again rerun, err error) {
	var outputs []api.Output
	var dag api.DAG
	err = d.client.AcrossLeaders(ctx, func() (err error) {
		if outputs, err = d.outputsOfDAG(ctx, r.Name); err == nil {
			dag, err = d.client.DAG(api.WithCredentials(ctx), r.Name, api.DAGParams{})
		}
		return err
	})
	if err != nil {
		return again, err
	}
	everyRun := false
	for _, o := range outputs {
		if slices.Contains(r.Tables, o.Dataset.String()) {
			again.tasks, everyRun = append(again.tasks, o.Task), everyRun || o.Mode == api.WritePartitions
		}
	}
	if again.tasks = slices.Compact(slices.Sorted(slices.Values(again.tasks))); again.tasks == nil {
		return again, fmt.Errorf("no task of the DAG %s writes %s", r.Name, strings.Join(r.Tables, " or "))
	}
	again.behind = tasksBehind(dag.Tasks, again.tasks)
	var errs []error
	for _, o := range outputs {
		if slices.Contains(again.tasks, o.Task) || slices.Contains(again.behind, o.Task) {
			errs = append(errs, rebuild.CheckTask(r.Name, &o))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return again, fmt.Errorf("rebuilding %s runs its tasks and those after them again, but %w", strings.Join(r.Tables, ", "), err)
	}
	err = d.client.AcrossLeaders(ctx, func() (err error) {
		again.runs, err = d.runsOf(ctx, r.Name, again.tasks, everyRun)
		return err
	})
	return again, err
}

// outputsOfDAG returns what a DAG writes, as the record of its project has it.
func (d Driver) outputsOfDAG(ctx context.Context, dag string) ([]api.Output, error) {
	all, err := d.client.Projects(api.WithCredentials(ctx))
	for _, p := range all.Projects {
		for _, r := range p.Resources {
			if r.Kind == api.DAGResource && r.Name == dag {
				return r.Outputs, nil
			}
		}
	}
	return nil, cmp.Or(err, fmt.Errorf("no project owns the DAG %s", dag))
}

// tasksBehind returns the other tasks that come after some, directly or not.
func tasksBehind(all []api.Task, first []string) []string {
	reached := slices.Clone(first)
	for i := 0; i < len(reached); i++ {
		for _, t := range all {
			if slices.Contains(t.After, reached[i]) && !slices.Contains(reached, t.Name) {
				reached = append(reached, t.Name)
			}
		}
	}
	return reached[len(first):]
}

// runsOf returns the runs in which one of some tasks was tried: all that the cluster keeps, or that of the last interval.
func (d Driver) runsOf(ctx context.Context, dag string, tasks []string, all bool) (runs []api.Run, err error) {
	for page := (api.Runs{}); ; {
		if page, err = d.client.Runs(ctx, dag, api.RunParams{Before: page.Next}); err != nil {
			return nil, err
		}
		for _, run := range page.Runs {
			if slices.ContainsFunc(run.Tasks, func(t api.TaskRun) bool { return slices.Contains(tasks, t.Name) && t.Try > 0 }) {
				runs = append(runs, run)
			}
		}
		if page.Next == "" {
			break
		}
	}
	slices.SortStableFunc(runs, func(a, b api.Run) int { return cmp.Or(a.End.Compare(b.End), a.Began.Compare(b.Began)) })
	if !all {
		runs = runs[max(0, len(runs)-1):]
	}
	return runs, nil
}

// awaitRunOver returns a run once it is over.
func (d Driver) awaitRunOver(ctx context.Context, dag, id string) (api.Run, error) {
	for {
		run, err := d.client.Run(ctx, dag, id)
		if err != nil || run.Phase.Over() {
			return run, err
		}
		if err := clock.Sleep(ctx, clock.Wall(), pollEvery); err != nil {
			return run, err
		}
	}
}

// rerunTasks clears some tasks of a run once that is over, and waits until they have succeeded.
func (d Driver) rerunTasks(ctx context.Context, run api.Run, tasks []string) error {
	run, err := d.awaitRunOver(ctx, run.DAG, run.ID)
	if err == nil {
		err = d.client.ClearRun(ctx, run.DAG, run.ID, api.ClearRequest{Tasks: tasks})
	}
	if err == nil {
		run, err = d.awaitRunOver(ctx, run.DAG, run.ID)
	}
	if err != nil {
		return err
	}
	for _, t := range run.Tasks {
		if slices.Contains(tasks, t.Name) && t.Phase != book.Succeeded && t.Phase != book.Skipped {
			return fmt.Errorf("the task %s in the run %s of %s ended as %s: %s; weir dag logs shows its output", t.Name, run.ID, run.DAG, t.Phase, firstLine(t.Reason))
		}
	}
	return nil
}
