package fsm

import (
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// This file defines the commands of the job manager's Raft log, each of which is one decision about a job or a
// checkpoint. The leader proposes a command, and every replica applies it with Machine.Apply. A few commands are
// defined beside their handlers, in other files.
//
// Commands are stored as JSON (docs/internals/format/raft.md), and old logs must stay readable. So a field is never
// renamed, and its meaning never changes. A new field needs the tag since, with the protocol version that introduces
// it, so that it is not used until all job managers know it (since.go).

// A Command is one entry of the Raft log. Exactly one field besides At and Term is set.
type Command struct {
	At int64 `json:"at_us"` // the proposer's clock, in microseconds
	// Term is the term in which the proposer was elected, not the term of the Raft entry. A leader that lost its
	// leadership and regained it must not continue its old work. A command is refused if one of a later term has been
	// applied.
	Term     dataflow.Term  `json:"term,omitempty"`
	Lead     *Lead          `json:"lead,omitempty"`
	Submit   *Submit        `json:"submit,omitempty"`
	Phase    *SetPhase      `json:"phase,omitempty"`
	Attempt  *NewAttempt    `json:"attempt,omitempty"`
	Reserve  *Reserve       `json:"reserve,omitempty"`
	Open     *OpenEpoch     `json:"open,omitempty"`
	Complete *CompleteEpoch `json:"complete,omitempty"`
	Finish   *FinishEpoch   `json:"finish,omitempty"`
	Schemas  *SetSchemas    `json:"schemas,omitempty"`
	Drop     *DropEpochs    `json:"drop,omitempty"`
	Pin      *PinEpoch      `json:"pin,omitempty"`
	Forget   *ForgetEpochs  `json:"forget,omitempty"`
	Rescale  *Rescale       `json:"rescale,omitempty"`
	Limit    *ScalingLimit  `json:"scaling_limit,omitempty"`
	Replace  *Replace       `json:"replace,omitempty"`
	Adopt    *Adopt         `json:"adopt,omitempty"`
	FallBack *FallBack      `json:"fall_back,omitempty"`
	Skip     *SetSkip       `json:"skip,omitempty"`
	Replay   *SetReplay     `json:"replay,omitempty"`
	Access   *SetAccess     `json:"access,omitempty" since:"23"`
	Drain    *Drain         `json:"drain,omitempty"`
	Nodes    *DrainNodes    `json:"drain_nodes,omitempty"`
	Identify *Identify      `json:"identify,omitempty"`
	Claim    *Claim         `json:"claim,omitempty"`
	Inherit  *Inherit       `json:"inherit,omitempty"`
	Backup   *Backup        `json:"backup,omitempty"`
	Recover  *Recover       `json:"recover,omitempty"`
}

// The commands.
type (
	// Lead is the first command of a new leader. It raises the term, so later commands of former leaders are refused.
	Lead struct{}
	// Submit adds a job. The result has the job's id.
	Submit struct {
		Job Job `json:"job"` // ID, Phase, Attempt are ignored
		// States are those of the manifest that the job restores by path, if it does. The pipeline takes over their
		// ids, because the restored rows are stored under them.
		States []dataflow.StateInfo `json:"states,omitempty"`
		// From is the checkpoint that the job resumes by default, which was the pipeline's newest when the submitter
		// validated the job. The command is refused if it is no longer the newest. It is 0 in all other cases.
		From dataflow.Epoch `json:"from,omitempty"`
	}
	// SetPhase moves a job to another phase. Attempt 0 matches any attempt.
	SetPhase struct {
		Job     dataflow.JobID   `json:"job"`
		Attempt dataflow.Attempt `json:"attempt,omitempty"`
		Phase   Phase            `json:"phase"`
		Reason  string           `json:"reason,omitempty"`
		Planned bool             `json:"planned,omitempty"` // with Restarting: it does not count as a restart
		// Keep is how many ended jobs are remembered if this command ends the job. 0 keeps all.
		Keep int `json:"keep_jobs,omitempty"`
		// Apart, with Restarting, replaces Job.Apart unless it is empty.
		Apart []Apart `json:"apart,omitempty"`
		// Spare lists jobs that are remembered regardless of Keep, because other jobs' rounds depend on their views.
		Spare []dataflow.JobID `json:"spare,omitempty"`
	}
	// NewAttempt starts an attempt. The result has its number.
	NewAttempt struct {
		Job      dataflow.JobID   `json:"job"`
		Restart  bool             `json:"restart,omitempty"`  // it counts as a restart after a failure
		Reserved dataflow.Attempt `json:"reserved,omitempty"` // the number from Reserve; 0: the next one
	}
	// Reserve sets an attempt number aside while the current attempt still runs, for a standby attempt or a region
	// failover. No other attempt gets that number, even if the reserved one is discarded.
	Reserve struct {
		Job     dataflow.JobID   `json:"job"`
		Attempt dataflow.Attempt `json:"attempt"`
		// Failed is the reason for a region failover, which counts as a restart.
		Failed string `json:"failed,omitempty"`
		// Left lists all lost nodes whose subtasks of the running attempt move to other nodes.
		Left []string `json:"left,omitempty"`
	}
	// OpenEpoch allocates the id of the next checkpoint. The result has it.
	OpenEpoch struct {
		Job     dataflow.JobID   `json:"job"`
		Attempt dataflow.Attempt `json:"attempt"`
		Targets progress.Targets `json:"targets,omitempty"`
	}
	// CompleteEpoch records a completed checkpoint, if it is of the newest term and attempt. It is idempotent.
	CompleteEpoch struct {
		Job     dataflow.JobID   `json:"job"`
		Attempt dataflow.Attempt `json:"attempt"`
		Ref     checkpoint.Ref   `json:"ref"`
		Bytes   int64            `json:"data_bytes"`
		// Repeats says that the epoch is a copy of the newest checkpoint, which no attempt took. It is set only for a
		// job that has a Replay.
		Repeats bool `json:"repeats,omitempty"`
	}
	// FinishEpoch records that all sinks have committed the output of an epoch.
	FinishEpoch struct {
		Pipeline dataflow.Pipeline `json:"pipeline"`
		Epoch    dataflow.Epoch    `json:"epoch"`
	}
	// SetSchemas records the state schemas that an attempt compiled.
	SetSchemas struct {
		Job     dataflow.JobID       `json:"job"`
		Attempt dataflow.Attempt     `json:"attempt"`
		States  []dataflow.StateInfo `json:"states"`
	}
	// DropEpochs discards completed checkpoints. A sweep may then delete their objects.
	DropEpochs struct {
		Pipeline dataflow.Pipeline `json:"pipeline"`
		Epochs   []dataflow.Epoch  `json:"epochs"`
		All      bool              `json:"all,omitempty"` // the job is being cancelled: also drop what a restart needs

		Unpin bool `json:"unpin,omitempty"` // also drop pinned epochs
	}
	// ForgetEpochs removes epochs from Pipeline.Orphans after a sweep has deleted their objects.
	ForgetEpochs struct {
		Pipeline dataflow.Pipeline `json:"pipeline"`
		Epochs   []dataflow.Epoch  `json:"epochs"`
	}
	// Rescale replaces the plan of a job that has no running attempt.
	Rescale struct {
		Job  dataflow.JobID `json:"job"`
		Plan dataflow.Plan  `json:"plan"`

		Scaling *Scaling `json:"scaling,omitempty"` // nil: autoscaling stays as it is
	}
	// Replace upgrades a job that has no running attempt to other code and settings.
	Replace struct {
		Job Job `json:"job"` // ID selects the job; the code, plan and settings are taken over
	}
	// Adopt records that the savepoint which a job restores from another pipeline or cluster has been copied.
	Adopt struct {
		Job   dataflow.JobID `json:"job"`
		Ref   checkpoint.Ref `json:"ref"` // the copy, of epoch Job.Adopt
		Bytes int64          `json:"data_bytes"`
	}
	// FallBack records that a job restarts from an older epoch, because the newer checkpoints are damaged.
	FallBack struct {
		Job     dataflow.JobID   `json:"job"`
		Attempt dataflow.Attempt `json:"attempt"`
		Epoch   dataflow.Epoch   `json:"epoch"`
	}
	// DrainNodes replaces the list of nodes that must not run subtasks.
	DrainNodes struct {
		Nodes []string `json:"nodes"`
	}
	// Drain records that a job's sources must end, in this and every later attempt, like Flink's stop --drain.
	Drain struct {
		Job dataflow.JobID `json:"job"`
	}
)

// Result is the answer to a command.
type Result struct {
	Job     dataflow.JobID
	Attempt dataflow.Attempt
	Epoch   dataflow.Epoch
	Err     error
}
