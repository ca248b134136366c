package job

import (
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the protocol between a Driver and its caller, the job manager: events go into Driver.Step, and effects
// come out. Both are closed sets of plain values, so the Driver needs no I/O and a simulation can replay any history.
// An effect with an ID is answered by a Done event with that ID. A user's request is answered by at most one Reply.

// An Event is something that happened to a job.
//
//	event                          source
//	Tick                           the clock, at the time of the last Wake
//	Message                        a node that runs subtasks of the job
//	Nodes                          cluster membership
//	Cancel, Stop, Take             a user; the Reply carries the same ID
//	Rescale, Upgrade               likewise
//	Move                           the job manager's balancing; likewise
//	InputRead                      the job manager's tracking of the tables that jobs read
//	Fenced, Unverified           the pipeline's journal, between two Records
//	Garbage, Postpone                the job manager
//	Done                           the caller, for each effect that has an ID
type Event interface{ event() }

// The events.
type (
	// Tick says that time has passed.
	Tick struct{}
	// Message is a control message from a node.
	Message struct{ control.Message }
	// Nodes replaces the set of nodes. Subtasks on a node that is missing from it count as failed.
	Nodes struct{ Nodes []Node }

	// Cancel ends the job without a savepoint.
	Cancel struct{ ID int }
	// Stop ends the job with a savepoint. With Drain, its sources end first. Suspend is for a shutdown of the cluster:
	// the job continues under the next Driver. With Rest, the job takes the same kind of checkpoint as for Suspend but
	// finishes, and the next job of its pipeline continues from there.
	Stop struct {
		ID                   int
		Drain, Suspend, Rest bool
	}
	// Rescale hands the job over to an attempt with another plan.
	Rescale struct {
		ID          int
		Parallelism int            // the new default, for the graph that the job has when the request is handled
		Autoscale   *fsm.Autoscale // if set, it takes the place of Parallelism
		Plan        dataflow.Plan  // likewise, for simulations that rescale each operator separately
		FromLast    bool           // if its checkpoint stalls, it may start from the last completed one
	}
	// Upgrade hands the job over to the code and settings of Job. With Trial, it only checks whether the nodes could
	// run them.
	Upgrade struct {
		ID     int
		Job    fsm.Job
		Trial  bool
		Strict bool // it must drop no state of the running job, whatever Job.SkipState allows for older checkpoints

		FromLast bool // as in Rescale

		RecomputesRemoved bool // the sinks that it removes need not publish their output

		Unprobed []dataflow.OperatorID // as in control.Prepare
	}
	// Move hands the job over to the same plan, with a number of slots on each node. It is refused if the job cannot
	// move now.
	Move struct {
		ID    int
		Slots map[string]int
	}
	// Take takes a checkpoint or a savepoint now.
	Take struct {
		ID   int
		Kind checkpoint.Kind
	}

	// Fenced says that another cluster has taken the pipeline over, so this one is fenced.
	Fenced struct{ Err error }

	// Unverified says that the journal could not be read. The next checkpoint is not skipped, so users see it fail.
	Unverified struct{}
	// Garbage says that there are objects to delete: a user has disposed of a savepoint, or a Sweep did not finish.
	Garbage struct{}

	// Done answers the effect with the same ID. Only the fields that belong to that effect are set.
	Done struct {
		ID       int
		Err      error
		Result   fsm.Result           // for Append
		Job      *fsm.Job             // for Append: the record after the entry; nil if the log has dropped it
		Pipeline *fsm.Pipeline        // for Append: likewise
		Manifest *checkpoint.Manifest // for Load
		Ref      checkpoint.Ref       // for Publish and Adopt
		Bytes    int64                // for Adopt: the size of all files that the copy lists
	}
)

func (Tick) event()       {}
func (Message) event()    {}
func (Nodes) event()      {}
func (Cancel) event()     {}
func (Stop) event()       {}
func (Rescale) event()    {}
func (Upgrade) event()    {}
func (Move) event()       {}
func (Take) event()       {}
func (Fenced) event()     {}
func (Unverified) event() {}
func (Garbage) event()    {}
func (Done) event()       {}

// An Effect is something that the caller of Step must do. Raft entries are appended in the order of their effects, and
// objects are read and written in the order of theirs. These two queues are independent, and block no other effect.
type Effect interface{ effect() }

// The effects.
type (
	// Append proposes a Raft entry, and is answered when that is applied. The caller fills in At and Term.
	Append struct {
		ID      int
		Command fsm.Command
	}
	// Send sends a message to the node that it names. It may be lost.
	Send struct{ Message control.Message }

	// Record writes what the log has of the pipeline to its journal. The error is fsm.ErrNotOwner if
	// another cluster has taken the pipeline over.
	Record struct {
		ID  int
		Why Purpose
	}
	// Load reads a manifest.
	Load struct {
		ID  int
		Ref checkpoint.Ref
	}
	// Publish writes a manifest.
	Publish struct {
		ID       int
		Manifest *checkpoint.Manifest
	}
	// Mark writes a marker next to a manifest: the epoch is complete or, with Finished, its output is committed.
	Mark struct {
		ID       int
		Ref      checkpoint.Ref
		Finished bool
	}
	// Adopt copies a savepoint of another pipeline or cluster as an epoch of the job's own pipeline.
	Adopt struct {
		ID       int
		Manifest *checkpoint.Manifest
		From     checkpoint.Ref
		As       dataflow.Epoch
	}
	// StopAdopt cancels an Adopt. Its answer is ignored.
	StopAdopt struct{}
	// Sweep deletes the objects of the epochs that Pipeline has dropped, if they were last modified before Before.
	// One sweep at a time is enough.
	Sweep struct {
		Pipeline *fsm.Pipeline
		Before   time.Time
	}

	// Reply answers a user.
	Reply struct {
		ID  int
		Ref checkpoint.Ref
		Err error
	}
	// Wake sets the time of the next Tick. It replaces the previous Wake.
	Wake struct{ At time.Time }
	// Note is a line for the job manager's log file.
	Note struct {
		Level Level
		Text  string
		Args  []any // key, value, ...
	}
)

// Level is the severity of a Note.
type Level int

// The levels.
const (
	Info Level = iota
	Warn
	Error
)

func (Append) effect()    {}
func (Send) effect()      {}
func (Record) effect()    {}
func (Load) effect()      {}
func (Publish) effect()   {}
func (Mark) effect()      {}
func (Adopt) effect()     {}
func (StopAdopt) effect() {}
func (Sweep) effect()     {}
func (Reply) effect()     {}
func (Wake) effect()      {}
func (Note) effect()      {}
