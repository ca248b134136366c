package spi

import "github.com/weirstream/weir/dataflow"

// ProgressOption is the stored option by which a sink asks how far its inputs have come. If it is "true", the sink's
// Committer is called for every epoch. Besides what its writers prepared, it gets a handle with the Seq ProgressSeq from
// each subtask of the sink, and of every source upstream of it. The Data of such a handle is a Progress as JSON.
// A Hook of this name asks for the same, but only of the sources that have the sink's kind of connector.
const ProgressOption = "progress"

// WatermarkHook is like the Hook named ProgressOption, for a sink that publishes its watermark. Such a sink also gets a
// checkpoint when its sources have become idle.
const WatermarkHook = "watermark"

// CatchUpHook names a Hook of a source. A VersionedReader then takes no barrier within its first snapshot. Any other
// source whose progress is watched delays the first barrier of an attempt until it has caught up, by up to a minute.
const CatchUpHook = "catch up"

// MicroBatchHook names a Hook of the sources of a job whose client takes checkpoints for micro-batches. Such a source is
// Env.Watched, and the job's barriers overtake no timer, so a checkpoint has all windows that its watermark has closed.
const MicroBatchHook = "micro-batch"

// ProgressSeq is the dataflow.CommitHandle.Seq of a Progress.
const ProgressSeq = -1

// A Progress is where one subtask of a source or of a sink stands at a barrier.
type Progress struct {
	Operator  dataflow.OperatorID `json:"operator"`
	Watermark int64               `json:"watermark"`
	Ended     bool                `json:"ended,omitempty"`
	Clock     int64               `json:"clock,omitempty"` // the Micros of the dataflow.Clock

	Writer []byte `json:"writer,omitempty"`  // of a sink: Prepared.Writer
	IdleAt *int64 `json:"idle_at,omitempty"` // of a sink whose sources are all idle: their highest watermark

	Splits   []dataflow.SplitState `json:"splits,omitempty"`    // of a source
	CaughtUp bool                  `json:"caught_up,omitempty"` // it has read the backlog of this attempt
	Partial  bool                  `json:"partial,omitempty"`   // see VersionedReader
	// Settling says that the source's watermark may still advance without new input, as when a split becomes idle.
	Settling bool `json:"settling,omitempty"`
}

// A BacklogReader is a Reader that can catch up although it never runs out of rows.
type BacklogReader interface {
	// PastBacklog reports whether Poll has handed out all that the input was known to have at the first call.
	PastBacklog() bool
}

// A BacklogRenewer is a BacklogReader that can catch up again and again.
type BacklogRenewer interface {
	// RenewBacklog lets the next call of PastBacklog count as the first.
	RenewBacklog()
}

// A Batcher is a Retimer whose watermark advances in micro-batches.
type Batcher interface {
	// EndBatch is called at the barrier of an epoch. It has got all rows that the sources' inputs had at the barrier of
	// the epoch drained. Without the MicroBatchHook, that is always the same epoch.
	EndBatch(epoch, drained dataflow.Epoch)
}

// An IdleTimer is a SourceRunner whose watermark can advance when splits are silent.
type IdleTimer interface {
	// IdleTimeout returns the longest time, in microseconds, for which it waits before that.
	IdleTimeout(supply []Supply) int64
}

// A VersionedReader is a Reader of a table that changes from version to version.
type VersionedReader interface {
	Reader
	// Partial reports whether the rows that Poll has handed out are not those of any version. It is true during the first
	// snapshot, which is too large to be one transaction of a Transactor.
	Partial() bool
	// CaughtUp reports whether they are those of the newest version that the reader has looked for.
	CaughtUp() bool
}
