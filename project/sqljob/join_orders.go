package sqljob

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// The plan of a text has its joins in the written order, and an upgrade is decided on that plan alone. Afterwards the
// joins that start without state may get an order from statistics, which stays as long as the plan has them.
//
// Only views whose inputs are all followed Delta tables get one. Those can always be read again, so the state of such a
// join is never the only copy of any history.

// Statistics returns those of some columns of a Delta table, or the zero value.
type Statistics func(table string, columns []string) optimize.Statistics

// OrderJoins returns the job with cheaper orders for the joins that a previous version, which may be nil, does not
// have. It is j if there are none.
func (j *Job) OrderJoins(previous *Job, statistics Statistics) (*Job, error) {
	if j == previous || j.Replay != nil || j.turnsOff(streaming.ReorderSetting) {
		return j, nil
	}
	var kept []*plan.Node
	if previous != nil {
		kept = append(kept, previous.plan.Nodes...)
	}
	for _, o := range change.OutputsOf(j.plan) {
		nodes := change.Only(j.plan, o.Node).Nodes
		if !o.View || change.ContinuationOf(&o) != nil || slices.ContainsFunc(nodes, mayLoseRecords) {
			kept = append(kept, nodes...)
		}
	}
	fixed := map[string]bool{}
	for _, n := range kept {
		fixed[n.Name] = true
	}
	free := func(n *plan.Node) bool { return !fixed[n.Name] && !j.JoinOrders.Replace(n.Name) }
	orders, err := optimize.OrderJoins(j.plan, free, func(n *plan.Node) optimize.Statistics {
		scan, _ := n.Op.(plan.Scan)
		return statistics(change.LakeTableOf(scan), n.Names())
	})
	if err != nil || orders == nil {
		return j, err
	}
	h := j.header
	for _, o := range orders {
		encoded, err := o.Plan.Encode()
		if err != nil {
			return nil, err
		}
		h.JoinOrders = append(slices.Clip(h.JoinOrders), change.JoinOrder{Joins: o.Joins, Plan: encoded})
	}
	ordered, err := store(j.connectors, h, j.plan, j.target)
	if err != nil {
		return nil, err
	}
	ordered.path, ordered.Compiled = j.path, j.Compiled
	return ordered, nil
}

// mayLoseRecords reports whether a node is a scan of anything but a followed Delta table.
func mayLoseRecords(n *plan.Node) bool {
	scan, ok := n.Op.(plan.Scan)
	return ok && scan.Follow == 0
}

// turnsOff reports whether a setting is 'false'. It reads the text, because releases accepted these settings and stored
// nothing for them.
func (h *header) turnsOff(setting string) bool {
	if !strings.Contains(h.SQL, setting) {
		return false
	}
	return slices.ContainsFunc(settingsIn(h.SQL, setting), func(value string) bool {
		return strings.EqualFold(value, "false")
	})
}
