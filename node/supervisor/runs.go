package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
)

// runs answers the requests about DAG runs and task instances.
type runs struct{ client *api.Client }

// maxPriorRuns is how far back a task sees earlier XComs and task instances.
const maxPriorRuns = 1000

// find returns no runs for an unknown DAG, as Airflow does: a sensor may wait for one that is not submitted yet.
func (r runs) find(ctx context.Context, dag string, q api.InstanceQuery) ([]api.RunInstances, error) {
	found, err := patiently(ctx, func() (api.Instances, error) { return r.client.Instances(ctx, dag, q) })
	switch {
	case errors.Is(err, api.NotFound):
		return nil, nil
	case found.More && q.Limit == 0:
		return nil, fmt.Errorf("more than %d runs of %s match: name logical dates or run ids", len(found.Runs), dag)
	}
	return found.Runs, err
}

func hasEnded(state string) bool {
	return slices.Contains([]string{"success", "failed", "skipped", "upstream_failed", "removed"}, state)
}

// orNone is for fields that Airflow sets to None where Weir has a zero value.
func orNone[T comparable](value T) any {
	if value == *new(T) {
		return nil
	}
	return value
}

func orEmpty(raw json.RawMessage) json.RawMessage {
	if len(raw) == 0 || string(raw) == "null" {
		return json.RawMessage("{}")
	}
	return raw
}

// dagRun returns the SDK's DagRun.
func dagRun(r *schedule.RunInfo) object {
	return object{
		"dag_id": r.DAG, "run_id": r.AirflowID, "run_type": r.Type, "state": r.State, "conf": orEmpty(r.Conf),
		"logical_date": orNone(r.LogicalDate), "data_interval_start": orNone(r.IntervalStart), "data_interval_end": orNone(r.IntervalEnd),
		"run_after": r.RunAfter, "start_date": r.Began, "end_date": orNone(r.Ended),
		"consumed_asset_events": consumedEvents(r.Events), "partition_key": nil,
	}
}

func (r runs) trigger(ctx context.Context, q *request) (any, error) {
	var m struct {
		Conf     json.RawMessage `json:"conf"`
		RunAfter time.Time       `json:"run_after"`
		Reset    bool            `json:"reset_dag_run"`
	}
	if err := json.Unmarshal(q.body, &m); err != nil {
		return nil, err
	}
	// Only this lookup can tell an earlier run from one that a repeated request has made.
	existing := api.InstanceQuery{RunIDs: []string{q.Run}}
	before, err := r.find(ctx, q.DAG, existing)
	if err != nil {
		return nil, err
	}
	run := api.RunRequest{RunID: q.Run, Conf: orEmpty(m.Conf), LogicalDate: q.LogicalDate, NoLogicalDate: q.LogicalDate.IsZero(), RunAfter: m.RunAfter, Reset: m.Reset}
	requests := 0
	_, err = patiently(ctx, func() (api.RunRef, error) {
		requests++
		return r.client.StartRun(ctx, q.DAG, run)
	})
	if !errors.Is(err, api.Conflict) {
		return okResponse(), err
	}
	if requests > 1 && len(before) == 0 {
		if after, err := r.find(ctx, q.DAG, existing); err != nil || len(after) > 0 {
			return okResponse(), err
		}
	}
	return errorResponse("DAGRUN_ALREADY_EXISTS", err.Error()), nil
}

func (r runs) dag(ctx context.Context, q *request) (any, error) {
	d, err := patiently(ctx, func() (api.DAG, error) { return r.client.DAG(ctx, q.DAG, api.DAGParams{Grid: 1}) })
	return object{
		"type": "DagResult", "dag_id": d.Name, "is_paused": d.Paused, "next_dagrun": orNone(d.Next), "bundle_name": bundleName,
		"bundle_version": nil, "relative_fileloc": nil, "owners": nil, "tags": []string{},
	}, err
}

// one answers GetDagRun and GetDagRunState.
func (r runs) one(ctx context.Context, q *request) (any, error) {
	found, err := r.find(ctx, q.DAG, api.InstanceQuery{RunIDs: []string{q.Run}})
	if len(found) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("the DAG %s has no run %s", q.DAG, q.Run))
	}
	if q.Type == "GetDagRunState" {
		return object{"type": "DagRunStateResult", "state": found[0].Run.State}, nil
	}
	run := dagRun(&found[0].Run)
	run["type"] = "DagRunResult"
	return run, nil
}

func (r runs) count(ctx context.Context, q *request) (any, error) {
	found, err := r.find(ctx, q.DAG, api.InstanceQuery{RunIDs: q.Runs, LogicalDates: q.LogicalDates, States: q.States})
	return object{"type": "DRCount", "count": len(found)}, err
}

func (r runs) previous(ctx context.Context, q *request) (any, error) {
	answer := object{"type": "PreviousDagRunResult"}
	found, err := r.find(ctx, q.DAG, api.InstanceQuery{Before: q.LogicalDate, States: strings.Fields(q.State), Limit: 1})
	if len(found) > 0 {
		answer["dag_run"] = dagRun(&found[0].Run)
	}
	return answer, err
}

func (r runs) previousSuccess(ctx context.Context, of *schedule.RunInfo) (any, error) {
	answer := object{"type": "PrevSuccessfulDagRunResult"}
	if of.LogicalDate.IsZero() {
		return answer, nil
	}
	found, err := r.find(ctx, of.DAG, api.InstanceQuery{Before: of.LogicalDate, States: []string{"success"}, Limit: 1})
	if len(found) > 0 {
		run := dagRun(&found[0].Run)
		for _, field := range []string{"data_interval_start", "data_interval_end", "start_date", "end_date"} {
			answer[field] = run[field]
		}
	}
	return answer, err
}

// previousInstance usually finds its answer in the last run, so it reads the archive only if it must.
func (r runs) previousInstance(ctx context.Context, q *request) (any, error) {
	for _, limit := range []int{1, maxPriorRuns} {
		found, err := r.find(ctx, q.DAG, api.InstanceQuery{Before: q.LogicalDate, Tasks: []string{q.Task}, MapIndex: q.MapIndex, Limit: limit})
		if err != nil {
			return nil, err
		}
		for _, run := range found {
			if len(run.Instances) == 0 || q.State != "" && run.Instances[0].State != q.State {
				continue
			}
			ti := taskInstance(run.Instances[0])
			ti["dag_id"], ti["run_id"], ti["logical_date"] = q.DAG, run.Run.AirflowID, orNone(run.Run.LogicalDate)
			return object{"type": "PreviousTIResult", "task_instance": ti}, nil
		}
	}
	return object{"type": "PreviousTIResult"}, nil
}

func taskInstance(i api.TaskInstance) object {
	ti := object{"task_id": i.Task, "map_index": i.MapIndex, "state": orNone(i.State), "try_number": i.Try, "start_date": orNone(i.Start), "end_date": orNone(i.End)}
	if !i.Start.IsZero() && !i.End.IsZero() {
		ti["duration"] = i.End.Sub(i.Start).Seconds()
	}
	return ti
}

// taskStates answers GetTaskStates and GetTICount.
func (r runs) taskStates(ctx context.Context, q *request) (any, error) {
	found, err := r.find(ctx, q.DAG, api.InstanceQuery{
		RunIDs: q.Runs, LogicalDates: q.LogicalDates, Tasks: q.Tasks, TaskGroup: q.Group, AllTasks: len(q.Tasks) == 0 && q.Group == "", MapIndex: q.MapIndex,
	})
	count, byRun := 0, object{}
	for _, run := range found {
		states := object{}
		for _, i := range run.Instances {
			if len(q.States) == 0 || slices.Contains(q.States, cmp.Or(i.State, "null")) {
				count++
			}
			name := i.Task
			if i.MapIndex >= 0 {
				name = fmt.Sprintf("%s_%d", name, i.MapIndex)
			}
			states[name], byRun[run.Run.AirflowID] = orNone(i.State), states
		}
	}
	if q.Type == "GetTICount" {
		return object{"type": "TICount", "count": count}, err
	}
	return object{"type": "TaskStatesResult", "task_states": byRun}, err
}

func (r runs) breadcrumbs(ctx context.Context, q *request) (any, error) {
	found, err := r.find(ctx, q.DAG, api.InstanceQuery{RunIDs: []string{q.Run}, AllTasks: true})
	ended := []object{}
	for _, run := range found {
		for _, i := range run.Instances {
			if hasEnded(i.State) {
				ended = append(ended, taskInstance(i))
			}
		}
	}
	return object{"type": "TaskBreadcrumbsResult", "breadcrumbs": ended}, err
}
