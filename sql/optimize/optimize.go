// Package optimize turns the logical nodes of SQL queries into a plan that can run, by rewrites that keep their rows.
//
// It moves filters towards the sources, orders joins and finds their keys, chooses streaming operators, removes
// unused columns, merges equal nodes, and names the nodes. Plan uses no statistics, so the same queries always get the
// same plan. Statistics only choose a JoinOrder beside it. The package does no I/O, and calls share nothing.
//
// # Hot keys and large commits
//
//   - count, sum, avg, min and max. How it is divided: Each subtask adds up its own rows first. Where it is not: If the
//     query also has other functions, min or max of strings or of rows that are retracted, or more than four in a
//     window.
//   - count, sum and avg with DISTINCT. How it is divided: A first stage divides each group by a hash of the value.
//     Where it is not: Without a window: as above, or with a TTL. In sessions, in windows whose results change or that
//     slide in local time, and beside order-dependent functions.
//   - A commit that adds 50,000 rows or more. How it is divided: All subtasks read its files, and the row groups of a
//     large file. Where it is not: Where the order of rows matters.
//   - A large commit that updates or deletes rows. How it is divided: One subtask reads it, and all subtasks process
//     its rows. Where it is not: Likewise.
//
// The order of a table's rows matters unless they lead only to views that retract, through filters, joins, top-n and
// aggregates such as those above. So one subtask reads the commits for a sink, an append-only view, a change feed, a
// watermark or a TTL, and each key keeps the order of its changes. The first join or aggregate then spreads the work.
package optimize

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// NotStreamable is the code of the error for a valid query that cannot run on a stream. Its message says why.
const NotStreamable syntax.Code = "streaming"

// Options change the choice of operators.
type Options struct {
	// Update applies OpenWindows to all roots.
	Update bool
	// TiesByArrival lets the order of arrival decide between the tied rows of a deduplication.
	TiesByArrival bool
	// Unique lets joins keep fewer rows.
	Unique UniqueKeys
}

// Plan returns a plan that computes the roots. The node of the last root is its last node. An error is a
// *syntax.Error at the position of a node that cannot run.
func Plan(roots []*plan.Node, o Options) (p *plan.Plan, err error) {
	defer recoverRefusal(&err)
	if o.Update {
		roots = slices.Clone(roots)
		for i := range roots {
			if roots[i], err = OpenWindows(roots[i]); err != nil {
				return nil, err
			}
		}
	}
	g := newGraph(roots)
	g = g.pushFilters()
	g = g.rewrite(chooseTopN)
	g = g.rewrite(useTime)
	if o.TiesByArrival {
		g = g.rewrite(breakTiesByArrival)
	}
	g = g.pruneColumns()
	g = g.rewrite(mergeProjects)
	g = g.share()
	g = g.rewrite(keepContenders)
	g = g.rewrite(o.Unique.markJoin)
	g = g.stampArrivals()
	g.checkVolatile()
	return &plan.Plan{Nodes: g.named().nodes}, nil
}

// A graph is the nodes that some roots depend on.
type graph struct {
	roots   []*plan.Node
	nodes   []*plan.Node       // each after its inputs
	readers map[*plan.Node]int // being a root counts as one
}

func newGraph(roots []*plan.Node) *graph {
	g := &graph{roots: roots, readers: map[*plan.Node]int{}}
	var visit func(n *plan.Node)
	visit = func(n *plan.Node) {
		if g.readers[n]++; g.readers[n] > 1 {
			return
		}
		for _, in := range n.Inputs {
			visit(in)
		}
		g.nodes = append(g.nodes, n)
	}
	for _, n := range roots {
		visit(n)
	}
	return g
}

// shared reports whether a node has several readers, so that a rewrite for one of them would compute it twice.
func (g *graph) shared(n *plan.Node) bool { return g.readers[n] > 1 }

// rewrite replaces each node by what rule returns for it, inputs first. rule gets a node whose inputs are replaced
// already, and returns it or another with the same columns.
func (g *graph) rewrite(rule func(g *graph, n *plan.Node) *plan.Node) *graph {
	return g.replace(func(was *plan.Node, inputs []*plan.Node) *plan.Node {
		n := was
		if !slices.Equal(inputs, was.Inputs) {
			n = with(was, was.Op, inputs...)
		}
		now := rule(g, n)
		if slices.Contains(inputs, now) {
			g.readers[now]--
		}
		if now != was {
			g.readers[now] += g.readers[was]
		}
		return now
	})
}

// replace returns the graph of the nodes that f makes of each node and the replacements of its inputs.
func (g *graph) replace(f func(was *plan.Node, inputs []*plan.Node) *plan.Node) *graph {
	now := map[*plan.Node]*plan.Node{}
	all := func(nodes []*plan.Node) []*plan.Node {
		replaced := make([]*plan.Node, len(nodes))
		for i, n := range nodes {
			replaced[i] = now[n]
		}
		return replaced
	}
	for _, n := range g.nodes {
		now[n] = f(n, all(n.Inputs))
	}
	return newGraph(all(g.roots))
}

// A refusal is what a rewrite panics with. Plan recovers it.
type refusal struct{ *syntax.Error }

// recoverRefusal is deferred by the functions that run rewrites.
func recoverRefusal(err *error) {
	if recovered := recover(); recovered != nil {
		r, ok := recovered.(refusal)
		if !ok {
			panic(recovered)
		}
		*err = r.Error
	}
}

func refuse(n *plan.Node, format string, args ...any) {
	panic(refusal{&syntax.Error{Code: NotStreamable, Pos: n.Pos, Message: fmt.Sprintf(format, args...)}})
}

func check(at *plan.Node, n *plan.Node, err error) *plan.Node {
	if located, ok := errors.AsType[*syntax.Error](err); ok && located.Pos > 0 {
		panic(refusal{located})
	}
	if err != nil {
		panic(refusal{&syntax.Error{Code: expr.Unsupported, Pos: at.Pos, Message: err.Error()}})
	}
	return n
}

// with returns the node that replaces another, with its name and position.
func with(was *plan.Node, op plan.Op, inputs ...*plan.Node) *plan.Node {
	n, err := was.With(op, inputs...)
	return check(was, n, err)
}

// add returns a further node at the position of another.
func add(at *plan.Node, op plan.Op, inputs ...*plan.Node) *plan.Node {
	n, err := plan.New(at.Pos, op, inputs...)
	return check(at, n, err)
}

// pick returns a node with the named columns of another, in that order.
func pick(n *plan.Node, names []string) *plan.Node {
	if slices.Equal(names, n.Names()) {
		return n
	}
	return add(n, plan.Pick(names), n)
}

// filter returns a node with the rows of another for which all conditions are true.
func filter(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	if len(conditions) == 0 {
		return n
	}
	return add(n, plan.Filter{Condition: plan.Chain("and", conditions...)}, n)
}
