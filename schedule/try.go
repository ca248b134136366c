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
