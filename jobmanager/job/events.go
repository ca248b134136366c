package job

import (
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// An Event is what happened to a job.
//
//	event                          from
//	Tick                           the clock, at the time of the last Wake
//	Message                        a node that runs subtasks of the job
//	Nodes                          membership: who can run subtasks from now on
//	Cancel, Stop, Take             a user; the Reply has its ID
//	Rescale, Upgrade               likewise
//	InputRead                      the board of the tables that jobs read
//	Disowned, Unverified           the pipeline's journal, between two Records
//	Garbage                        the job manager
//	Done                           the world, for each effect that has an ID
type Event interface{ event() }

// The events.
type (
	// Tick says that time has passed.
	Tick struct{}
	// Message is what a node says.
	Message struct{ control.Message }
	// Nodes replaces the set of nodes. What ran on one that is gone is over.
	Nodes struct{ Nodes []Node }

	// Cancel ends the job at once.
	Cancel struct{ ID int }
	// Stop ends the job behind a savepoint; with Drain its sources end first. Suspend
	// is the cluster's own shutdown: the job goes on with the next Driver. With Rest it ends
	// like that, and the next job of its pipeline goes on.
	Stop struct {
		ID                   int
		Drain, Suspend, Rest bool
	}
	// Rescale hands the job over to an attempt with another plan.
	Rescale struct {
		ID          int
		Parallelism int            // the new default, for the graph that the job has when the request gets its turn
		Autoscale   *fsm.Autoscale // if set, it takes the place of Parallelism
		Plan        dataflow.Plan  // likewise, for simulations that rescale each operator separately
		FromLast    bool           // it need not wait for a stalled checkpoint
	}
	// Upgrade hands the job over to other code and settings, those of Job, or with Trial tells
	// whether the nodes could run them.
	Upgrade struct {
		ID     int
		Job    fsm.Job
		Trial  bool
		Strict bool // it may lose nothing of what runs, whatever Job.SkipState says of older checkpoints

		FromLast bool // as that of Rescale

		RecomputesRemoved bool // the sinks that it removes need not publish their output

		Unprobed []dataflow.OperatorID // as that of control.Prepare
	}
	// Take takes a checkpoint or a savepoint now.
	Take struct {
		ID   int
		Kind checkpoint.Kind
	}

	// Disowned says that another cluster has taken the pipeline over.
	Disowned struct{ Err error }

	// Unverified says that the journal could not be read. A checkpoint follows, whose failure users get to see.
	Unverified struct{}
	// Garbage says that there is something to sweep: a user has disposed of a savepoint, or a Sweep was not completed.
	Garbage struct{}

	// Done answers an effect by its ID. Only what the effect asks for is set.
	Done struct {
		ID       int
		Err      error
		Result   fsm.Result           // of Append
		Job      *fsm.Job             // of Append: the state behind the entry; nil if it is forgotten
		Pipeline *fsm.Pipeline        // of Append: likewise
		Manifest *checkpoint.Manifest // of Load
		Ref      checkpoint.Ref       // of Publish and Adopt
		Bytes    int64                // of Adopt: of all files that the copy names
	}
)

func (Tick) event()       {}
func (Message) event()    {}
func (Nodes) event()      {}
func (Cancel) event()     {}
func (Stop) event()       {}
func (Rescale) event()    {}
func (Upgrade) event()    {}
func (Take) event()       {}
func (Disowned) event()   {}
func (Unverified) event() {}
func (Garbage) event()    {}
func (Done) event()       {}

// An Effect is what the caller of Step must do. Those with an ID are answered by Done.
// Entries of the log are appended in order, and so are objects read and written; the
// two do not wait for each other, and nothing else waits for them.
type Effect interface{ effect() }

// The effects.
type (
	// Append adds an entry to the log and is answered when it is applied. At and Term
	// are the caller's to fill in.
	Append struct {
		ID      int
		Command fsm.Command
	}
	// Send takes a message to the node that it is for. It may be lost.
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
	// Mark says beside a manifest that its epoch is complete, or that all output of it
	// is committed.
	Mark struct {
		ID       int
		Ref      checkpoint.Ref
		Finished bool
	}
	// Adopt copies a savepoint of someone else as an epoch of the job's own pipeline.
	Adopt struct {
		ID       int
		Manifest *checkpoint.Manifest
		From     checkpoint.Ref
		As       dataflow.Epoch
	}
	// StopAdopt cuts an Adopt short, whose answer no longer counts.
	StopAdopt struct{}
	// Sweep deletes what given-up epochs of the pipeline, as it stands here, left behind
	// and nobody touched since Before. One sweep at a time is enough.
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
	// Wake asks for a Tick at a time; it replaces the one before.
	Wake struct{ At time.Time }
	// Note is for the job manager's own log.
	Note struct {
		Level Level
		Text  string
		Args  []any // key, value, ...
	}
)

// Level is how much a Note matters.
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
