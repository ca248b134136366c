package project

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/apply"
)

// A job that restores a pinned checkpoint replaces the rows of its views with its first commit, and the readers of
// their appends fail some time after that. Until then they look healthy, so a plan waits for that commit and asks the
// cluster about them.

// isRestored reports whether a job has started from a pinned checkpoint since the last apply.
func (p *Plan) isRestored(j *Job) bool {
	last := p.jobs[j.Name]
	if last == nil || last.Resumed == nil || last.Phase.Terminal() || last.Submitted.Before(p.before.At) {
		return false
	}
	return slices.ContainsFunc(last.Epochs, func(e fsm.EpochRecord) bool {
		return e.Epoch == last.Resumed.Epoch && e.PinnedUntil > 0
	})
}

// awaitRestores waits until the restored jobs have brought their rows back. One that cannot gets only a warning,
// because the plan may have its cure.
func (p *Plan) awaitRestores(ctx context.Context) error {
	for _, j := range p.project.Jobs {
		if !p.isRestored(j) {
			continue
		}
		if err := p.awaitFirstCommit(ctx, j.Name); err != nil {
			p.warn("the job %s has not brought back its pinned rows yet (%v): after its next checkpoint, "+
				"run weir apply again for the readers of its views", j.Name, err)
		}
	}
	return ctx.Err()
}

func (p *Plan) awaitFirstCommit(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, apply.Patience)
	defer cancel()
	for {
		j, err := p.cluster.Job(ctx, name)
		switch {
		case err != nil || slices.ContainsFunc(j.Own(), func(e fsm.EpochRecord) bool { return e.Finished }):
			return err
		case j.Phase.Terminal() || j.Phase == fsm.Suspended:
			return fmt.Errorf("it is %s", j.Phase)
		case isFailing(&j):
			return errors.New("it is failing")
		case j.Own() != nil:
		case j.Options.Checkpoint.Interval < 0:
			return errors.New("it takes checkpoints only on demand")
		case j.Phase == fsm.Running:
			_, _ = p.cluster.TakeCheckpoint(ctx, string(j.ID)) // if it fails, it is asked for again
		}
		if err := clock.Sleep(ctx, clock.Wall(), pollEvery); err != nil {
			return err
		}
	}
}

// followRestores reports whether a live SQL job needs an upgrade, because it cannot follow a view to its restored rows.
func (p *Plan) followRestores(ctx context.Context, s *Step) (bool, error) {
	if !s.live || sqlOf(s.job) == nil || !slices.ContainsFunc(s.job.after, p.isRestored) {
		return false, nil
	}
	trial := *s
	p.describeInputs(&trial)
	answer, err := p.ask(ctx, &trial)
	changes := slices.ContainsFunc(answer.Changes, func(c api.OutputChange) bool { return c.Way != api.WayKeep })
	if err != nil || !changes && answer.Refused == "" {
		return false, err
	}
	s.Action, s.submit, s.Details = Change, true, append(s.Details, "a view that it reads was restored")
	return true, nil
}
