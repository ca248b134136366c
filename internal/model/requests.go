package model

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/coverage"
)

// A Refusal is a process that could not join the cluster.
type Refusal struct {
	Name   string    `json:"name"`
	Reason string    `json:"reason"`
	At     time.Time `json:"at"`
}

// A Preview says what would become of a job's state if the job went on with another pack.
type Preview struct {
	Job    dataflow.JobID `json:"jobid"`
	Epoch  dataflow.Epoch `json:"epoch,omitempty"` // the checkpoint that was looked at; 0: the job has none yet
	States []Fate         `json:"states"`
	// Refused says why it could not go on, or not without a loss; "": it could.
	Refused string `json:"refused,omitempty"`

	// Restart is set if the job has no state to resume from, and the request has its name.
	Restart *FreshStart `json:"restart,omitempty"`

	// Changes, Nodes and Readers are those of an SQL job.
	Changes []OutputChange `json:"changes,omitempty"`
	Nodes   []NodeFate     `json:"nodes,omitempty"`
	Readers []Reader       `json:"append_only_readers,omitempty"`
	// Exceptions has, by table, those that the change of a flow adds to the coverage.
	Exceptions map[string][]coverage.Exception `json:"exceptions,omitempty"`
}

// A FreshStart says why a job must start without state, and what it would read.
type FreshStart struct {
	Why   string      `json:"why"`
	Reads []InputRead `json:"reads,omitempty"`
}

// An InputChange describes a table as it is when the new version of its reader starts.
type InputChange struct {
	Table string `json:"table"`
	// Columns has the type of each column by its name in lower case. It is nil if they are not known.
	Columns map[string]string `json:"columns,omitempty"`
	// Replaced says that its rows are going to be replaced. A past replacement is found in the table's log.
	Replaced bool `json:"replaced,omitempty"`
	// Renamed has the new name of each renamed column by its old one, both in lower case.
	Renamed map[string]string `json:"renamed,omitempty"`
}

// A NodeFate says whether the state of a node of an SQL job is reused, rebuilt, retired, empty or dropped.
type NodeFate struct {
	Node string `json:"node"`
	Fate string `json:"fate"`
	Why  string `json:"why"`
}

// A Reader is a source that takes only the appends of a view whose rows an upgrade replaces.
type Reader struct {
	Pipeline dataflow.Pipeline   `json:"pipeline"`
	Source   dataflow.OperatorID `json:"source"`
	Table    string              `json:"table"`
}

// A ReplayRequest sends dead letters back to the operators of a running Go job.
type ReplayRequest struct {
	// Follows is ReplayInfo.Number as it was before the letters were read from the queue.
	Follows int               `json:"follows"`
	Letters []dataflow.Letter `json:"letters,omitempty"`
	Cancel  bool              `json:"cancel,omitempty"` // withdraws that replay instead

	// Overrides are the corrections among the letters of an SQL job, for sources that read those records again.
	Overrides []dataflow.Override `json:"overrides,omitempty"`
}

// ReplayInfo describes the newest replay of a job. It has no record of the job's data.
type ReplayInfo struct {
	Number  int       `json:"number"`
	Letters int       `json:"letters"` // 0: it was canceled
	Pending bool      `json:"pending"` // its output is not committed yet
	By      string    `json:"by,omitempty"`
	At      time.Time `json:"at"`
}

// A Request is what a user asks of a new job: the body of POST /jobs, and what
// node.Cluster.Run takes.
type Request struct {
	Pack        string            `json:"pack" required:"true"`      // what an upload answered, a path on the job manager's machine, or the name of a linked job
	Name        string            `json:"name,omitempty"`            // pipeline; the pack's name
	Params      map[string]string `json:"params,omitempty"`          // of the job's build function
	Forget      []string          `json:"forget,omitempty"`          // parameters of the version before that it does not keep
	Parallelism int               `json:"parallelism,omitempty"`     // default of operators; 1
	KeyGroups   int               `json:"max_parallelism,omitempty"` // the pipeline's, else 128
	Options     JobOptions        `json:"options"`
	Restore     string            `json:"restore,omitempty"`                  // object key, path or URL of a savepoint; the pipeline's newest checkpoint
	Bounded     bool              `json:"bounded,omitempty"`                  // its sources end with what there is when it begins
	Fresh       bool              `json:"fresh,omitempty"`                    // begin without state, whatever checkpoints the pipeline has
	TakeOver    bool              `json:"take_over,omitempty"`                // the pipeline, if another cluster on the same checkpoint store owns it
	SkipState   bool              `json:"allow_non_restored_state,omitempty"` // what the job no longer has, operators or fields, may be dropped
	LoseOutput  bool              `json:"allow_lost_output,omitempty"`        // of Restore, where nobody is known to have committed it

	// MustResume refuses the job if it would start without a checkpoint.
	MustResume bool `json:"must_resume,omitempty"`
	// Anchor is a folder with files, for a job with a lease. If the job manager sees it, then it deletes the pipeline's
	// checkpoints a week after the folder is gone.
	Anchor string `json:"anchor,omitempty"`

	// FromLastCheckpoint lets an upgrade start from the last completed checkpoint, if the next one stalls for 30 s.
	FromLastCheckpoint bool `json:"from_last_checkpoint,omitempty"`

	// LoseHistory names the tables that may be rebuilt without rows whose input can no longer be read.
	LoseHistory []string `json:"lose_history,omitempty"`

	// Ways has the way that a preview has shown for each output of an SQL job. A worse one is refused.
	Ways map[string]Way `json:"ways,omitempty"`

	// Inputs are the tables of an SQL job that may have changed. The outputs that cannot follow are computed again,
	// even if the job's text is the same.
	Inputs []InputChange `json:"inputs,omitempty"`
	// Pending names the datasets that earlier steps of a plan will create or alter. A preview does not probe them.
	Pending []string `json:"pending,omitempty"`

	// Renamed has the new name of each renamed view by its former names. Its writer and its readers keep their state.
	Renamed map[string]string `json:"renamed,omitempty"`

	// Moved has, for each output that the job takes over, the pipeline that wrote it.
	Moved map[string]string `json:"moved,omitempty"`

	// KeepSkips lets a job that starts with Fresh keep the records that were skipped or corrected.
	KeepSkips bool `json:"keep_skips,omitempty"`

	// Resnapshot names the database sources that discard their positions, and start with a new snapshot.
	Resnapshot []string `json:"resnapshot,omitempty"`

	// State names Delta tables whose rows replace the state of operators.
	State map[dataflow.OperatorID]string `json:"state,omitempty"`

	// Settings are named connections that the job gets beside the cluster's, with the keys of cluster settings. If it
	// is nil, the job keeps those of the pipeline's last job. An empty map removes them.
	Settings map[string]string `json:"settings,omitzero"`
}

// A SkipRequest asks that a source skips one record.
type SkipRequest struct {
	Source dataflow.OperatorID `json:"source" required:"true"`
	// Split is the id of a split, or the part after a slash if that is unique: a partition's number, a file's name.
	Split  string `json:"split" required:"true"`
	Offset *int64 `json:"offset" required:"true"`
	Cancel bool   `json:"cancel,omitempty"` // withdraws the same request
}

// A SkipAnswer says which record a SkipRequest has named.
type SkipAnswer struct {
	dataflow.Skip
	Job dataflow.JobID `json:"jobid"`
	// Restarts is false if the job is over or suspended. The skip then applies when the pipeline runs again.
	Restarts bool `json:"restarts"`
}

// A Fate is what becomes of one state.
type Fate struct {
	Operator dataflow.OperatorID `json:"operator"`
	State    string              `json:"state,omitempty"` // "": what the operator itself keeps, such as positions in a source
	Fate     string              `json:"fate"`
	Added    []string            `json:"added,omitempty"` // fields
	Dropped  []string            `json:"dropped,omitempty"`
}
