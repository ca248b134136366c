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

// A Store keeps the keyed rows of one subtask.
type Store interface {
	// Load, Scan, ScanErr, Empty and Settled are as in spi.Host; they are called on the
	// subtask's turn.
	Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error
	Scan(from, to []byte) iter.Seq2[[]byte, []byte]
	ScanErr() error
	Empty(id dataflow.StateID, group int) bool
	Settled() bool
	// WriteEpoch writes the drops and rows of frozen (disjoint row keys) as the file
	// (epoch, seq), makes them readable here and returns what is new: one file, or
	// none if there was nothing to write. It is called in the background,
	// concurrently with the turn's reads, never twice at a time. After an error
	// nothing was written.
	WriteEpoch(ctx context.Context, epoch dataflow.Epoch, seq int, frozen []spi.Frozen) ([]dataflow.FileRef, error)
	// Files returns every file that the store reads, oldest first, with the Object of
	// those uploaded meanwhile. It is called on the turn, after WriteEpoch returned.
	Files() []dataflow.FileRef
	// Completed tells on the turn that the epoch is complete.
	Completed(epoch dataflow.Epoch)
	// Close is called once, when no other call is running. It may block.
	Close() error
}

// Events is how an attempt reports. Methods are called on the turn of the subtask
// concerned (or while it is opened or closed), thus concurrently for different
// subtasks; they must not block and must not call Stop or Snapshot.
type Events interface {
	// Ready: the subtask is restored and opened and waits for Start.
	Ready(s dataflow.SubtaskID)
	// Acked: the part of the epoch is complete as far as the subtask is concerned.
	// fresh are the files of part without an Object, those to be uploaded; a file may
	// be fresh in several acks until the store knows its object. The receiver owns
	// both.
	Acked(s dataflow.SubtaskID, e dataflow.Epoch, part dataflow.Part, fresh []dataflow.FileRef, a control.Allowance)
	// Probed answers Probe, as subtask.Config.Probed says.
	Probed(s dataflow.SubtaskID, id control.ProbeID, changed bool)
	// Cut: before Acked of the epoch of Attempt.Leave, what the next attempt needs of the part.
	Cut(epoch dataflow.Epoch, part dataflow.Part)
	// Passed: before that, the barrier of Attempt.Move has passed a subtask with a store. part has no files;
	// speed is how many rows a second it could take, 0 if it does not know.
	Passed(epoch dataflow.Epoch, part dataflow.Part, speed float64)
	// CaughtUp: no row waits any more for the key groups of Attempt.Await.
	CaughtUp(s dataflow.SubtaskID)
	// Declined: the subtask takes no part in the epoch. The job goes on.
	Declined(s dataflow.SubtaskID, epoch dataflow.Epoch, err error)
	// Committed answers Commit: everything of sink up to epoch is visible. result
	// is for people. bypassed is what a spi.Failover reports, 0 for other sinks.
	Committed(sink dataflow.OperatorID, epoch dataflow.Epoch, result string, bypassed int)
	// CommitRetry: a commit failed for the tries-th time and is tried again.
	CommitRetry(sink dataflow.OperatorID, epoch dataflow.Epoch, tries int, err error)
	// Failed: the subtask is dead, and the attempt with it. stop tells that no
	// restart can help (spi.ErrStop). The supervisor reports it, at most once per subtask.
	Failed(s dataflow.SubtaskID, err error, stop bool)
	// Ended: the subtask has nothing left to do: its inputs ended and, if it has a
	// sink, an epoch that contains the end is finished. It keeps answering Trigger
	// with its last part until the attempt is stopped. Before, if it waits for that epoch,
	// it says so.
	Ended(s dataflow.SubtaskID, waits bool)
}

// A Dialer reaches the workers in which other subtasks of the attempt run.
type Dialer interface {
	// Dial returns the link to the worker of s. It is called while the attempt is
	// made, once per channel, and should answer with one link per worker.
	Dial(s dataflow.SubtaskID) (Link, error)

	// Ends names this worker and that of s for people, as "a and b". It is called on the
	// turn of a subtask that fails of what s sent.
	Ends(s dataflow.SubtaskID) string
}

// A Link is one direction of the connection between two workers.
type Link interface {
	// Send sends whole frames (package frame), in the order of the calls. It is
	// called on turns, of different subtasks concurrently, keeps b, which it may give to
	// frame.Free, and never blocks: what cannot be sent now is queued, which credit bounds.
	// A link that breaks is told by Attempt.Fail.
	Send(b []byte)
}

// Restored is the checkpoint an attempt starts from.
type Restored struct {
	Epoch dataflow.Epoch
	// Parts are all parts of the manifest, of all former subtasks at the former
	// parallelism. They are matched by the names of operators.
	Parts []dataflow.Part
}

// Options configures an Attempt. A zero field means its default; those without
// one are required.
type Options struct {
	Job      spi.Job
	Plan     *dataflow.Plan
	Pipeline dataflow.Pipeline
	Attempt  dataflow.Attempt
	// Subtasks are those to run here; nil: all of the plan.
	Subtasks []dataflow.SubtaskID
	Events   Events

	// LastEpoch is the newest epoch number ever opened for the pipeline; files that
	// are spilled before the first barrier are numbered after it.
	LastEpoch dataflow.Epoch
	// StartClock is the job's clock, in microseconds, for subtasks that restore none.
	StartClock int64
	Abandoned  dataflow.Epoch // see spi.Env
	Periodic   bool           // see spi.Env.PeriodicCheckpoints
	// Restored is nil on a fresh start.
	Restored *Restored
	// Ahead says that the attempt has a head start: no subtask is opened before RunAhead or
	// Confirm, which say from what.
	Ahead bool
	// Gathers is asked whenever a source has rows again, by any goroutine. If it says so, the source is read a few
	// milliseconds later, for more rows at once. Never.
	Gathers func() bool
	// Crowded is that of subtask.Config. Any goroutine.
	Crowded func() bool

	// OpenStore opens the store of a subtask, restored from parts. It is called in the
	// background for chains that have states. nil is allowed for jobs without state.
	OpenStore func(ctx context.Context, s dataflow.SubtaskID, parts []dataflow.Part) (Store, error)
	// State answers spi.Host.State. nil is allowed for jobs without state.
	State func(op dataflow.OperatorID, name string) (id dataflow.StateID, key, value spi.Codec, err error)
	// Topology is that of Plan, which the Attempts of a Group share; nil: NewAttempt derives it.
	Topology *subtask.Topology
	// Sources and Sinks are the drivers by dataflow.Connector.Kind.
	Sources map[string]spi.SourceDriver
	Sinks   map[string]spi.SinkDriver
	// Value makes the codec of a connector's format; nil where no connector of the
	// job has one.
	Value func(op dataflow.Operator, elem reflect.Type) (spi.Codec, error)
	// Note gets what connectors say of a restore, from any goroutine; nil: nobody listens.
	Note func(op dataflow.OperatorID, text string)
	// Log is what the attempt says, with the fields job and attempt; the runtime's.
	Log *slog.Logger
	// Settings are the worker's named connections and lake settings.
	Settings map[string]string
	// Requests counts what connectors and operators ask of object stores; nil: nothing does.
	Requests *objstore.Counter
	// Tables is given to connectors and operators in their contexts; nil: they get no notices of commits.
	Tables *tablewatch.Client
	// Dialer reaches subtasks elsewhere; nil: all subtasks must be here. What arrives
	// from there is given to Attempt.Deliver.
	Dialer Dialer
	// Rows makes the codec of the rows of a graph edge; needed with a Dialer.
	Rows func(edge int) (frame.Codec, error)
	// OlderPeers says that other workers may run an older version, so that channels to them must start with
	// channel.Legacy.
	OlderPeers bool

	// MemoryBudget returns the number of bytes that the runners of each keyed subtask
	// may hold now; nil is 64 MiB. Half of it may be dirty before it is spilled. Every
	// turn asks, from goroutines of its own.
	MemoryBudget func() int64
	// Memory counts what operators hold. Their background calls and sinks find it in their contexts. It may be nil.
	Memory *jobmem.Account
	// CommitBackoff is the pause after a failed commit, doubled up to 64 times its
	// value; 100 ms.
	CommitBackoff time.Duration
	// BatchRows is the number of rows at which a batch is full; 1024.
	BatchRows int
	// Trace lets failures of the job's code name the record, at some expense, until an epoch
	// with rows is complete.
	Trace bool
	// Skips are records that sources must not read.
	Skips []dataflow.Skip
	// Overrides are the records that were skipped or corrected, for sources that read them again.
	Overrides []dataflow.Override
	// SourceContext, unless it is nil, adds values to the context with which a source is opened.
	SourceContext func(context.Context) context.Context
	// PlainSources are Sources without wrappers. They tell which overrides a source has passed.
	PlainSources map[string]spi.SourceDriver
	// Letters are dead letters that go back to their operators before any other row.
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

// RuntimeOptions configures a Runtime. A zero field means its default.
type RuntimeOptions struct {
	Clock clock.Clock  // the wall clock
	Log   *slog.Logger // discards
}

// The life of an Attempt, as a worker drives it; methods return at once and may be
// called from any goroutine unless noted:
//
//	func New(o RuntimeOptions) *Runtime
//	func (r *Runtime) NewAttempt(o Options) (*Attempt, error) // opening begins; Events.Ready for each subtask
//	func (r *Runtime) Close() error                           // after every attempt was stopped
//
//	func (a *Attempt) Await(s dataflow.SubtaskID, from Restored, speed float64, l *Legacy) // before RunAhead, where key groups move
//	func (a *Attempt) RunAhead(s dataflow.SubtaskID, from Restored) // with Options.Ahead: s runs, up to its sinks
//	func (a *Attempt) Confirm(from Restored)                        // likewise, once: Events.Ready follows for each subtask
//	func (a *Attempt) Commit(epoch dataflow.Epoch, handles map[dataflow.OperatorID][]dataflow.CommitHandle)
//	      // before Start: the restored epoch, if it is not finished. handles of all subtasks, for the sinks that
//	      // are keys of the map; each whose committer (subtask 0) runs here answers Events.Committed, also when its
//	      // list is empty. Repeat freely.
//	func (a *Attempt) Start()                       // after every Ready of the job and those answers
//	func (a *Attempt) Trigger(epoch dataflow.Epoch) // to every subtask here; each answers Acked or Declined.
//	      // Complete(newest complete epoch) must precede it: let the order of a barrier carry that epoch too.
//	func (a *Attempt) Leave(epoch dataflow.Epoch) // before the Trigger behind which another attempt goes on
//	func (a *Attempt) Move(epoch dataflow.Epoch)  // in its place, where that one takes a Legacy
//	func (a *Attempt) Abort(epoch dataflow.Epoch)
//	func (a *Attempt) Complete(epoch dataflow.Epoch) // the manifest is in force
//	func (a *Attempt) Finished(epoch dataflow.Epoch) // every sink has committed it
//	func (a *Attempt) Deliver(frames []byte) error // what a link of another worker sent
//	func (a *Attempt) Fail(s dataflow.SubtaskID, err error)
//	func (a *Attempt) Snapshot() []SubtaskStats
//	func (a *Attempt) Stop(ctx context.Context) error // always, also after Failed; blocks until all is closed
