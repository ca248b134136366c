package project

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// checkBounds refuses a step if the job cannot run at the lower bound of its autoscaling.
func (p *jobPlanner) checkBounds(s *Step) error {
	auto := s.request.Options.Autoscale
	if !s.submit || s.Refused != "" || auto == nil || auto.Min <= 1 {
		return nil
	}
	keyGroups := dataflow.MaxKeyGroups // those of a job that is no longer listed are not known
	if last := p.facts.jobs[s.Name]; last != nil {
		keyGroups = last.Plan.KeyGroups
	} else if s.Action == Create {
		keyGroups = dataflow.DefaultKeyGroups
	}
	if err := auto.CheckKeyGroups(keyGroups); err != nil {
		s.Refused = err.Error()
		return nil
	}
	slots, err := ask[int](p.facts, question{About: aboutSlots})
	if err == nil && auto.Min > slots {
		s.Refused = fmt.Sprintf("parallelism %v needs at least %d slots, and the cluster has %d: "+
			"reduce the lower bound, or add task managers", auto, auto.Min, slots)
	}
	return err
}

// describeOptions adds the goals, options and connections that a step changes to its details.
func (p *jobPlanner) describeOptions(s *Step) {
	last := p.facts.jobs[s.Name]
	if !s.submit || last == nil {
		return
	}
	s.Details = append(s.Details, p.changedGoals(s.job)...)
	parallelism := s.job.parallelismIn(last)
	switch auto, fixed := s.request.Options.Autoscale, strconv.Itoa(s.request.Parallelism); {
	case auto != nil:
		s.Details = appendChange(s.Details, "parallelism", parallelism, auto.String())
	case s.request.Parallelism == 0:
	case last.Options.Autoscale != nil:
		s.Details = appendChange(s.Details, "parallelism", parallelism, fixed+", which turns autoscaling off")
	default:
		s.Details = appendChange(s.Details, "parallelism", parallelism, fixed)
	}
	interval := durationOrNone(cmp.Or(last.Options.Checkpoint.Interval, checkpoint.DefaultInterval))
	if now := s.request.Options.Checkpoint.Interval; now != 0 {
		s.Details = appendChange(s.Details, "checkpoint_interval", interval, durationOrNone(now))
	}
	if _, owned := p.owned[key{s.Kind, s.Name}]; owned {
		used := s.job.connectionsIn(p.before.Settings)
		maps.Copy(used, s.job.settings)
		for _, name := range slices.Sorted(maps.Keys(used)) {
			if p.before.Settings[name] != s.job.settings[name] {
				s.Details = append(s.Details, name+" changes") // a value may contain a credential
			}
		}
	}
	if s.Details == nil { // for example, an option was removed, of which the record has only a digest
		s.Details = []string{fmt.Sprintf("its options or connections differ from the last apply, "+
			"but it keeps parallelism %s and checkpoint_interval %s", parallelism, interval)}
	}
}

// parallelismIn returns the parallelism of the cluster's version of a job, as weir.yaml would give it.
func (j *Job) parallelismIn(last *api.Job) string {
	if auto := last.Options.Autoscale; auto != nil {
		return auto.String()
	}
	widest := 1
	for _, op := range last.Plan.Graph.Operators {
		if declared := j.graph.Operator(op.Name); declared == nil || declared.Parallelism == 0 {
			widest = max(widest, op.Parallelism)
		}
	}
	return strconv.Itoa(widest)
}

// changedGoals describes how the freshness goals of a job's outputs differ from those of the last apply.
func (p *basis) changedGoals(j *Job) (details []string) {
	before := map[api.Dataset]time.Duration{}
	for _, o := range p.owned[key{api.JobResource, j.Name}].Outputs {
		before[o.Dataset] = o.Freshness
	}
	for _, o := range j.Outputs {
		if was, ok := before[o.Dataset]; ok {
			what := "the freshness goal of " + o.Dataset.String()
			details = appendChange(details, what, durationOrNone(was), durationOrNone(o.Freshness))
		}
	}
	return details
}

func durationOrNone(d time.Duration) string {
	if d <= 0 {
		return "none"
	}
	return d.String()
}

func appendChange[T comparable](details []string, what string, before, now T) []string {
	if before == now {
		return details
	}
	return append(details, fmt.Sprintf("%s changes from %v to %v", what, before, now))
}
