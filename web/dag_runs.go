package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
)

func (a dagAPI) viewRun(s *book.State, r *book.Run) api.Run {
	values := runner.Values(s, r)
	v := api.Run{DAG: r.DAG, ID: r.ID, Kind: r.Kind, Phase: r.Phase, Day: values.Day(), Start: values.Start, End: values.End, Began: timeOf(r.Began), Ended: timeOf(r.Ended), Queued: r.Queued}
	v.Conf, v.Reason = r.Conf, r.Reason
	if id := r.Identity; id != nil {
		v.RunID, v.LogicalDate = id.RunID, id.LogicalDate
	}
	if t := r.LastCallback(); t != nil {
		v.Callback = new(viewTask(book.CallbackTask, 0, t))
	}
	for _, d := range s.Definitions[r.Definition].Tasks {
		t := r.Tasks[d.Name]
		task := viewTask(d.Name, 0, t)
		task.After = d.After
		if t.Phase == book.Ready {
			task.Reason = a.c.Schedules().Waits(s, r, &d)
		}
		if t.Phase == book.Waiting {
			task.Reason = r.Reason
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
	v := api.TaskRun{Name: name, Item: item, Phase: t.Phase, Try: tryOf(t), Node: t.Node, Since: timeOf(t.Since), Due: timeOf(t.Due), Reason: t.Reason, Result: t.Result, Tries: slices.Clone(t.Tries)}
	switch {
	case t.Deferred():
		v.Phase, v.Deferred, v.Reason = book.Running, true, "deferred: it waits for an event, and uses no slot"
	case t.Next != nil && t.Phase == book.Retrying: // the event has come
		v.Phase = book.Ready
	case t.Phase == book.Retrying && t.Again > 0 && t.Reason == "":
		v.Reason = "rescheduled: it checks again later, and uses no slot"
	}
	return v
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
		run.Params = runner.Values(s, of).Parameters
		return nil
	})
	a.explainRestarts(run)
	return run, err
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
		changes.Tasks, err = a.c.Scheduler.MarkTasks(r.Context(), m, q.DryRun)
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
		if of.Task == book.CallbackTask {
			t = run.LastCallback()
		}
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
	log.After, err = a.c.Scheduler.TaskLog(r.Context(), runner.LogFolder(of), p.After, &printed)
	log.Text = printed.String()
	return log, err
}
