package apply

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A jobRun is how far the step of a job has got. Only that step's goroutine writes it.
type jobRun struct {
	sent     bool           // a request may have arrived
	before   dataflow.JobID // the pipeline's job just before that
	made     dataflow.JobID // by the request
	upgraded bool           // the request is known to have replaced a live job
}

// runJob starts or upgrades a job, and waits until it runs and has replaced its views.
func (a *Runner) runJob(ctx context.Context, s *step) error {
	if err := a.awaitInputs(ctx, s); err != nil {
		return err
	}
	a.reporter.Begin(s.index)
	if err := a.cluster.retry(ctx, func() error { return a.stopOthers(ctx, s) }); err != nil {
		return err
	}
	switch {
	case s.Rebuild != nil:
		return a.rebuild(ctx, s)
	case s.Job.Request == nil:
		s.job.made = s.Job.Planned
	default:
		if err := a.cluster.retry(ctx, func() error { return a.submit(ctx, s) }); err != nil {
			return err
		}
		if err := a.takeOff(ctx, s); err != nil {
			return err
		}
	}
	runs, cancelled := s.job.upgraded || s.Job.Request == nil, false
	return a.cluster.retry(ctx, func() (err error) {
		if cancelled { // it lost a task manager before its first checkpoint
			err = a.submit(ctx, s)
		}
		if err == nil && !runs {
			_, err = a.driver.AwaitRunning(ctx, string(s.job.made))
			runs, cancelled = err == nil, err != nil && !IsLost(err)
		}
		if err == nil && s.Job.Awaits {
			err = a.driver.AwaitViews(ctx, string(s.job.made))
		}
		return err
	})
}

// submit starts or upgrades the job of a step, whichever its state needs by now. It can be repeated.
func (a *Runner) submit(ctx context.Context, s *step) error {
	now, err := a.Client.Job(ctx, s.Name)
	for range Patience / pollEvery {
		if now.Phase != fsm.Stopping && now.Phase != fsm.Cancelling || clock.Sleep(ctx, clock.Wall(), pollEvery) != nil {
			break
		}
		now, err = a.Client.Job(ctx, s.Name)
	}
	if err != nil && !errors.Is(err, api.NotFound) {
		return err
	}
	exists := err == nil && string(now.Pipeline) == s.Name
	live := exists && !now.Phase.Terminal()
	switch {
	case exists && s.job.sent && now.ID != s.job.before && now.Phase != fsm.Canceled: // only the response was lost
		s.job.made, s.job.upgraded = now.ID, false
		if now.Phase != fsm.Suspended { // a leader that stops suspends it, and the record then keeps it so
			return nil
		}
	case exists && now.ID == s.Job.Planned && now.Phase == fsm.Canceled && s.Job.Resumes:
		return errors.New("it has been cancelled since the plan was made: run the command again for a new plan")
	}
	if live && s.Job.Request.Fresh {
		if err := a.stop(ctx, now.ID, true); err != nil {
			return err
		}
		live = false
	}
	s.job.sent, s.job.before = true, now.ID
	if err := a.commit(ctx, func(j *Journal) { j.Sent[s.index] = now.ID }); err != nil {
		return err
	}
	done := a.takeTurn()
	err = a.withPack(ctx, s, func(r api.JobRequest) (err error) {
		r.Forget = slices.DeleteFunc(slices.Clone(r.Forget), func(name string) bool {
			_, given := now.Params[name]
			return !given
		})
		var made api.JobRef
		if live {
			made, err = a.Client.UpgradeJob(ctx, s.Name, r)
		} else {
			made, err = a.Client.RunJob(ctx, r)
		}
		s.job.made, s.job.upgraded = made.Job, live
		return err
	})
	done()
	if err == nil || !live {
		return err
	}
	switch after, _ := a.Client.Job(ctx, s.Name); {
	case after.Phase.Terminal():
		return a.submit(ctx, s) // it has ended at that very moment
	case after.Attempt != now.Attempt || after.Phase != fsm.Running:
		return unsettledError{err}
	}
	return err
}

// withPack uploads the pack of a job for one request, because the cluster deletes a pack that it has used.
func (a *Runner) withPack(ctx context.Context, s *step, send func(api.JobRequest) error) (err error) {
	r := *s.Job.Request
	if r.Pack, err = a.Upload(ctx, r.Pack); err != nil {
		return err
	}
	err = send(r)
	if e, ok := errors.AsType[*api.Error](err); ok && r.Pack != "" {
		e.Message = strings.ReplaceAll(e.Message, r.Pack, s.File) // the cluster knows only its own copy
	}
	return err
}

// stop ends a job with a savepoint, from which it resumes if its file comes back. It cancels a job that cannot take
// one, if that has never had a checkpoint or may lose its state.
func (a *Runner) stop(ctx context.Context, id dataflow.JobID, mayLose bool) error {
	err := a.cluster.retry(ctx, func() error {
		now, err := a.Client.Job(ctx, string(id))
		if err == nil && !now.Phase.Terminal() {
			_, err = a.Client.StopJob(ctx, string(id), api.StopRequest{})
		}
		return err
	})
	if err == nil || ctx.Err() != nil || IsLost(err) {
		return err
	}
	return a.cluster.retry(ctx, func() error {
		now, readErr := a.Client.Job(ctx, string(id))
		switch refused := errors.Is(err, api.Conflict) || errors.Is(err, api.Refused); {
		case readErr != nil || now.Phase.Terminal():
			return readErr
		case !refused || len(now.Own()) > 0 && !mayLose:
			return err
		}
		_, err := a.Client.CancelJob(ctx, string(id))
		return err
	})
}
