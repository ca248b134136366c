package apply

import (
	"context"
	"slices"
	"sync"

	"github.com/weirstream/weir/api"
)

// This file keeps the project's record up to date. The first record of an apply has the old and the new resources and
// the rebuilds to come. So nothing is left without an owner, and no reader of a replaced table is forgotten.

type record struct {
	client *api.Client

	mu      sync.Mutex // held while the next record is stored
	current api.Project
}

func (r *record) get() api.Project {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current
}

// update stores the next record if change reports that it differs. change must not write to the record's slices.
func (a *Runner) update(ctx context.Context, change func(*api.Project) bool) error {
	r := a.record
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.current
	if !change(&next) {
		return nil
	}
	return a.cluster.retry(ctx, func() error {
		stored, err := r.client.PutProject(ctx, next)
		if err == nil {
			r.current, r.current.Revision = next, stored.Revision
		}
		return err
	})
}

// takeOff removes from the record what a step has caught up on.
func (a *Runner) takeOff(ctx context.Context, s *step) error {
	fresh := s.Job != nil && s.Job.Request != nil && s.Job.Request.Fresh
	err := a.update(ctx, func(r *api.Project) bool {
		before := len(r.Rebuilds) + len(r.Waiting)
		r.Rebuilds = slices.DeleteFunc(slices.Clone(r.Rebuilds), func(r api.Rebuild) bool {
			return r.Kind == s.Kind && r.Name == s.Name && (fresh || s.Rebuild != nil && r.ID == s.Rebuild.ID)
		})
		r.Waiting = slices.DeleteFunc(slices.Clone(r.Waiting), func(w api.Wait) bool {
			return s.Job != nil && w.Job == s.Name
		})
		return len(r.Rebuilds)+len(r.Waiting) < before
	})
	return api.Wrap(api.Internal, err) // even after a refusal, the apply cannot go on
}

// finish records what was applied. A resource whose step failed keeps its digest, so that the next plan has that step.
func (a *Runner) finish(ctx context.Context) (api.ApplyState, error) {
	var listed api.DAGs
	err := a.cluster.retry(ctx, func() (err error) {
		listed, err = a.Client.DAGs(ctx, api.DAGParams{})
		return err
	})
	if err != nil {
		return "", err
	}
	type key struct {
		kind api.ResourceKind
		name string
	}
	applied, steps, state := map[key]api.Resource{}, map[key]*step{}, api.Applied
	for _, r := range a.request.Applied {
		i := slices.IndexFunc(listed.DAGs, func(d api.DAG) bool { return r.Kind == api.DAGResource && d.Name == r.Name })
		if i >= 0 {
			r.Submitted = listed.DAGs[i].Submitted
		}
		applied[key{r.Kind, r.Name}] = r
	}
	for _, s := range slices.Backward(a.steps) { // so that a late rebuild is not taken for the step of its resource
		steps[key{s.Kind, s.Name}] = s
		if s.Error != "" {
			state = api.ApplyFailed
		}
	}
	err = a.update(ctx, func(p *api.Project) bool {
		kept := []api.Resource{}
		for _, r := range p.Resources {
			now, selected := applied[key{r.Kind, r.Name}]
			switch s := steps[key{r.Kind, r.Name}]; {
			case s != nil && s.Error != "":
			case s != nil && s.stage() == removalStage:
				continue
			case selected:
				r.Digest, r.Submitted = now.Digest, now.Submitted
			}
			kept = append(kept, r)
		}
		p.Resources, p.State = kept, state
		return true
	})
	if s := steps[key{ProjectKind, a.request.Record.Name}]; s != nil && err == nil {
		a.reporter.End(s.index, "")
	}
	return state, err
}
