package change

import (
	"encoding/json"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// deriveFromRows places a view that has the same rows as before, and computes its columns from those that it has
// stored. If it retracts, it may only rename them. It reports whether it did.
func (p *planner) deriveFromRows(o Output, old *Output, r replay) bool {
	if p.values[o.Inputs[0]].Rows != p.values[old.Inputs[0]].Rows {
		return false
	}
	// A rebuild also recovers the records that the old expressions have rejected.
	if r.gap == "" && p.previous.Plan.Errors.Action != plan.Fail && p.dropsValues(o, *old) {
		return false
	}
	var columns []plan.CarriedColumn
	kept, fallible := map[string]bool{}, false
	for _, f := range o.Schema.Fields {
		e := p.overStored(plan.Col(f.Name), o.Inputs[0], old.Inputs[0])
		if from := losslessColumn(e, old.Node, f.Type); from != "" {
			columns, kept[from] = append(columns, plan.CarriedColumn{From: from}), true
			continue
		}
		if e == nil || !survivesAsJSON(e, old.Schema, f.Type) {
			return false
		}
		columns, fallible = append(columns, plan.CarriedColumn{Value: e}), fallible || mayFailOnRows(e)
	}
	for _, now := range p.change.After.Columns { // the only copy of a column is never overwritten
		if r.gap != "" && now.From != "" && !kept[now.From] {
			return false
		}
	}
	c := p.newContinuation(o, old, r)
	input := c.inPlace(o.Inputs[0], old.Inputs[0])
	renames := c.keepsLayout() && slices.Equal(p.values[o.Inputs[0]].Columns(), p.values[old.Inputs[0]].Columns())
	if o.Mode != plan.Append && !renames {
		return false
	}
	if input == nil || c.startsEmpty(input) || !c.isRunning(old.Node) || fallible && r.gap == "" {
		return false
	}
	p.take(model.WayDerive, "its new columns are computed from its stored rows")
	p.change.DerivedFrom, p.change.Carries = []string{old.Table}, carriesRows
	if renames {
		p.change.Carries = carriesState
	}
	for _, name := range old.Names() {
		if !kept[name] && r.gap != "" {
			c.lose("the column %s is dropped, and %s is the only copy of its older values", name, o.Table)
		}
	}
	if slices.ContainsFunc(columns, func(c plan.CarriedColumn) bool { return c.Value != nil }) {
		p.note("an expression that fails or overflows for a stored row is null there")
		if ContinuationOf(old) != nil {
			p.note("in rows of its earlier queries, new columns are computed from the values that those have stored")
		}
	}
	c.placeWith(input, ContinuationOf(old), columns)
	return true
}

// dropsValues reports whether an old view has a column that its new version does not compute.
func (p *planPair) dropsValues(o, old Output) bool {
	was := p.values[old.Inputs[0]].Columns()
	return shared(was, p.values[o.Inputs[0]].Columns()) < len(was)
}

// overStored returns an expression over the columns of a new node as one over those of an old node with the same rows,
// or nil.
func (p *planPair) overStored(e *expr.Expr, n, was *plan.Node) *expr.Expr {
	if e.Op != "col" || len(e.Name) > 1 {
		if whole, err := n.With(plan.Project{Columns: []plan.Column{{Name: "value", Value: e}}}, n); err == nil {
			p.values[whole] = optimize.Values(Only(p.next, whole).Nodes)[whole]
			if name := p.sameColumn(whole, 0, was); name != "" {
				return plan.Col(name)
			}
		}
	}
	if e.Op == "col" {
		return plan.Substitute(e, func(name string) *expr.Expr { return p.storedColumn(name, n, was) })
	}
	mapped := *e
	mapped.Args = nil
	for _, a := range e.Args {
		mapped.Args = append(mapped.Args, p.overStored(a, n, was))
	}
	if slices.Contains(mapped.Args, nil) || mapped.Volatile() {
		return nil
	}
	return plan.Formatted(&mapped)
}

func (p *planPair) storedColumn(name string, n, was *plan.Node) *expr.Expr {
	if from := p.sameColumn(n, n.Schema.Index(name), was); from != "" {
		return plan.Col(from)
	}
	switch op := n.Op.(type) {
	case plan.Project:
		return p.overStored(op.Value(name), n.Inputs[0], was)
	case plan.Filter, plan.Expect:
		return p.storedColumn(name, n.Inputs[0], was)
	}
	return nil
}

// losslessColumn returns the column that an expression, which may be nil, reads unchanged or widens to a type, or "".
func losslessColumn(e *expr.Expr, in *plan.Node, to *column.Type) string {
	if e != nil && e.Op == "cast" {
		e = e.Args[0]
	}
	if e == nil || e.Op != "col" || len(e.Name) > 1 || !holdsAll(to, typeOf(in, e.Name[0])) {
		return ""
	}
	return e.Name[0]
}

// survivesAsJSON reports whether the sink of a view, which gets an expression as JSON, computes the same.
func survivesAsJSON(e *expr.Expr, in *column.Schema, want *column.Type) bool {
	var tree expr.Tree
	if text, err := json.Marshal(e.Tree()); err != nil || json.Unmarshal(text, &tree) != nil {
		return false
	}
	parsed, err := dialect.Kernels().FromTree(tree)
	if err != nil {
		return false
	}
	t, err := plan.TypeOf(parsed, in)
	return err == nil && parsed.Format() == e.Format() && holdsAll(want, t)
}

// mayFailOnRows is mayFail that also knows some common functions.
func mayFailOnRows(e *expr.Expr) bool {
	own := *e
	own.Args = []*expr.Expr{plan.Col("any")}
	safe := []string{"try_cast", "||", "fn:upper", "fn:lower", "fn:trim", "fn:length", "fn:concat", "fn:coalesce"}
	return len(plan.Reads(e)) > 0 &&
		(mayFail(&own) && !slices.Contains(safe, e.Op) || slices.ContainsFunc(e.Args, mayFailOnRows))
}
