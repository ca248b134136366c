package spi

import (
	"context"
	"iter"
	"reflect"

	"github.com/weirstream/weir/dataflow"
)

// A Job is a built graph with the code to run it. The value is safe for
// concurrent use; what its methods return belongs to one subtask.
type Job interface {
	// Graph returns the logical graph. StateInfo in it has names and kinds but no
	// ids or schemas: the host compiles those from States.
	Graph() dataflow.Graph
	// States lists the named states of an operator with their Go types.
	States(op dataflow.OperatorID) []StateType
	// Elem returns the row type of an output port (of the input for a sink).
	Elem(op dataflow.OperatorID, port int) reflect.Type
	// NewRunner makes the runner of one subtask of an operator that is neither
	// source nor sink.
	NewRunner(op dataflow.OperatorID) (Runner, error)
	// NewSource makes the typed half of one subtask of a source.
	NewSource(op dataflow.OperatorID) (SourceRunner, error)
	// NewRouter makes the typed half of one sender of graph edge i.
	NewRouter(edge int) (Router, error)
	// Hooks returns the functions of the job that its connector asked for.
	Hooks(op dataflow.OperatorID) []Hook
}

// StateType is a named state before its codecs are compiled.
type StateType struct {
	Name  string
	Kind  dataflow.StateKind
	Panes bool
	Key   reflect.Type // nil: none beyond the row's own key
	Value reflect.Type // nil: rows have no value
}

// A Runner is one operator of one subtask. It starts no goroutine, reads no
// clock and does no I/O but through its Host. Every error it returns fails the
// attempt.
//
// Steps are resumable: a method that reports less than asked has run out of
// output room and is called again with the rest when there is some.
type Runner interface {
	// Open is called once, before anything else. State is already restored, extra
	// is what Extra returned at the restored epoch, nil on a fresh start.
	Open(h Host, extra []byte) error
	// NewBatch returns an empty batch for input port p.
	NewBatch(p, capacity int) Batch
	// Step consumes rows [from, Len) of in, which it must not modify or keep, and
	// returns how many it consumed. Fewer means that room ran out.
	Step(p int, in Batch, from int) (consumed int, err error)
	// Advance tells that event time reached wm: every timer and window up to it
	// fires, at most budget of them. done is false when room or budget ran out: call
	// again with the same wm. Step is not called in between, but for an Overtaker.
	Advance(wm int64, budget int) (done bool, err error)
	// NextTimer returns the earliest event time at which Advance would emit, or
	// dataflow.MaxTime.
	NextTimer() int64
	// End is called after the last row and watermark; done as for Advance.
	End() (done bool, err error)
	// Freeze fixes the dirty rows as of now, between two rows, in O(1), and starts a
	// new dirty list. nil means nothing is dirty. At most one Frozen is open: the
	// host calls its Done before the next Freeze.
	Freeze() (Frozen, error)
	// Extra returns small state that is not rows (what Open receives), or nil. What is
	// there at subtask 0 alone is the whole operator's: every subtask of a restore
	// receives it, at any parallelism. Otherwise each receives its own, and another
	// parallelism is refused. It is called at each barrier, and at no other time.
	Extra() []byte
	// Memory returns the bytes held and how many of them are dirty or frozen, thus
	// not evictable.
	Memory() (total, dirty int64)
	// Evict drops clean rows until at least n bytes were freed or none is left, and
	// returns the bytes freed.
	Evict(n int64) int64
}

// A Foreseer is a Runner that gains from knowing rows before Step gets them: it loads the
// state of many keys at once.
type Foreseer interface {
	Runner
	// Foresees reports whether it would gain anything now.
	Foresees() bool
	// Foresee tells which batches come next on port p, between two calls of Step. It may
	// take about so many bytes of memory, and returns how many batches it has looked at;
	// it need not be told of those again.
	Foresee(p int, next []Batch, bytes int64) (seen int, err error)
}

// An Overtaker is a Runner whose rows need not wait until all that is due before them has
// fired: it fires what is due of a row's key first.
type Overtaker interface {
	Runner
	// Overtake tells that the rows of the next Steps are behind watermark wm, while Advance has
	// yet to reach it, and reports whether the Runner takes them.
	Overtake(wm int64) bool
}

// A Pauser is a Runner that may stop within a user call when there is no room for what that
// emits, and goes on with it in the next Step or Advance. A row whose call is paused does not
// count as consumed.
type Pauser interface {
	Runner
	// Paused reports whether a call is. Its state is in the middle of something: Freeze is
	// not called, and Evict frees nothing.
	Paused() bool
	// GiveUp ends the call for good: nothing else of the Runner is called afterwards.
	GiveUp()
}

// A Mover is a Runner of keyed state that goes on in another subtask of the same process, with the
// memory of the key groups that both own. Its calls come in the order in which they stand here.
type Mover interface {
	Runner
	// Movable is asked at the last Freeze for the former subtask.
	Movable() bool
	// Move gives it the Host of the next one. Until Regroup it gets rows of groups that both own,
	// behind the watermark that it had reached, and neither Advance nor Freeze.
	Move(h Host)
	// Regroup lets it begin with the groups that are new to it, and end with those that went. The last
	// Frozen is Done without an error, and no call is paused. The store and the watermark are as they
	// would be for Open, and so is what the Host does next.
	Regroup() error
	// Shed frees a slice of the memory of the groups that went, at any time when no call is paused.
	Shed() (done bool)
}

// A Converter is a Runner whose stored keys may have an earlier layout than it knows.
type Converter interface {
	Runner
	// Layout returns the number of the layout that it knows; 0: there has never been another.
	Layout() int
	// Convert converts some more keys, and emits nothing. Unless all restored state is known to have that layout, it is
	// called right after Open or Regroup until it is done. In between, the host may only freeze and evict.
	Convert() (done bool, err error)
}

// Frozen are the rows that were dirty at a freeze.
type Frozen interface {
	// Drops lists the key ranges [From, To) that were dropped as a whole; they apply
	// before Rows. Rows yields the rows sorted by key, each key once; a nil value is
	// a deletion, an empty one is not. Slices are valid until the next row. Both are
	// called once, off the subtask's turn, concurrently with it.
	Drops() []Span
	Rows(yield func(key, value []byte) bool) error
	// Done is called on the subtask's turn when Rows has returned. With nil the rows
	// are in the store: they are clean and may be evicted. Otherwise nothing was
	// written: they are dirty again.
	Done(err error)
}

// A Span is a range of row keys [From, To).
type Span struct{ From, To []byte }

// A Host is the engine as one operator of one subtask sees it. All methods are
// called on the subtask's turn.
type Host interface {
	// Subtask returns this subtask's index and the operator's parallelism.
	Subtask() (index, parallelism int)
	// Groups returns the key groups owned, and the pipeline's total.
	Groups() (owned dataflow.KeyGroups, total int)
	// Room returns how many rows output port p takes now; 0 means stop.
	Room(p int) int
	// Send gives b to output port p and returns an empty batch of the same type to
	// fill next (perhaps b itself). It may overshoot Room by what one user call
	// emits; the overflow is bounded in bytes and an excess is an error of the step.
	Send(p int, b Batch) Batch
	// State returns the number and codecs of a state listed by Job.States. key is nil
	// if StateType.Key is; the value codec writes and resolves the schema number.
	State(name string) (id dataflow.StateID, key, value Codec, err error)
	// Load reads the rows keys[i], whose filter hashes are probes[i], in one call.
	// got is called for each in any order, with nil for absent rows; row is valid
	// during the call only.
	Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error
	// Scan yields the rows of the store in [from, to), sorted. Rows in the runner's
	// own cache or frozen are not seen. The error is reported by ScanErr.
	Scan(from, to []byte) iter.Seq2[[]byte, []byte]
	ScanErr() error
	// Empty reports whether the store holds no row of the state in the group, so that
	// a cache miss is an absence.
	Empty(id dataflow.StateID, group int) bool
	// Settled reports whether all stored rows are on this machine, so that reading what
	// nobody asked for yet costs no more than the processor's time.
	Settled() bool
	// Now returns the processing time at which the turn began, in microseconds UTC.
	Now() int64
	// Watermark returns the input watermark reached, its timers fired.
	Watermark() int64
	// Count adds to a counter metric of this operator.
	Count(metric string, n int64)
	// Go runs call in the background, with a context that ends with the attempt. When
	// it has returned, back runs on a later turn, and then the Waiter's Returned.
	Go(call func(ctx context.Context), back func())
}

// An Easy is a Host that knows when short turns matter more than that memory fills soon.
type Easy interface{ AtEase() bool }

// A Waiter is a Runner whose rows wait for what Host.Go started.
type Waiter interface {
	Runner
	// Room returns how many rows Step takes now.
	Room() int
	// Returned sends what came back; done is as for Advance.
	Returned() (done bool, err error)
	// Holds returns the highest watermark that may overtake the rows that wait,
	// dataflow.MaxTime if there are none. End is not called before.
	Holds() int64
	// Loose returns the rows that wait, encoded, for a checkpoint. They belong to no key:
	// a restore deals them out, and each subtask receives its share by Resume, after Open.
	Loose() ([][]byte, error)
	Resume(rows [][]byte) error
}

// A Sharer is the Runner of an operator with dataflow.Operator.Shares.
type Sharer interface {
	Runner
	// RestoreShared is called after Open with all pieces of the state. Each piece is in own for exactly one subtask, which
	// must store again whatever no other piece supersedes.
	RestoreShared(own, others [][]byte) error
	// Shared returns the subtask's piece. It is called at each barrier.
	Shared() []byte
}

// A Router is the typed half of the sending end of an edge that is not a plain
// hand-over: it copies rows to the batch of their receiver.
type Router interface {
	// NewBatch returns an empty batch of the edge's row type.
	NewBatch(capacity int) Batch
	// Route appends rows of in from index from on to out, one batch per receiver,
	// and sets their hashes if the edge is keyed. Receiver i takes at most room[i]
	// more rows: Route stops at the first row whose receiver has none and returns
	// the rows consumed. owner maps a key group to its receiver. A batch of which rows
	// are left is not changed before it, or a copy of them, is given to Route again.
	Route(in Batch, from int, owner []int32, room []int, out []Batch) (consumed int)
}

// A Keyer is a Router that tells people the key of row i of a batch that one like it made.
type Keyer interface{ Key(b Batch, i int) string }

// A Teller is a Runner that can say what it is at, such as the key whose actor it called.
// It is asked when user code has panicked.
type Teller interface{ Doing() string }

// EventTime is where the event time of a source subtask stands.
type EventTime struct {
	Low  int64 // least watermark of the splits that hold time; it never goes back
	High int64 // highest that any split reached, where time goes when all sources are idle
	Idle bool  // no split holds time
	Last int   // the split that holds it back; -1 if idle

	// Since the last call: how many rows were too far ahead of the clock to move time,
	// and those of them that the job wants to have apart, for output port AsidePort.
	Ahead int64
	Aside Batch
}

// AsidePort is the output port of a source for EventTime.Aside.
const AsidePort = 2

// FutureRecords counts the rows of a source that are too far ahead of the clock to move
// time.
const FutureRecords = "future_records_total"

// A SourceRunner is the typed half of one subtask of a source: it stamps event
// times and keeps a watermark per split.
type SourceRunner interface {
	NewBatch(capacity int) Batch
	// Assign replaces the set of splits by ids; numbers used by Stamp are indexes
	// into it. marks holds the restored watermark of each, dataflow.MinTime if none.
	Assign(ids []string, marks []int64)
	// Stamp sets the times of rows [from, Len) of b, read from split n, and moves its
	// watermark. It takes out of b what Aside is to have. now is processing time in microseconds.
	Stamp(n int, b Batch, from int, now int64) error
	// Mark returns the watermark of split n.
	Mark(n int) int64
	// Watermark returns where event time stands. supply is what the reader says of each
	// split: a dry one is idle when it was dry for the job's idle time.
	Watermark(now int64, supply []Supply) EventTime
	// Lag returns how far out of order the rows of a split may be, in microseconds; ok
	// is false where the job takes no watermarks from the source.
	Lag() (lag int64, ok bool)
	// Generate fills b with rows [at, at+n) of generated split k of total; it is an
	// error for sources that have no generator.
	Generate(b Batch, k, total int, at int64, n int) error
}

// A Limited is a SourceRunner whose job may limit how fast the source is read, and how far.
type Limited interface {
	SourceRunner
	// Rate returns how many rows a second all subtasks read together; 0: no limit.
	Rate() float64
	// Drift returns how far a split may be ahead of the slowest source, in microseconds;
	// 0: no limit.
	Drift() int64
}

// A Hook is a function of the job that a connector declaration asked for, such as
// the key of a Kafka record. Elem must be the operator's row type; exactly one
// function is set. p points to a row.
type Hook struct {
	Name  string
	Elem  reflect.Type
	Bytes func(dst []byte, p Pointer) []byte
	Int   func(p Pointer, n int) int
	Time  func(p Pointer) int64
	Pairs func(p Pointer, yield func(key string, value []byte))
	// Dropped hears of rows that the connector's policy drops: how many, and why the newest. Any goroutine.
	Dropped func(n int, why error)
	// Wrap returns what takes the rows of a subtask in place of the sink's own writer. The engine calls it, not the driver.
	// The job skips checkpoints only if both writers are Idlers.
	Wrap func(w Writer) Writer
	// Erase reports whether the row of a source is of erased people. If only a part of it is, it removes that part.
	Erase func(p Pointer, people Erased) bool
	// IsInteger reports whether a source reads a field as an integer, so that the text 042 is of the person 42.
	IsInteger func(path string) bool
	// Lend announces a text whose lines are the next records of a source. The job may call reuse, from any goroutine,
	// once it has decoded all of them and keeps no pointer into the text.
	Lend func(lines []byte, reuse func())
}

// Erased recognizes the people who were erased after a record was written.
type Erased interface {
	// JSON reports whether an object is of one of them, and whether it has a field that identifies people.
	JSON(object []byte) (erased, known bool)
	// Mentions reports whether a text has one of their values anywhere.
	Mentions(text []byte) bool
}
