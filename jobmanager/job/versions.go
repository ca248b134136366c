package job

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file restricts placement in a cluster with mixed versions of Weir, so that a job runs only on nodes that can
// read its state.
//
// During a rolling upgrade, task managers may write one state in different layouts. They can share an attempt, because
// each reads only its own rows. But the Raft log records the schemas of all of them before a row flows, and from then
// on an older task manager may refuse the job.

// PlaceState is Place on nodes that can read the job's state. A job whose state may be converted stays on the older
// nodes while only these have room for all of it, because it could not come back to them.
func (l Layout) PlaceState(j *fsm.Job, pipe *fsm.Pipeline, nodes []Node) ([]Placement, error) {
	var older, newer []Node
	var names []string
	for _, n := range nodes {
		if n.NoSortedJoins {
			older, names = append(older, n), append(names, n.Name)
		} else {
			newer = append(newer, n)
		}
	}
	placed, err := l.Place(j, &j.Plan, newer)
	if len(older) == 0 {
		return placed, err
	}
	switch layout := joinLayoutOf(j, pipe); {
	case layout == control.SortedLayout && err != nil:
		return nil, fmt.Errorf("%w; %s cannot read the job's state, which a newer weir has laid out: upgrade weir there",
			err, strings.Join(names, ", "))
	case layout == control.SortedLayout:
		return placed, nil
	case layout == control.ReleasedLayout && err != nil:
		if placed, err := l.Place(j, &j.Plan, older); err == nil {
			return placed, nil
		}
	}
	return l.Place(j, &j.Plan, nodes)
}

// joinLayoutOf returns the most restrictive layout that a task manager would meet if it started the job.
func joinLayoutOf(j *fsm.Job, pipe *fsm.Pipeline) (layout control.JoinLayout) {
	for _, s := range pipe.StatesWith(&j.Plan.Graph) {
		if j.Plan.Graph.Operator(s.Operator) == nil {
			continue
		}
		for _, schema := range s.Schemas {
			layout = max(layout, control.JoinLayoutOf(schema))
		}
	}
	return layout
}

// mergeSchemas adds the state schemas that one more node has reported, and keeps the longer history of each state.
// It merges by index, because all nodes list the states in the order of their Deploy.
func mergeSchemas(all, reported []dataflow.StateInfo) []dataflow.StateInfo {
	if len(all) == 0 {
		return slices.Clone(reported)
	}
	for i, s := range reported[:min(len(all), len(reported))] {
		if len(s.Schemas) > len(all[i].Schemas) {
			all[i] = s
		}
	}
	return all
}
