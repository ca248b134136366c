package subtask

import (
	"cmp"
	"context"
	"iter"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// This file declares everything that a Machine, the state machine of one subtask, is given from outside: its
// operators and channels (Config), read access to its state (Store), and the actions that it can request (Effects).
// Topology.Restore fills in what follows from the plan and the checkpoint, and package actors adds the rest.
//
// The Machine starts no I/O of its own. Every effect returns at once, and a result comes back later as a call of a
// method of the Machine. An epoch is the id of a checkpoint, and a part is one subtask's contribution to it.

// A Store gives a Machine read access to its keyed state. Writes go through Effects.Write. The first five methods
// serve those of spi.Host with the same names.
type Store interface {
	Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error
	Scan(from, to []byte) iter.Seq2[[]byte, []byte]
	ScanErr() error
	Empty(id dataflow.StateID, group int) bool
	Settled() bool
	// Files returns all files that the store reads, not only the new ones.
	Files() []dataflow.FileRef
	// Completed notifies the store that a checkpoint is complete.
	Completed(epoch dataflow.Epoch)
}

// Effects are the actions that a Machine requests of the actor that runs it. The methods never block and never call
// back into the Machine. All except Prepared are called from within a method of the Machine.
type Effects interface {
	// Send sends an item on an output channel. Channels are numbered across all of Config.Outs, in order.
	Send(out int, it channel.Item)
	// Grant sends credit to the sender of an input channel.
	Grant(in int, c channel.Credit)
	// Write starts to write frozen state to the store in the background. Machine.Written receives the result. Only
	// one write runs at a time.
	Write(epoch dataflow.Epoch, seq int, frozen []spi.Frozen)
	// Acked acknowledges an epoch with its part. fresh are the files of the part that are not uploaded yet.
	Acked(epoch dataflow.Epoch, part dataflow.Part, fresh []dataflow.FileRef)
	// Cut reports the final snapshot of a handover (see Machine.Leave), before Acked. The part lacks what the sinks
	// prepare, and its files may not be uploaded yet.
	Cut(epoch dataflow.Epoch, part dataflow.Part)
	// Passed reports, before Cut, that the barrier of Machine.Move has passed a subtask with a store.
	Passed(epoch dataflow.Epoch, p HandoverReport)
	// CaughtUp reports that all rows that were diverted during a rescale have been processed.
	CaughtUp()
	// Declined reports that this subtask cannot take part in an epoch.
	Declined(epoch dataflow.Epoch, err error)
	// Ended reports the end of input. If waits is true, sinks still need a checkpoint to commit their last rows, and
	// Ended(false) follows after that commit.
	Ended(waits bool)
	// WakeAt requests a turn no later than processing time us. An earlier request stays in force.
	WakeAt(us int64)
	// Prepared delivers the response of a sink to Machine.Prepared. It may be called from any goroutine.
	Prepared(op int, epoch dataflow.Epoch, p spi.Prepared, err error)
	// Call runs call in the background, with a context that ends with the attempt. It then passes back to
	// Machine.Returned.
	Call(op int, call func(ctx context.Context), back func())
	// Count adds to a counter of an operator.
	Count(op int, metric string, n int64)
}

// An Op is one operator of the chain.
type Op struct {
	Name        dataflow.OperatorID
	Parallelism int
	Parent      int // index in Config.Ops; -1 for the head
	ParentPort  int // output port of the parent
	Port        int // input port fed by the parent
	Outs        int // number of output ports

	// Exactly one of these three is set, except for a sink that Machine.Attach supplies later.
	Runner spi.Runner
	Source spi.SourceRunner
	Writer spi.Writer

	Reader spi.Reader // of a source; nil if it had finished in the restored checkpoint
	// Bad makes batches of spi.Rejected for port 1, the dead-letter output of a source or sink. It is nil if nothing
	// is connected there.
	Bad func(capacity int) spi.Batch
	// Letters collects the rows that a sink's writer has rejected.
	Letters *Letters
	// Flusher is the writer of a sink that buffers rows across checkpoints, or nil.
	Flusher spi.Flusher
	Sink    SinkTraits

	// Watchers are the sinks that receive the spi.Progress of this source or sink with each checkpoint.
	Watchers []dataflow.OperatorID
	// PublishesWatermark says that this is a sink with spi.WatermarkHook.
	PublishesWatermark bool
	// CatchUp says that a source with Watchers has the spi.CatchUpHook.
	CatchUp bool

	// Memory counts the runner's memory against the limit of the job. It may be nil.
	Memory *jobmem.Operator

	// State answers Host.State; nil if the operator has none.
	State func(name string) (id dataflow.StateID, key, value spi.Codec, err error)

	// Restored state of the operator.
	Watermark int64                 // dataflow.MinTime on a fresh start
	Target    int64                 // a higher watermark to reach before the first row; 0: none
	Extra     []byte                // operator state that is not keyed; see spi.Runner.Extra
	Layout    int                   // the lowest restored dataflow.OpState.Layout
	Loose     [][]byte              // its share of the rows whose asynchronous calls were in flight
	Writers   map[int][]byte        // of a sink: the states of all previous writers, by subtask
	Marks     map[string]int64      // of a source: the watermarks of all splits, of all subtasks
	Until     map[string]int64      // of a source: the offsets at which it stops; see spi.Env
	Unmatched int64                 // its share of the restored dataflow.OpState.Unmatched
	Rate      int64                 // of a sink: the lowest restored dataflow.OpState.Rate; 0: none
	Splits    []dataflow.SplitState // of a source: positions of all its splits; nil on a fresh start

	// Shares is dataflow.Operator.Shares, and the other two are the arguments of spi.Sharer.RestoreShared.
	Shares                  string
	OwnShared, OthersShared [][]byte
}

// An In is one input channel.
type In struct {
	Channel dataflow.ChannelID
	From    string       // names the sender in statistics
	Port    int          // input port of the head
	Ear     dataflow.Ear // the set of source subtasks that are upstream of this channel
	Keyed   bool         // if the head is keyed, each row belongs to one key group
	Keyer   spi.Keyer    // prints the keys of its rows; nil if they have none
}

// An Out is one outgoing edge. It has a channel to every subtask of another chain, or to just one of them.
type Out struct {
	Edge     int // index into Plan.Edges, for statistics
	Op       int // index in Config.Ops of the operator it leaves
	Port     int
	Exchange dataflow.Exchange
	Router   spi.Router // for Hash: copies rows to their receivers
	Owner    []int32    // for Hash: receiver of each key group
	Channels []dataflow.ChannelID
}

// Config describes one subtask. Its state is already restored, and its connectors are open.
type Config struct {
	Subtask   dataflow.SubtaskID
	Attempt   dataflow.Attempt
	Groups    dataflow.KeyGroups
	KeyGroups int  // of the pipeline
	Ops       []Op // the head first, parents before children
	Ins       []In
	Outs      []Out
	Store     Store // nil: the chain has no keyed state
	Effects   Effects
	Awaited   *Awaited // set during a rescale if the state has yet to arrive
	Replays   []Replay // dead letters to process before all input

	LastEpoch dataflow.Epoch // newest epoch that may have files
	Finished  bool           // restored from a part whose input had ended
	Sources   int            // number of source subtasks in the plan
	Source    int            // this one's number among them, if its head is a source or a spi.Retimer
	Alike     bool           // all subtasks of the chain have the same upstream source subtasks
	// SourceRanges has, for each source operator, the half-open range of the numbers of its subtasks.
	SourceRanges [][2]int

	JobClock dataflow.Clock // of the restored checkpoint, or else of the deployment
	Clocked  bool           // the head is a spi.Clocked

	// FeedsView says that the chain leads to a materialized view. Its barriers then overtake no timer and no watermark,
	// so that each version has exactly the windows that its watermark has closed.
	FeedsView bool
	// MicroBatches says that the job has the spi.MicroBatchHook. FeedsView is then set too.
	MicroBatches bool

	// Drift is the smallest drift that watermark alignment allows any source of the job, in µs. It is 0 in a job
	// without watermark alignment.
	Drift int64

	BatchRows    int   // rows in a full batch; default 1024
	Trace        bool  // find the record at which the job's code fails; see trace.go
	MemoryBudget int64 // bytes that runners may hold; default 64 MiB
	Overflow     int64 // bytes that one user call may emit beyond the available room; default 8 MiB

	// Monotonic returns nanoseconds. If it is nil, no time is measured, and the rows in flight are not bounded
	// by time (inflight.go).
	Monotonic func() int64

	// Clock overrides the processing time that operators see, for simulations. If it is set, the Machine requests no
	// turns for processing-time timers. If it is nil, operators see the time of the turn.
	Clock func() int64

	// Probed receives the response to Machine.Probe, and a second one if rows then have to wait for a checkpoint. It
	// is called like the methods of Effects, and may be nil if Probe is never called.
	Probed func(id control.ProbeID, changed bool)

	// CPUContended reports whether threads are waiting for a processor. After a handover, cache warming yields to them.
	// nil means never.
	CPUContended func() bool

	// Window is the initial credit of every channel, and must be the same in all subtasks. The default is
	// channel.Initial, or unmeasuredWindow without Monotonic.
	Window channel.Window
}

const (
	// flushMicros is how long rows linger in an open batch. It is checked only between turns, so they wait about 2
	// ms.
	flushMicros = 1_500
	// watermarkIntervalMicros is the least time between two watermarks on a channel, unless the receiver needs one.
	watermarkIntervalMicros = 5_000
)

const defaultOverflow = 8 << 20

// unmeasuredWindow is for a subtask that cannot measure itself, and so never resizes its windows.
var unmeasuredWindow = channel.Window{Rows: 256, Bytes: channel.Initial().Bytes}

func (c *Config) defaults() {
	if c.Monotonic == nil {
		c.Monotonic = func() int64 { return 0 }
		c.Window = cmp.Or(c.Window, unmeasuredWindow)
	}
	c.BatchRows = cmp.Or(c.BatchRows, 1024)
	c.Window = cmp.Or(c.Window, channel.Initial())
	c.MemoryBudget = cmp.Or(c.MemoryBudget, 64<<20)
	c.Overflow = cmp.Or(c.Overflow, defaultOverflow)
}
