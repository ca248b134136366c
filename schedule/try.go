package schedule

import (
	"encoding/json"
	"time"
)

// A Try is what a task manager needs to know to run a process with SDKCommand.
type Try struct {
	SDK      SDK       `json:"sdk"`
	Run      RunInfo   `json:"run"`
	Task     string    `json:"task,omitempty"`
	MapIndex int       `json:"map_index"` // -1 if the task is not mapped
	Number   int       `json:"number"`    // from 1
	Retries  int       `json:"retries"`   // that remain after this try
	Began    time.Time `json:"began"`     // when the first process of this try started

	Reschedules int             `json:"reschedules,omitempty"` // processes of this try that answered with Again
	Next        *Next           `json:"next,omitempty"`        // as the previous process of this try answered
	Result      json.RawMessage `json:"result,omitempty"`      // as the process that answered with Next left it

	// Callback is success or failure if the process calls the DAG's callbacks. Task is then the task instance
	// whose context they get, and Reason is Airflow's: success, task_failure, timed_out or all_tasks_deadlocked.
	Callback string `json:"callback,omitempty"`
	Reason   string `json:"reason,omitempty"`
}

// RunInfo describes a run in Airflow's terms.
type RunInfo struct {
	DAG           string          `json:"dag"`
	ID            string          `json:"run"`
	AirflowID     string          `json:"run_id"`   // such as scheduled__2026-01-31T00:00:00+00:00
	Type          string          `json:"run_type"` // scheduled, manual, backfill or asset_triggered
	State         string          `json:"state"`    // queued, running, success or failed
	LogicalDate   time.Time       `json:"logical_date,omitzero"`
	IntervalStart time.Time       `json:"data_interval_start,omitzero"`
	IntervalEnd   time.Time       `json:"data_interval_end,omitzero"`
	RunAfter      time.Time       `json:"run_after"`
	Began         time.Time       `json:"start_date"`
	Ended         time.Time       `json:"end_date,omitzero"`
	Conf          json.RawMessage `json:"conf,omitempty"` // an object
	// Parameters were given to the run as text. They are added to Conf with the types of the DAG's params.
	Parameters map[string]string `json:"parameters,omitempty"`
	Events     []AssetEvent      `json:"asset_events,omitempty"` // that started the run
}

// Next asks for another process of the same try, which gets State.
type Next struct {
	// Deferred says that the process only waits for an event. It uses no slot of a node or a pool, and starts again
	// elsewhere, without a retry, if its node is lost.
	Deferred bool            `json:"deferred,omitempty"`
	State    json.RawMessage `json:"state"` // at most MaxResult bytes
}

// An AssetEvent says that an asset was updated. A task reports Asset, Aliases and Extra, and the scheduler adds
// the rest.
type AssetEvent struct {
	Asset   Asset           `json:"asset"`
	Aliases []string        `json:"aliases,omitempty"`
	Extra   json.RawMessage `json:"extra,omitempty"` // an object

	ID       int64     `json:"id,omitempty"`
	Time     time.Time `json:"time,omitzero"`
	DAG      string    `json:"dag,omitempty"`
	Run      string    `json:"run_id,omitempty"` // RunInfo.AirflowID
	Task     string    `json:"task,omitempty"`
	MapIndex int       `json:"map_index,omitempty"`
}
