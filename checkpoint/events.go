package checkpoint

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file defines the protocol between the checkpoint Coordinator and the job's driver in the job manager. The
// coordinator does no I/O: it receives Events and returns Effects, which the driver carries out in order.
//
// An epoch is the id of a checkpoint. It is complete when its manifest is recorded, and finished when all sinks have
// committed its output. An attempt is one execution of the job.
//
// Events may arrive late or twice. The coordinator drops those of a stale attempt or epoch.
//
//	event            from          answers the effect
//	Tick             job driver    -
//	Deployed         job driver    -
//	Stopped          job driver    -
//	Hold, Restored   job driver    -
//	InputRead        job driver    -
//	Request          user          -
//	Opened           Raft log      OpenEpoch
//	Acked, Declined  subtask       Trigger
//	Probed           task manager  Probe
//	Published        object store  PublishManifest
//	Completed        Raft log      RecordComplete
//	Committed        committer     Commit
//	CommitFailed     committer     Commit
//	FinishRecorded   Raft log      RecordFinished
//	Ended            subtask       -

// An Event is an input of Coordinator.Step.
type Event interface{ event() }

// The events.
type (
	// Tick says that time has passed.
	Tick struct{}
	// Deployed says that every subtask of a new attempt is ready. Unfinished lists the complete epochs up to the
	// restored one, oldest first, whose commits must be repeated before rows flow.
	Deployed struct {
		Attempt    dataflow.Attempt
		Subtasks   []dataflow.SubtaskID
		Unfinished []Unfinished
		Running    *Running // set if a new leader takes over an attempt whose rows already flow
	}
	// Stopped says that the attempt is over.
	Stopped struct{ Reason string }
	// Hold begins a region failover: these subtasks restart while the rest of the attempt keeps running. No epoch is
	// opened until they have started again.
	Hold struct {
		Subtasks []dataflow.SubtaskID
		Reason   string
	}
	// Restored says that the subtasks of a Hold have restored the newest complete epoch. Start follows as it does for
	// Deployed.
	Restored struct{}
	// Postpone postpones the attempt's periodic checkpoints for the given time. It replaces any earlier Postpone.
	Postpone struct{ For time.Duration }
	// DoNotSkip forces the next periodic checkpoint to be taken even if nothing has changed.
	DoNotSkip struct{}
	// Advanced says that a source has made progress towards the table version at which it emits the pending barrier. It
	// restarts the checkpoint timeout, so that a long backlog does not abort the epoch.
	Advanced struct{}
	// Request asks for an epoch, for example for a savepoint. The Answer with the same ID has the outcome. If Last is
	// set, the attempt opens no further epoch once this one is complete, because the job stops there and must not
	// commit later output.
	Request struct {
		ID   string
		Kind Kind
		Last bool
	}
	// Opened has the epoch that the Raft log has allocated, or the reason why it has not.
	Opened struct {
		Attempt dataflow.Attempt
		Epoch   dataflow.Epoch
		Err     error
	}
	// Acked delivers one subtask's part of a checkpoint, after its files are uploaded.
	Acked struct {
		Epoch  dataflow.Epoch
		Part   dataflow.Part
		Allows control.Allowance // the protocol shortcuts that the subtask's connectors permit
	}
	// Probed says that some subtasks are unchanged, or that one has changed.
	Probed control.Probed
	// Declined says that a subtask could not take its snapshot, which aborts the epoch.
	Declined struct {
		Epoch   dataflow.Epoch
		Subtask dataflow.SubtaskID
		Reason  string
		// StillOpen says that the subtask is still writing its part of an earlier epoch (dataflow.ErrStillOpen).
		StillOpen bool
	}
	// Published says where the manifest was written, or why it was not.
	Published struct {
		Epoch dataflow.Epoch
		Ref   Ref
		Err   error
	}
	// Completed says that the epoch is recorded as complete, or why it is not. Key is that of its manifest.
	Completed struct {
		Epoch dataflow.Epoch
		Key   string
		Err   error
	}
	// Committed says that a sink has made an epoch's output visible.
	Committed struct {
		Epoch dataflow.Epoch
		Sink  dataflow.OperatorID
	}
	// CommitFailed says that a sink's commit has failed and will be retried. Tries counts the failures in this attempt,
	// and Reason describes the last one.
	CommitFailed struct {
		Epoch  dataflow.Epoch
		Sink   dataflow.OperatorID
		Tries  int
		Reason string
	}
	// FinishRecorded says that the Raft log has recorded an epoch as finished, or why it has not.
	FinishRecorded struct {
		Epoch dataflow.Epoch
		Err   error
	}
	// Ended says that a subtask has processed the end of all its inputs. If Waits is set, its sinks need one more epoch
	// to commit their last rows, and the coordinator opens that one soon.
	Ended struct {
		Attempt dataflow.Attempt
		Subtask dataflow.SubtaskID
		Waits   bool
	}
)

// Running is the checkpoint progress of an attempt that was started under another leader.
type Running struct {
	Opened   dataflow.Epoch // the newest epoch that the pipeline has opened
	Complete dataflow.Epoch // the newest complete epoch of the attempt; 0 if none
	Final    bool           // Complete was taken after the end of all input
}

func (Tick) event()           {}
func (Deployed) event()       {}
func (DoNotSkip) event()      {}
func (Advanced) event()       {}
func (Postpone) event()       {}
func (Stopped) event()        {}
func (Hold) event()           {}
func (Restored) event()       {}
func (Request) event()        {}
func (Opened) event()         {}
func (Acked) event()          {}
func (Probed) event()         {}
func (Declined) event()       {}
func (Published) event()      {}
func (Completed) event()      {}
func (Committed) event()      {}
func (CommitFailed) event()   {}
func (FinishRecorded) event() {}
func (Ended) event()          {}

// An Effect is something the job driver must do, in order.
type Effect interface{ effect() }

// The effects.
type (
	// OpenEpoch allocates a new epoch in the Raft log. Opened answers it.
	OpenEpoch struct {
		Attempt dataflow.Attempt
		Kind    Kind
	}
	// Trigger starts the epoch at all subtasks. Those whose inputs have not ended wait for the barrier.
	//
	// Complete is the newest complete epoch of the attempt, or 0. It is repeated here because its NotifyComplete may
	// have been lost, and a subtask that missed it would list output again that is already committed.
	Trigger struct {
		Attempt  dataflow.Attempt
		Epoch    dataflow.Epoch
		Complete dataflow.Epoch
		Last     bool // the attempt stops after this epoch
	}
	// Probe asks all subtasks whether they have changed since the last checkpoint. Probed answers it.
	Probe struct{ ID control.ProbeID }
	// Skipped says that no subtask has changed, so a periodic checkpoint is left out.
	Skipped struct{}
	// PublishManifest writes the manifest to the checkpoint store. Published answers it.
	PublishManifest struct {
		Attempt dataflow.Attempt
		Epoch   dataflow.Epoch
		Kind    Kind
		Opened  time.Time
		Parts   []dataflow.Part
	}
	// RecordComplete records the epoch as complete in the Raft log and in the pipeline's journal. Completed answers it.
	RecordComplete struct {
		Attempt dataflow.Attempt
		Ref     Ref
		Bytes   int64             // the size of all files that the manifest lists
		Allows  control.Allowance // the protocol shortcuts that all parts permit
	}
	// NotifyComplete tells all subtasks that the epoch is complete.
	NotifyComplete struct {
		Attempt dataflow.Attempt
		Epoch   dataflow.Epoch
	}
	// Commit sends prepared output to a sink's committer. It is repeated until Committed answers it.
	Commit struct {
		Attempt dataflow.Attempt
		Epoch   dataflow.Epoch
		Sink    dataflow.OperatorID
		Handles []dataflow.CommitHandle
	}
	// RecordFinished records in the Raft log that every sink has committed. FinishRecorded answers it.
	RecordFinished struct {
		Attempt dataflow.Attempt
		Epoch   dataflow.Epoch
	}
	// NotifyFinished tells all subtasks that all output of the epoch is committed.
	NotifyFinished struct {
		Attempt dataflow.Attempt
		Epoch   dataflow.Epoch
	}
	// Abort tells all subtasks that the epoch is aborted.
	Abort struct {
		Attempt dataflow.Attempt
		Epoch   dataflow.Epoch
		Reason  string
	}
	// Start lets the sources of the attempt run.
	Start struct{ Attempt dataflow.Attempt }
	// Fail fails the attempt. If Stop is set, the job fails too and is not restarted.
	Fail struct {
		Attempt dataflow.Attempt
		Reason  string
		Stop    bool
	}
	// Answer is the outcome of a Request: the manifest's Key on success, and otherwise a Reason.
	Answer struct {
		ID     string
		Epoch  dataflow.Epoch
		Kind   Kind
		Key    string
		Reason string
	}
	// JobEnded says that all input is processed and all output committed.
	JobEnded struct{ Attempt dataflow.Attempt }
)

func (OpenEpoch) effect()       {}
func (Probe) effect()           {}
func (Skipped) effect()         {}
func (Trigger) effect()         {}
func (PublishManifest) effect() {}
func (RecordComplete) effect()  {}
func (NotifyComplete) effect()  {}
func (Commit) effect()          {}
func (RecordFinished) effect()  {}
func (NotifyFinished) effect()  {}
func (Abort) effect()           {}
func (Start) effect()           {}
func (Fail) effect()            {}
func (Answer) effect()          {}
func (JobEnded) effect()        {}
