package project

import (
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A job that restores a pinned checkpoint replaces the rows of its views with its first commit, and the readers of
// their appends fail some time after that. Until then they look healthy, so a plan waits for that commit and asks the
// cluster about them.

// isRestored reports whether a job has started from a pinned checkpoint since the last apply.
func (p *basis) isRestored(j *Job) bool {
	last := p.facts.jobs[j.Name]
	if last == nil || last.Resumed == nil || last.Phase.Terminal() || last.Submitted.Before(p.before.At) {
		return false
	}
	return slices.ContainsFunc(last.Epochs, func(e fsm.EpochRecord) bool {
		return e.Epoch == last.Resumed.Epoch && e.PinnedUntil > 0
	})
}

// awaitRestores lets the plan wait until restored jobs have brought their rows back. One that cannot gets only a
// warning, because the plan may have its cure.
func (p *jobPlanner) awaitRestores() error {
	for _, j := range p.project.Jobs {
		if !p.isRestored(j) {
			continue
		}
		if _, err := ask[any](p.facts, question{About: aboutFirstCommit, Name: j.Name}); err != nil {
			p.warn("the job %s has not brought back its pinned rows yet (%v): after its next checkpoint, "+
				"run weir apply again for the readers of its views", j.Name, err)
		}
	}
	return nil
}

// followRestores reports whether a live SQL job needs an upgrade, because it cannot follow a view to its restored rows.
func (p *jobPlanner) followRestores(s *Step) (bool, error) {
	if !s.live || sqlOf(s.job) == nil || !slices.ContainsFunc(s.job.after, p.isRestored) {
		return false, nil
	}
	trial := *s
	p.describeInputs(&trial)
	answer, err := p.ask(&trial)
	changes := slices.ContainsFunc(answer.Changes, func(c api.OutputChange) bool { return c.Way != api.WayKeep })
	if err != nil || !changes && answer.Refused == "" {
		return false, err
	}
	s.Action, s.submit, s.Details = Change, true, append(s.Details, "a view that it reads was restored")
	return true, nil
}
