package rounds

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// A Status says how rounds affect one job.
type Status struct {
	Waits     []Input  // that owe the newest round, unless they run and only wait for others
	Final     []Input  // that no longer follow the shared tables
	Uncovered []string // the job's views whose diamonds are left out, because jobs read each other
}

// An Input is a unit upstream of a source.
type Input struct {
	Source    string
	Job       dataflow.JobID
	Published bool // all its views have results
}

// Status returns that of a job.
func (b *Board) Status(id dataflow.JobID) (s Status) {
	j := b.jobs[id]
	if j == nil {
		return s
	}
	s.Uncovered = j.uncovered
	for _, u := range j.units {
		r := u.group.newest()
		for _, f := range u.upstream {
			switch {
			case f.state == nil:
			case f.state.final && r.finished[f] && len(f.sources) > 0:
				s.Final = append(s.Final, u.inputFrom(f))
			case !r.finished[f] && (f.isReady(r) || !f.state.running && !f.state.final):
				s.Waits = append(s.Waits, u.inputFrom(f))
			}
		}
	}
	return s
}

// inputFrom describes a feeder of u.
func (u *unit) inputFrom(f *unit) Input {
	via := u.inputs[slices.IndexFunc(u.inputs, func(in *unit) bool { return in == f || slices.Contains(in.upstream, f) })]
	reads := func(s source) bool {
		return slices.ContainsFunc(via.outputs, func(v View) bool { return v.Table == s.table })
	}
	staged := func(v View) bool { return f.state.results[v.Sink].Table == "" }
	return Input{u.sources[slices.IndexFunc(u.sources, reads)].name, f.job, !slices.ContainsFunc(f.outputs, staged)}
}
