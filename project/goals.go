package project

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/freshness"
)

// goalMark begins the digest of a job's options if a freshness goal has set its checkpoint interval.
const goalMark = "goal-"

// followGoals gives the outputs of jobs the project's freshness goal, and the jobs the intervals that all goals need.
func (l *loader) followGoals() {
	goal := cmp.Or(l.Environment.Freshness, l.Config.Freshness)
	var jobs []freshness.Job
	for _, j := range l.Jobs {
		for i := range j.Outputs {
			if o := &j.Outputs[i]; goal != 0 && o.Mode != api.WriteDeadLetters {
				o.Freshness = min(goal, cmp.Or(o.Freshness, goal))
			}
		}
		jobs = append(jobs, freshness.Job{Name: j.Name, Outputs: j.Outputs, Interval: j.options.CheckpointInterval})
	}
	named := func(name string) *Job {
		return l.Jobs[slices.IndexFunc(l.Jobs, func(j *Job) bool { return j.Name == name })]
	}
	var misses []freshness.Miss
	l.Freshness, misses = freshness.Solve(jobs)
	for _, c := range l.Freshness {
		j := named(c.Job)
		j.options.CheckpointInterval, j.byGoal = c.Interval, !c.Explicit
	}
	for _, m := range misses {
		l.Warnings = append(l.Warnings, named(m.Job).fault(spellings(m.Dataset), "%s", m.Text))
	}
}

// resetInterval gives a job the default interval when no goal sets one any more. It would otherwise keep the last one.
// applied is the digest of its previous options.
func (p *jobPlanner) resetInterval(s *Step, applied string) {
	if interval := &s.request.Options.Checkpoint.Interval; *interval == 0 && strings.HasPrefix(applied, goalMark) {
		*interval = checkpoint.DefaultInterval
		if p.Environment == config.Dev {
			*interval = time.Second
		}
	}
}
