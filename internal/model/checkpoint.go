package model

import (
	"cmp"
	"fmt"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// DefaultCheckpointInterval is CheckpointOptions.Interval where it is not given.
const DefaultCheckpointInterval = 10 * time.Second

// CheckpointOptions configures the checkpoints of a job. A zero field means its default.
type CheckpointOptions struct {
	Interval      time.Duration // target gap between two checkpoint starts; 10s; negative: only on demand
	Timeout       time.Duration // a pending epoch older than this is aborted; 10m
	MinPause      time.Duration // least gap between the end of one and the start of the next; 0
	Tolerable     int           // consecutive aborted epochs that do not fail the attempt; 0: any number; -1: none
	MaxUnfinished int           // complete epochs whose commits are not all answered; 3
	RepeatCommit  time.Duration // an unanswered Commit is sent again after this; 5s
	// CommitTimeout is how long no epoch may be opened for want of commits that keep
	// failing; then the job stops with the sink's reason. 2m; negative: for ever.
	CommitTimeout time.Duration
}

// WithDefaults returns o with the defaults in place of its zero fields.
func (o CheckpointOptions) WithDefaults() CheckpointOptions {
	o.Interval = cmp.Or(o.Interval, DefaultCheckpointInterval)
	o.Timeout = cmp.Or(o.Timeout, 10*time.Minute)
	o.MaxUnfinished = cmp.Or(o.MaxUnfinished, 3)
	o.RepeatCommit = cmp.Or(o.RepeatCommit, 5*time.Second)
	o.CommitTimeout = cmp.Or(o.CommitTimeout, 2*time.Minute)
	return o
}

// Validate reports every fault of o.
func (o CheckpointOptions) Validate() error {
	o = o.WithDefaults()
	if o.Timeout < 0 || o.MinPause < 0 || o.Tolerable < -1 || o.MaxUnfinished < 1 || o.RepeatCommit < 0 {
		return fmt.Errorf("checkpoint: options are out of range: Timeout %v, MinPause %v, RepeatCommit %v must not be negative, Tolerable %d at least -1, MaxUnfinished %d at least 1",
			o.Timeout, o.MinPause, o.RepeatCommit, o.Tolerable, o.MaxUnfinished)
	}
	return nil
}

// A CheckpointStat is the record of one epoch, for people.
type CheckpointStat struct {
	Epoch    dataflow.Epoch `json:"epoch"`
	Kind     CheckpointKind `json:"kind"`
	Status   string         `json:"status"` // in_progress, completed, finished, aborted
	Reason   string         `json:"reason,omitempty"`
	Started  time.Time      `json:"started"`
	Duration time.Duration  `json:"duration_ns"` // until complete or aborted
	Bytes    int64          `json:"bytes"`       // of all files named
	NewBytes int64          `json:"new_bytes"`   // uploaded for it
	Held     time.Duration  `json:"held_ns"`     // the longest that it kept a subtask from its rows
}

// CheckpointKind says why an epoch was opened.
type CheckpointKind string

// The kinds of epochs.
const (
	Periodic  CheckpointKind = "checkpoint" // by the interval; retention applies
	OnDemand  CheckpointKind = "on-demand"  // asked for; retention applies
	Savepoint CheckpointKind = "savepoint"  // asked for and owned by the user; kept until disposed of
	Suspend   CheckpointKind = "suspend"    // of an orderly shutdown, resumed by the next start; retention applies
	Final     CheckpointKind = "final"      // after the end of all input
	Adopted   CheckpointKind = "adopted"    // copied from a savepoint that another pipeline or cluster owns; retention applies
)

// A Ref names a published manifest.
type Ref struct {
	Epoch dataflow.Epoch `json:"epoch"`
	Kind  CheckpointKind `json:"kind"`
	Key   string         `json:"key"`  // object key of the manifest
	Hash  string         `json:"hash"` // SHA-256 of its bytes, hex
	Bytes int64          `json:"bytes"`
}
