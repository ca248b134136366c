package sqljob

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file has the sources that several generations of a job share. MergeScans explains them.

// ReaderOf returns the name of the source operator of a scan.
func (h *header) ReaderOf(scan string) string { return cmp.Or(h.Readers[scan], scan) }

// running returns the plan whose nodes have the names of the job's operators.
func (j *Job) running() *plan.Plan { return cmp.Or(j.merged, j.plan) }

// forgetReaders keeps those of the scans of a plan.
func (h *header) forgetReaders(p *plan.Plan) {
	all := h.Readers
	h.Readers = map[string]string{}
	for _, n := range p.Nodes {
		if reader, ok := all[n.Name]; ok {
			h.Readers[n.Name] = reader
		}
	}
}

// Mergeable returns the groups of source operators that read the same rows in the same way, each with its oldest first.
// There are none while outputs are staged.
func (j *Job) Mergeable() (groups [][]dataflow.OperatorID) {
	if slices.ContainsFunc(change.OutputsOf(j.plan), func(o change.Output) bool { return o.Staged }) {
		return nil
	}
	scans := slices.DeleteFunc(slices.Clone(j.running().Nodes), func(n *plan.Node) bool { return !change.IsScan(n) })
	slices.SortStableFunc(scans, func(a, b *plan.Node) int {
		return optimize.GenerationOf(a.Name) - optimize.GenerationOf(b.Name)
	})
	for len(scans) > 0 {
		var members, rest []*plan.Node
		var names []dataflow.OperatorID
		for _, n := range scans {
			if slices.ContainsFunc(members, func(member *plan.Node) bool { return !change.ReadAlike(member, n) }) {
				rest = append(rest, n)
			} else {
				members, names = append(members, n), append(names, dataflow.OperatorID(n.Name))
			}
		}
		if len(names) > 1 {
			groups = append(groups, names)
		}
		scans = rest
	}
	return groups
}

// Merged returns the job in which the first source of each group has taken over from the others. It may only continue
// from a checkpoint at which they have the same positions.
func (j *Job) Merged(groups [][]dataflow.OperatorID) (*Job, error) {
	h := j.header
	h.Readers = map[string]string{}
	for _, n := range j.plan.Nodes {
		reader := j.ReaderOf(n.Name)
		for _, group := range groups {
			if slices.Contains(group, dataflow.OperatorID(reader)) {
				reader = string(group[0])
			}
		}
		if reader != n.Name {
			h.Readers[n.Name] = reader
		}
	}
	logical, err := change.ShareColumns(j.plan, h.Readers)
	if err != nil {
		return nil, err
	}
	return store(j.connectors, h, logical, j.target)
}
