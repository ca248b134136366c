package project

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/streaming"
)

const readsOnlyAppends = "%s takes only the rows that are added to %s, and the time filter of %s also removes rows. " +
	"That stops the job, unless it skips changes: read the view without STREAM or a watermark, in a materialized " +
	"view, or add SET '" + streaming.TimeFiltersSetting + "' = 'arrival' to %s, so that each row is tested once"

// checkAppendReaders reports the jobs that take only the appends of a view whose rows leave as time passes. That is a
// mistake unless the file of that view has asked for it.
func (l *loader) checkAppendReaders() {
	inputs, clocked := map[api.Dataset][]api.Input{}, map[api.Dataset]*Job{}
	for _, j := range l.jobs {
		for _, o := range j.Outputs {
			if t := l.tables[o.Dataset]; t != nil && t.View && !t.AppendOnly {
				inputs[o.Dataset] = o.Inputs // one of them may be why it retracts
			}
		}
		if job, ok := j.Definition.(*sqljob.Job); ok {
			for _, view := range job.ClockedViews() {
				clocked[lineage.Table(view)] = j
			}
		}
	}
	for _, s := range slices.Concat(l.files[goFolder], l.files[packFile], l.files[jobFile]) {
		j := l.byPath[s.Path]
		for _, o := range j.Outputs {
			for _, in := range o.Inputs {
				if !in.AppendsOnly {
					continue
				}
				cause, found := clockedAbove(in.Dataset, maps.Clone(inputs), clocked)
				if !found {
					continue
				}
				fault := j.fault(spellings(in.Dataset), readsOnlyAppends, o.Dataset, in.Dataset, cause, clocked[cause].File)
				if clocked[cause].Definition.(*sqljob.Job).NamesTimeFilters() {
					l.Warnings = append(l.Warnings, fault)
				} else {
					l.faults = append(l.faults, fault)
				}
			}
		}
	}
}

// clockedAbove returns a view that follows the clock and is d, or one of its inputs at any depth. It removes the
// datasets that it has visited from inputs.
func clockedAbove(d api.Dataset, inputs map[api.Dataset][]api.Input, clocked map[api.Dataset]*Job) (api.Dataset, bool) {
	if clocked[d] != nil {
		return d, true
	}
	read := inputs[d]
	delete(inputs, d)
	for _, in := range read {
		if cause, found := clockedAbove(in.Dataset, inputs, clocked); found {
			return cause, true
		}
	}
	return d, false
}
