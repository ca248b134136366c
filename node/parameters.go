package node

import (
	"context"
	"maps"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// This file carries the parameters of a pipeline's last job over to its next one. The new job resumes from the state of
// the old one, so with other parameters it would continue that state with other tables or topics.
//
// A parameter in the request wins over a kept one. A kept parameter is dropped if the request forgets it or is Fresh,
// or if the new code no longer has it.

// firstSubmission is buildSubmission for a request that names no job to replace. If the pipeline's last job has ended,
// it adds the parameters of that job.
func (c *Cluster) firstSubmission(ctx context.Context, r RunRequest) (jobmanager.Submission, error) {
	// The first try finds out the pipeline and the declared parameters. It may fail for lack of a kept parameter.
	plain, plainErr := c.buildSubmission(ctx, r, nil)
	kept := c.keptParameters(ctx, plain.Pipeline, r)
	if len(kept) == 0 || plain.Replaces != "" {
		return plain, plainErr
	}
	with := func(kept map[string]string) (jobmanager.Submission, error) {
		full := r
		full.Params = maps.Clone(kept)
		maps.Copy(full.Params, plain.Params)
		s, err := c.buildSubmission(ctx, full, nil)
		s.Access = jobAccess{c}.of(ctx, &s, r)
		return s, err
	}
	s, err := with(kept)
	if err == nil || plainErr != nil {
		return s, err
	}
	// The job builds without the kept parameters but not with them, so drop those that it does not declare.
	maps.DeleteFunc(kept, func(name, _ string) bool {
		_, declared := plain.Graph.Params[name]
		return !declared
	})
	return with(kept)
}

// keptParameters returns the parameters of the pipeline's last job that a request neither sets nor forgets.
func (c *Cluster) keptParameters(ctx context.Context, pipeline dataflow.Pipeline, r RunRequest) map[string]string {
	if r.Fresh {
		return nil
	}
	kept := maps.Clone(c.lastParameters(ctx, pipeline, r.TakeOver))
	for _, name := range r.Forget {
		delete(kept, name)
	}
	for name := range r.Params {
		delete(kept, name)
	}
	return kept
}

// lastParameters returns the parameters of a pipeline's last job, unless that job is live here. With takeOver, it may
// be a job of another cluster.
func (c *Cluster) lastParameters(ctx context.Context, pipeline dataflow.Pipeline, takeOver bool) map[string]string {
	if takeOver { // the error can be ignored, because the submission fails too if the journal cannot be read
		h, _ := c.Jobs.Journals().Pipeline(pipeline).History(ctx)
		if h != nil && !h.Own && h.Job != nil {
			return h.Job.Params
		}
	}
	last, err := c.Jobs.Job(string(pipeline))
	if err != nil || last.Pipeline != pipeline || !last.Phase.Terminal() {
		return nil
	}
	return last.Params
}

// plannedSubmission returns what an upgrade of a pipeline's live job would submit, or else what a run would.
func (c *Cluster) plannedSubmission(ctx context.Context, r RunRequest) (jobmanager.Submission, error) {
	live := c.Jobs.Live(dataflow.Pipeline(r.Name))
	if live != nil && r.Restore == "" && !r.Fresh {
		return c.buildSubmission(ctx, r, live)
	}
	return c.firstSubmission(ctx, r)
}
