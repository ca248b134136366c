package project

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// A job is compiled against the tables as they will be. The functions here tell the cluster about those, and find the
// running jobs that cannot follow a change. The record names them, and the leader suspends them when the table changes.

// isOutgrown reports whether an SQL job with the same text needs a new plan, because its tables have other columns.
// applied is the digest of its code in the record.
func (p *Plan) isOutgrown(j *Job, applied string) bool {
	previous := p.deployed[j.Name]
	if previous == nil || p.older || p.before.State == api.Applied && strings.HasPrefix(j.digest(), applied) {
		return false
	}
	next := j.Definition.(*sqljob.Job)
	return next.Outgrows(previous) || slices.ContainsFunc(previous.TableReads(), func(r change.TableRead) bool {
		return r.LostColumn(p.planned(lineage.Table(r.Table)), next.TableReads()) != ""
	})
}

// planned describes a table as it is after the steps so far.
func (p *Plan) planned(d api.Dataset) api.InputChange {
	in := api.InputChange{Table: d.Name, Replaced: p.replaced[d]}
	if t, _ := (&tableFinder{loader: p.project.loader}).Table(d.Name); t != nil { // else nothing new depends on it
		in.Columns = map[string]string{}
		for _, f := range t.Schema.Fields {
			in.Columns[strings.ToLower(f.Name)] = f.Type.String()
		}
	}
	return in
}

// earlierWaits returns the changes that a job has been waiting for since an apply that did not get to its step.
func (p *Plan) earlierWaits(job string) []api.Wait {
	return slices.DeleteFunc(slices.Clone(p.before.Waiting), func(w api.Wait) bool { return w.Job != job })
}

func isReplacement(w api.Wait) bool { return w.Replaced }

// followTables notes what the cluster must know about the tables of a job. It reports whether the job needs an upgrade
// for their sake. differs says that it needs one anyway.
func (p *Plan) followTables(s *Step, differs bool) bool {
	last := p.jobs[s.Name]
	if p.older {
		return false
	}
	if last != nil && !hasReadAll(last) {
		s.waits = p.waitsOf(s, last, differs)
	}
	for i, w := range s.waits {
		s.waits[i].Renamed = p.renamedColumns(s.Name, lineage.Table(w.Table))
		s.Action, s.submit = cmp.Or(s.Action, Change), true
		if s.live {
			s.Details = append(s.Details, fmt.Sprintf("it is suspended from the change of %s until this step", w.Table))
		}
	}
	if !s.submit {
		return false
	}
	for _, d := range datasetsOf(s.job.Outputs) {
		if p.pending[d] != nil {
			s.request.Pending = append(s.request.Pending, d.String())
		}
	}
	if differs || len(s.waits) > 0 || !s.live && (s.Action != Create || p.hasWritten(s.Name)) {
		p.describeInputs(s)
	}
	if last != nil && last.Phase == fsm.Suspended {
		for i := range s.request.Inputs { // the commit may be a moment away
			in := &s.request.Inputs[i]
			in.Replaced = in.Replaced ||
				slices.ContainsFunc(s.waits, func(w api.Wait) bool { return w.Replaced && w.Table == in.Table })
		}
	}
	return len(s.waits) > 0
}

// describeInputs gives the request of an SQL job the tables that either of its versions reads.
func (p *Plan) describeInputs(s *Step) {
	next, isSQL := s.job.Definition.(*sqljob.Job)
	if !isSQL {
		return
	}
	seen := map[api.Dataset]bool{}
	for _, r := range slices.Concat(next.TableReads(), cmp.Or(p.deployed[s.Name], next).TableReads()) {
		if d := lineage.Table(r.Table); !seen[d] {
			in := p.planned(d)
			in.Renamed = p.renamedColumns(s.Name, d)
			seen[d], s.request.Inputs = true, append(s.request.Inputs, in)
		}
	}
}

// waitsOf returns the changes of tables that the cluster's version of a job cannot follow.
func (p *Plan) waitsOf(s *Step, last *api.Job, differs bool) []api.Wait {
	all := p.earlierWaits(s.Name)
	if len(p.pending) == 0 {
		return all
	}
	wait := func(d api.Dataset, replaced bool) {
		if i := slices.IndexFunc(all, func(w api.Wait) bool { return w.Table == d.Name }); i >= 0 {
			all[i].Replaced = all[i].Replaced || replaced
		} else {
			all = append(all, api.Wait{Job: s.Name, Table: d.Name, Replaced: replaced})
		}
	}
	next, isSQL := s.job.Definition.(*sqljob.Job)
	for _, op := range last.Plan.Graph.Operators {
		for _, d := range lineage.OfOperator(op, p.project.connectors) {
			d = p.names.current(d)
			switch step := p.pending[d]; {
			case step == nil:
			case op.Kind != dataflow.KindSource:
				if step.table != nil && p.replaced[d] {
					wait(d, false)
				}
			case p.replaced[d] && !lineage.TakesChanges(op.Connector.Options):
				wait(d, true)
			case p.narrowed[d] && differs && !isSQL:
				wait(d, false)
			}
		}
	}
	if previous := p.deployed[s.Name]; previous != nil {
		for _, r := range previous.TableReads() {
			if d := lineage.Table(r.Table); p.pending[d] != nil && r.LostColumn(p.planned(d), next.TableReads()) != "" {
				wait(d, false)
			}
		}
	}
	return all
}

// upgradeFollows reports whether the upgrade of a step computes again what cannot follow a replaced table.
func (p *Plan) upgradeFollows(s *Step) bool {
	next, isSQL := s.job.Definition.(*sqljob.Job)
	if !isSQL || p.older || s.job.ends(p.project.connectors) {
		return false
	}
	return !slices.ContainsFunc(next.TableReads(), func(r change.TableRead) bool {
		return p.replaced[lineage.Table(r.Table)] && !r.Lookup && r.Follow == 0
	})
}
