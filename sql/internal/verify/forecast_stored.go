package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/replay"
)

// This file has the changes whose rows follow from the stored ones, so that the inputs need not have their history.

// carry puts the live rows into the new columns.
func (f *forecast) carry(ctx context.Context, r *futureRows) error {
	if r.Way == model.WayContinue {
		r.notes = append(r.notes, "the new query applies only to later input")
	}
	if r.live == nil {
		return nil
	}
	calls, keepsTotals := r.continuedCalls()
	if r.FromState && !keepsTotals {
		return errors.New("it continues from the state of its job, which a batch query cannot read")
	}
	var columns []plan.Column
	for _, field := range r.fields() {
		value := plan.Null(field.Type)
		if old := r.predecessor(field.Name); old != nil {
			value = cmp.Or(carriedValue(*old, field.Type), value)
		} else if r.FromState && calls[field.Name].Function == "count" {
			value = plan.Long(0)
		}
		columns = append(columns, plan.Column{Name: field.Name, Value: value})
	}
	return f.project(ctx, r, &ducksql.Table{
		From: "(FROM " + r.live.from + ")", Columns: r.live.schema.Fields, Projections: []plan.Project{{Columns: columns}},
	})
}

// carriedValue converts a stored column with the cast of the view's sink, which differs from DuckDB's. It returns nil
// if there is no such cast.
func carriedValue(old column.Field, to *column.Type) *expr.Expr {
	if old.Type.Equal(to) {
		return plan.Col(old.Name)
	}
	cast := plan.Formatted(expr.TryCastTo(plan.Col(old.Name), to))
	if _, err := plan.TypeOf(cast, &column.Schema{Fields: []column.Field{old}}); err != nil {
		return nil
	}
	return cast
}

// continuedCalls returns the new view's calls by column. It reports whether its state has the groups and the totals of
// the live rows, and nothing for its added columns.
func (r *futureRows) continuedCalls() (map[string]plan.Call, bool) {
	before, oldKeys, wasPlain := plainAggregate(r.live.View.Node)
	calls, keys, ok := plainAggregate(r.compiled.View.Node)
	for name, call := range calls {
		old := r.predecessor(name)
		if old != nil && before[old.Name].Function == call.Function && before[old.Name].Distinct == call.Distinct {
			continue
		}
		ok = ok && old == nil && call.Function != ""
		for _, was := range before {
			ok = ok && (was.Function != call.Function || was.Signature() != call.Signature())
		}
	}
	return calls, ok && wasPlain && keys == oldKeys
}

// plainAggregate returns the call of each column of a view that only selects from a GROUP BY of one appending input.
// The call of a key is zero.
func plainAggregate(view *plan.Node) (calls map[string]plan.Call, keys int, ok bool) {
	n, projections := belowProjections(view)
	op, ok := n.Op.(plan.Aggregate)
	if !ok || op.Window != nil || n.Inputs[0].Mode != plan.Append || len(replay.Examine(view).Scans) != 1 {
		return nil, 0, false
	}
	calls = map[string]plan.Call{}
	for _, shown := range view.Names() {
		name := shown
		for _, p := range slices.Backward(projections) {
			e := p.Value(name)
			if e == nil || e.Op != "col" || len(e.Name) != 1 {
				return nil, 0, false
			}
			name = e.Name[0]
		}
		if i := slices.IndexFunc(op.Calls, func(c plan.Call) bool { return c.Name == name }); i >= 0 {
			calls[shown] = op.Calls[i]
		} else {
			calls[shown], keys = plan.Call{}, keys+1
		}
	}
	return calls, keys, keys == len(op.Keys)
}

// belowProjections returns the highest node of a view that is no projection, and the projections from there up.
func belowProjections(view *plan.Node) (n *plan.Node, projections []plan.Project) {
	for n = view.Inputs[0]; ; n = n.Inputs[0] {
		p, ok := n.Op.(plan.Project)
		if !ok {
			return n, projections
		}
		projections = slices.Insert(projections, 0, p)
	}
}

// overStored returns the new view as projections of the live one, or nil if it has other rows or needs other values.
func (f *forecast) overStored(r *futureRows) *ducksql.Table {
	changes := func(scan *plan.Node) bool {
		op := scan.Op.(plan.Scan)
		return op.Follow != 0 && f.views[tableKey(op.Source.Options["table"][0])] != nil
	}
	if r.live == nil || r.Way != model.WayDerive ||
		slices.ContainsFunc(replay.Examine(r.compiled.View.Node).Scans, changes) {
		return nil
	}
	values := optimize.Values(slices.Concat(r.live.Plan.Nodes, r.compiled.Plan.Nodes))
	old, top := r.live.View.Node.Inputs[0], r.compiled.View.Node.Inputs[0]
	if values[old].Rows != values[top].Rows {
		return nil
	}
	t, items := new(ducksql.Table), []string{}
	// stored adds a column of a node to t under some name, if the live view has its values.
	stored := func(n *plan.Node, i int, name string) bool {
		at, kind := slices.Index(values[old].Columns(), values[n].Columns()[i]), n.Schema.Fields[i].Type
		if at >= 0 && column.FieldIndex(t.Columns, name) < 0 {
			t.Columns = append(t.Columns, column.Col(name, kind))
			items = append(items, fmt.Sprintf("CAST(v.%s AS %s) AS %s",
				sqltext.Ident(old.Names()[at]), ducksql.TypeName(kind), sqltext.Ident(name)))
		}
		return at >= 0
	}
	var columns []plan.Column
	for i, name := range top.Names() {
		if own := fmt.Sprint("weir: ", i); stored(top, i, own) {
			columns = append(columns, plan.Column{Name: name, Value: plan.Col(own)})
			continue
		}
		p, projects := top.Op.(plan.Project)
		if !projects {
			return nil
		}
		for k, in := range top.Inputs[0].Names() {
			if plan.Reads(p.Columns[i].Value)[strings.ToLower(in)] && !stored(top.Inputs[0], k, in) {
				return nil
			}
		}
		columns = append(columns, p.Columns[i])
	}
	t.From = fmt.Sprintf("(SELECT %s FROM (FROM %s) AS v)", strings.Join(append(items, "true"), ", "), r.live.from)
	t.Projections = []plan.Project{{Columns: columns}}
	return t
}

// project computes projections of the live rows.
func (f *forecast) project(ctx context.Context, r *futureRows, t *ducksql.Table) error {
	all, err := syntax.ParseQuery("SELECT * FROM `weir: stored`", syntax.Spark)
	if err != nil {
		return err
	}
	how := ducksql.Replay{NullOnError: r.FromRows}
	printed, err := r.compiled.Print(all, how, func(syntax.Table) (*ducksql.Table, error) { return t, nil })
	if err != nil {
		return err
	}
	q, err := f.checker.session.PreparePrinted(ctx, printed)
	if err != nil {
		return err
	}
	return f.insert(ctx, r, q)
}
