package project

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/streaming"
)

// A job is compiled against the tables as they will be. The functions here tell the cluster about those, and find the
// running jobs that cannot follow a change. The record names them, and the leader suspends them when the table changes.

// isOutgrown reports whether an SQL job with the same text needs a new plan, because its tables have other columns.
// applied is the digest of its code in the record.
func (p *jobPlanner) isOutgrown(j *Job, applied string) bool {
	previous := p.deployed[j.Name]
	if previous == nil || p.before.State == api.Applied && strings.HasPrefix(j.digest(), applied) {
		return false
	}
	next := j.Definition.(*sqljob.Job)
	return next.Outgrows(previous) || slices.ContainsFunc(previous.TableReads(), func(r change.TableRead) bool {
		return r.LostColumn(p.tables.planned(lineage.Table(r.Table)), next.TableReads()) != ""
	})
}

// planned describes a table as it is after the steps so far.
func (p *tablePlanner) planned(d api.Dataset) api.InputChange {
	in := api.InputChange{Table: d.Name, Replaced: p.replaced[d]}
	if t := p.input(d); t != nil { // else nothing new depends on it
		in.Columns = columnTypes(t.Schema)
	}
	return in
}

// columnTypes returns the columns of a table as api.InputChange has them.
func columnTypes(s *column.Schema) map[string]string {
	types := map[string]string{}
	for _, f := range s.Fields {
		types[strings.ToLower(f.Name)] = f.Type.String()
	}
	return types
}

// input returns a table as SQL jobs are compiled with it, or nil.
func (p *tablePlanner) input(d api.Dataset) *streaming.LakeTable {
	files := &tableFinder{loader: p.project.loader}
	if is := files.stateOf(d); is.mirror == nil && (is.planned != nil || files.declared[d].schema != nil) {
		t, _ := files.Table(d.Name) // the files have its columns, so nothing is opened
		return t
	}
	t, err := ask[*streaming.LakeTable](p.facts, question{About: aboutInput, Name: d.Name})
	p.facts.guessing = p.facts.guessing || errors.Is(err, errOpen)
	return t
}

// earlierWaits returns the changes that a job has been waiting for since an apply that did not get to its step.
func (p *basis) earlierWaits(job string) []api.Wait {
	return slices.DeleteFunc(slices.Clone(p.before.Waiting), func(w api.Wait) bool { return w.Job != job })
}

func isReplacement(w api.Wait) bool { return w.Replaced }

// followTables notes what the cluster must know about the tables of a job. It reports whether the job needs an upgrade
// for their sake. differs says that it needs one anyway.
func (p *jobPlanner) followTables(s *Step, differs bool) bool {
	last := p.facts.jobs[s.Name]
	if last != nil && !hasReadAll(last) {
		s.waits = p.waitsOf(s, last, differs)
	}
	for i, w := range s.waits {
		s.waits[i].Renamed = p.tables.renamedColumns(s.Name, lineage.Table(w.Table))
		s.Action, s.submit = cmp.Or(s.Action, Change), true
		if s.live {
			s.Details = append(s.Details, fmt.Sprintf("it is suspended from the change of %s until this step", w.Table))
		}
	}
	if !s.submit {
		return false
	}
	for _, d := range datasetsOf(s.job.Outputs) {
		if p.tables.pending[d] != nil {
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
func (p *jobPlanner) describeInputs(s *Step) {
	next, isSQL := s.job.Definition.(*sqljob.Job)
	if !isSQL {
		return
	}
	seen := map[api.Dataset]bool{}
	for _, r := range slices.Concat(next.TableReads(), cmp.Or(p.deployed[s.Name], next).TableReads()) {
		if d := lineage.Table(r.Table); !seen[d] {
			in := p.tables.planned(d)
			in.Renamed = p.tables.renamedColumns(s.Name, d)
			seen[d], s.request.Inputs = true, append(s.request.Inputs, in)
		}
	}
}

// deployedDatasets returns what an operator of the cluster's version of a job reads or writes. The graph does not name
// the datasets of a sink with a failover or retries, so such a sink stands for all recorded outputs of its job.
func (p *basis) deployedDatasets(job string, op dataflow.Operator) (all []api.Dataset) {
	if op.Connector == nil || !strings.HasPrefix(op.Connector.Kind, dataflow.FailoverKindPrefix) {
		return lineage.OfOperator(op, p.project.connectors)
	}
	for _, o := range p.owned[key{api.JobResource, job}].Outputs {
		all = append(all, o.Dataset)
	}
	return all
}

// waitsOf returns the changes of tables that the cluster's version of a job cannot follow.
func (p *jobPlanner) waitsOf(s *Step, last *api.Job, differs bool) []api.Wait {
	all := p.earlierWaits(s.Name)
	if len(p.tables.pending) == 0 {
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
		for _, d := range p.deployedDatasets(s.Name, op) {
			d = p.names.current(d)
			switch step := p.tables.pending[d]; {
			case step == nil:
			case op.Kind != dataflow.KindSource:
				if step.table != nil && p.tables.replaced[d] {
					wait(d, false)
				}
			case p.tables.replaced[d] && !lineage.TakesChanges(op.Connector.Options):
				wait(d, true)
			case p.tables.narrowed[d] && differs && !isSQL:
				wait(d, false)
			}
		}
	}
	if previous := p.deployed[s.Name]; previous != nil {
		for _, r := range previous.TableReads() {
			d := lineage.Table(r.Table)
			if p.tables.pending[d] != nil && r.LostColumn(p.tables.planned(d), next.TableReads()) != "" {
				wait(d, false)
			}
		}
	}
	return all
}

// upgradeFollows reports whether the upgrade of a step computes again what cannot follow a replaced table.
func (p *jobPlanner) upgradeFollows(s *Step) bool {
	next, isSQL := s.job.Definition.(*sqljob.Job)
	if !isSQL || s.job.ends(p.project.connectors) {
		return false
	}
	return !slices.ContainsFunc(next.TableReads(), func(r change.TableRead) bool {
		return p.tables.replaced[lineage.Table(r.Table)] && !r.Lookup && r.Follow == 0
	})
}
