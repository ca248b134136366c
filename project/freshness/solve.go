package freshness

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/model"
)

const (
	commitTime = 500 * time.Millisecond // what a job needs to read a change and to commit its result
	shortest   = 500 * time.Millisecond // interval that a goal sets
	longest    = time.Hour              // which also bounds the work that a restart repeats
	// longestForTopics keeps Kafka transactions below the 15 minutes that brokers allow by default.
	longestForTopics = 5 * time.Minute
	longestPoll      = time.Minute
)

// A Job is what Solve needs to know of one. The goals are those of its outputs.
type Job struct {
	Name     string
	Outputs  []api.Output
	Interval time.Duration // that the user has set; 0: none
}

// A Choice is the interval of a job that some goal depends on.
type Choice struct {
	Job      string        `json:"job"`
	Interval time.Duration `json:"interval_ns"`
	Explicit bool          `json:"explicit,omitempty"` // the user has set it

	// For is the dataset whose goal has decided, and Lag its expected lag.
	For  api.Dataset   `json:"for"`
	Goal time.Duration `json:"goal_ns"`
	Lag  time.Duration `json:"expected_lag_ns"`
}

// A Miss is a goal that the intervals do not reach.
type Miss struct {
	Job     string
	Dataset api.Dataset
	Text    string
}

type job struct {
	Job
	most    time.Duration // its interval, unless the user has set one; it only falls
	decider *output       // nil: no goal depends on it
	follows *job          // the one job that writes all its inputs, if these are tables

	readsTables bool
}

type output struct {
	*api.Output
	job *job
}

// streamed returns the inputs whose changes reach an output. A change of a lookup table changes none of its rows.
func streamed(o *api.Output) []api.Input {
	return slices.DeleteFunc(slices.Clone(o.Inputs), func(in api.Input) bool { return in.Lookup })
}

// commitsWith reports whether o gets the rows of an input within its job, and not from a table.
func (o *output) commitsWith(input *output) bool {
	return input.job == o.job && input.Mode == api.WriteView
}

type solver struct {
	jobs    []*job
	outputs []*output
	writers map[api.Dataset][]*output
}

// Solve gives each job that a goal depends on the longest interval with which all goals are reached. A job that also
// feeds an output without a goal gets at most the default interval, so that one view's goal delays no other view.
func Solve(jobs []Job) (choices []Choice, misses []Miss) {
	s := newSolver(jobs)
	goals := slices.DeleteFunc(slices.Clone(s.outputs), func(o *output) bool { return o.Freshness == 0 })
	slices.SortStableFunc(goals, func(a, b *output) int { return cmp.Compare(a.Freshness, b.Freshness) })
	// An output that is looked up on the way to a goal does not count as one without a goal.
	served := s.reach(goals, func(o *api.Output) []api.Input { return o.Inputs })
	for o := range s.upstream(slices.DeleteFunc(slices.Clone(s.outputs), func(o *output) bool { return served[o] })...) {
		o.job.most = min(o.job.most, model.DefaultCheckpointInterval)
	}
	for changed := true; changed; { // a job whose input now commits more often no longer keeps step with it
		changed = false
		for _, goal := range goals {
			changed = s.tighten(goal) || changed
		}
	}
	chosen := func(j *job) time.Duration { return cmp.Or(j.Interval, j.most) }
	for _, j := range s.jobs {
		if o := j.decider; o != nil {
			choices = append(choices, Choice{j.Name, chosen(j), j.Interval != 0, o.Dataset, o.Freshness, s.lag(o, chosen)})
		}
	}
	for _, o := range goals {
		if lag := s.lag(o, chosen); lag > o.Freshness {
			misses = append(misses, Miss{o.job.Name, o.Dataset, s.explain(o, lag)})
		}
	}
	return choices, misses
}

func newSolver(jobs []Job) *solver {
	s := &solver{writers: map[api.Dataset][]*output{}}
	for _, given := range jobs {
		j := &job{Job: given, most: longest}
		s.jobs = append(s.jobs, j)
		for i, o := range j.Outputs {
			if o.Dataset.Kind == api.TopicDataset {
				j.most = longestForTopics
			}
			if o.Mode != api.WriteDeadLetters {
				out := &output{&j.Outputs[i], j}
				s.outputs, s.writers[o.Dataset] = append(s.outputs, out), append(s.writers[o.Dataset], out)
			}
		}
	}
	for _, j := range s.jobs {
		j.follows = s.onlyWriter(j)
	}
	for _, o := range s.outputs {
		for _, in := range streamed(o.Output) {
			if in.Dataset.Kind == api.TableDataset && !slices.ContainsFunc(s.writers[in.Dataset], o.commitsWith) {
				o.job.readsTables = true
			}
		}
	}
	return s
}

// onlyWriter returns the value of j.follows.
func (s *solver) onlyWriter(j *job) (only *job) {
	for _, o := range j.Outputs {
		for _, in := range streamed(&o) {
			switch writers := s.writers[in.Dataset]; {
			case len(writers) != 1 || in.Dataset.Kind != api.TableDataset:
				return nil
			case writers[0].job == j:
			case only != nil && writers[0].job != only:
				return nil
			default:
				only = writers[0].job
			}
		}
	}
	return only
}

// upstream returns some outputs and all whose changes reach them.
func (s *solver) upstream(of ...*output) map[*output]bool { return s.reach(of, streamed) }

// reach returns some outputs and the writers of their inputs, recursively.
func (s *solver) reach(of []*output, inputs func(*api.Output) []api.Input) map[*output]bool {
	all := map[*output]bool{}
	for next := slices.Clone(of); len(next) > 0; next = next[1:] {
		if o := next[0]; !all[o] {
			all[o] = true
			for _, in := range inputs(o.Output) {
				next = append(next, s.writers[in.Dataset]...)
			}
		}
	}
	return all
}

// tighten shortens the intervals upstream of a goal as far as it needs, and reports whether one has changed.
func (s *solver) tighten(goal *output) (changed bool) {
	limit, reached := s.search(goal, func(j *job) time.Duration { return j.Interval })
	if !reached { // the other jobs cannot make up for an explicit interval, so they do not try
		limit, _ = s.search(goal, func(*job) time.Duration { return 0 })
	}
	for o := range s.upstream(goal) {
		if j := o.job; limit < j.most || j.decider == nil {
			j.most, j.decider, changed = min(j.most, limit), goal, true
		}
	}
	return changed
}

// search returns the longest round interval that reaches a goal if the jobs without a fixed one do not exceed it.
// It leaves a tenth of the goal for slow checkpoints.
func (s *solver) search(goal *output, fixed func(*job) time.Duration) (limit time.Duration, reached bool) {
	most := min(goal.Freshness-goal.Freshness/10, longest)
	for limit = roundDown(most); limit >= shortest; limit = roundDown(limit - 1) {
		if s.lag(goal, func(j *job) time.Duration { return cmp.Or(fixed(j), min(j.most, limit)) }) <= goal.Freshness {
			return limit, true
		}
	}
	return shortest, false
}

func roundDown(d time.Duration) time.Duration {
	switch {
	case d >= 10*time.Minute:
		return d.Truncate(time.Minute)
	case d >= time.Minute:
		return d.Truncate(10 * time.Second)
	case d >= 5*time.Second:
		return d.Truncate(time.Second)
	}
	return d.Truncate(shortest)
}

// lag returns how long a change may take from a first source to an output, if no job has a backlog.
func (s *solver) lag(of *output, interval func(*job) time.Duration) time.Duration {
	known := map[*output]time.Duration{}
	var lag func(*output) time.Duration
	lag = func(o *output) time.Duration {
		most, ok := known[o]
		if ok {
			return most
		}
		known[o] = 0 // ends a cycle
		every := interval(o.job)
		own := commitTime + every
		if o.job.readsTables { // it may pay for an early checkpoint with a late one
			own += every / 4
		}
		if w := o.job.follows; w != nil && interval(w) >= every { // each commit of its input drives one of its own
			own = commitTime
		}
		most = own
		for _, in := range streamed(o.Output) {
			isTable, writers := in.Dataset.Kind == api.TableDataset, s.writers[in.Dataset]
			if isTable && writers == nil {
				most = max(most, min(max(every, time.Second), longestPoll)+own)
			}
			for _, w := range writers {
				if o.commitsWith(w) {
					most = max(most, lag(w))
				} else {
					most = max(most, lag(w)+own)
				}
			}
		}
		known[o] = most
		return most
	}
	return lag(of)
}

// explain says why a goal is missed, and what helps.
func (s *solver) explain(goal *output, lag time.Duration) string {
	text := fmt.Sprintf("%s has a freshness goal of %v, but may lag by %v", goal.Dataset, goal.Freshness, lag)
	var slow []string
	for o := range s.upstream(goal) {
		if j := o.job; j.Interval > j.most {
			slow = append(slow, fmt.Sprintf("%s (%v)", j.Name, j.Interval))
		}
	}
	if slow == nil {
		return fmt.Sprintf("%s, because each job on the way takes at least %v: raise the goal, or put more of its "+
			"inputs into its file", text, commitTime)
	}
	slices.Sort(slow)
	return fmt.Sprintf("%s, because of the checkpoint interval of %s: remove that setting, or raise the goal",
		text, strings.Join(slices.Compact(slow), " and "))
}
