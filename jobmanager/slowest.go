package jobmanager

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// reports are the last two of a node; their difference makes rates.
type reports struct {
	now, before control.Report
	heard       time.Time // now, by the clock of the job manager; zero when the job is over
	ended       bool      // it has said why it reports no more
}

// quietFor is how long a node may leave out its reports, which come each second or as Report.Next says, until
// users are told.
const quietFor = 4 * time.Second

func (r reports) stale(now time.Time) bool {
	return !r.heard.IsZero() && now.Sub(r.heard) > r.now.Next+quietFor
}

// quiet tells of a task manager that reports no more, and is not given up yet. v.mu is held.
func (v *view) quiet(now time.Time) string {
	nodes := v.quietNodes(now)
	if len(nodes) == 0 {
		return ""
	}
	slices.SortStableFunc(nodes, func(a, b string) int { return v.reports[a].heard.Compare(v.reports[b].heard) }) // others may wait for it
	return fmt.Sprintf("task manager %s has said nothing of the job since %s: it stands still, is cut off or has no processor to spare; the job goes on without it if that lasts", nodes[0], v.reports[nodes[0]].heard.UTC().Format(time.RFC3339))
}

// quietNodes returns all such. v.mu is held.
func (v *view) quietNodes(now time.Time) (nodes []string) {
	for _, p := range v.placed {
		r := v.reports[p.Node]
		if p.Node != "" && r.stale(now) && !r.ended {
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}

// merged returns the reports of all nodes as if one ran everything. No rows are known to flow on one that
// reports no more. v.mu is held.
func (v *view) merged(at time.Time) (now, before control.Report) {
	add := func(to *control.Report, r control.Report) {
		if r.At.After(to.At) {
			to.At = r.At
		}
		if len(v.reports) == 1 { // a stored report never changes, so it needs no copy
			to.Operators, to.Edges = r.Operators, r.Edges
			return
		}
		to.Operators, to.Edges = append(to.Operators, r.Operators...), append(to.Edges, r.Edges...)
	}
	for _, node := range slices.Sorted(maps.Keys(v.reports)) {
		r := v.reports[node]
		if r.stale(at) {
			r.before = r.now
		}
		add(&now, r.now)
		add(&before, r.before)
	}
	return now, before
}

// sums are the rows that an operator took and gave in attempts that are over.
type sums struct{ in, out int64 }

// bank moves what the last report of a node says to the sums of earlier attempts, so that what people
// see never goes backwards. v.mu is held.
func (v *view) bank(node string) {
	if v.banked == nil {
		v.banked = map[dataflow.OperatorID]sums{}
	}
	for _, o := range v.reports[node].now.Operators {
		s := v.banked[o.Operator]
		v.banked[o.Operator] = sums{s.in + o.In, s.out + o.Out}
	}
	delete(v.reports, node)
}

// stuck adds to a report the subtasks that the one before had and it has not: their
// operator did not let go of its turn to tell. They were busy all the time.
func stuck(now, before control.Report) control.Report {
	told := map[dataflow.SubtaskID]bool{}
	for _, o := range now.Operators {
		told[o.Subtask] = true
	}
	for _, o := range before.Operators {
		if !told[o.Subtask] {
			o.Busy, o.Held = 1, 0
			now.Operators = append(now.Operators, o)
		}
	}
	return now
}

// much is the share of its time from which a subtask counts as the bottleneck.
const much = 0.7

// occupied returns the share of the time in which an operator itself kept its subtask from taking more rows.
func occupied(r *control.OperatorReport) float64 { return min(1, r.Working+r.Saturated) }

// slowest returns the operator that the others wait for. If no single operator stands out, or the workers are too
// old to tell, it returns the operators of the busiest chain.
func slowest(plan *dataflow.Plan, ops []OperatorInfo, subtasks []control.OperatorReport) []dataflow.OperatorID {
	var found []dataflow.OperatorID
	most := mostly
	for i := range subtasks {
		r := &subtasks[i]
		share := occupied(r)
		if share >= most && max(share, r.Busy) > much {
			found, most = []dataflow.OperatorID{r.Operator}, share
		}
	}
	if found == nil {
		return busiestChain(plan, ops)
	}
	return found
}

// busiestChain returns the operators of the chain that works most of its time, or nil if no chain works much.
func busiestChain(plan *dataflow.Plan, ops []OperatorInfo) []dataflow.OperatorID {
	most, busy := much, map[dataflow.OperatorID]float64{}
	for _, o := range ops {
		if o.Busy > much {
			most, busy[o.Operator] = max(most, o.Busy), o.Busy
		}
	}
	for _, c := range plan.Chains {
		if len(c.Operators) > 0 && busy[c.Operators[0]] >= most {
			return c.Operators
		}
	}
	return nil
}
