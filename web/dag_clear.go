package web

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

const (
	defaultMarkerDepth = 10
	maxClearedRuns     = 1000 // by one request, through markers
)

// A clearedRun is one run of a request to clear tasks.
type clearedRun struct {
	dag     string
	command book.Clear
	logical time.Time
	markers map[string]*schedule.Marker // by task, until they have been followed
	// depth is the number of markers that led here, and maxDepth the limit of the first of them.
	depth, maxDepth int
}

func (a dagAPI) clear(r *http.Request, q api.ClearRequest) (changes api.TaskChanges, err error) {
	noteDryRun(r, q.DryRun)
	first, err := a.runToClear(r.Context(), r.PathValue("dag"), r.PathValue("run"), q.Tasks)
	if err != nil {
		return changes, err
	}
	first.command.Rerun = q.Rerun
	runs, err := a.followMarkers(r.Context(), first)
	if err != nil {
		return changes, err
	}
	for _, run := range runs { // upstream runs first, so that a sensor does not see the old success
		tasks, err := a.c.Scheduler.ClearRun(r.Context(), run.dag, run.command, q.DryRun)
		if err != nil {
			return changes, err
		}
		if run == first {
			changes.Tasks = tasks
			continue
		}
		for _, task := range tasks {
			changes.External = append(changes.External, run.command.Run+"/"+task)
		}
	}
	return changes, nil
}

// runToClear prepares clearing tasks of a run, by default those that went wrong.
func (a dagAPI) runToClear(ctx context.Context, dag, id string, tasks []string) (*clearedRun, error) {
	c := &clearedRun{dag: dag, markers: map[string]*schedule.Marker{}}
	var def *schedule.DAG // that the run will have
	err := runHistory(a).findRun(ctx, dag, id, func(s *book.State, run *book.Run, restore *book.Restore) error {
		if len(tasks) == 0 {
			for name, t := range run.Tasks {
				if t.Phase == book.Failed || t.Phase == book.Cancelled || run.Reason != "" && t.Reason == run.Reason {
					tasks = append(tasks, name)
				}
			}
			slices.Sort(tasks)
		}
		if len(tasks) == 0 {
			return api.Errorf(api.Conflict, "nothing failed in run %s: name the tasks to run again", run.ID)
		}
		if !run.Phase.Over() {
			def = s.Definitions[run.Definition]
		}
		c.command, c.logical = book.Clear{Run: run.Key(), Tasks: tasks, Restore: restore}, s.Identity(run).LogicalDate
		return nil
	})
	if err != nil || c.logical.IsZero() {
		return c, err
	}
	return c, a.look(dag, func(s *book.State, d *book.DAG) error {
		for _, t := range cmp.Or(def, s.Definitions[d.Definition]).Tasks {
			if t.Marker != nil {
				c.markers[t.Name] = t.Marker
			}
		}
		return nil
	})
}

// followMarkers returns a run and all that its external task markers lead to. It fails if one of them would refuse.
func (a dagAPI) followMarkers(ctx context.Context, first *clearedRun) ([]*clearedRun, error) {
	runs := []*clearedRun{first}
	if len(first.markers) == 0 {
		return runs, nil
	}
	for queue := []*clearedRun{first}; len(queue) > 0; queue = queue[1:] {
		targets, err := a.markerTargets(ctx, queue[0])
		if err != nil {
			return nil, err
		}
		for _, to := range targets {
			if i := slices.IndexFunc(runs, func(c *clearedRun) bool { return c.command.Run == to.command.Run }); i >= 0 {
				runs[i].command.Tasks = append(runs[i].command.Tasks, to.command.Tasks...)
				to = runs[i]
			} else {
				runs = append(runs, to)
			}
			queue = append(queue, to)
		}
		if len(runs) > maxClearedRuns {
			return nil, api.Errorf(api.Refused, "external task markers lead to more than %d runs: clear fewer tasks", maxClearedRuns)
		}
	}
	return runs, nil
}

// markerTargets follows the markers among the tasks that would be cleared in one run, each only once.
func (a dagAPI) markerTargets(ctx context.Context, from *clearedRun) (targets []*clearedRun, err error) {
	tasks, err := a.c.Scheduler.ClearRun(ctx, from.dag, from.command, true)
	if err != nil {
		return nil, err
	}
	for _, task := range tasks {
		m := from.markers[task]
		if m == nil {
			continue
		}
		delete(from.markers, task)
		limit := cmp.Or(from.maxDepth, m.Depth, defaultMarkerDepth)
		if from.depth >= limit {
			return nil, api.Errorf(api.Refused, "more than %d external task markers lead to task %s of %s: raise the recursion_depth of the first", limit, m.Task, m.DAG)
		}
		found, err := runHistory(a).search(ctx, m.DAG, api.InstanceQuery{LogicalDates: []time.Time{from.logical.Add(-m.Earlier)}})
		if err != nil && !errors.Is(err, api.NotFound) { // without the DAG, nothing has run that could be cleared
			return nil, err
		}
		for _, other := range found.Runs {
			to, err := a.runToClear(ctx, m.DAG, other.Run.ID, []string{m.Task})
			if err != nil {
				return nil, err
			}
			to.depth, to.maxDepth = from.depth+1, limit
			targets = append(targets, to)
		}
	}
	return targets, nil
}
