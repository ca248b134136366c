package control

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// The messages by which commits drive the jobs that read them. They exist since version Fleets. A node gets a Notice
// only after a Report with Tables, and sends TablesChanged only after a Notice.
type (
	// Notice tells an attempt what the job manager knows of tables that it reads. It is only a hint.
	Notice struct {
		To
		Interval time.Duration           `json:"interval_ns"` // of the job's checkpoints; never 0
		Tables   map[string]Announcement `json:"tables,omitempty"`
		// Progress has the reports of all running writers of some tables, for TableRead.Timed. They are facts, but a reader
		// that misses them only advances its watermark later.
		Progress map[string][]progress.Report `json:"progress,omitempty"`
	}
	// TablesChanged brings those entries of Report.Tables that should not wait for the next report.
	TablesChanged struct {
		To
		Tables
	}
)

// An Announcement is the newest version that a job of the cluster has committed to a table.
type Announcement struct {
	Version int64 `json:"version,omitempty"`
	Written bool  `json:"written,omitempty"` // such a job is running, so its next commit will be announced too
}

// Tables are the Delta tables that an attempt reads and writes on one node. A table is named by an opaque key.
type Tables struct {
	Noticed bool         `json:"noticed,omitempty"` // a Notice has arrived
	Reads   []TableRead  `json:"reads,omitempty"`
	Writes  []TableWrite `json:"writes,omitempty"`
}

// A TableRead says how far one reader of a table's log has come.
type TableRead struct {
	ID      int                 `json:"id"` // unique for the attempt on the node
	Table   string              `json:"table"`
	Source  dataflow.OperatorID `json:"source,omitempty"` // "": what it reads does not call for a checkpoint
	Version int64               `json:"version"`          // the newest whose rows have all entered the job; -1: none
	Changed int64               `json:"changed"`          // the newest of those that had rows; -1: none
	Heard   Announcement        `json:"heard,omitzero"`   // of the last Notice, so that a lost one is sent again

	Timed  bool   `json:"timed,omitempty"`  // since version Rounds: it follows watermarks, and wants Notice.Progress
	Digest uint64 `json:"digest,omitempty"` // of the reports that it has

	Gate progress.Gate `json:"gate,omitzero"` // since version Rounds
}

// Governed reports whether the reader moves only with checkpoints.
func (r TableRead) Governed() bool { return r.Gate != progress.Gate{} }

// AwaitsRound reports whether the reader is governed, and has read all that it may.
func (r TableRead) AwaitsRound() bool { return r.Governed() && r.Version >= r.Gate.Limit.Number }

// Governed returns the reader of one of the Operators, or nil if that subtask has none that is governed.
func (r *Report) Governed(o *OperatorReport) *TableRead {
	for i := 0; r.Tables != nil && i < len(r.Tables.Reads); i++ {
		if t := &r.Tables.Reads[i]; t.Governed() && t.Source == o.Operator && t.Gate.Subtask == o.Subtask.Index {
			return t
		}
	}
	return nil
}

// AwaitsRound reports whether one of the Operators has a reader that awaits a round.
func (r *Report) AwaitsRound(o *OperatorReport) bool {
	t := r.Governed(o)
	return t != nil && t.AwaitsRound()
}

// A TableWrite is the newest version of a table that a sink knows of.
type TableWrite struct {
	Table   string              `json:"table"`
	Sink    dataflow.OperatorID `json:"sink"`
	Version int64               `json:"version"`
	// Progress exists since version Rounds. It is nil before the attempt's first commit, while a view is staged, and for
	// a sink that records none. Its Version may be behind, as after a compaction.
	Progress *progress.Report `json:"progress,omitempty"`
}
