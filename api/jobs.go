package api

import (
	"context"
	"io"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
)

// The types that the job manager itself takes and reports.
type (
	// A JobRequest asks for a new job, or for a new version of one.
	JobRequest = model.Request
	// Autoscale has the bounds of a job whose parallelism follows its load.
	Autoscale = model.Autoscale
	// JobInfo is a job with its plan, its operators' figures and its checkpoints.
	JobInfo = model.Info
	// A Preview says what an upgrade would do to a job's state.
	Preview = model.Preview
	// An OutputChange says what an upgrade does with one view or INSERT.
	OutputChange = model.OutputChange
	// A ViewAudit is the last background audit of a view.
	ViewAudit = model.ViewAudit
	// An AuditCheck is the outcome of one comparison of a ViewAudit.
	AuditCheck = model.AuditCheck
	// A Coverage says how far a dataset equals its query over all of its input.
	Coverage = coverage.Coverage
	// A CoverageException is a way in which a dataset may differ from its query.
	CoverageException = coverage.Exception
	// An OutputVersion is the query of an output with its columns.
	OutputVersion = model.OutputVersion
	// An OutputColumn is a column of an output.
	OutputColumn = model.OutputColumn
	// An InputRead estimates how much of an input an upgrade reads.
	InputRead = model.InputRead
	// An InputChange describes a table as it is when the new version of its reader starts.
	InputChange = model.InputChange
	// A FreshStart says why a job must start without state, and what it would read.
	FreshStart = model.FreshStart
	// A Way is how an output gets from its old query to its new one.
	Way = model.Way
	// A RefusedNode is a process that could not join the cluster.
	RefusedNode = model.Refusal
	// A Balance has the load of the task managers, and the moves that even it out.
	Balance = model.Balance
	// A NodeLoad is the load of one task manager.
	NodeLoad = model.NodeLoad
	// A Move takes slots of a job from some task managers to others.
	Move = model.Move
	// A PinnedJob is a job that balancing leaves where it is.
	PinnedJob = model.PinnedJob
	// A SkipRequest names a record that a source is to skip.
	SkipRequest = model.SkipRequest
	// A Skip is the record that a SkipRequest has named.
	Skip = model.SkipAnswer
	// A ReplayRequest gives dead letters back to a Go job.
	ReplayRequest = model.ReplayRequest
	// A LeaseAction is "pause", "resume" or "release".
	LeaseAction = model.LeaseAction
)

// The ways of an output.
const (
	WayKeep        = model.WayKeep
	WayDerive      = model.WayDerive
	WayCreate      = model.WayCreate
	WayRebuild     = model.WayRebuild
	WayContinue    = model.WayContinue
	WayLoseHistory = model.WayLoseHistory
	WayRemove      = model.WayRemove
)

// A Job is a JobInfo with the fields of Flink's API beside it. Their times are in milliseconds.
type Job struct {
	JobInfo
	JID       dataflow.JobID    `json:"jid"`
	Name      dataflow.Pipeline `json:"name"`
	Status    string            `json:"status"`
	State     string            `json:"state"`
	Start     int64             `json:"start-time"`
	End       int64             `json:"end-time" doc:"-1 while the job has not ended."`
	Duration  int64             `json:"duration"`
	Modified  int64             `json:"last-modification"`
	KeyGroups int               `json:"maxParallelism"`
	Vertices  []Vertex          `json:"vertices"`
}

// A Vertex is a chain of operators.
type Vertex struct {
	ID          dataflow.OperatorID `json:"id"`
	Name        string              `json:"name"`
	Parallelism int                 `json:"parallelism"`
}

// Jobs lists the jobs of a cluster, oldest first.
type Jobs struct {
	Jobs    []Job         `json:"jobs" nullable:"false"`
	Refused []RefusedNode `json:"refused" doc:"Processes that could not join the cluster lately."`
}

// A JobRef names the job that a request has started or changed.
type JobRef struct {
	Job dataflow.JobID `json:"jobid"`
}

// A RestoreRequest says where the last version of a pipeline is to start again.
type RestoreRequest struct {
	Savepoint   string `json:"savepoint,omitempty" doc:"A location as weir run --restore takes it. The default is the pipeline's newest checkpoint."`
	Parallelism int    `json:"parallelism,omitempty" minimum:"0" doc:"The default parallelism of operators, if it is to differ from the last job's."`
	SkipState   bool   `json:"allow_non_restored_state,omitempty" doc:"Drop the state of operators and fields that the job does not have."`
	LoseOutput  bool   `json:"allow_lost_output,omitempty" doc:"Restore a savepoint although there is no record that its output was committed."`

	Autoscale *Autoscale `json:"autoscale,omitempty" doc:"Autoscaling, if it is to differ from the last job's."`
}

// An Upload names an uploaded pack.
type Upload struct {
	Pack string `json:"pack" doc:"The value for the field pack of one request, which consumes the upload."`
}

// Checkpoints are the recent checkpoints of a job.
type Checkpoints struct {
	Completed []model.EpochRecord    `json:"completed" doc:"The checkpoints and savepoints that are retained."`
	History   []model.CheckpointStat `json:"history"`
}

// CancelParams are the parameters of CancelJob.
type CancelParams struct {
	Mode string `query:"mode" enum:"cancel" doc:"As in Flink."`

	DeleteCheckpoints bool `query:"delete_checkpoints" doc:"Also delete its checkpoints. The job may have ended."`
}

// RescaleParams are the parameters of RescaleJob.
type RescaleParams struct {
	Parallelism int    `query:"parallelism" minimum:"1" doc:"The new default parallelism of operators."`
	Autoscale   string `query:"autoscale" doc:"In place of parallelism: auto, auto:MIN-MAX or auto:MIN-MAX:WINDOW."`

	FromLastCheckpoint bool `query:"from_last_checkpoint" doc:"Do not wait for a checkpoint that stalls for 30 s."`
}

// A LeaseRenewal is the body of RenewLease.
type LeaseRenewal struct {
	DeferCheckpoints bool `json:"defer_checkpoints,omitempty" doc:"Take no periodic checkpoint until the next renewal."`
}

// A LeaseChange is the body of ChangeLease.
type LeaseChange struct {
	Action LeaseAction `json:"action" required:"true" doc:"One of pause, resume, release and discard, which also deletes the checkpoints."`
}

// FlowText is the flow file that a job runs.
type FlowText struct {
	Text []byte `json:"text" doc:"Null for a Go job."`
}

// Jobs lists all jobs.
func (c *Client) Jobs(ctx context.Context) (Jobs, error) {
	return call[Jobs](ctx, c, to("GET", "/jobs"))
}

// Job returns one job.
func (c *Client) Job(ctx context.Context, job string) (Job, error) {
	return call[Job](ctx, c, to("GET", "/jobs/{}", job))
}

// Checkpoints returns the recent checkpoints of a job.
func (c *Client) Checkpoints(ctx context.Context, job string) (Checkpoints, error) {
	return call[Checkpoints](ctx, c, to("GET", "/jobs/{}/checkpoints", job))
}

// UploadPack uploads what weir build has written.
func (c *Client) UploadPack(ctx context.Context, pack io.Reader) (Upload, error) {
	return call[Upload](ctx, c, request{method: "POST", path: "/packs", stream: pack})
}

// RunJob submits a job. It does not wait until the job runs.
func (c *Client) RunJob(ctx context.Context, r JobRequest) (JobRef, error) {
	return call[JobRef](ctx, c, to("POST", "/jobs").withBody(r))
}

// PreviewUpgrade says what UpgradeJob would do to the job's state, and starts nothing.
func (c *Client) PreviewUpgrade(ctx context.Context, job string, r JobRequest) (Preview, error) {
	return call[Preview](ctx, c, to("POST", "/jobs/{}/plan", job).withBody(r))
}

// UpgradeJob lets a running job continue with another pack.
func (c *Client) UpgradeJob(ctx context.Context, job string, r JobRequest) (JobRef, error) {
	return call[JobRef](ctx, c, to("POST", "/jobs/{}/upgrade", job).withBody(r))
}

// RestoreJob runs the last version of a job's pipeline again. It does not wait until the new job runs.
func (c *Client) RestoreJob(ctx context.Context, job string, r RestoreRequest) (JobRef, error) {
	return call[JobRef](ctx, c, to("POST", "/jobs/{}/restore", job).withBody(r))
}

// CancelJob stops a job at once, without a savepoint. It keeps the checkpoints.
func (c *Client) CancelJob(ctx context.Context, job string) (JobRef, error) {
	return call[JobRef](ctx, c, to("PATCH", "/jobs/{}", job).withQuery(CancelParams{Mode: "cancel"}))
}

// DeleteCheckpoints cancels a job unless it has ended, and deletes its checkpoints. It can then only start from
// scratch or from a savepoint.
func (c *Client) DeleteCheckpoints(ctx context.Context, job string) (JobRef, error) {
	return call[JobRef](ctx, c, to("PATCH", "/jobs/{}", job).withQuery(CancelParams{"cancel", true}))
}

// RenewLease keeps a job with the option lease alive.
func (c *Client) RenewLease(ctx context.Context, job string, r LeaseRenewal) (JobRef, error) {
	return call[JobRef](ctx, c, to("POST", "/jobs/{}/lease", job).withBody(r))
}

// ChangeLease pauses, resumes or ends a job with the option lease.
func (c *Client) ChangeLease(ctx context.Context, job string, r LeaseChange) (JobRef, error) {
	return call[JobRef](ctx, c, to("PATCH", "/jobs/{}/lease", job).withBody(r))
}

// RescaleJob changes the parallelism of a running job, and returns the checkpoint from which it continues.
func (c *Client) RescaleJob(ctx context.Context, job string, parallelism int) (Triggered, error) {
	return c.RescaleJobWith(ctx, job, RescaleParams{Parallelism: parallelism})
}

// RescaleJobWith is RescaleJob with all its parameters.
func (c *Client) RescaleJobWith(ctx context.Context, job string, p RescaleParams) (Triggered, error) {
	return call[Triggered](ctx, c, to("PATCH", "/jobs/{}/rescaling", job).withQuery(p))
}

// Flow returns the flow file that a job runs.
func (c *Client) Flow(ctx context.Context, job string) (FlowText, error) {
	return call[FlowText](WithCredentials(ctx), c, to("POST", "/jobs/{}/flow", job))
}

// SkipRecord lets a source skip one record, and restarts the job.
func (c *Client) SkipRecord(ctx context.Context, job string, r SkipRequest) (Skip, error) {
	return call[Skip](ctx, c, to("POST", "/jobs/{}/skips", job).withBody(r))
}

// ReplayLetters gives dead letters back to a running Go job. JobInfo.Replay says when their output is committed.
func (c *Client) ReplayLetters(ctx context.Context, job string, r ReplayRequest) (JobRef, error) {
	return call[JobRef](ctx, c, to("POST", "/jobs/{}/replays", job).withBody(r))
}
