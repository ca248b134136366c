package rounds

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file explains to users how rounds affect a job: which upstream jobs it is waiting for, and where its views may
// be inconsistent. A round is a consistent set of table versions that the jobs of a diamond process in turn (see
// group.go). The code only reads the Board.
//
// It names the jobs that cause a wait. A running job that itself only waits for others is left out.

// A Status says how rounds affect one job.
type Status struct {
	Waits     []Input  // they have not finished the newest round, and do not just wait for others
	Final     []Input  // they were cancelled or drained, and no longer follow the shared tables
	Uncovered []string // the job's views whose diamonds are left out, because jobs read each other
}

// An Input is a unit upstream of a source.
type Input struct {
	Source    string
	Job       dataflow.JobID
	Published bool // all its views have results
}

// Status returns how rounds affect a job.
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

// inputFrom describes f, a unit upstream of u, with the source of u that it leads to.
func (u *unit) inputFrom(f *unit) Input {
	leadsToF := func(in *unit) bool { return in == f || slices.Contains(in.upstream, f) }
	via := u.inputs[slices.IndexFunc(u.inputs, leadsToF)]
	reads := func(s source) bool {
		return slices.ContainsFunc(via.outputs, func(v View) bool { return v.Table == s.table })
	}
	staged := func(v View) bool { return f.state.results[v.Sink].Table == "" }
	return Input{u.sources[slices.IndexFunc(u.sources, reads)].name, f.job, !slices.ContainsFunc(f.outputs, staged)}
}
