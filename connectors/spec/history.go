package spec

import "github.com/weirstream/weir/dataflow"

// An EarlierRead is what a source had read at a checkpoint.
type EarlierRead struct {
	Connector dataflow.Connector
	Positions []dataflow.SplitState
	Micros    int64 // the time of the checkpoint
}

// A HistoryGap is the error of a source that has examined its input, and found that a new reader would miss records. Any
// other error leaves that open.
type HistoryGap struct {
	Cause string
	Cure  string // may be empty
	// Unread says that the records were gone before the earlier reader began.
	Unread bool
}

func (g HistoryGap) Error() string {
	if g.Cure == "" {
		return g.Cause
	}
	return g.Cause + ": " + g.Cure
}

// An InputSize estimates how much a new reader has to read to catch up. A figure is zero if it is not known.
type InputSize struct {
	Records, Bytes, Files int64
	Expired               bool // retention has deleted older records
	AtEnd                 bool // the reader starts at the end, and skips all that is there
}

// SeedOption is "true" for a source that reads once what a view of its own job had when the source was added.
const SeedOption = "seed"

// FreshLoses follows the advice to start a job from scratch.
const FreshLoses = " (the job's views then lose the rows whose input is gone)"

// StartFresh is that advice.
const StartFresh = "start the job with weir run --fresh" + FreshLoses

// NewSnapshot is that advice for a job that captures the changes of a database.
const NewSnapshot = "take a new snapshot with weir run --fresh (the job's views then lose the history of changes)"
