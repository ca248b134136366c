package spi

import (
	"context"
	"log/slog"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
)

// Pointer is the address of a row.
type Pointer = unsafe.Pointer

// BadRecords is what to do with a record that cannot be decoded or stored.
type BadRecords string

// The policies. Fail is the default.
const (
	BadFail  BadRecords = "fail"        // the attempt fails, naming the record
	BadDrop  BadRecords = "drop"        // counted in bad_records_total
	BadRoute BadRecords = "dead-letter" // sent to output port 1 as a Rejected
)

// Rejected is a record that could not be used, as a dead letter.
type Rejected struct {
	Source string `json:"source"` // topic, file, table
	Split  string `json:"split"`
	Offset int64  `json:"offset"`
	Error  string `json:"error"`
	Key    []byte `json:"key"`
	Value  []byte `json:"value"`
}

// Env is what every connector is opened with.
type Env struct {
	Pipeline    dataflow.Pipeline
	Operator    dataflow.OperatorID
	Attempt     dataflow.Attempt
	Index       int
	Parallelism int
	Connector   dataflow.Connector
	Settings    map[string]string // named connection and lake settings of the worker: "connections.kafka.default.bootstrap.servers", "lake.root", ...
	Elem        reflect.Type      // row type
	Schema      string            // Avro schema of the row type
	Value       Codec             // of Connector.Format; nil where there is none
	Hooks       []Hook
	Log         *slog.Logger
	Now         func() int64 // processing time, microseconds
	// Wake may be called from any goroutine: the subtask polls or writes again soon.
	Wake  func()
	Count func(metric string, n int64) // any goroutine
	// DeadLetter sends a row that a sink refused, and its event time, to output port 1.
	// Refuse calls it; nil if nothing reads that port.
	DeadLetter func(r Rejected, at int64)
	// Note tells people what a restore found otherwise than the checkpoint had it. nil:
	// nobody listens. Any goroutine, while the connector is opened.
	Note func(text string)
	// Skips are the records that the reader of a Skipper must not hand out.
	Skips *Skips
	// Overrides are the skipped and corrected records of a source. A sink has those of all sources that its rows reflect.
	Overrides []dataflow.Override
	// Watched tells a source that a sink with ProgressOption waits for it to catch up, so Supplier.Supply is asked even
	// if the job takes no watermarks from it.
	Watched bool
	// Until, unless it is nil, has the offset of each split from which a Kafka, files or Delta source hands out nothing.
	// A split that it lacks is not read at all. See dataflow.Operator.AlignWith.
	Until map[string]int64
	// Abandoned is the last complete checkpoint of the pipeline's earlier jobs if this attempt does not continue from
	// it, and otherwise 0. A sink should publish what it had buffered until then, because the input may be gone.
	Abandoned dataflow.Epoch
	// Requests gets the outcomes of the requests that the connector retries. It may be nil.
	Requests RequestObserver
	// PeriodicCheckpoints says that the job takes checkpoints without being asked, so a connector may wait for one.
	PeriodicCheckpoints bool
}

// OwnConnectors is what a Job with connectors that are not Weir's own implements too.
type OwnConnectors interface {
	// OwnConnectors returns their drivers by kind.
	OwnConnectors() (sources map[string]SourceDriver, sinks map[string]SinkDriver)
}

// A SourceDriver is the implementation behind a source declaration's Kind.
type SourceDriver interface {
	// Check refuses unknown options (naming the nearest known one), wrong types and
	// missing settings, without touching the outside.
	Check(c dataflow.Connector, settings map[string]string) error
	// Open starts reading. restored holds the states of all splits of the operator,
	// over all former subtasks; nil on a fresh start. The reader takes those it
	// owns by OwnsSplit. Open may block.
	Open(ctx context.Context, env Env, restored []dataflow.SplitState, gen SourceRunner) (Reader, error)
}

// A Bounder is a SourceDriver that can end with what there is when a job begins, whatever its
// declaration says.
type Bounder interface {
	SourceDriver
	// Bound returns options that a declaration needs besides for that. It refuses one that has no
	// end.
	Bound(c dataflow.Connector) (map[string]string, error)
}

// A Reader reads the splits that one source subtask owns.
type Reader interface {
	// Splits returns the ids of the splits owned, in a stable order, and a version
	// that changes when they do. Poll numbers index that slice.
	Splits() (ids []string, version int)
	// Poll appends up to max rows of one split to b and never blocks. n counts the
	// rows appended (0: nothing now; Env.Wake will be called). Rejected records of the
	// BadRoute policy are appended to bad.
	Poll(b Batch, max int, bad *[]Rejected) (split, n int, err error)
	// Ended reports that every split is bounded, read to its end, and no new one can
	// appear.
	Ended() bool
	// Snapshot returns the position after the last row that Poll handed out, of every
	// split owned.
	Snapshot() []dataflow.SplitState
	// Completed tells that the checkpoint holding these positions is complete. It
	// may be used to store offsets in the outside; failures are only logged.
	Completed(epoch dataflow.Epoch, at []dataflow.SplitState)
	// Lag returns the records known to be waiting, -1 if unknown.
	Lag() int64
	// Close releases everything; it may block shortly.
	Close() error
}

// A Supply says what a split has to give now. Event time waits for splits whose rows
// were not read, and goes on without those that have none.
type Supply uint8

// The supplies.
const (
	Waiting Supply = iota // rows that Poll has not handed out, or nobody knows yet
	Dry                   // nothing for now: it was read to its end, where more may come
	Over                  // nothing any more
)

// A Supplier is a Reader that tells what each of its splits has to give. All splits of
// another Reader are taken to be waiting while Poll gives rows, and to be dry when it
// gives none: of two that it reads one after the other, one may then seem idle.
type Supplier interface {
	// Supply appends the supply of each split of Splits. Env.Wake is called when a split
	// that was dry has rows, also while there is no room for them.
	Supply(to []Supply) []Supply
}

// A Holder is a Supplier that can leave some of its splits unread, those that are ahead of
// others in event time. Another Reader waits as a whole until its slowest split may go on.
type Holder interface {
	Supplier
	// Hold tells for each split of Splits whether Poll gives nothing of it, until the next
	// call; the slice holds until then. Its supply is what it would be otherwise.
	Hold(splits []bool)
}

// A Transactor is a Reader of rows that changed together, in transactions of the outside. No
// checkpoint comes between the rows of one, so that each is a state that the outside had.
type Transactor interface {
	Reader
	// Within tells whether rows follow that belong together with the last one that Poll gave. Poll
	// gives these before all others, and never rows of two transactions at once.
	Within() bool
}

// An Awaiting is a Reader that tells what it waits for, other than rows: a server that does not answer.
type Awaiting interface {
	// Awaits returns a sentence for people, "" while nothing is wrong.
	Awaits() string
}

// A Placer is a Reader that tells where the last row that Poll gave of a split comes from,
// for people: its split and the offset there.
type Placer interface{ Place(split int) string }

// OwnsSplit says whether subtask index owns the n-th split of a family with the
// given id (a topic's partition n; a file by hash). Ownership is a pure function,
// so discovery needs no coordinator.
func OwnsSplit(family string, n, index, parallelism int) bool {
	h := uint32(2166136261)
	for i := range len(family) {
		h = (h ^ uint32(family[i])) * 16777619
	}
	return int((uint64(h)+uint64(n))%uint64(parallelism)) == index
}

// A SinkDriver is the implementation behind a sink declaration's Kind.
type SinkDriver interface {
	// Check is as for SourceDriver.
	Check(c dataflow.Connector, settings map[string]string) error
	// OpenWriter prepares a subtask's writer. restored holds what Prepared.Writer was
	// at the restored epoch, of all former subtasks, by index. It refuses what can
	// be refused before the first epoch (schema, permissions). It may block.
	OpenWriter(ctx context.Context, env Env, restored map[int][]byte) (Writer, error)
	// OpenCommitter opens the one committer of a sink operator; it runs beside
	// subtask 0. It may block.
	OpenCommitter(ctx context.Context, env Env) (Committer, error)
}

// A PacedSink is a SinkDriver whose rows cannot wait for their commit as long as they
// like.
type PacedSink interface {
	SinkDriver
	// Pace is asked when a job is submitted that makes a checkpoint every so often. It
	// refuses a declaration whose rows would not live until their commit, or returns
	// options that the declaration needs besides.
	Pace(c dataflow.Connector, settings map[string]string, every time.Duration) (map[string]string, error)
}

// Prepared is the answer to Writer.Prepare.
type Prepared struct {
	Handles [][]byte // what a Committer needs; empty when nothing was written
	Writer  []byte   // state of the writer, restored to OpenWriter
}

// A Writer writes the rows of one sink subtask.
//
// Order: Start, then Write and Prepare in the order of rows and barriers.
type Writer interface {
	// Start is called when everything that the restored manifest prepared has been
	// committed, before the first Write. It may block.
	Start(ctx context.Context) error
	// Write takes rows from index from on, without blocking for I/O, and returns how
	// many; fewer means its buffers are full: Env.Wake is called when they are not. A row
	// that it can never write goes to Env.Refuse.
	Write(b Batch, from int) (consumed int, err error)
	// Prepare makes the rows so far durable but invisible. It returns at once; done
	// is called once, from any goroutine. A failure declines the epoch; the rows
	// must then come with the next Prepare. last: no row follows.
	Prepare(epoch dataflow.Epoch, last bool, done func(Prepared, error))
	// Finished tells that everything prepared up to epoch has been committed.
	Finished(epoch dataflow.Epoch)
	// Close drops what was not prepared. It may block shortly.
	Close() error
}

// A Bounded is a Writer that bounds what waits for its commit: Write takes nothing until Finished, but only while
// a complete checkpoint is not finished. Any other one needs the barrier that comes behind the rows.
type Bounded interface {
	Writer
	// Completed tells that the checkpoint is complete: what was prepared up to it is going to be committed.
	Completed(epoch dataflow.Epoch)
}

// A Committer makes prepared output visible. It runs off the subtask's turn, on
// one goroutine.
type Committer interface {
	// Commit makes handles visible as of epoch; handles may stem from several
	// subtasks and earlier, aborted epochs, ordered by (epoch, subtask, seq). It is
	// called again after failures and restarts with the same epoch and handles: it
	// must be idempotent. result is for people ("version 17"). ErrStop-wrapped errors
	// stop the job; others are retried.
	Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (result string, err error)
	// Check refuses a restore from epoch where the outside is already ahead of it.
	// It is called once, before the job starts.
	Check(ctx context.Context, restored dataflow.Epoch) error
	Close() error
}

// A Failover is a Committer that has several sinks, and writes to the first one that takes rows.
type Failover interface {
	Committer
	// Bypassed returns how many sinks come before the one that gets the rows. It is called after a successful Commit.
	Bypassed() int
}
