package openlineage

import (
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
)

// A Run is a job from its submission to its end, or one try of a task.
type Run struct {
	Job
	Key          string // tells it from the job's other runs
	Began, Ended time.Time
	End          EventType // empty while it runs
	Reason       string    // of a failure
}

// JobEnd returns the event that ends a job in some phase, or "" if it goes on.
func JobEnd(p fsm.Phase) EventType {
	switch p {
	case fsm.Finished:
		return Complete
	case fsm.Failed:
		return Fail
	case fsm.Canceled:
		return Abort
	default:
		return ""
	}
}

// Tries returns those of the tasks in a run of a DAG. A mapped task has some for each item.
func Tries(dag Job, run *book.Run) (all []Run) {
	for name, task := range run.Tasks {
		dag.Task = name
		items := task.Items
		if len(items) == 0 {
			items = []*book.Task{task}
		}
		for i, t := range items {
			try := func(n int, began int64) Run {
				return Run{Job: dag, Key: fmt.Sprint(run.ID, "/", run.Instance, "/", i, "/", n), Began: time.UnixMicro(began)}
			}
			for _, ended := range t.Tries {
				r := try(ended.Try, ended.Began)
				r.Ended, r.End = time.UnixMicro(ended.Ended), Complete
				switch {
				case ended.Try == t.Try && t.Phase == book.Cancelled:
					r.End = Abort
				case ended.Try == t.Try && (t.Phase == book.Succeeded || t.Phase == book.Skipped):
				case ended.Reason != "":
					r.End, r.Reason = Fail, ended.Reason
				}
				all = append(all, r)
			}
			switch {
			case t.Phase == book.Running:
				all = append(all, try(t.Try, t.First))
			case t.Again > 0 && !t.Phase.Over(): // a sensor between two processes of one try
				all = append(all, try(t.Try+1, t.First))
			}
		}
	}
	return all
}

func (r Run) id() uuid.UUID {
	return uuid.NewSHA1(uuid.NameSpaceURL, fmt.Appendf(nil, "%q %q", r.name(), r.Key))
}

func (r Run) event(t EventType, at time.Time, settings map[string]string) Event {
	e := r.Event(at, settings)
	e.Type, e.SchemaURL, e.Run = t, specURL+"2-0-2/OpenLineage.json#/$defs/RunEvent", &runRef{ID: r.id().String()}
	if t == Fail && r.Reason != "" {
		e.Run.Facets = facets{"errorMessage": facet("1-0-1", "ErrorMessageRunFacet", map[string]any{"message": r.Reason, "programmingLanguage": "Go"})}
	}
	return e
}
