package optimize

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// Trim returns a copy of a node of a named plan, whose scans, filters and projections lack the columns that only other
// readers needed. All state keeps its name and its layout. With seeded, it also leaves out the seeds.
func Trim(root *plan.Node, seeded bool) (_ *plan.Node, err error) {
	defer recoverRefusal(&err)
	type request struct {
		node    *plan.Node
		columns string
	}
	done := map[request]*plan.Node{}
	var trim func(n *plan.Node, wanted []string) *plan.Node
	trim = func(n *plan.Node, wanted []string) *plan.Node {
		op, read := n.Op, names(nil)
		switch n.Op.(type) {
		case plan.Scan, plan.Filter, plan.Project:
			if slices.ContainsFunc(plan.Exprs(op), (*expr.Expr).Volatile) { // a copy would compute other values
				wanted = n.Names()
			}
			op, read = narrow(n, names{}.with(wanted...))
		case plan.Aggregate:
			wanted = n.Names()
			_, read = narrow(n, names{}.with(wanted...))
		default:
			wanted = n.Names()
		}
		if seed, ok := op.(plan.Seed); ok && seeded && plan.Fingerprint(seed) == plan.Fingerprint(plan.Seed{}) {
			return trim(n.Inputs[0], wanted)
		}
		if _, ok := op.(plan.ViewSeed); ok && seeded {
			return trim(n.Inputs[0], wanted)
		}
		key := request{n, Hash(wanted...)}
		if done[key] != nil {
			return done[key]
		}
		var inputs []*plan.Node
		for i, in := range n.Inputs {
			if read == nil || i > 0 {
				inputs = append(inputs, trim(in, in.Names()))
			} else {
				inputs = append(inputs, trim(in, read.of(in)))
			}
		}
		now := with(n, op, inputs...)
		if slices.Equal(now.Names(), n.Names()) {
			now.Key = n.Key
		} else if inputs != nil {
			name := strings.ToLower(plan.StoredName(op)) + "_" + Hash(append(now.Names(), n.Name)...)[:ShortHash]
			now.Name = InGeneration(name, GenerationOf(n.Name))
		}
		done[key] = now
		return now
	}
	return trim(root, root.Names()), nil
}
