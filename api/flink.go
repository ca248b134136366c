package api

import (
	"context"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// The types in this file have the fields of Flink's REST API. Their times are in milliseconds.

// Overview counts the jobs, task managers and slots of a cluster.
type Overview struct {
	Jobs           map[model.Phase]int `json:"jobs" doc:"By phase."`
	Cancelled      int                 `json:"jobs-cancelled"`
	Failed         int                 `json:"jobs-failed"`
	Finished       int                 `json:"jobs-finished"`
	Running        int                 `json:"jobs-running" doc:"All jobs that have not ended."`
	SlotsAvailable int                 `json:"slots-available" doc:"All slots that are not drained, because jobs share slots."`
	Slots          int                 `json:"slots-total"`
	TaskManagers   int                 `json:"taskmanagers"`
}

// Config is the configuration of Flink's dashboard.
type Config struct {
	Features        map[string]bool `json:"features"`
	RefreshInterval int             `json:"refresh-interval"`
	TimezoneName    string          `json:"timezone-name"`
	TimezoneOffset  int             `json:"timezone-offset"`
}

// JobStatus is the phase of a job in Flink's terms.
type JobStatus struct {
	Status string `json:"status"`
}

// ExceptionParams are the parameters of JobExceptions.
type ExceptionParams struct {
	Max *int `query:"maxExceptions" lenient:"true" doc:"The maximum number of entries."`
}

// Exceptions are the last failures of a job.
type Exceptions struct {
	History   ExceptionHistory `json:"exceptionHistory"`
	Root      *string          `json:"root-exception,omitempty" doc:"The newest failure, if there was one."`
	Timestamp *int64           `json:"timestamp,omitempty"`
}

// An ExceptionHistory lists failures, newest first.
type ExceptionHistory struct {
	Entries   []Exception `json:"entries" nullable:"false"`
	Truncated bool        `json:"truncated"`
}

// An Exception is one failure, or several identical ones in a row.
type Exception struct {
	Name       string `json:"exceptionName" doc:"The first line of the error."`
	Stacktrace string `json:"stacktrace"`
	Timestamp  int64  `json:"timestamp"`
}

// JobPlan has the chains of a job.
type JobPlan struct {
	Plan Plan `json:"plan"`
}

// A Plan is a graph of chains.
type Plan struct {
	JID   dataflow.JobID    `json:"jid"`
	Name  dataflow.Pipeline `json:"name"`
	Nodes []PlanNode        `json:"nodes"`
}

// A PlanNode is a chain of operators with its inputs.
type PlanNode struct {
	Description string              `json:"description"`
	ID          dataflow.OperatorID `json:"id"`
	Inputs      []PlanInput         `json:"inputs,omitempty"`
	Parallelism int                 `json:"parallelism"`
}

// A PlanInput is an edge into a chain.
type PlanInput struct {
	ID           dataflow.OperatorID `json:"id"`
	Num          int                 `json:"num"`
	ShipStrategy string              `json:"ship_strategy"`
}

// JobConfig has the parallelism and the parameters of a job.
type JobConfig struct {
	Execution ExecutionConfig   `json:"execution-config"`
	JID       dataflow.JobID    `json:"jid"`
	Name      dataflow.Pipeline `json:"name"`
}

// ExecutionConfig is a part of JobConfig.
type ExecutionConfig struct {
	Parallelism int               `json:"job-parallelism" doc:"The highest parallelism of any chain."`
	Params      map[string]string `json:"user-config"`
}

// A Poll is the outcome of a request that returned Triggered.
type Poll struct {
	Operation PollResult `json:"operation"`
	Status    PollStatus `json:"status"`
}

// A PollResult is empty for a rescale and for a stop that drained the job.
type PollResult struct {
	Checkpoint *dataflow.Epoch `json:"checkpointId,omitempty"`
	Location   string          `json:"location,omitempty"`
}

// A PollStatus is always COMPLETED.
type PollStatus struct {
	ID string `json:"id" enum:"COMPLETED"`
}

// Overview counts jobs, task managers and slots.
func (c *Client) Overview(ctx context.Context) (Overview, error) {
	return call[Overview](ctx, c, to("GET", "/overview"))
}

// Config returns the configuration of Flink's dashboard.
func (c *Client) Config(ctx context.Context) (Config, error) {
	return call[Config](ctx, c, to("GET", "/config"))
}

// JobsOverview is Jobs at Flink's path.
func (c *Client) JobsOverview(ctx context.Context) (Jobs, error) {
	return call[Jobs](ctx, c, to("GET", "/jobs/overview"))
}

// JobStatus returns the phase of a job in Flink's terms.
func (c *Client) JobStatus(ctx context.Context, job string) (JobStatus, error) {
	return call[JobStatus](ctx, c, to("GET", "/jobs/{}/status", job))
}

// JobExceptions returns the last failures of a job.
func (c *Client) JobExceptions(ctx context.Context, job string, p ExceptionParams) (Exceptions, error) {
	return call[Exceptions](ctx, c, to("GET", "/jobs/{}/exceptions", job).withQuery(p))
}

// JobPlan returns the chains of a job.
func (c *Client) JobPlan(ctx context.Context, job string) (JobPlan, error) {
	return call[JobPlan](ctx, c, to("GET", "/jobs/{}/plan", job))
}

// JobConfig returns the parallelism and the parameters of a job.
func (c *Client) JobConfig(ctx context.Context, job string) (JobConfig, error) {
	return call[JobConfig](ctx, c, to("GET", "/jobs/{}/config", job))
}

// PollSavepoint returns the outcome of a savepoint or a stop by its Triggered.Request.
func (c *Client) PollSavepoint(ctx context.Context, job, request string) (Poll, error) {
	return call[Poll](ctx, c, to("GET", "/jobs/{}/savepoints/{}", job, request))
}

// PollCheckpoint returns the outcome of a checkpoint by its Triggered.Request.
func (c *Client) PollCheckpoint(ctx context.Context, job, request string) (Poll, error) {
	return call[Poll](ctx, c, to("GET", "/jobs/{}/checkpoints/{}", job, request))
}

// PollRescale returns the outcome of a rescale by its Triggered.Request.
func (c *Client) PollRescale(ctx context.Context, job, request string) (Poll, error) {
	return call[Poll](ctx, c, to("GET", "/jobs/{}/rescaling/{}", job, request))
}
