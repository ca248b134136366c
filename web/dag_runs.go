package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
)

func (a dagAPI) viewRun(s *book.State, r *book.Run) api.Run {
	values := runner.Values(s, r)
	v := api.Run{DAG: r.DAG, ID: r.ID, Kind: r.Kind, Phase: r.Phase, Day: values.Day(), Start: values.Start, End: values.End, Began: timeOf(r.Began), Ended: timeOf(r.Ended), Queued: r.Queued}
	for _, d := range s.Definitions[r.Definition].Tasks {
		t := r.Tasks[d.Name]
		task := viewTask(d.Name, 0, t)
		task.After = d.After
		if t.Phase == book.Ready {
			task.Reason = a.c.Schedules().Waits(s, r, &d)
		}
		v.Tasks = append(v.Tasks, task)
		for i, item := range t.Items {
			v.Tasks = append(v.Tasks, viewTask(d.Name, i+1, item))
		}
	}
	return v
}

// tryOf returns the last try of a task: one that asked for another process goes on.
func tryOf(t *book.Task) int {
	if t.Phase == book.Retrying && t.Again > 0 {
		return t.Try + 1
	}
	return t.Try
}

func viewTask(name string, item int, t *book.Task) api.TaskRun {
	return api.TaskRun{Name: name, Item: item, Phase: t.Phase, Try: tryOf(t), Node: t.Node, Since: timeOf(t.Since), Due: timeOf(t.Due), Reason: t.Reason, Result: t.Result, Tries: slices.Clone(t.Tries)}
}

// explainRestarts gives the tasks whose jobs are restarting the reason for that.
func (a dagAPI) explainRestarts(runs ...api.Run) {
	byMark := map[string]*api.TaskRun{}
	a.c.Book().Look(func(s *book.State) {
		for _, v := range runs {
			run := s.Runs[book.Key(v.DAG, v.ID)]
			if run == nil || run.Phase.Over() {
				continue
			}
			for _, d := range s.Definitions[run.Definition].Tasks {
				t := run.Tasks[d.Name]
				if t.Phase != book.Running || d.Job == nil {
					continue
				}
				of := run.Of(d.Name)
				of.Try = t.Try
				if i := slices.IndexFunc(v.Tasks, func(t api.TaskRun) bool { return t.Name == d.Name }); i >= 0 {
					byMark[runner.Key(of, t.Again)] = &v.Tasks[i]
				}
			}
		}
	})
	if len(byMark) == 0 {
		return
	}
	for _, j := range a.c.Jobs.Jobs() {
		if t := byMark[j.Mark]; t != nil && j.Phase == fsm.Restarting {
			t.Reason = "its job restarts: " + j.Reason
		}
	}
}

func (a dagAPI) runs(r *http.Request, p api.RunParams) (page api.Runs, err error) {
	page.Runs, page.Next, err = viewRuns(r.Context(), runHistory(a), r.PathValue("dag"), p.Before, min(cmp.Or(p.Limit, api.MaxRuns), api.MaxRuns), a.viewRun)
	a.explainRestarts(page.Runs...)
	return page, err
}

func (a dagAPI) oneRun(r *http.Request) (run api.Run, err error) {
	err = runHistory(a).find(r, func(s *book.State, of *book.Run, _ *book.Restore) error {
		run = a.viewRun(s, of)
		return nil
	})
	a.explainRestarts(run)
	return run, err
}

// confKey matches the keys that a run may add to an Airflow DAG's parameters. None can refer to a secret.
var confKey = regexp.MustCompile(`^[\pL\pN_.-]+$`)

func (a dagAPI) startRun(r *http.Request, q api.RunRequest) (api.RunRef, error) {
	b := &book.Begin{DAG: r.PathValue("dag"), Kind: book.Manual, Parameters: q.Parameters}
	err := a.look(b.DAG, func(s *book.State, d *book.DAG) error {
		def := s.Definitions[d.Definition]
		for name, text := range q.Parameters {
			if strings.HasPrefix(text, "secret:") || strings.HasPrefix(text, "env:") {
				return fmt.Errorf("parameter %s: a run names no secrets: the DAG does", name)
			}
			switch _, declared := def.Parameters[name]; {
			case declared:
			case !def.Airflow:
				return fmt.Errorf("%s has no parameter %q: give it a default, parameters: {%s: ...}", b.DAG, name, name)
			case !confKey.MatchString(name):
				return api.Errorf(api.InvalidRequest, "parameter %.200q: use only letters, digits, _, - and dots in a key of dag_run.conf", name)
			}
		}
		times, err := def.Schedule.Times()
		if err != nil {
			return err
		}
		start := clock.Wall().Now()
		end := start
		if q.Day != "" {
			if start, end, err = times.OfDay(q.Day); err != nil {
				return api.Wrap(api.InvalidRequest, err)
			}
		}
		b.Start, b.End = start.UnixMicro(), end.UnixMicro()
		return nil
	})
	if err != nil {
		return api.RunRef{}, err
	}
	answer, err := a.c.Schedules().Do(book.Command{Begin: b})
	id, _ := answer.(string)
	return api.RunRef{Run: id}, err
}

func (a dagAPI) clear(r *http.Request, q api.ClearRequest) (changes api.TaskChanges, err error) {
	noteDryRun(r, q.DryRun)
	c := book.Clear{Tasks: q.Tasks}
	err = runHistory(a).find(r, func(_ *book.State, run *book.Run, restore *book.Restore) error {
		c.Run, c.Restore = run.Key(), restore
		if len(c.Tasks) == 0 { // those that went wrong
			for name, t := range run.Tasks {
				if t.Phase == book.Failed || t.Phase == book.Cancelled {
					c.Tasks = append(c.Tasks, name)
				}
			}
			slices.Sort(c.Tasks)
		}
		if len(c.Tasks) == 0 {
			return api.Errorf(api.Conflict, "nothing failed in run %s: name the tasks to run again", run.ID)
		}
		return nil
	})
	if err == nil {
		changes.Tasks, err = a.c.ClearRun(r.Context(), r.PathValue("dag"), c, q.DryRun)
	}
	return changes, err
}

func (a dagAPI) mark(r *http.Request, q api.MarkRequest) (changes api.TaskChanges, err error) {
	if q.State != book.Succeeded && q.State != book.Failed {
		return changes, api.Errorf(api.InvalidRequest, "a task cannot be marked as %q: want success or failed", q.State)
	}
	note(r, "state", string(q.State))
	note(r, "tasks", strings.Join(q.Tasks, " "))
	noteDryRun(r, q.DryRun)
	m := book.Mark{Tasks: q.Tasks, Phase: q.State, By: caller(r).Name}
	err = runHistory(a).find(r, func(s *book.State, run *book.Run, restore *book.Restore) error {
		m.Run, m.Restore = run.Key(), restore
		if restore != nil {
			restore.Definition = s.Definitions[run.Definition]
		}
		return nil
	})
	if err == nil {
		changes.Tasks, err = a.c.MarkTasks(r.Context(), m, q.DryRun)
	}
	return changes, err
}

func (a dagAPI) cancel(r *http.Request) (empty, error) {
	var key string
	err := runHistory(a).find(r, func(_ *book.State, run *book.Run, _ *book.Restore) error {
		if run.Phase.Over() {
			return api.Errorf(api.Conflict, "run %s of %s is over: %s", run.ID, run.DAG, run.Phase)
		}
		key = run.Key()
		return nil
	})
	if err != nil {
		return empty{}, err
	}
	return a.do(book.Command{Cancel: &book.Cancel{Run: key}})
}

func (a dagAPI) log(r *http.Request, p api.TaskLogParams) (log api.Log, err error) {
	hasNews := func(context.Context) (bool, error) {
		now, err := a.readLog(r, p)
		if err == nil {
			log = now
		}
		return log.Text != "" || log.Over, err
	}
	if news, err := hasNews(r.Context()); news || err != nil || p.Wait == 0 {
		return log, err
	}
	err = awaitLog(r, a.c, p.Wait, hasNews)
	return log, err
}

func (a dagAPI) readLog(r *http.Request, p api.TaskLogParams) (log api.Log, err error) {
	var of book.Of
	err = runHistory(a).find(r, func(_ *book.State, run *book.Run, _ *book.Restore) error {
		of = run.Of(r.PathValue("task"))
		t := run.Tasks[of.Task]
		switch {
		case t == nil:
			return api.Errorf(api.NotFound, "run %s has no task %s", run.ID, of.Task)
		case p.Item > 0 && p.Item <= len(t.Items):
			t = t.Items[p.Item-1]
		case len(t.Items) > 0:
			return api.Errorf(api.InvalidRequest, "%s ran for %d elements: say which with --item", of.Task, len(t.Items))
		case p.Item > 0 && t.Phase.Over():
			return api.Errorf(api.NotFound, "%s did not run for an element %d: leave out --item", of.Task, p.Item)
		}
		if t.Phase.Over() && p.Try > t.Try {
			return api.Errorf(api.NotFound, "%s has no try %d: it was tried %d times", of.Task, p.Try, t.Try)
		}
		of.Item, of.Try = p.Item, cmp.Or(p.Try, tryOf(t))
		log.Over = t.Phase.Over() || of.Try < t.Try
		return nil
	})
	if err != nil {
		return log, err
	}
	var printed strings.Builder
	log.After, err = a.c.TaskLog(r.Context(), runner.LogFolder(of), p.After, &printed)
	log.Text = printed.String()
	return log, err
}
