package book

import (
	"maps"
	"slices"
)

// CallbackTask stands for the callbacks of a DAG where the name of a task is expected. No task can have this name.
const CallbackTask = "@callback"

// A Callback is the process that calls a DAG's callbacks after one end of a run. It is never retried.
type Callback struct {
	Number  int    `json:"number"`         // among those of its run, from 1; commands have it as the try
	Outcome Phase  `json:"outcome"`        // of the run: Succeeded or Failed
	Reason  string `json:"reason"`         // as schedule.Try has it
	Task    string `json:"task,omitempty"` // the instance whose context the callbacks get, with Item and Try
	Item    int    `json:"item,omitempty"`
	Try     int    `json:"try,omitempty"`
	Process Task   `json:"process"`
}

// PendingCallback returns the oldest callback of a run that has not ended, or nil.
func (r *Run) PendingCallback() *Callback {
	for _, c := range r.Callbacks {
		if !c.Process.Phase.Over() {
			return c
		}
	}
	return nil
}

// LastCallback returns the process of the newest callback of a run, or nil.
func (r *Run) LastCallback() *Task {
	if len(r.Callbacks) == 0 {
		return nil
	}
	return &r.Callbacks[len(r.Callbacks)-1].Process
}

// Calling returns the runs with a pending callback, the oldest first.
func (s *State) Calling() []*Run { return slices.SortedFunc(maps.Values(s.calling), beganFirst) }

// addCallback asks for the callbacks of a run that is about to end, if its DAG has any for that outcome.
func (s *State) addCallback(r *Run, outcome Phase, reason string, at int64) {
	def := s.Definitions[r.Definition]
	if wanted := outcome == Succeeded && def.Callbacks.Success || outcome == Failed && def.Callbacks.Failure; !wanted {
		return
	}
	c := &Callback{Number: 1, Outcome: outcome, Reason: reason}
	if n := len(r.Callbacks); n > 0 {
		c.Number = r.Callbacks[n-1].Number + 1
	}
	c.Process = Task{Phase: Ready, Try: c.Number - 1, Since: at}
	// The context is that of the last instance that is unfinished, or else ended like the run, or else of any.
	var best [3]int64
	for _, d := range def.Tasks {
		t := r.Tasks[d.Name]
		for i, x := range t.Instances() {
			rank := [3]int64{0, 0, x.Since}
			if !x.Phase.Over() {
				rank[0], rank[1] = 2, x.First
			} else if x.Phase == outcome {
				rank[0] = 1
			}
			if slices.Compare(rank[:], best[:]) >= 0 {
				best, c.Task, c.Item, c.Try = rank, d.Name, min(i+1, len(t.Items)), x.Try
			}
		}
	}
	r.Callbacks = append(slices.DeleteFunc(r.Callbacks, func(c *Callback) bool { return c.Process.Phase.Over() }), c)
	s.indexCallbacks(r)
}

func (s *State) indexCallbacks(r *Run) {
	if r.PendingCallback() != nil {
		s.calling[r.Key()] = r
	} else {
		delete(s.calling, r.Key())
	}
}
