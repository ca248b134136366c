package jobmanager

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file exposes the newest metrics of each subtask of a job, as the task managers have reported them for the
// current attempt. Callers get copies.

// SubtaskInfo is the last report of one operator in one subtask.
type SubtaskInfo struct {
	Node string `json:"node"`
	control.OperatorReport
}

// SubtasksOf returns the reports of a job's subtasks, sorted by node.
func (m *Manager) SubtasksOf(id dataflow.JobID) []SubtaskInfo {
	m.mu.Lock()
	v := m.mu.views[id]
	m.mu.Unlock()
	if v == nil {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []SubtaskInfo
	for _, node := range slices.Sorted(maps.Keys(v.reports)) {
		for _, o := range v.reports[node].now.Operators {
			o.Counts, o.Tallies = maps.Clone(o.Counts), nil
			out = append(out, SubtaskInfo{node, o})
		}
	}
	return out
}
