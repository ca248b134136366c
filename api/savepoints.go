package api

import (
	"context"

	"github.com/weirstream/weir/dataflow"
)

// A Savepoint says where a checkpoint or savepoint is.
type Savepoint struct {
	Job      dataflow.JobID `json:"jobid"`
	Epoch    dataflow.Epoch `json:"epoch"`
	Location string         `json:"location" doc:"The object key of the manifest, or a savepoint folder."`
}

// Triggered is the result of a checkpoint, savepoint, stop or rescale, which has completed by then.
type Triggered struct {
	Savepoint
	Request string `json:"request-id" doc:"For clients that poll, as with Flink."`
}

// A SavepointRequest is the optional body of TakeSavepoint.
type SavepointRequest struct {
	_      struct{} `additionalProperties:"true"`
	Cancel bool     `json:"cancel-job,omitempty" doc:"Stop the job after the savepoint."`
	Target string   `json:"target-directory,omitempty" doc:"Also write a savepoint folder below this URL. It needs the role submitter."`
}

// A StopRequest is the optional body of StopJob.
type StopRequest struct {
	_      struct{} `additionalProperties:"true"`
	Drain  bool     `json:"drain,omitempty" doc:"End all input first. The job finishes and leaves no savepoint."`
	Target string   `json:"targetDirectory,omitempty" doc:"Also write a savepoint folder below this URL. It needs the role submitter."`
}

// A CopyRequest names the folder of a savepoint.
type CopyRequest struct {
	To string `json:"to" required:"true" doc:"A URL, or an absolute path on the job manager's machine."`
}

// A CopiedSavepoint describes a savepoint folder. Its Location has no credentials and options.
type CopiedSavepoint struct {
	Savepoint
	Committed bool `json:"output_committed"`
}

// TakeCheckpoint takes a checkpoint now.
func (c *Client) TakeCheckpoint(ctx context.Context, job string) (Triggered, error) {
	return call[Triggered](ctx, c, to("POST", "/jobs/{}/checkpoints", job))
}

// TakeSavepoint takes a savepoint.
func (c *Client) TakeSavepoint(ctx context.Context, job string, r SavepointRequest) (Triggered, error) {
	return call[Triggered](ctx, c, to("POST", "/jobs/{}/savepoints", job).withBody(r))
}

// StopJob stops a job with a savepoint.
func (c *Client) StopJob(ctx context.Context, job string, r StopRequest) (Triggered, error) {
	return call[Triggered](ctx, c, to("POST", "/jobs/{}/stop", job).withBody(r))
}

// CheckSavepointTarget returns an error unless a folder is empty and can be written.
func (c *Client) CheckSavepointTarget(ctx context.Context, r CopyRequest) error {
	return c.do(ctx, to("POST", "/savepoint-targets/check").withBody(r))
}

// CopySavepoint writes a savepoint or a retained checkpoint as a self-contained folder. It can be repeated.
func (c *Client) CopySavepoint(ctx context.Context, pipeline string, epoch dataflow.Epoch, r CopyRequest) (CopiedSavepoint, error) {
	return call[CopiedSavepoint](ctx, c, to("POST", "/pipelines/{}/savepoints/{}/copy", pipeline, uint64(epoch)).withBody(r))
}

// DisposeSavepoint deletes a savepoint from the checkpoint store.
func (c *Client) DisposeSavepoint(ctx context.Context, pipeline string, epoch dataflow.Epoch) error {
	return c.do(ctx, to("DELETE", "/pipelines/{}/savepoints/{}", pipeline, uint64(epoch)))
}
