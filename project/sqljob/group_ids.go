package sqljob

import (
	"slices"

	"github.com/weirstream/weir/project/change"
)

// The plan of a text never has plan.Materialize.GroupIDs, so it has no bearing on the way of an upgrade. A view gets it
// afterwards, if both the view and its aggregate start without state, and keeps it as long as it reads that aggregate.

// WithGroupIDs returns the job with GroupIDs for the views that a previous version, which may be nil, does not have.
// It is j if there are none.
func (j *Job) WithGroupIDs(previous *Job) (*Job, error) {
	if j.Replay != nil {
		return j, nil
	}
	taken := map[string]bool{}
	if previous != nil {
		for _, n := range previous.plan.Nodes {
			taken[n.Name] = true
		}
	}
	for _, n := range j.plan.Nodes {
		if n.HasGroupIDs() {
			taken[change.GroupsOf(n)] = true
		}
	}
	p := *j.plan
	p.Nodes = slices.Clone(p.Nodes)
	for i, n := range p.Nodes {
		if aggregate := change.GroupsOf(n); aggregate != "" && !taken[aggregate] && !taken[n.Name] {
			p.Nodes[i], taken[aggregate] = new(*n), true // no node reads a view
			change.SetGroupIDs(p.Nodes[i], true)
		}
	}
	if slices.Equal(p.Nodes, j.plan.Nodes) {
		return j, nil
	}
	changed, err := store(j.connectors, j.header, &p, j.target)
	if err != nil {
		return nil, err
	}
	changed.path, changed.Compiled = j.path, j.Compiled
	return changed, nil
}
