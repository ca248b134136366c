package change

import (
	"slices"

	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// What an upgrade does with the state of a node.
const (
	Reused  = "reused"
	Rebuilt = "rebuilt" // from the beginning of its inputs
	Retired = "retired" // it is dropped when the rebuilt view replaces the old one
	Empty   = "empty"   // it starts where its inputs are
	Dropped = "dropped"
)

// A Fate says what an upgrade does with the state of a node, and why.
type Fate struct{ Node, Fate, Why string }

// ReusedFates returns the fates of the stateful nodes of a plan that stays as it is.
func ReusedFates(p *plan.Plan) (all []Fate) {
	for _, n := range p.Nodes {
		if n.State().Keeps != "" {
			all = append(all, Fate{n.Name, Reused, "the file has not changed"})
		}
	}
	return all
}

// fates returns those of the stateful nodes of the plan that was laid out, and of those that it lacks.
func (p *planner) fates(logical *plan.Plan) (all []Fate) {
	users := map[*plan.Node]Output{} // an output that needs the node, if possible one that stays
	for _, o := range OutputsOf(logical) {
		for _, n := range Only(logical, o.Node).Nodes {
			if _, taken := users[n]; !taken || !p.retired[p.stored[o.Name]] {
				users[n] = o
			}
		}
	}
	has := map[string]bool{}
	for _, n := range logical.Nodes {
		if has[n.Name] = true; n.State().Keeps != "" {
			fate, why := p.fate(n, users[n])
			all = append(all, Fate{n.Name, fate, why})
		}
	}
	for _, n := range p.previous.Plan.Nodes {
		if _, writes := n.Op.(plan.Write); !has[n.Name] && (writes || n.State().Keeps != "") {
			all = append(all, Fate{n.Name, Dropped, "no output needs it any more"})
		}
	}
	return all
}

func (p *planner) fate(n *plan.Node, user Output) (fate, why string) {
	started := p.started[user.Name]
	switch {
	case p.retired[p.stored[user.Name]]:
		return Retired, "it updates the old " + user.Table + " until the new one has caught up"
	case p.stored[n.Name] != nil && IsScan(n):
		return Reused, "it continues at its position"
	case p.stored[n.Name] != nil:
		return Reused, "its operator and its input have not changed"
	case p.inherits[edge(n, 0)] != nil || p.inherits[edge(n, 1)] != nil:
		return Rebuilt, "it takes over the state of the old query"
	case p.continued[user.Name]:
		return Empty, user.Table + " continues with another query"
	case p.derived[user.Name]:
		return Rebuilt, "it is computed from retained state"
	case started == "" && IsScan(n):
		return Empty, "INSERT INTO " + user.Table + " did not read it before"
	case started == "":
		return Empty, "the query of INSERT INTO " + user.Table + " has changed"
	case IsScan(n):
		return Rebuilt, "it reads from the start, because " + started
	case slices.ContainsFunc(p.previous.Plan.Nodes, func(was *plan.Node) bool { return optimize.BaseName(was.Name) == optimize.BaseName(n.Name) }):
		return Rebuilt, "it has not changed, but must emit all its rows again, because " + started
	default:
		return Rebuilt, started
	}
}
