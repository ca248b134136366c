package change

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// planRebuilds gives each output that Facts.Rebuild names its new generation.
func (p *planner) planRebuilds() error {
	if p.facts.Rebuild == nil {
		return nil
	}
	p.again = map[string]int{}
	// Views of different generations stay so, because they may read one column with different types.
	generations := map[int]int{}
	outputs := OutputsOf(p.next)
	for _, view := range p.facts.Rebuild {
		i := slices.IndexFunc(outputs, func(o Output) bool { return o.Table == view })
		if i < 0 {
			return fmt.Errorf("the job %s has no materialized view %s", p.Name, view)
		}
		was := generationOf(outputs[i])
		if generations[was] == 0 {
			p.Generation++
			generations[was] = p.Generation
		}
		p.again[view] = generations[was]
	}
	return nil
}

// rebuild places a view in a new generation. The old view, which may be nil, is updated meanwhile, unless it reads only
// the appends of a table: that fails for good once the table's rows were replaced, which is a reason to rebuild it.
func (p *planner) rebuild(o Output, generation int, old *Output) {
	at := placed(o, generation, true)
	p.outputs, p.started[at.name] = append(p.outputs, at), o.Table+" is rebuilt"
	if old != nil && p.replacedInput([]Output{*old}) == "" &&
		!slices.ContainsFunc(Only(p.previous.Plan, old.Node).Nodes, readsAppends) {
		p.runBeside(old)
	}
}

func readsAppends(n *plan.Node) bool {
	scan, ok := n.Op.(plan.Scan)
	return ok && scan.Follow == plan.FollowAppends
}
