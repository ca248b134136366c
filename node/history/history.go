// Package history puts what jobs, scheduled tasks and tables did into one order of time.
//
// Concurrency: Tables may be used from any goroutine.
package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
)

// Newest returns the newest events, the first being the newest, of those that are about a name or
// written by it; "" is about all.
func Newest(events []api.Event, about string, limit int) []api.Event {
	events = slices.DeleteFunc(events, func(e api.Event) bool {
		return about != "" && !within(e.Name, about) && !within(e.By, about) && e.ID != about
	})
	slices.SortStableFunc(events, func(a, b api.Event) int {
		return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
	})
	return events[:min(len(events), limit)]
}

// within reports whether a name is another one, or that of something in it, as a task is in its DAG.
func within(name, of string) bool {
	rest, ok := strings.CutPrefix(name, of)
	return ok && (rest == "" || rest[0] == '/')
}

// Jobs returns when jobs were submitted, failed and came to be as they are.
func Jobs(all []jobmanager.Info) (out []api.Event) {
	for _, j := range all {
		e := api.Event{Kind: api.JobEvent, Name: string(j.Pipeline), ID: string(j.ID)}
		add := func(at time.Time, what, text string) {
			e.At, e.What, e.Text = at, what, text
			out = append(out, e)
		}
		add(j.Submitted, "submitted", "")
		for _, f := range j.Failures {
			if j.Restarts == 0 && j.Phase.Terminal() && j.Attempt <= 1 {
				add(f.Last, "failed", f.Reason)
			} else {
				add(f.Last, "restarted", f.Reason)
			}
		}
		for _, h := range j.Handovers {
			add(time.UnixMicro(h.At).UTC(), h.What, h.Text)
		}
		records(&j, add)
		if j.Phase == fsm.Running || j.Phase == fsm.Finished {
			j.Reason = "" // it is of a failure that has its own time
		}
		if j.Changed.After(j.Submitted) {
			add(j.Changed, string(j.Phase), j.Reason)
		}
	}
	return out
}

// Runs returns the runs of DAGs and the tries of their tasks.
func Runs(s *book.State) (out []api.Event) {
	for _, r := range s.Runs {
		e := api.Event{At: time.UnixMicro(cmp.Or(r.Ended, r.Began)).UTC(), Kind: api.RunEvent, Name: r.DAG, ID: r.ID, What: string(r.Phase)}
		if r.Ended != 0 {
			e.Text = took(r.Began, r.Ended)
		}
		out = append(out, e)
		for name, t := range r.Tasks {
			e := api.Event{Kind: api.TaskEvent, Name: r.DAG + "/" + name, ID: r.ID}
			for _, x := range t.Tries {
				e.At, e.What, e.Text = time.UnixMicro(x.Ended).UTC(), string(book.Succeeded), took(x.Began, x.Ended)
				if x.Reason != "" {
					e.What, e.Text = string(book.Failed), x.Reason
				}
				out = append(out, e)
			}
			if t.Phase == book.Running || len(t.Items) > 0 && t.Since != 0 {
				e.At, e.What, e.Text = time.UnixMicro(t.Since).UTC(), string(t.Phase), t.Reason
				out = append(out, e)
			}
		}
	}
	return out
}

func took(from, to int64) string {
	d := time.Duration(to-from) * time.Microsecond
	if d >= time.Second {
		d = d.Round(time.Second)
	} else {
		d = d.Round(time.Millisecond)
	}
	return "took " + d.String()
}
