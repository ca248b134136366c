package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/weirstream/weir/internal/model/dagdef"
)

// An InstanceQuery selects runs of a DAG, and task instances in each. A run must pass every filter that is given.
type InstanceQuery struct {
	RunIDs       []string    `json:"run_ids,omitempty" doc:"Airflow's run ids."`
	LogicalDates []time.Time `json:"logical_dates,omitempty"`
	States       []string    `json:"states,omitempty" doc:"Of runs: queued, running, success or failed."`
	Before       time.Time   `json:"before,omitzero" doc:"Only runs with an earlier logical date."`
	Limit        int         `json:"limit,omitempty" doc:"At most 1,000 runs are returned, which is also the default."`

	Tasks     []string `json:"tasks,omitempty" doc:"Return the instances of these tasks."`
	TaskGroup string   `json:"task_group,omitempty" doc:"Return the instances of the tasks in this group."`
	AllTasks  bool     `json:"all_tasks,omitempty" doc:"Return the instances of all tasks."`
	MapIndex  *int     `json:"map_index,omitempty" doc:"Only the instances with this map index."`
	Results   bool     `json:"results,omitempty" doc:"Include the result of each instance."`
}

// Instances lists runs of a DAG, the newest logical date first. Runs without one come last.
type Instances struct {
	Runs []RunInstances `json:"runs" nullable:"false"`
	More bool           `json:"more,omitempty" doc:"The limit was reached, and more runs may match."`
}

// RunInstances is a run with the task instances that a query has selected.
type RunInstances struct {
	Run       dagdef.RunInfo `json:"run" doc:"Without its asset events."`
	Instances []TaskInstance `json:"instances,omitempty"`
}

// A TaskInstance is a task in a run, or one item of a mapped task, in Airflow's terms.
type TaskInstance struct {
	Task     string          `json:"task"`
	MapIndex int             `json:"map_index" doc:"-1 if the task is not mapped, or not expanded."`
	State    string          `json:"state,omitempty" doc:"Airflow's name. An instance that waits for upstream tasks has none."`
	Try      int             `json:"try"`
	Start    time.Time       `json:"start_date,omitzero"`
	End      time.Time       `json:"end_date,omitzero"`
	Result   json.RawMessage `json:"result,omitempty"`
}

// Instances returns runs of a DAG, archived ones too, with task instances.
func (c *Client) Instances(ctx context.Context, dag string, q InstanceQuery) (Instances, error) {
	return call[Instances](ctx, c, to("POST", "/dags/{}/instances", dag).withBody(q))
}
