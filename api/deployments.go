package api

import (
	"context"
	"time"
)

// DeploymentHeartbeat is the longest time between two reports of a running apply.
const DeploymentHeartbeat = time.Minute

// Deployments lists the applies of a project, newest first.
type Deployments struct {
	Deployments []Deployment `json:"deployments" nullable:"false" doc:"Without their reports."`
}

// A Deployment is one apply of a project.
type Deployment struct {
	First ProjectRevision `json:"first" doc:"The record with which it began. That revision identifies it."`
	Last  ProjectRevision `json:"last" doc:"Its newest record."`
	State ApplyState      `json:"state" enum:"applying,applied,failed,interrupted"`

	Steps  int `json:"steps" doc:"How many its plan has, or 0 if it has reported none."`
	Done   int `json:"done"`
	Failed int `json:"failed"`

	Report *DeploymentReport `json:"report,omitempty"`
}

// Interrupted is the state of a Deployment that has stopped without recording its end. No record has it.
const Interrupted ApplyState = "interrupted"

// A DeploymentReport is what an apply says of its plan and its progress.
type DeploymentReport struct {
	Steps    []DeploymentStep `json:"steps" nullable:"false"`
	LeftOut  []string         `json:"left_out,omitempty" doc:"The changed resources that were not selected."`
	Warnings []string         `json:"warnings,omitempty"`
	Cost     *ProjectCost     `json:"cost,omitempty" doc:"What the plan expected."`

	Awaits string `json:"awaits,omitempty" doc:"The job that has to catch up with its input before the next step."`
	Final  bool   `json:"final,omitempty" doc:"The command has ended. Later reports are ignored."`
}

// A DeploymentStep is what an apply does with one resource.
type DeploymentStep struct {
	Action   string         `json:"action" doc:"As in weir plan, such as create, change or remove."`
	Kind     ResourceKind   `json:"kind"`
	Name     string         `json:"name"`
	File     string         `json:"file,omitempty"`
	Details  []string       `json:"details,omitempty"`
	Loses    []string       `json:"loses,omitempty"`
	Datasets []OutputChange `json:"datasets,omitempty" doc:"What becomes of each output of a job."`

	State   StepState     `json:"state" enum:"pending,running,done,failed"`
	Elapsed time.Duration `json:"elapsed_ns,omitempty" doc:"How long it took, if it has ended and was timed."`
	Error   string        `json:"error,omitempty" doc:"It is kept until the leader changes or people are erased."`
}

// A StepState says how far a DeploymentStep has got.
type StepState string

// The states of steps.
const (
	StepPending StepState = "pending"
	StepRunning StepState = "running"
	StepDone    StepState = "done"
	StepFailed  StepState = "failed"
)

// Deployments lists the applies of which the cluster still has records.
func (c *Client) Deployments(ctx context.Context, project string) (Deployments, error) {
	return call[Deployments](ctx, c, to("GET", "/projects/{}/deployments", project))
}

// Deployment returns the apply that has written a revision, with its plan and its progress.
func (c *Client) Deployment(ctx context.Context, project string, revision int64) (Deployment, error) {
	return call[Deployment](ctx, c, to("GET", "/projects/{}/deployments/{}", project, revision))
}

// ReportDeployment replaces the report of the apply that began with a revision.
func (c *Client) ReportDeployment(ctx context.Context, project string, revision int64, r DeploymentReport) error {
	return c.do(ctx, to("PUT", "/projects/{}/deployments/{}", project, revision).withBody(r))
}
