package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
)

// Tasks of Airflow 2 read Airflow's database. weir_airflow.legacy replaces those queries with the two requests of
// this file.

// rowsResponse uses the only response of the SDK that can carry any JSON.
func rowsResponse(rows []object) object {
	return object{"type": "XComResult", "key": "", "value": rows}
}

// list answers WeirRuns, which has the fields of an api.InstanceQuery.
func (r runs) list(ctx context.Context, q *request) (any, error) {
	var query api.InstanceQuery
	if err := json.Unmarshal(q.body, &query); err != nil {
		return nil, err
	}
	found, err := r.find(ctx, q.DAG, query)
	rows := []object{}
	for _, run := range found {
		instances := []object{}
		for _, instance := range run.Instances {
			instances = append(instances, taskInstance(instance))
		}
		rows = append(rows, object{"id": run.Run.ID, "run": dagRun(&run.Run), "instances": instances})
	}
	return rowsResponse(rows), err
}

// list answers WeirXComs with the XComs of some tasks, or of all: the newest run first, and in each run the instance
// that ended last. Values in the object store are left out, because the task may need only the first.
func (x *xcoms) list(ctx context.Context, q *request) (any, error) {
	query := api.InstanceQuery{Tasks: q.Tasks, AllTasks: len(q.Tasks) == 0, MapIndex: q.MapIndex}
	runs, err := x.findRuns(ctx, selectionOf(q), query)
	if err != nil {
		return nil, err
	}
	rows := []object{}
	for _, run := range runs {
		slices.SortStableFunc(run.Instances, latestFirst)
		for _, instance := range run.Instances {
			r, err := x.resultOf(&run.Run, instance)
			if err != nil {
				return nil, err
			}
			key := q.Key
			if key == "" { // any key; a result does not record which one was pushed last
				if len(r.XCom) > 1 || r.Stored != "" {
					return nil, fmt.Errorf("%s has several XComs or a large one: give xcom_pull a key", instance.Task)
				}
				key = cmp.Or(slices.Collect(maps.Keys(r.XCom))...)
			}
			has, err := x.has(ctx, r, key)
			if err != nil {
				return nil, err
			}
			if !has {
				continue
			}
			row := object{
				"run_id": run.Run.AirflowID, "task_id": instance.Task, "map_index": instance.MapIndex, "key": key,
			}
			if value, inline := r.XCom[key]; inline {
				row["value"] = value
			}
			rows = append(rows, row)
		}
	}
	return rowsResponse(rows), nil
}

// latestFirst orders instances by their end. Those that have not ended come first.
func latestFirst(a, b api.TaskInstance) int {
	if a.End.IsZero() || b.End.IsZero() {
		return cmp.Or(a.End.Compare(b.End), b.Start.Compare(a.Start))
	}
	return b.End.Compare(a.End)
}
