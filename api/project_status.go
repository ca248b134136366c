package api

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/model"
)

// A ProjectStatus says what is broken in a project, and what is stale because of it.
type ProjectStatus struct {
	Project     string    `json:"project"`
	Environment string    `json:"environment"`
	Commit      string    `json:"commit,omitempty"`
	Applied     time.Time `json:"applied"`
	At          time.Time `json:"at" doc:"When this was found."`

	Problems []Problem       `json:"problems" nullable:"false" doc:"It is empty if nothing is broken."`
	Datasets []DatasetStatus `json:"datasets" nullable:"false" doc:"The broken ones, then the stale ones, then the others."`

	Findings []Problem `json:"findings,omitempty" doc:"What seems wrong with the data, in a project with findings: warn. Otherwise they are problems."`

	Cost *ProjectCost `json:"cost,omitempty" doc:"It is missing if no job uses a store that charges for requests."`

	IdleJobs []string `json:"idle_jobs,omitempty" doc:"The jobs that skip checkpoints because nothing changes."`

	SickNodes []string `json:"sick_nodes,omitempty" doc:"The task managers that cannot write to their disks."`

	OlderEngines []OlderEngine `json:"older_engines,omitempty" doc:"Its jobs whose packs run an older engine."`

	RemovedViews []string `json:"removed_views,omitempty" doc:"The views that left the project, and are no longer updated."`
}

// A Problem is something that is broken.
type Problem struct {
	ID      string      `json:"id" doc:"It is unique in one status."`
	Kind    ProblemKind `json:"kind"`
	Project string      `json:"project" doc:"It may be another project, from which this one reads."`
	Job     string      `json:"job,omitempty"`
	DAG     string      `json:"dag,omitempty"`

	Summary  string    `json:"summary"`
	Cause    string    `json:"cause,omitempty"`
	Help     string    `json:"help" doc:"A command that cures it or tells more."`
	Since    time.Time `json:"since,omitzero"`
	Datasets []Dataset `json:"datasets,omitempty" doc:"Those that it affects directly."`

	Column      string    `json:"column,omitempty" doc:"The column or the field that a finding is about."`
	Downstream  []Dataset `json:"downstream,omitempty" doc:"Those that a finding reaches, by the lineage of its column."`
	SampleQuery string    `json:"sample_query,omitempty" doc:"A query in Spark's dialect for rows that show a finding."`
	Acceptable  bool      `json:"acceptable,omitempty" doc:"It is a finding that can be accepted as the new normal."`
}

// A ProblemKind says what a Problem is. Later versions may add kinds.
type ProblemKind string

// The kinds of problems.
const (
	ApplyUnfinished   ProblemKind = "apply_unfinished"
	RebuildUnfinished ProblemKind = "rebuild_unfinished"
	ErasureUnfinished ProblemKind = "erasure_unfinished"
	ResourceMissing   ProblemKind = "missing"        // a job, a DAG or a topic
	ResourceStopped   ProblemKind = "stopped"        // a job, or a DAG that is paused
	JobFailed         ProblemKind = "job_failed"     // it no longer restarts
	JobRestarting     ProblemKind = "job_restarting" // after a failure
	JobBlocked        ProblemKind = "job_blocked"    // it cannot start, read or commit
	RunFailed         ProblemKind = "run_failed"
	CheckFailed       ProblemKind = "check_failed"
	AuditFailed       ProblemKind = "audit_failed" // a view differs from its query, or from the state of its job
	DatasetOverdue    ProblemKind = "overdue"      // it has had no new rows for longer than an alert rule allows

	StoreUnavailable ProblemKind = "store_unavailable" // the checkpoint store, or that of the lake

	JobBehind          = ProblemKind(model.Behind)
	RecordsRejected    = ProblemKind(model.RecordsRejected)
	RetractionsDropped = ProblemKind(model.RetractionsDropped)
	SubmitterUnknown   = ProblemKind(model.SubmitterUnknown)
)

// A DatasetState says whether a dataset is affected by a problem.
type DatasetState string

// The states of datasets.
const (
	DatasetOK     DatasetState = "ok"
	DatasetBroken DatasetState = "broken" // a problem names it
	DatasetStale  DatasetState = "stale"  // it is computed from one that is broken or stale
)

// A DatasetStatus has the state and the figures of a dataset. A figure that is not known is missing.
type DatasetStatus struct {
	Dataset Dataset      `json:"dataset"`
	State   DatasetState `json:"state"`
	Because string       `json:"because,omitempty" doc:"The id of the nearest problem."`
	Jobs    []string     `json:"jobs,omitempty" doc:"Those that write it."`
	DAGs    []string     `json:"dags,omitempty" doc:"Those that write it."`

	Updated time.Time `json:"updated,omitzero" doc:"When its rows last changed."`
	Earlier bool      `json:"earlier,omitempty" doc:"They last changed at some time before updated."`
	Empty   bool      `json:"empty,omitempty" doc:"It has never had a row, or does not exist yet."`

	Lag         *int64 `json:"lag,omitempty" doc:"The records that its jobs have yet to read for it."`
	LagBytes    *int64 `json:"lag_bytes,omitempty" doc:"The same for files."`
	DeadLetters *int64 `json:"dead_letters,omitempty" doc:"The pending ones of its jobs that would have reached it."`
	LateRows    *int64 `json:"late_rows,omitempty" doc:"Since its jobs last started."`

	EndToEndLag   *time.Duration `json:"end_to_end_lag_ns,omitempty" doc:"The age of the oldest input that it lacks."`
	FreshnessGoal time.Duration  `json:"freshness_goal_ns,omitempty" doc:"The end-to-end lag that it should stay below."`

	Unknown string `json:"unknown,omitempty" doc:"Why a figure could not be read."`
	Note    string `json:"note,omitempty" doc:"What its owner should decide, although nothing is broken."`

	Unchecked []string `json:"unchecked,omitempty" doc:"What cannot lead to a finding now, each with the reason."`

	Coverage *Coverage  `json:"coverage,omitempty" doc:"Whether it equals its query. Only for tables of SQL jobs and flows."`
	Audit    *ViewAudit `json:"audit,omitempty" doc:"Only for the views of a project that has audits."`
}

// ProjectStatus says what is broken in a project, and how fresh its datasets are.
func (c *Client) ProjectStatus(ctx context.Context, name string) (ProjectStatus, error) {
	return call[ProjectStatus](ctx, c, to("GET", "/projects/{}/status", name))
}
