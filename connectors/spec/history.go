package spec

import (
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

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

// A Count says how many records a source has read from a range of a split's offsets. From is the first of them, and Next
// follows the last.
type Count struct {
	From    int64 `json:"from"`
	Next    int64 `json:"next"`
	Records int64 `json:"records"`
}

// Counts has the Count of each split that has one.
type Counts map[string]Count

// A Counter is a source driver whose input can lose records without a trace, so that only a replay finds out. Its
// positions count the records. Given the ExpectOption, its reader returns Count.Check before it passes a Next.
type Counter interface {
	Counts(read []dataflow.SplitState) (Counts, error)
}

// ExpectOption is the stored option of a rebuild's source that has the Counts of the earlier reader, as JSON.
const ExpectOption = "rebuild_counts"

// Check stops a rebuild that has got fewer records of a split than the earlier reader.
func (c Count) Check(split string, got int64) error {
	if got >= c.Records {
		return nil
	}
	return fmt.Errorf("%s has only %d of the %d records that were read before offset %d, so the rebuild would lose rows: "+
		"to accept that, repeat it with --lose-history and the names of its tables: %w",
		split, got, c.Records, c.Next, spi.ErrStop)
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
