package rest

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/weirstream/weir/jobmanager"
)

// TaskManagers answers GET /taskmanagers.
type TaskManagers struct {
	TaskManagers []TaskManager        `json:"taskmanagers"`
	Refused      []jobmanager.Refusal `json:"refused,omitempty"` // who could not join lately, job managers too
}

// A TaskManager is one process that runs subtasks.
type TaskManager struct {
	ID       string `json:"id"`
	Slots    int    `json:"slotsNumber"`
	Subtasks int    `json:"subtasks"`
	Tasks    int    `json:"tasks"`             // processes of DAGs
	Drained  bool   `json:"drained,omitempty"` // it is left, and takes no more
	Version  string `json:"version,omitempty"`
	Silent   bool   `json:"silent,omitempty"` // it reports no more of a job that it runs
}

func (a *api) taskManagers(w http.ResponseWriter, _ *http.Request) {
	all, run := TaskManagers{[]TaskManager{}, a.jobs.Refusals()}, a.jobs.Subtasks()
	tasks, quiet := a.runner.Processes(), a.jobs.Quiet()
	for _, n := range a.jobs.Nodes() {
		all.TaskManagers = append(all.TaskManagers, TaskManager{cmp.Or(n.Name, "job manager's own"), n.Slots, run[n.Name], tasks[n.Name], n.Drained, n.Version, slices.Contains(quiet, n.Name)})
	}
	answer(w, all, nil)
}

func (a *api) drainNode(undo bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answer(w, struct{}{}, a.jobs.DrainNode(r.PathValue("id"), undo))
	}
}
