package model

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// A Condition is a reason why the results of a running job are missing, outdated or wrong. The leader derives
// conditions from the operators' reports. Status, metrics and alerts all show the same ones.
type Condition struct {
	Kind     ConditionKind       `json:"kind"`
	Operator dataflow.OperatorID `json:"operator,omitempty"` // empty if it is about the job's commits
	Since    time.Time           `json:"since"`
	Text     string              `json:"text"`
	Count    int64               `json:"count,omitempty"` // the lag, the rejected records or the dropped retractions

	InTrouble bool `json:"in_trouble,omitempty"` // the job's Trouble already describes it
}

// String returns the text with the count.
func (c Condition) String() string {
	switch {
	case c.Count == 0:
		return c.Text
	case c.Kind == Behind:
		return fmt.Sprintf("%s (its lag is %d)", c.Text, c.Count)
	}
	return fmt.Sprintf("%s (%d so far)", c.Text, c.Count)
}

// A ConditionKind says what a Condition is. Later versions may add kinds.
type ConditionKind string

// The kinds of conditions.
const (
	RetractionsDropped ConditionKind = "retractions_dropped"
	Blocked            ConditionKind = "job_blocked" // an external system does not answer, or refuses requests
	RecordsRejected    ConditionKind = "records_rejected"
	Behind             ConditionKind = "behind"
	SubmitterUnknown   ConditionKind = "submitter_unknown" // it needs a grant, and nobody can be held to that
)

// EdgeInfo sums what passes from one operator to another.
type EdgeInfo struct {
	From     dataflow.OperatorID `json:"from"`
	To       dataflow.OperatorID `json:"to"`
	Chained  bool                `json:"chained,omitempty"` // both run in one subtask: rows pass in memory
	Rows     int64               `json:"rows"`
	Rate     float64             `json:"rows_per_second"`
	Waiting  int64               `json:"rows_waiting"` // that From has made and To has not taken
	Held     float64             `json:"backpressured"`
	WaitsFor string              `json:"waits_for,omitempty"` // what keeps To from taking them
}

// A Histogram counts times, as Prometheus does.
type Histogram struct {
	Count   uint64             `json:"count"`
	Sum     float64            `json:"sum_seconds"`
	Buckets map[float64]uint64 `json:"-"` // by upper bound in seconds, each with those below
}

// A Start is how an attempt came to run.
type Start struct {
	Attempt  dataflow.Attempt
	Began    time.Time      // when it was first deployed, be it as a head start
	Ran      time.Time      // when the log had it as running
	Restored dataflow.Epoch // 0: it began without state
}

// Info is a job as users see it.
type Info struct {
	ID          dataflow.JobID                 `json:"id"`
	Pipeline    dataflow.Pipeline              `json:"pipeline"`
	Alias       string                         `json:"alias,omitempty"` // the name to which a project has renamed it
	Mark        string                         `json:"-"`               // of its submission
	Phase       Phase                          `json:"phase"`
	Reason      string                         `json:"reason,omitempty"`   // of the last failure, or why it is over
	Trouble     string                         `json:"trouble,omitempty"`  // what goes wrong now, though the job runs
	Stays       string                         `json:"stays,omitempty"`    // why it has not left a task manager that is drained
	Progress    string                         `json:"progress,omitempty"` // of what the job waits for before it runs
	Attempt     dataflow.Attempt               `json:"attempt"`
	Restarts    int                            `json:"restarts"`
	Submitted   time.Time                      `json:"submitted"`
	Changed     time.Time                      `json:"changed"`
	Plan        dataflow.Plan                  `json:"plan"`
	Params      map[string]string              `json:"params,omitempty"`
	Settings    map[string]string              `json:"settings,omitempty"` // its own connections
	Pack        string                         `json:"pack,omitempty"`     // checksum of its code
	Options     JobOptions                     `json:"options"`
	Resumed     *Resumed                       `json:"resumed,omitempty"` // what it went on from; null: it began without state
	Notes       []string                       `json:"notes,omitempty"`   // what restores found otherwise than the checkpoint had it
	After       dataflow.Epoch                 `json:"after,omitempty"`   // later epochs are the job's own, others of earlier jobs of its pipeline
	Epochs      []EpochRecord                  `json:"epochs,omitempty"`  // complete and kept, of the pipeline until the job was over
	Checkpoints []CheckpointStat               `json:"checkpoints,omitempty"`
	Aborted     int64                          `json:"checkpoints_failed"` // since this job manager leads
	Sinks       map[dataflow.OperatorID]string `json:"sinks,omitempty"`    // newest commit of each
	Bypassed    map[dataflow.OperatorID]int    `json:"-"`                  // sinks that each failover passes over
	Held        Histogram                      `json:"held"`               // times that epochs kept subtasks from their rows
	Shares      []Share                        `json:"task_managers,omitempty"`
	Operators   []OperatorInfo                 `json:"operators,omitempty"`
	Slowest     []dataflow.OperatorID          `json:"slowest,omitempty"` // the operator, or else the chain, that the others wait for
	Edges       []EdgeInfo                     `json:"edges,omitempty"`
	Failures    []Failure                      `json:"failures,omitempty"`  // the last ones, newest last
	Handovers   []Handover                     `json:"handovers,omitempty"` // likewise
	Skips       []Skip                         `json:"skips,omitempty"`     // requested for this job
	Replay      ReplayInfo                     `json:"replay,omitzero"`
	Starts      []Start                        `json:"-"`                   // likewise, of attempts that this job manager deployed
	Watermark   int64                          `json:"watermark,omitempty"` // least of all sinks, microseconds

	// IdleAsOf is when the job last skipped a checkpoint. At that time, its newest checkpoint had everything that it
	// had read, and all output was committed. It is zero again once a later checkpoint completes or the attempt ends.
	IdleAsOf time.Time `json:"idle_as_of,omitzero"`
	// PendingSince has the sources with input that is not committed yet, and the time at which the oldest of it was seen
	// at the first source of its chain of jobs.
	PendingSince map[dataflow.OperatorID]time.Time `json:"pending_since,omitempty"`

	Conditions []Condition `json:"conditions,omitempty"`
	Observed   time.Time   `json:"-"` // since when this job manager has looked for conditions; zero: not yet

	Rebuild   *RebuildProgress `json:"rebuild,omitempty" doc:"It is missing unless the job has staged rows."`
	Abandoned string           `json:"abandoned,omitempty" doc:"Why the last change of its views was undone."`

	Submitter string `json:"submitted_by,omitempty" doc:"The user with whose privileges the job runs."`
	Denied    string `json:"access_denied,omitempty" doc:"Which of them the user has lost. The job is then suspended."`

	StoreRequests StoreRequests `json:"store_requests,omitzero"`
	Scaling       Scaling       `json:"scaling,omitzero"`

	Hints Hints `json:"-"`
}

// StoreRequests counts the requests that a job has made of object stores since this job manager leads.
type StoreRequests struct {
	Writes  int64    `json:"writes" doc:"PUT, POST and LIST."`
	Reads   int64    `json:"reads" doc:"GET and HEAD."`
	Dollars *float64 `json:"monthly_dollars,omitempty" doc:"At the rate of the last 10 to 20 minutes, and S3's prices."`
}

// HeldUp returns Trouble, unless that only repeats conditions under which the job still makes progress.
func (i *Info) HeldUp() string {
	if i.Hints.OfConditions {
		return ""
	}
	return i.Trouble
}

// Has reports whether the job has a condition of a kind.
func (i *Info) Has(kind ConditionKind) bool {
	return slices.ContainsFunc(i.Conditions, func(c Condition) bool { return c.Kind == kind })
}

// Idle reports whether the job runs and has skipped its last checkpoint because nothing had changed.
func (i *Info) Idle() bool {
	n := len(i.Checkpoints)
	return i.Phase == Running && !i.IdleAsOf.IsZero() && (n == 0 || i.Checkpoints[n-1].Started.Before(i.IdleAsOf))
}

// Own returns those of Epochs that the job itself took.
func (i *Info) Own() []EpochRecord {
	first := slices.IndexFunc(i.Epochs, func(e EpochRecord) bool { return e.Epoch > i.After && e.Kind != Adopted })
	if first < 0 {
		return nil
	}
	return i.Epochs[first:]
}

// Late returns how many rows came after their windows had closed and were dropped, or when
// rows that they were to be joined with may have been forgotten.
func (i *Info) Late() (n int64) {
	for _, o := range i.Operators {
		n += o.Counts["late_records_dropped_total"] + o.Counts["late_records_joined_total"]
	}
	return n
}

// Hints are what the job manager needs to explain a job. They are not part of the API, and clients never get them.
type Hints struct {
	Nodes        []string // the nodes that have reported on the job
	Outdated     bool     // Trouble is about subtasks that report nothing, because they restart or their node is silent
	OfCommits    bool     // Trouble is about commits that fail or take long
	OfConditions bool     // Trouble repeats Conditions, none of which is Blocked
	OfSources    bool     // Trouble repeats what sources wait for
	OfSteps      bool     // the operators stand for steps: see jobmanager.WhyOfStep

	Waits []string // for other jobs of a diamond that are at work, a sentence each
	// NextRound has the part of each source's lag that only a later checkpoint lets it read, because it is in a diamond.
	NextRound map[dataflow.OperatorID]int64
}

// Memory returns the bytes that count against the job's memory limit, on all its task managers together.
func (j *Info) Memory() (bytes int64) {
	for _, o := range j.Operators {
		bytes += o.Memory
	}
	return bytes
}

// A Failure is what ended attempts, one after the other for the same reason.
type Failure struct {
	Since  time.Time `json:"since"`
	Last   time.Time `json:"last"`
	Times  int       `json:"times"`
	Reason string    `json:"reason"`
}

// OperatorInfo sums the subtasks of one operator.
type OperatorInfo struct {
	Operator  dataflow.OperatorID `json:"operator"`
	In        int64               `json:"rows_in"`
	Out       int64               `json:"rows_out"`
	InRate    float64             `json:"rows_in_per_second"`
	OutRate   float64             `json:"rows_out_per_second"`
	Watermark int64               `json:"watermark"`
	HeldBy    string              `json:"watermark_held_by,omitempty"` // the input, or split, that holds it back
	Lag       int64               `json:"lag"`
	LagKnown  bool                `json:"-"`                 // a subtask has told its lag: a source that is only opening has none yet
	Backlog   bool                `json:"backlog,omitempty"` // a source has not caught up since it started
	State     int64               `json:"state_bytes"`
	Memory    int64               `json:"memory_bytes,omitempty"`  // counted against the job's limit
	Busy      float64             `json:"busy"`                    // of the busiest subtask
	Held      float64             `json:"backpressured"`           // of the most held subtask
	HotShare  float64             `json:"hot_key_share,omitempty"` // of the rows of a subtask, most of which have one key; 0: none has such a key
	Counts    map[string]int64    `json:"counts,omitempty"`
}

// A Share is what a task manager has of a job, for people to see.
type Share struct {
	Node     string `json:"node"`
	Slots    int    `json:"slots"`
	Subtasks int    `json:"subtasks"`
	Why      string `json:"why_none,omitempty"`
}

// LagsInBytes reports whether the lag of a source counts bytes instead of records.
func LagsInBytes(source *dataflow.Connector) bool {
	return source.Kind == "files" || source.Kind == "tail"
}

// LagInRecords returns the lag of a source in records, which is an estimate if it counts bytes.
func LagInRecords(source *dataflow.Connector, lag int64) int64 {
	const bytesPerRecord = 1000
	if LagsInBytes(source) {
		return lag / bytesPerRecord
	}
	return lag
}
