package project

import (
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// A view whose time filter follows the clock retracts rows, where in earlier releases it only appended. Its readers in
// other files may depend on that, but they are compiled after it. So the project is loaded again when one is found.

const readsOnlyAppends = "%s takes only the rows that are added to %s, whose time filter also removes rows. That " +
	"stops the job, unless it skips changes: read the view without STREAM or a watermark, in a materialized view"

// appendReaders has for some tables the file of a job that may need their rows to be only added.
type appendReaders map[api.Dataset]string

func (r appendReaders) of(view string) string { return r[lineage.Table(view)] }

// findAppendReaders adds to the appendReaders, and reports whether that may change the plan of a job. It also warns
// of the readers of views that still follow the clock.
func (l *loader) findAppendReaders() (matters bool) {
	inputs, clocked := map[api.Dataset][]api.Input{}, map[api.Dataset]bool{}
	for _, j := range l.jobs {
		for _, o := range j.Outputs {
			if t := l.tables[o.Dataset]; t != nil && t.View && !t.AppendOnly {
				inputs[o.Dataset] = o.Inputs // one of them may be why it retracts
			}
		}
		if job, ok := j.Definition.(*sqljob.Job); ok {
			for _, view := range job.ClockedViews() {
				clocked[lineage.Table(view)] = true
			}
		}
	}
	var need func(d api.Dataset, reader *Job)
	need = func(d api.Dataset, reader *Job) {
		if l.appendReaders[d] != "" {
			return
		}
		l.appendReaders[d], matters = reader.File, matters || clocked[d]
		for _, in := range inputs[d] {
			need(in.Dataset, reader)
		}
	}
	for _, s := range slices.Concat(l.files[goFolder], l.files[packFile], l.files[jobFile]) {
		j := l.byPath[s.Path]
		for _, d := range j.refusedOver {
			need(d, j)
		}
		for _, o := range j.Outputs {
			for _, in := range o.Inputs {
				if in.AppendsOnly {
					need(in.Dataset, j)
				}
				if in.AppendsOnly && clocked[in.Dataset] {
					warning := j.fault(spellings(in.Dataset), readsOnlyAppends, o.Dataset, in.Dataset)
					l.Warnings = append(l.Warnings, warning)
				}
			}
		}
	}
	return matters
}
