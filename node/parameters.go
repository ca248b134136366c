package node

import (
	"context"
	"maps"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// firstSubmission is submission for a request that names no job to replace. If the pipeline's last job has
// ended, the new job keeps the parameters that it was given: otherwise it would resume from that job's state
// with other tables or topics. A parameter that the new code no longer has is dropped.
func (c *Cluster) firstSubmission(ctx context.Context, r RunRequest) (jobmanager.Submission, error) {
	plain, plainErr := c.buildSubmission(ctx, r, nil) // it may fail for lack of a kept parameter
	kept := c.keptParameters(ctx, plain.Pipeline, r)
	if len(kept) == 0 || plain.Replaces != "" {
		return plain, plainErr
	}
	with := func(kept map[string]string) (jobmanager.Submission, error) {
		r := r
		r.Params = maps.Clone(kept)
		maps.Copy(r.Params, plain.Params)
		return c.buildSubmission(ctx, r, nil)
	}
	s, err := with(kept)
	if err == nil || plainErr != nil {
		return s, err
	}
	maps.DeleteFunc(kept, func(name, _ string) bool {
		_, declared := plain.Graph.Params[name]
		return !declared
	})
	return with(kept)
}

// keptParameters returns those of the pipeline's last job that a request neither gives nor forgets.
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

// lastParameters returns those of a pipeline's last job, unless it is live here. With takeOver, that job
// may be another cluster's.
func (c *Cluster) lastParameters(ctx context.Context, pipeline dataflow.Pipeline, takeOver bool) map[string]string {
	if takeOver { // the submission fails too if the journal cannot be read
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
