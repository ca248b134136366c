package rest

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/weirstream/weir/jobmanager"
)

// TaskManagers answers GET /taskmanagers.
type TaskManagers struct {
	TaskManagers []TaskManager        `json:"taskmanagers"`
	Refused      []jobmanager.Refusal `json:"refused,omitempty"` // who could not join lately, job managers too
}

// A TaskManager is one process that runs subtasks.
type TaskManager struct {
	ID       string   `json:"id"`
	Slots    int      `json:"slotsNumber"`
	Subtasks int      `json:"subtasks"`
	Tasks    int      `json:"tasks"`             // processes of DAGs
	Drained  bool     `json:"drained,omitempty"` // it is left, and takes no more
	Version  string   `json:"version,omitempty"`
	Silent   bool     `json:"silent,omitempty"`  // it reports no more of a job that it runs
	Address  string   `json:"address,omitempty"` // where other task managers reach it
	Load     *float64 `json:"load,omitempty"`    // threads that run or wait for each processor of its machine; nil: not known
}

func (a *api) taskManagers(w http.ResponseWriter, _ *http.Request) {
	answer(w, TaskManagers{a.nodes(), a.jobs.Refusals()}, nil)
}

func (a *api) nodes() []TaskManager {
	all := []TaskManager{}
	run, tasks, quiet := a.jobs.Subtasks(), a.runner.Processes(), a.jobs.Quiet()
	for _, n := range a.jobs.Nodes() {
		t := TaskManager{ID: cmp.Or(n.Name, "job manager's own"), Slots: n.Slots, Subtasks: run[n.Name], Tasks: tasks[n.Name],
			Drained: n.Drained, Version: n.Version, Silent: slices.Contains(quiet, n.Name), Address: n.Address}
		if n.Address != "" || n.Load > 0 { // else nothing was heard of it
			t.Load = &n.Load
		}
		all = append(all, t)
	}
	return all
}

func (a *api) drainNode(undo bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		text := r.URL.Query().Get("anyway")
		anyway, err := strconv.ParseBool(cmp.Or(text, "false"))
		if err != nil {
			answer(w, nil, fmt.Errorf("anyway=%q: want true or false", text))
			return
		}
		if !undo && anyway {
			answer(w, struct{}{}, a.jobs.LeaveNode(r.PathValue("id")))
			return
		}
		answer(w, struct{}{}, a.jobs.DrainNode(r.PathValue("id"), undo))
	}
}
