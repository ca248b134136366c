package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"reflect"
	"time"

	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the contract between a worker and this package: the Options and interfaces that the worker supplies,
// and the Events through which it gets answers. An Attempt is one execution of some of a job's subtasks. The worker
// drives it through this life cycle, with methods that return at once:
//   - Open. Runtime.NewAttempt restores and opens each subtask in the background, and each reports Events.Ready.
//   - Recover. If the restored checkpoint's output may not be committed yet, Commit commits it again.
//   - Start. When all subtasks of the job are ready and those commits are answered, Start lets rows flow.
//   - Checkpoint, repeatedly. Trigger injects the barrier of an epoch, which is a checkpoint's id. Each subtask answers
//     with Events.Acked or Events.Declined. The worker then calls Abort, or else Complete, Commit and Finished.
//   - Stop. Stop blocks until everything is closed. It must always be called, also after Events.Failed.
//
// A handover moves a running job to a new attempt. The old attempt gets Leave or Move before its last Trigger. The new
// one is created with Options.Ahead, and gets Await, StartStandby and Confirm before it is ready (see standby.go and
// move.go).
//
// Invariants: no row reaches a sink before Start. A failed attempt is never resumed. No event is delivered after Stop
// has returned successfully.

// A Store holds the keyed state of one subtask. The worker implements it with package state.
type Store interface {
	// Load, Scan, ScanErr, Empty and Settled are as in spi.Host. They are called on the subtask's turn.
	Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error
	Scan(from, to []byte) iter.Seq2[[]byte, []byte]
	ScanErr() error
	Empty(id dataflow.StateID, group int) bool
	Settled() bool
	// WriteEpoch writes the rows and range deletions of frozen, whose keys are disjoint, and makes them readable. seq
	// numbers the calls of one epoch. It returns the new files, and none if there was nothing to write. After an error,
	// nothing was written. It is called in the background, concurrently with reads, but never twice at a time.
	WriteEpoch(ctx context.Context, epoch dataflow.Epoch, seq int, frozen []spi.Frozen) ([]dataflow.FileRef, error)
	// Files returns all files that make up the store, oldest first. Those that are uploaded have an Object. It is
	// called on the turn, after WriteEpoch has returned.
	Files() []dataflow.FileRef
	// Completed is called on the turn when the checkpoint of an epoch is complete.
	Completed(epoch dataflow.Epoch)
	// Close is called once, when no other call is running. It may block.
	Close() error
}

// Events receives the reports of an attempt. Its methods are called concurrently, from actors and from background work.
// They must not block, and must not call Stop or Snapshot.
type Events interface {
	// Ready reports that a subtask is restored and opened, and waits for Start.
	Ready(s dataflow.SubtaskID)
	// Acked acknowledges a checkpoint with the subtask's part of it. fresh are the files of part that have no Object
	// and must be uploaded. A file is fresh in every acknowledgement until the store knows its object. The receiver
	// owns part and fresh.
	Acked(s dataflow.SubtaskID, e dataflow.Epoch, part dataflow.Part, fresh []dataflow.FileRef, a control.Allowance)
	// Probed answers Attempt.Probe. See subtask.Config.Probed.
	Probed(s dataflow.SubtaskID, id control.ProbeID, changed bool)
	// Cut reports a subtask's final snapshot in a handover: what the next attempt needs of its part. It comes before
	// Acked of the epoch that was given to Attempt.Leave.
	Cut(epoch dataflow.Epoch, part dataflow.Part)
	// Passed reports, before Cut, that the barrier of Attempt.Move has passed a subtask with a store. part has no files
	// yet. speed is the subtask's capacity in rows per second, or 0 if that is unknown.
	Passed(epoch dataflow.Epoch, part dataflow.Part, speed float64)
	// CaughtUp reports that a subtask of Attempt.Await has processed the rows that waited for their key groups.
	CaughtUp(s dataflow.SubtaskID)
	// Declined reports that a subtask cannot take part in a checkpoint. The job continues.
	Declined(s dataflow.SubtaskID, epoch dataflow.Epoch, err error)
	// Committed answers Attempt.Commit: all output of the sink up to the epoch is visible. result is a text for people.
	// bypassed is what a spi.Failover reports, and 0 for other sinks.
	Committed(sink dataflow.OperatorID, epoch dataflow.Epoch, result string, bypassed int)
	// CommitRetry reports that a commit has failed tries times, and will be retried.
	CommitRetry(sink dataflow.OperatorID, epoch dataflow.Epoch, tries int, err error)
	// Failed reports that a subtask has failed, and the attempt with it. stop means that a restart cannot help (see
	// spi.ErrStop). It is called at most once for each subtask.
	Failed(s dataflow.SubtaskID, err error, stop bool)
	// Ended reports that a subtask's inputs have ended. If waits is true, its sinks still need a checkpoint to commit
	// their last rows, and a second call without waits follows. An ended subtask keeps answering Trigger with its last
	// part until the attempt is stopped.
	Ended(s dataflow.SubtaskID, waits bool)
}

// A Dialer connects to the other workers that run subtasks of the attempt.
type Dialer interface {
	// Dial returns the link to the worker of s. NewAttempt calls it once for each channel. It should return the same
	// link for all subtasks of a worker.
	Dial(s dataflow.SubtaskID) (Link, error)

	// Ends names this worker and that of s for an error message, as "a and b". It is called on the turn of a subtask
	// that has received bad data from s.
	Ends(s dataflow.SubtaskID) string
}

// A Link is one direction of the connection between two workers.
type Link interface {
	// Send sends whole frames (see package frame), in the order of the calls. It is called concurrently on the turns of
	// different subtasks, and never blocks: it queues what it cannot send now, and credit bounds that queue. It takes
	// ownership of b, and may pass it to frame.Free. The worker reports a broken link with Attempt.Fail.
	Send(b []byte)
}

// Restored is the checkpoint that an attempt starts from.
type Restored struct {
	Epoch dataflow.Epoch
	// Parts are the parts of all former subtasks, at the former parallelism. They are matched by operator name.
	Parts []dataflow.Part
}

// Options configures an Attempt. Job, Plan, Attempt, Events and the drivers of the job's connectors are required.
type Options struct {
	Job      spi.Job
	Plan     *dataflow.Plan
	Pipeline dataflow.Pipeline
	Attempt  dataflow.Attempt
	// Subtasks are those that run here. nil means all subtasks of the plan.
	Subtasks []dataflow.SubtaskID
	Events   Events

	// LastEpoch is the newest epoch that the pipeline has ever used. Files that are spilled before the first barrier
	// get a later one.
	LastEpoch dataflow.Epoch
	// StartClock is the job's clock in microseconds, for subtasks whose checkpoint has none.
	StartClock int64
	Abandoned  dataflow.Epoch // see spi.Env
	Periodic   bool           // see spi.Env.PeriodicCheckpoints
	// Restored is nil on a fresh start.
	Restored *Restored
	// Ahead makes this the standby attempt of a handover. Its subtasks are opened only by Await, StartStandby or
	// Confirm, which name the checkpoint.
	Ahead bool
	// ShouldLinger reports whether sources should linger: wait a few milliseconds when they have new rows, and then
	// read a larger batch. Any goroutine may call it. nil means never.
	ShouldLinger func() bool
	// CPUContended reports whether threads are waiting for a processor. Any goroutine may call it. nil means never.
	CPUContended func() bool

	// OpenStore opens a subtask's store and restores it from parts. It is called in the background, for chains with
	// keyed state. It may be nil for a job without state.
	OpenStore func(ctx context.Context, s dataflow.SubtaskID, parts []dataflow.Part) (Store, error)
	// State implements spi.Host.State. It may be nil for a job without state.
	State func(op dataflow.OperatorID, name string) (id dataflow.StateID, key, value spi.Codec, err error)
	// Topology is derived from Plan. The attempts of a Group share it. If it is nil, NewAttempt derives it.
	Topology *subtask.Topology
	// Sources and Sinks are the drivers by dataflow.Connector.Kind.
	Sources map[string]spi.SourceDriver
	Sinks   map[string]spi.SinkDriver
	// Value returns the codec for a connector's format. It may be nil if no connector of the job has a format.
	Value func(op dataflow.Operator, elem reflect.Type) (spi.Codec, error)
	// Note receives the notices of connectors about a restore, on any goroutine. It may be nil.
	Note func(op dataflow.OperatorID, text string)
	// Log is the attempt's logger, with the fields job and attempt. The default is derived from the runtime's.
	Log *slog.Logger
	// Settings are the worker's named connections and lake settings.
	Settings map[string]string
	// Requests counts the object store requests of connectors and operators. It may be nil.
	Requests *objstore.Counter
	// Tables notifies connectors and operators of table commits. They find it in their contexts. It may be nil.
	Tables *tablewatch.Client
	// Dialer connects to subtasks in other workers. Frames from those go to Attempt.Deliver. If it is nil, all subtasks
	// must run here.
	Dialer Dialer
	// Rows returns the codec for the rows of a graph edge. It is required with a Dialer.
	Rows func(edge int) (frame.Codec, error)

	// MemoryBudget returns the bytes that the operators of each keyed subtask may hold now. Changed state is spilled
	// when it reaches half of that. Every turn calls it, concurrently with other subtasks. nil means 64 MiB.
	MemoryBudget func() int64
	// Memory counts what operators hold. Their background calls and sinks find it in their contexts. It may be nil.
	Memory *jobmem.Account
	// CommitBackoff is the first pause after a failed commit. It doubles up to 64 times this value. The default is 100
	// ms.
	CommitBackoff time.Duration
	// BatchRows is the number of rows in a full batch. The default is 1024.
	BatchRows int
	// Trace makes a failure of the job's code name the source record that caused it. That is slow, so it ends when a
	// checkpoint with rows is complete.
	Trace bool
	// Skips are records that sources must not read.
	Skips []dataflow.Skip
	// Overrides are the records that were skipped or corrected, for sources that read them again.
	Overrides []dataflow.Override
	// SourceContext, unless it is nil, adds values to the context with which a source is opened.
	SourceContext func(context.Context) context.Context
	// PlainSources are Sources without wrappers. They tell which overrides a source has passed.
	PlainSources map[string]spi.SourceDriver
	// Letters are dead letters to replay. They reach their operators before any other row.
	Letters []dataflow.Letter
}

func (o *Options) defaults() {
	if o.Subtasks == nil && o.Plan != nil {
		o.Subtasks = o.Plan.Subtasks()
	}
	if o.Topology == nil && o.Plan != nil {
		o.Topology = subtask.NewTopology(o.Plan)
	}
	if o.Topology != nil {
		o.Topology = o.Topology.WithHooks(o.Job)
	}
	if o.MemoryBudget == nil {
		o.MemoryBudget = func() int64 { return 64 << 20 }
	}
	o.CommitBackoff = cmp.Or(o.CommitBackoff, 100*time.Millisecond)
	o.BatchRows = cmp.Or(o.BatchRows, 1024)
}

func (o *Options) validate() error {
	var errs []error
	need := func(missing bool, what string) {
		if missing {
			errs = append(errs, fmt.Errorf("%s is missing", what))
		}
	}
	need(o.Job == nil, "Job")
	need(o.Events == nil, "Events")
	need(o.Attempt == 0, "Attempt")
	need(o.Plan == nil, "Plan")
	need(o.Dialer != nil && o.Rows == nil, "Rows, which a Dialer needs,")
	if o.BatchRows < 0 || o.CommitBackoff < 0 {
		errs = append(errs, errors.New("BatchRows and CommitBackoff must not be negative"))
	}
	if o.Plan != nil {
		for _, s := range o.Subtasks {
			c := o.Topology.Chain(s.Chain)
			if c == nil || c.ID != s.Chain || s.Index < 0 || s.Index >= c.Parallelism {
				errs = append(errs, fmt.Errorf("subtask %s is not in the plan", s))
			}
		}
		for i := range o.Plan.Graph.Operators {
			switch op := &o.Plan.Graph.Operators[i]; {
			case op.Connector == nil:
			case op.Kind == dataflow.KindSource && o.Sources[op.Connector.Kind] == nil,
				op.Kind == dataflow.KindSink && o.Sinks[op.Connector.Kind] == nil:
				need(true, fmt.Sprintf("the %s driver %q of operator %q", op.Kind, op.Connector.Kind, op.Name))
			}
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("actors: options: %w", err)
	}
	return nil
}

// RuntimeOptions configures a Runtime. A zero field means the default in its comment.
type RuntimeOptions struct {
	Clock clock.Clock  // the wall clock
	Log   *slog.Logger // logs are discarded
}
