package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
)

// stop ends a job with a savepoint, from which it resumes if its file comes back.
func (a *application) stop(ctx context.Context, j *api.Job) error {
	return a.stopOrCancel(ctx, j, false)
}

// stopOrCancel cancels a job that cannot take a savepoint, if it has never had a checkpoint or may lose its state.
func (a *application) stopOrCancel(ctx context.Context, j *api.Job, mayLose bool) error {
	err := a.retry(ctx, func() error {
		_, err := a.cluster.StopJob(ctx, string(j.ID), api.StopRequest{})
		return err
	})
	if err == nil || isLost(ctx, err) {
		return err
	}
	return a.retry(ctx, func() error {
		now, readErr := a.cluster.Job(ctx, string(j.ID))
		switch refused := errors.Is(err, api.Conflict) || errors.Is(err, api.Refused); {
		case readErr != nil || now.Phase.Terminal():
			return readErr
		case !refused || len(now.Own()) > 0 && !mayLose:
			return err
		}
		_, err := a.cluster.CancelJob(ctx, string(j.ID))
		return err
	})
}

// applyJobs starts and upgrades jobs. Those that do not depend on each other start at the same time.
func (a *application) applyJobs(ctx context.Context) error {
	unwritable, unusable := map[api.Dataset]bool{}, map[api.Dataset]bool{}
	for _, s := range a.steps(func(s *Step) bool { return s.Failed != "" }) {
		for _, o := range a.owned[key{s.Kind, s.Name}].Outputs { // it was to be removed, and still writes
			unwritable[o.Dataset] = s.Kind == api.JobResource
		}
		if s.Kind == api.TableResource {
			unusable[lineage.Parse(s.Name)] = true
		}
	}
	steps := a.jobStepsByDepth()
	for _, s := range steps {
		blocked, err := a.awaitTurn(ctx, s)
		blocked = cmp.Or(a.failedView(s), blocked)
		if i := slices.IndexFunc(s.job.Outputs, func(o api.Output) bool { return unwritable[o.Dataset] }); i >= 0 {
			blocked = fmt.Errorf("it was left out, because the old writer of %s has not stopped", s.job.Outputs[i].Dataset)
		}
		for _, d := range datasetsOf(s.job.Outputs) {
			if unusable[d] {
				blocked = fmt.Errorf("it was left out, because the step of %s failed", d)
			}
		}
		switch {
		case err != nil:
		case blocked != nil:
			err = a.end(ctx, s, blocked)
		default:
			err = a.applyJob(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	for _, s := range steps {
		if err := a.await(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// jobStepsByDepth returns the steps of jobs level by level, so that one chain does not wait for all of another.
func (a *application) jobStepsByDepth() []*Step {
	depth := map[*Job]int{}
	for _, j := range a.project.Jobs {
		for _, writer := range j.after {
			depth[j] = max(depth[j], depth[writer]+1)
		}
	}
	steps := a.steps(func(s *Step) bool { return s.job != nil })
	slices.SortStableFunc(steps, func(x, y *Step) int { return depth[x.job] - depth[y.job] })
	return steps
}

// awaitTurn waits for the jobs whose outputs that of a step reads, and for the earlier steps whose old versions read
// its own. blocked says why the step cannot be done.
func (a *application) awaitTurn(ctx context.Context, s *Step) (blocked, err error) {
	for _, other := range a.Steps {
		if a.starting[other] != "" && (a.usedToRead(other, s.job) || a.usedToRead(s, other.job)) {
			if err := a.await(ctx, other); err != nil {
				return nil, err
			}
		}
	}
	for _, writer := range s.job.after {
		upstream := a.stepOf[writer]
		if err := a.await(ctx, upstream); err != nil {
			return nil, err
		}
		if upstream != nil && upstream.Failed != "" {
			return fmt.Errorf("it was left out, because it reads from the job %s, which failed", writer.Name), nil
		}
		if !s.submit && s.rebuild == nil {
			continue
		}
		if err := a.settle(ctx, writer); err != nil {
			return fmt.Errorf("it was left out, because it reads from the job %s: %w", writer.Name, err), nil
		}
		if upstream != nil {
			a.awaitTables(ctx, writer, inputsOf(s.job.Outputs))
		}
	}
	if s.submit {
		blocked = a.awaitMirrors(ctx, s)
	}
	return blocked, nil
}

// usedToRead reports whether the job of a step read an output of another before this apply.
func (a *application) usedToRead(s *Step, writer *Job) bool {
	read := inputsOf(a.owned[key{s.Kind, s.Name}].Outputs)
	return slices.ContainsFunc(writer.Outputs, func(o api.Output) bool { return slices.Contains(read, o.Dataset) })
}

func (a *application) applyJob(ctx context.Context, s *Step) error {
	a.progress.begin(s)
	s.request.Pending = nil
	for i := range s.request.Inputs { // their logs tell by now, so a repeated request rebuilds nothing twice
		s.request.Inputs[i].Replaced = false
	}
	switch {
	case s.rebuild != nil:
		return a.rebuild(ctx, s)
	case !s.submit && !s.awaits:
		return a.end(ctx, s, nil)
	case !s.submit:
		a.starting[s] = string(a.jobs[s.Name].ID)
		return nil
	}
	if err := a.retry(ctx, func() error { return a.submit(ctx, s) }); err != nil {
		return a.end(ctx, s, err)
	}
	return a.takeOff(ctx, s)
}

// submit starts or upgrades the job of a step, whichever its state needs by now. It can be repeated.
func (a *application) submit(ctx context.Context, s *Step) error {
	now, err := a.cluster.Job(ctx, s.Name)
	for range patience / pollEvery {
		if now.Phase != fsm.Stopping && now.Phase != fsm.Cancelling || clock.Sleep(ctx, clock.Wall(), pollEvery) != nil {
			break
		}
		now, err = a.cluster.Job(ctx, s.Name)
	}
	if err != nil && !errors.Is(err, api.NotFound) {
		return err
	}
	planned := a.jobs[s.Name]
	exists := err == nil && string(now.Pipeline) == s.Name
	same := exists && planned != nil && now.ID == planned.ID
	s.live = exists && !now.Phase.Terminal()
	switch {
	case exists && !same && s.sent && now.Phase != fsm.Canceled: // only the response was lost
		s.live, a.starting[s] = false, string(now.ID)
		return nil
	case same && now.Phase == fsm.Canceled && planned.Phase != fsm.Canceled && !s.request.Fresh && len(planned.Own()) > 0:
		return errors.New("it has been cancelled since the plan was made: run the command again for a new plan")
	case s.live && s.request.Fresh:
		if err := a.stopOrCancel(ctx, &now, true); err != nil {
			return err
		}
		s.live = false
	}
	if err := a.upload(ctx, s); err != nil {
		return err
	}
	s.request.Forget = slices.DeleteFunc(s.request.Forget, func(name string) bool {
		_, given := now.Params[name]
		return !given
	})
	var made api.JobRef
	if s.sent = true; s.live {
		made, err = a.cluster.UpgradeJob(ctx, s.Name, s.request)
	} else {
		made, err = a.cluster.RunJob(ctx, s.request)
	}
	if err == nil {
		a.starting[s] = string(made.Job)
	} else if after, _ := a.cluster.Job(ctx, s.Name); s.live && after.Phase.Terminal() {
		return a.submit(ctx, s) // it has ended at that very moment
	} else if s.live && (after.Attempt != now.Attempt || after.Phase != fsm.Running) {
		return unsettledError{err}
	}
	return err
}

// await ends the step of a job that was submitted, once that runs and has replaced its views. s may be nil.
func (a *application) await(ctx context.Context, s *Step) error {
	if a.starting[s] == "" {
		return nil
	}
	defer delete(a.starting, s)
	runs, cancelled := s.live, false
	return a.end(ctx, s, a.retry(ctx, func() (err error) {
		if cancelled { // it lost a task manager before its first checkpoint
			err = a.submit(ctx, s)
		}
		if err == nil && !runs {
			err = a.ops.AwaitRunning(ctx, a.starting[s])
			runs, cancelled = err == nil, err != nil && !isLost(ctx, err)
		}
		if err == nil && s.awaits {
			err = a.ops.AwaitViews(ctx, a.starting[s])
		}
		return err
	}))
}

// rebuild does the rebuild of a step, with the new version of its job if it has one.
func (a *application) rebuild(ctx context.Context, s *Step) error {
	err := a.retry(ctx, func() error {
		if s.job == nil {
			return a.ops.Rebuild(ctx, *s.rebuild, nil, false)
		}
		if err := a.upload(ctx, s); err != nil {
			return err
		}
		return a.ops.Rebuild(ctx, *s.rebuild, &s.request, false)
	})
	if err == nil {
		if err := a.takeOff(ctx, s); err != nil {
			return err
		}
	}
	return a.end(ctx, s, err)
}

// takeOff removes from the record what a step has caught up on.
func (a *application) takeOff(ctx context.Context, s *Step) error {
	r := &a.record
	before := len(r.Rebuilds) + len(r.Waiting)
	r.Rebuilds = slices.DeleteFunc(slices.Clone(r.Rebuilds), func(r api.Rebuild) bool {
		return r.Kind == s.Kind && r.Name == s.Name && (s.request.Fresh || s.rebuild != nil && r.ID == s.rebuild.ID)
	})
	r.Waiting = slices.DeleteFunc(r.Waiting, func(w api.Wait) bool {
		return slices.ContainsFunc(s.waits, func(own api.Wait) bool { return own.Job == w.Job && own.Table == w.Table })
	})
	if len(r.Rebuilds)+len(r.Waiting) == before {
		return nil
	}
	return a.save(ctx, api.Applying)
}
