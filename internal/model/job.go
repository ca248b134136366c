package model

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// A Handover is a time at which a job got another plan, other code or other nodes, for people.
// Nothing is decided by it: a voter with an older weir does not keep it.
type Handover struct {
	Job  dataflow.JobID `json:"job"`
	At   int64          `json:"at_us"`
	What string         `json:"what"` // rescaled, not rescaled, moved, upgraded or recovered
	Text string         `json:"text,omitempty"`
}

// A Restart is how a job that failed comes back. A zero field means its default.
type Restart struct {
	Strategy Strategy      `json:"strategy,omitempty"`
	Delay    time.Duration `json:"delay,omitempty"`     // before a restart, the first in a row for ExponentialDelay; 1s
	MaxDelay time.Duration `json:"max_delay,omitempty"` // ExponentialDelay: the longest; 1m
	// Interval is, for ExponentialDelay, how long an attempt must have run for the delay to
	// begin anew, 10m; for FailureRate the time in which Failures are counted, 1m.
	Interval time.Duration `json:"interval,omitempty"`
	Failures int           `json:"failures,omitempty"` // FailureRate: so many within Interval are borne; 1
}

// WithDefaults returns r with every field that its strategy needs.
func (r Restart) WithDefaults() Restart {
	r.Strategy = cmp.Or(r.Strategy, ExponentialDelay)
	r.Delay = cmp.Or(r.Delay, time.Second)
	r.MaxDelay = max(cmp.Or(r.MaxDelay, time.Minute), r.Delay)
	r.Failures = cmp.Or(r.Failures, 1)
	if r.Strategy == FailureRate {
		r.Interval = cmp.Or(r.Interval, time.Minute)
	}
	r.Interval = cmp.Or(r.Interval, 10*time.Minute)
	return r
}

// Validate reports a fault of r.
func (r Restart) Validate() error {
	switch r.Strategy {
	case "", ExponentialDelay, FixedDelay, FailureRate, NoRestart:
	default:
		return fmt.Errorf("restart strategy %q: want %s, %s, %s or %s", r.Strategy, ExponentialDelay, FixedDelay, FailureRate, NoRestart)
	}
	if r.Delay < 0 || r.MaxDelay < 0 || r.Interval < 0 || r.Failures < 0 {
		return fmt.Errorf("restart strategy: delay %v, longest delay %v, interval %v and failures %d must not be negative", r.Delay, r.MaxDelay, r.Interval, r.Failures)
	}
	return nil
}

// Strategy is one of Flink's, by its name there.
type Strategy string

// The strategies.
const (
	ExponentialDelay Strategy = "exponential-delay" // each delay is twice the one before
	FixedDelay       Strategy = "fixed-delay"
	FailureRate      Strategy = "failure-rate" // fixed delays, until failures come too often
	NoRestart        Strategy = "none"
)

// A Skip is a user's request that a source skips one record. It belongs to the pipeline, so that it also applies
// to the job that follows a failed one. It ends when a checkpoint has passed the record, because a file or a topic
// of the same name may later have another record there.
type Skip struct {
	dataflow.Skip
	Job   dataflow.JobID `json:"job"` // for which it was requested
	By    string         `json:"by,omitempty"`
	At    int64          `json:"at_us"`
	Ended int64          `json:"ended_us,omitempty"` // 0: it is in force
	// Canceled says that a user ended it.
	Canceled bool `json:"canceled,omitempty"`
}

// Phase is where a job stands; the words are Flink's.
type Phase string

// The phases of a job.
const (
	Created      Phase = "created"      // submitted, waits for slots
	Initializing Phase = "initializing" // an attempt is being deployed and restored
	Running      Phase = "running"
	Stopping     Phase = "stopping" // draining, or stopping with a savepoint
	Restarting   Phase = "restarting"
	Cancelling   Phase = "cancelling"
	Suspended    Phase = "suspended" // stopped by the cluster's own shutdown; resumes with it
	Canceled     Phase = "canceled"
	Failed       Phase = "failed"
	Finished     Phase = "finished"
)

// Terminal reports whether a job in this phase is over.
func (p Phase) Terminal() bool { return p == Canceled || p == Failed || p == Finished }

// JobOptions are a job's settings that checkpointing and restarts need. Durations
// are in nanoseconds in JSON; a zero field means its default.
type JobOptions struct {
	Checkpoint     CheckpointOptions `json:"checkpoint"`
	Retain         int               `json:"retain,omitempty"`           // completed checkpoints kept; 2
	RetainOnCancel bool              `json:"retain_on_cancel,omitempty"` // see Temporary
	MaxRestarts    int               `json:"max_restarts,omitempty"`     // 0: no limit; -1: none
	Restart        Restart           `json:"restart,omitzero"`

	Autoscale *Autoscale `json:"autoscale,omitempty"` // nil: the parallelism is fixed

	// Lease, unless it is 0, ends the job when its client has not renewed it for so long.
	Lease time.Duration `json:"lease,omitempty"`
}

// A LeaseAction is what the client of a job with a lease does to it.
type LeaseAction string

// The actions. Each can be repeated.
const (
	LeasePause   LeaseAction = "pause"   // suspends the job with a checkpoint
	LeaseResume  LeaseAction = "resume"  // starts a new attempt of a suspended job
	LeaseRelease LeaseAction = "release" // ends the job, as the expiry of its lease would
	LeaseDiscard LeaseAction = "discard" // ends it too, and deletes the checkpoints of its pipeline, except savepoints
)

// Resumed is what a job goes on from, for people.
type Resumed struct {
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Epoch    dataflow.Epoch    `json:"epoch"`
	Kind     CheckpointKind    `json:"kind"`
	Changes  []string          `json:"changes,omitempty"` // fields of its states that were added or dropped
}

// String says it in a sentence's end, with a line for each change.
func (r *Resumed) String() string {
	return strings.Join(append([]string{fmt.Sprintf("resumed from %s %d of pipeline %s", r.Kind, r.Epoch, r.Pipeline)}, r.Changes...), "\n  ")
}

// An EpochRecord is a completed epoch.
type EpochRecord struct {
	Ref
	Term     dataflow.Term `json:"term,omitempty"` // of the leader that completed it
	Finished bool          `json:"finished"`
	// Abandoned: a later job started elsewhere before all its output was committed,
	// which therefore never is.
	Abandoned bool  `json:"abandoned,omitempty"`
	At        int64 `json:"at_us"`
	Bytes     int64 `json:"data_bytes"` // of all files that its parts name
	// PinnedUntil is how long it is kept because it has the state of lost history, or 0.
	PinnedUntil int64 `json:"pinned_until_us,omitempty"`
}

// Temporary reports whether the job's checkpoints are deleted when it is cancelled. That is so only for a job that
// belongs to a client which has nowhere to resume it from, such as a PySpark stream without a checkpoint location.
func (o JobOptions) Temporary() bool { return o.Lease != 0 && !o.RetainOnCancel }
