package optimize

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// names is a set of columns, in lower case.
type names map[string]bool

func (s names) has(name string) bool { return s[strings.ToLower(name)] }

// with returns a set that has further columns.
func (s names) with(more ...string) names {
	all := names{}
	maps.Copy(all, s)
	for _, name := range more {
		all[strings.ToLower(name)] = true
	}
	return all
}

// reading returns a set that has the columns too that the expressions of an operator read.
func (s names) reading(op plan.Op) names {
	return s.with(slices.Collect(maps.Keys(plan.Reads(plan.Exprs(op)...)))...)
}

func (s names) sorting(keys []plan.SortKey) names {
	for _, k := range keys {
		s = s.with(k.Column)
	}
	return s
}

func (s names) joining(op plan.Join) names {
	return s.with(op.LeftKeys...).with(op.RightKeys...).reading(op)
}

// cutting returns a set that has the time column of some windows too, which may be nil.
func (s names) cutting(w *plan.Window) names {
	if w == nil {
		return s
	}
	return s.with(w.Time)
}

// of returns the columns of a node that are in the set. A row needs a column, so if there is none it returns a small one.
func (s names) of(n *plan.Node) []string {
	if all, _ := split(n.Names(), s.has); all != nil {
		return all
	}
	small := slices.IndexFunc(n.Schema.Fields, func(f column.Field) bool {
		return f.Type.Primitive() && f.Type.Kind != column.KindString && f.Type.Kind != column.KindBinary
	})
	return []string{n.Schema.Fields[max(small, 0)].Name}
}

// pruneColumns removes the columns that no root depends on, so that they are not decoded, sent or kept in state.
func (g *graph) pruneColumns() *graph {
	wanted, reads, ops := map[*plan.Node]names{}, map[*plan.Node][][]string{}, map[*plan.Node]plan.Op{}
	for _, n := range g.roots {
		wanted[n] = wanted[n].with(n.Names()...)
	}
	for _, n := range slices.Backward(g.nodes) {
		var read names
		ops[n], read = narrow(n, wanted[n])
		for _, in := range n.Inputs {
			own := in.Names()
			if read != nil {
				own = read.of(in)
			}
			wanted[in], reads[n] = wanted[in].with(own...), append(reads[n], own)
		}
	}
	return g.replace(func(n *plan.Node, inputs []*plan.Node) *plan.Node {
		switch op := ops[n].(type) {
		case nil:
			return inputs[0]
		case plan.Filter, plan.Project, plan.Aggregate: // further columns cost them nothing
		default:
			for i := range inputs {
				inputs[i] = pick(inputs[i], reads[n][i])
			}
			if len(inputs) == 0 && plan.Fingerprint(op) == plan.Fingerprint(n.Op) {
				return n
			}
		}
		return with(n, ops[n], inputs...)
	})
}

// narrow returns an operator that emits at least the wanted columns of a node, or nil if its input has them all. It
// also returns the columns that this reads from the inputs, or nil for all.
func narrow(n *plan.Node, wanted names) (plan.Op, names) {
	switch op := n.Op.(type) {
	case plan.Scan:
		return narrowScan(op, wanted), nil
	case plan.Input:
		if op.Narrow {
			unused, _ := split(n.Names(), func(name string) bool { return !wanted.with(op.Time).with(op.Key...).has(name) })
			op.Schema = op.Schema.Without(unused)
		}
		return op, nil
	case plan.Filter, plan.Expect:
		return op, wanted.reading(op)
	case plan.Periods:
		if tests, _ := split(op.Tests, func(c plan.Column) bool { return wanted.has(c.Name) }); tests != nil {
			op.Tests = tests
		}
		return op, wanted.reading(op)
	case plan.During:
		return op, wanted.with(op.From, op.Until)
	case plan.Normalize:
		return op, wanted.with(op.Key...)
	case plan.Project:
		op.Columns, _ = split(op.Columns, func(c plan.Column) bool { return wanted.has(c.Name) })
		return op, names{}.reading(op)
	case plan.Union:
		return op, wanted
	case plan.Repeat:
		return op, wanted.with(op.Times)
	case plan.Explode:
		op.Discard = !wanted.has(op.Column)
		return op, wanted.with(op.Column)
	case plan.Aggregate:
		op.Calls, _ = split(op.Calls, func(c plan.Call) bool { return wanted.has(c.Name) })
		return op, names{}.with(op.Keys...).cutting(op.Window).reading(op)
	case plan.Windows:
		return op, wanted.with(op.Partition...).cutting(&op.Window)
	case plan.FirstRow:
		if op.Time != "" {
			wanted = wanted.with(op.Time)
		}
		return op, wanted.with(op.Partition...).sorting(op.Order)
	case plan.CurrentWatermark:
		return op, wanted.with(op.Of)
	case plan.Watermark:
		return op, wanted.with(op.Column)
	case plan.Sort:
		return op, wanted.sorting(op.Order)
	case plan.LookupTable:
		fields, _ := split(op.Columns.Fields, func(f column.Field) bool { return wanted.has(f.Name) })
		op.Columns = column.NewSchema(fields...)
		return op, nil
	case plan.Versions:
		return op, wanted.with(op.Key...)
	case plan.WindowJoin:
		return op, wanted.joining(op.Join)
	case plan.LookupJoin:
		return op, wanted.joining(op.Join)
	case plan.TemporalJoin:
		return op, wanted.joining(op.Join).with(op.LeftTime, op.RightTime)
	case plan.IntervalJoin:
		for _, e := range []*plan.Expiry{op.Left, op.Right} {
			if e != nil {
				wanted = wanted.with(e.Time, e.Column)
			}
		}
		return op, wanted.joining(op.Join)
	case plan.Join:
		return op, wanted.joining(op)
	case plan.TopN:
		if !wanted.has(op.Number) {
			op.Number, op.Integer = "", false
		}
		return op, wanted.with(op.Partition...).sorting(op.Order)
	case plan.Match:
		return op, names{}.with(op.Partition...).sorting(op.Order).reading(op)
	case plan.Over:
		if op.Calls, _ = split(op.Calls, func(c plan.OverCall) bool { return wanted.has(c.Name) }); op.Calls == nil {
			return nil, wanted
		}
		return op, wanted.with(op.Partition...).sorting(op.Order).reading(op)
	default:
		return op, nil
	}
}

func narrowScan(op plan.Scan, wanted names) plan.Scan {
	if op.Time != nil {
		wanted = wanted.with(op.Time.Field).reading(op)
	}
	wanted = wanted.with(op.Identity...).with(op.TruncateKey...)
	columns, optional := op.Columns.Fields, op.Optional
	op.Columns, op.Optional = new(column.Schema), nil
	for i, f := range columns {
		if wanted.has(f.Name) {
			op.Columns.Fields, op.Optional = append(op.Columns.Fields, f), append(op.Optional, optional[i])
		}
	}
	if op.Optional == nil { // the event time is computed from no column, and rows need one
		op.Columns.Fields, op.Optional = columns[:1], optional[:1]
	}
	op.Order, _ = split(op.Order, wanted.has)
	return op
}

// mergeProjects removes a projection that changes nothing, and merges two if that computes nothing twice.
func mergeProjects(g *graph, n *plan.Node) *plan.Node {
	op, ok := n.Op.(plan.Project)
	if !ok {
		return n
	}
	in := n.Inputs[0]
	if below, ok := in.Op.(plan.Project); ok && (!g.shared(in) || onlyPicks(below)) {
		if merged, ok := inline(op, below, in); ok {
			op, n = merged, with(n, merged, in.Inputs[0])
		}
	}
	if in = n.Inputs[0]; slices.EqualFunc(op.Columns, in.Names(), func(c plan.Column, name string) bool {
		return c.Name == name && c.Value.Op == "col" && slices.Equal(c.Value.Name, []string{name})
	}) {
		return in
	}
	return n
}

func onlyPicks(op plan.Project) bool {
	return !slices.ContainsFunc(op.Columns, func(c plan.Column) bool { return c.Value.Op != "col" })
}

// inline returns a projection with the expressions of the one below, whose node is in, in place of its columns.
func inline(op, below plan.Project, in *plan.Node) (merged plan.Project, ok bool) {
	used, twice := names{}, false
	for _, c := range op.Columns {
		value := plan.Substitute(c.Value, func(name string) *expr.Expr {
			e, t := below.Value(name), in.Schema.Fields[in.Schema.Index(name)].Type
			if e.Op == "col" {
				return e
			}
			twice = twice || used.has(name) && len(plan.Reads(e)) > 0 || e.Volatile() && (used.has(name) || c.Value.Op != "col")
			used[strings.ToLower(name)] = true
			if e.Op != "cast" && c.Value.Op != "col" && (t.Kind == column.KindDecimal || e.Op == "lit") {
				return expr.CastTo(e, t) // the type of a result depends on whether its operand is a column
			}
			return e
		})
		if value == nil || twice {
			return merged, false
		}
		merged.Columns = append(merged.Columns, plan.Column{Name: c.Name, Value: value})
	}
	return merged, true
}

// share merges the nodes that compute the same from the same inputs. Sources stay as they are.
func (g *graph) share() *graph {
	known := map[string]*plan.Node{}
	return g.rewrite(func(g *graph, n *plan.Node) *plan.Node {
		_, constant := n.Op.(plan.Values)
		if len(n.Inputs) == 0 && !constant || n.Name != "" || slices.ContainsFunc(plan.Exprs(n.Op), (*expr.Expr).Volatile) {
			return n
		}
		key := plan.Fingerprint(n.Op) + n.Schema.Struct().String() // 1 and 1L have one fingerprint
		for _, in := range n.Inputs {
			key += fmt.Sprintf(" %p", in)
		}
		if known[key] == nil {
			known[key] = n
		}
		return known[key]
	})
}
