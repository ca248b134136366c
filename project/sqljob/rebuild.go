package sqljob

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// Rebuild is like Upgrade, but computes some outputs again from the start of their inputs, with the plan of j, even if their
// queries have not changed. j may be previous itself. If that has done this rebuild with the same text, it stays.
func (j *Job) Rebuild(previous *Job, id string, views []string, facts Facts) (_ Upgrade, err error) {
	if previous.RebuildID == id && j.sameText(previous) {
		return j.After(previous, facts.Force)
	}
	j = j.InVersionOf(previous)
	h := j.header
	h.RebuildID = id
	p := newPlanner(h, j.ownPlan(), previous, facts)
	if p.stuck, err = previous.stuckScans(facts); err != nil {
		return Upgrade{}, err
	}
	p.again = map[string]int{}
	// Views of different generations stay so, because they may read one column with different types.
	generations := map[int]int{}
	outputs := outputsOf(p.next)
	for _, view := range views {
		i := slices.IndexFunc(outputs, func(o output) bool { return o.table == view })
		if i < 0 {
			return Upgrade{}, fmt.Errorf("the job %s has no materialized view %s", j.Name, view)
		}
		was := generationOf(outputs[i])
		if generations[was] == 0 {
			p.Generation++
			generations[was] = p.Generation
		}
		p.again[view] = generations[was]
	}
	return p.upgrade()
}

// rebuild places a view in a new generation. The old view, which may be nil, is updated meanwhile, unless it reads only
// the appends of a table: that fails for good once the table's rows were replaced, which is a reason to rebuild it.
func (p *planner) rebuild(o output, generation int, old *output) {
	at := placed(o, generation, true)
	p.outputs, p.started[at.name] = append(p.outputs, at), o.table+" is rebuilt"
	if old != nil && !slices.ContainsFunc(only(p.previous.plan, old.Node).Nodes, readsAppends) {
		p.runBeside(old)
	}
}

func readsAppends(n *plan.Node) bool {
	scan, ok := n.Op.(plan.Scan)
	return ok && scan.Follow == plan.FollowAppends
}
