package model

// A Backfill makes the runs of intervals that have none.
type Backfill struct {
	Next   int64 `json:"next_us"` // end of the interval that follows
	To     int64 `json:"to_us"`   // the last is due before
	AtOnce int   `json:"at_once"`
	Paused bool  `json:"paused,omitempty"`
	Rerun  bool  `json:"rerun,omitempty"` // intervals that have run get a new run too
}

// RunKind is why a run began.
type RunKind string

// The kinds of runs.
const (
	RunScheduled RunKind = "scheduled"
	RunManual    RunKind = "manual"
	RunBackfills RunKind = "backfill"
	RunEvent     RunKind = "event" // a table or another DAG had news
)

// AirflowType returns Airflow's run_type.
func (k RunKind) AirflowType() string {
	if k == RunEvent {
		return "asset_triggered"
	}
	return string(k)
}

// RunPhase is where a run or a task stands. The words are Airflow's, where it has them.
type RunPhase string

// The phases of tasks; some are those of runs, too.
const (
	RunWaiting        RunPhase = "waiting"  // for tasks before it
	RunReady          RunPhase = "ready"    // for a place
	RunRunning        RunPhase = "running"  // or its condition is looked at
	RunRetrying       RunPhase = "retrying" // it failed, and begins again at Due
	RunSucceeded      RunPhase = "success"
	RunFailed         RunPhase = "failed"
	RunUpstreamFailed RunPhase = "upstream_failed" // a task before it did
	RunSkipped        RunPhase = "skipped"
	RunCancelled      RunPhase = "cancelled"
)

// Over tells whether nothing follows.
func (p RunPhase) Over() bool {
	switch p {
	case RunSucceeded, RunFailed, RunUpstreamFailed, RunSkipped, RunCancelled:
		return true
	}
	return false
}

// A Try is one that ended.
type Try struct {
	Try    int    `json:"try"`
	Began  int64  `json:"began_us"`
	Ended  int64  `json:"ended_us"`
	Node   string `json:"node,omitempty"`
	Reason string `json:"reason,omitempty"` // why it failed; "" if it did not
}
