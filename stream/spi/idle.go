package spi

import "github.com/weirstream/weir/dataflow"

// An Idler is a Reader, Writer or Committer that lets its job skip periodic checkpoints while nothing changes.
// A job skips them only if all its readers and writers are Idlers. A Committer or a Runner need not be one.
//
// The engine notices by itself that rows were read, rejected or written, that a watermark or a Progress has moved,
// and that Reader.Snapshot differs from the last checkpoint. It calls Snapshot for that comparison, so the Snapshot
// of an Idler must have no side effects, and must return the same bytes in the same order for the same position.
//
// If only materialized views have output in a checkpoint, a Writer that is an Idler and not Bounded may get its
// Finished with the next checkpoint, or up to a minute late.
type Idler interface {
	// NeedsCheckpoint reports whether the connector needs a checkpoint although the engine has seen no change,
	// for example to roll a file or to retry queued output. It is asked when a periodic checkpoint is due, and must
	// not block. It is called on the subtask's turn, and thus concurrently with a Committer's other methods.
	NeedsCheckpoint() bool
}

// A Fencer is a Writer whose writes can disturb another cluster that has taken the pipeline over, as initializing a
// transactional producer does. After a skipped checkpoint, it gets no rows until the job has proved that it still
// owns the pipeline.
type Fencer interface {
	// Fences reports whether this writer needs that proof. It is asked once.
	Fences() bool
}

// A Maintainer is a Committer that also works in the background, such as to delete old files. Before it does so in an
// idle job, it asks for a checkpoint, which only the cluster that owns the pipeline can complete.
type Maintainer interface {
	Idler
	// Completed tells that a checkpoint has just completed, also one without handles for this sink. It is called from
	// any goroutine, and must not block.
	Completed(epoch dataflow.Epoch)
}
