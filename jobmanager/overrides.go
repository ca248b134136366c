package jobmanager

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// This file carries overrides from job to job. An override says that a user has skipped or corrected one input record.
// It must apply whenever that input is read again, as after an upgrade or a rebuild, or else the bad record would come
// back. So a submission inherits the overrides of its pipeline's last job, and of the jobs whose views it takes over.
//
// Override.Except lists the sinks that had already received the original record. A job that starts from scratch has no
// such sinks.

// inheritedOverrides returns the skipped and corrected records of the jobs whose outputs a submission takes over. A
// user who starts a job from scratch or from a savepoint keeps only the skips that have not taken effect yet.
func (m *Manager) inheritedOverrides(s *Submission) []dataflow.Override {
	all := m.overridesOf(s.Pipeline)
	if s.Fresh && !s.KeepSkips || s.Restore != "" {
		pending := m.machine.pipeline(s.Pipeline).Skipping()
		all = slices.DeleteFunc(all, func(o dataflow.Override) bool { return !slices.Contains(pending, o.Skip) })
	}
	for i := 0; s.Fresh && i < len(all); i++ {
		all[i].Except = nil
	}
	for _, formerOwner := range slices.Sorted(maps.Values(s.Moved)) {
		for _, o := range m.overridesOf(dataflow.Pipeline(formerOwner)) {
			o.Except = nil
			last := m.Last(s.Pipeline)
			if last != nil && !s.Fresh {
				o.Except = last.Graph.SinksAfter(last.Graph.Overridden(o)...)
			}
			all = fsm.WithOverrides(all, o)
		}
	}
	return all
}

// overridesOf returns the overrides of a pipeline's last job, including its skips that an earlier release has recorded
// without one.
func (m *Manager) overridesOf(name dataflow.Pipeline) []dataflow.Override {
	j, p := m.Last(name), m.machine.pipeline(name)
	if j == nil || p == nil {
		return nil
	}
	all := slices.Clone(j.Overrides)
	for _, s := range p.Skips {
		source := j.Graph.Operator(s.Source)
		if source != nil && s.Job == j.ID && !s.Canceled {
			all = fsm.WithOverrides(all, dataflow.Override{Skip: s.Skip, Input: source.InputID()})
		}
	}
	return all
}

// overridesIn returns a copy of each override for each source of a graph that it applies to. A non-replayable source
// gets none, because the same offset may later hold another record, as with files that are deleted after reading.
func (r Records) overridesIn(g *dataflow.Graph, overrides []dataflow.Override) (all []dataflow.Override) {
	for _, o := range overrides {
		for _, o.Source = range g.Overridden(o) {
			c := g.Operator(o.Source).Connector
			if source, ok := r.runtime.Source(c.Kind).(spi.Rereadable); ok && source.Rereadable(*c) {
				all = append(all, o)
			}
		}
	}
	return all
}
