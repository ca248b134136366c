package jobmanager

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A Request is what a user asks of a new job: the body of POST /jobs, and what
// local.Cluster.Run takes.
type Request struct {
	Pack        string            `json:"pack" required:"true"`      // what an upload answered, a path on the job manager's machine, or the name of a linked job
	Name        string            `json:"name,omitempty"`            // pipeline; the pack's name
	Params      map[string]string `json:"params,omitempty"`          // of the job's build function
	Forget      []string          `json:"forget,omitempty"`          // parameters of the version before that it does not keep
	Parallelism int               `json:"parallelism,omitempty"`     // default of operators; 1
	KeyGroups   int               `json:"max_parallelism,omitempty"` // the pipeline's, else 128
	Options     fsm.Options       `json:"options"`
	Restore     string            `json:"restore,omitempty"`                  // object key, path or URL of a savepoint; the pipeline's newest checkpoint
	Bounded     bool              `json:"bounded,omitempty"`                  // its sources end with what there is when it begins
	Fresh       bool              `json:"fresh,omitempty"`                    // begin without state, whatever checkpoints the pipeline has
	TakeOver    bool              `json:"take_over,omitempty"`                // the pipeline, if another cluster on the same checkpoint store owns it
	SkipState   bool              `json:"allow_non_restored_state,omitempty"` // what the job no longer has, operators or fields, may be dropped
	LoseOutput  bool              `json:"allow_lost_output,omitempty"`        // of Restore, where nobody is known to have committed it

	// LoseHistory names the tables that may be rebuilt without rows whose input can no longer be read.
	LoseHistory []string `json:"lose_history,omitempty"`

	// State names Delta tables whose rows replace the state of operators.
	State map[dataflow.OperatorID]string `json:"state,omitempty"`

	// Settings are named connections that the job gets beside the cluster's, with the keys of cluster settings. If it
	// is nil, the job keeps those of the pipeline's last job. An empty map removes them.
	Settings map[string]string `json:"settings,omitzero"`
}
