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

// A Store is what a Machine reads state from; writing is an effect.
type Store interface {
	Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error
	Scan(from, to []byte) iter.Seq2[[]byte, []byte]
	ScanErr() error
	Empty(id dataflow.StateID, group int) bool
	Settled() bool
	Files() []dataflow.FileRef
	Completed(epoch dataflow.Epoch)
}

// Effects is what a Machine asks of its driver. Methods record or hand over; they
// never block and never call the Machine. Except Prepared, they are called within
// a call of the Machine.
type Effects interface {
	// Send hands an item to an output channel, by index in Config.Outs order.
	Send(out int, it channel.Item)
	// Grant sends credit to the sender of an input channel.
	Grant(in int, c channel.Credit)
	// Write starts Store.WriteEpoch in the background; Machine.Written answers. One
	// at a time.
	Write(epoch dataflow.Epoch, seq int, frozen []spi.Frozen)
	// Acked hands over the part of an epoch; fresh are its files without an object.
	Acked(epoch dataflow.Epoch, part dataflow.Part, fresh []dataflow.FileRef)
	// Cut hands over, before Acked, what the epoch of Machine.Leave leaves to the next attempt:
	// all but what sinks prepare. Files may have no object yet.
	Cut(epoch dataflow.Epoch, part dataflow.Part)
	// Passed tells, before Cut, that the barrier of Machine.Move has passed a subtask with a store.
	Passed(epoch dataflow.Epoch, p Passage)
	// CaughtUp tells that no row waits any more for key groups that were awaited.
	CaughtUp()
	// Declined refuses an epoch.
	Declined(epoch dataflow.Epoch, err error)
	// Ended tells that nothing is left to do or, before that, that sinks wait for an epoch
	// to make their last rows visible.
	Ended(waits bool)
	// WakeAt asks for a turn at processing time us, at the latest. An earlier wish
	// stands.
	WakeAt(us int64)
	// Prepared brings the answer of a sink to Machine.Prepared. Any goroutine.
	Prepared(op int, epoch dataflow.Epoch, p spi.Prepared, err error)
	// Call runs call in the background, with a context that ends with the attempt, and
	// then hands back to Machine.Returned.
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

	// Exactly one of the three, but for a sink that comes by Machine.Attach; Source comes with Reader.
	Runner spi.Runner
	Source spi.SourceRunner
	Writer spi.Writer

	Reader spi.Reader // nil if the subtask was restored finished
	// Bad makes batches of spi.Rejected for port 1 of a source or sink; nil if nothing
	// is connected there.
	Bad func(capacity int) spi.Batch
	// Letters is where a sink's writer leaves the rows that it refused.
	Letters *Letters
	// Flusher is the writer of a sink that buffers rows across checkpoints, or nil.
	Flusher spi.Flusher
	Sink    SinkTraits

	// Watchers are the sinks that get the spi.Progress of this source or sink.
	Watchers []dataflow.OperatorID
	// PublishesWatermark says that this is a sink with spi.WatermarkHook.
	PublishesWatermark bool
	// CatchUp says that a source with Watchers has the spi.CatchUpHook.
	CatchUp bool

	// Memory counts what the runner holds; nil if nothing does.
	Memory *jobmem.Operator

	// State answers Host.State; nil if the operator has none.
	State func(name string) (id dataflow.StateID, key, value spi.Codec, err error)

	// Restored state of the operator.
	Watermark int64 // dataflow.MinTime on a fresh start
	Target    int64 // what to reach before the first row, if it is more; 0: none
	Extra     []byte
	Loose     [][]byte              // rows that waited in former subtasks and are this one's now
	Writers   map[int][]byte        // of a sink: states of all former writers by subtask
	Marks     map[string]int64      // of a source: watermarks of all its splits, whoever reads them
	Until     map[string]int64      // as in spi.Env
	Unmatched int64                 // its share of the dataflow.OpState.Unmatched of its former subtasks
	Rate      int64                 // of a sink: the lowest dataflow.OpState.Rate of its former subtasks; 0: none had one
	Splits    []dataflow.SplitState // of a source: positions of all its splits; nil on a fresh start
}

// An In is one input channel.
type In struct {
	Channel dataflow.ChannelID
	From    string       // who sends, for people
	Port    int          // input port of the head
	Ear     dataflow.Ear // sources that it hears of
	Keyed   bool         // at a keyed head: each of its rows is of one key group
	Keyer   spi.Keyer    // tells the keys of its rows; nil if they have none
}

// An Out is one outgoing edge: channels to every subtask of another chain, or to
// one.
type Out struct {
	Edge     int // index into Plan.Edges, for statistics
	Op       int // index in Config.Ops of the operator it leaves
	Port     int
	Exchange dataflow.Exchange
	Router   spi.Router // for Hash: copies rows to their receivers
	Owner    []int32    // for Hash: receiver of each key group
	Channels []dataflow.ChannelID
}

// Config is what a Machine is made of. All of it is restored and opened.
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
	Awaited   *Awaited // nil: its state is here
	Replays   []Replay // dead letters that come before all input

	LastEpoch dataflow.Epoch // newest epoch that may have files
	Finished  bool           // restored from a part whose input had ended
	Sources   int            // subtasks of sources in the plan
	Source    int            // number of this one, if its head is a source or a retimer (see Hearing)
	Alike     bool           // all subtasks of the chain hear of the same sources
	// SourceRanges has the half-open range of those numbers for the subtasks of each source operator.
	SourceRanges [][2]int

	JobClock dataflow.Clock // of the restored checkpoint, or else of the deployment
	Clocked  bool           // the head is a spi.Clocked

	// FeedsView says that the chain leads to a materialized view. Its barriers then overtake no timer and no watermark,
	// so that each version has exactly the windows that its watermark has closed.
	FeedsView bool
	// MicroBatches says that the job has the spi.MicroBatchHook. FeedsView is then set too.
	MicroBatches bool

	// Drift is the least that a source of the job may be ahead of the slowest, µs; 0: none
	// waits for others.
	Drift int64

	BatchRows    int   // a batch is full at; 1024
	Trace        bool  // until an epoch with rows is complete, they travel one by one with their place
	MemoryBudget int64 // bytes that runners may hold; 64 MiB
	Overflow     int64 // bytes that one user call may overshoot; 8 MiB

	// Monotonic returns nanoseconds. If it is nil, no time is measured, and the rows in flight are not bounded
	// by time (inflight.go).
	Monotonic func() int64

	// Clock returns the processing time that operators see, where a simulation keeps it apart from the time of
	// the turns. No turn is asked for when a timer comes due then. nil: the time of the turn.
	Clock func() int64

	// Probed gets the answer to Machine.Probe, and a second one if rows then wait for a proof of ownership. It is called
	// as Effects are, and may be nil if no probe comes.
	Probed func(id control.ProbeID, changed bool)

	// Crowded tells whether threads wait for a processor now. Behind a head start less state is read ahead then; nil: never.
	Crowded func() bool

	// Window is the first window of every channel, the same in all subtasks;
	// channel.Initial, or channel.Legacy without Monotonic.
	Window channel.Window
}

const (
	flushMicros             = 1_500 // rows wait at most so long in an open batch, from turn to turn: 2 ms in all
	watermarkIntervalMicros = 5_000 // watermarks of a channel leave at most so often
)

const defaultOverflow = 8 << 20

func (c *Config) defaults() {
	if c.Monotonic == nil {
		c.Monotonic = func() int64 { return 0 }
		c.Window = cmp.Or(c.Window, channel.Legacy())
	}
	c.BatchRows = cmp.Or(c.BatchRows, 1024)
	c.Window = cmp.Or(c.Window, channel.Initial())
	c.MemoryBudget = cmp.Or(c.MemoryBudget, 64<<20)
	c.Overflow = cmp.Or(c.Overflow, defaultOverflow)
}
