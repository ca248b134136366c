package matview

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// A Definition is the compiled script of a materialized view.
type Definition struct {
	*streaming.Job
	View      *streaming.View
	Functions expr.Functions
}

func (d *Definition) dropsBadRows() bool { return d.Plan.Errors.Action != plan.Fail }

// Print prints a query over the names of the script. table returns what the script does not define as a temporary view.
func (d *Definition) Print(
	q *syntax.Query, replay ducksql.Replay, table func(syntax.Table) (*ducksql.Table, error),
) (*ducksql.Query, error) {
	scope := dialect.Scope{Dialect: d.Dialect, Settings: d.Session, Functions: d.Functions}
	replay.TiesByValue = true
	return ducksql.Print(q, ducksql.Options{Scope: scope, Replay: replay, Routine: d.Routines.Finder(d.Functions),
		Table: func(x syntax.Table) (*ducksql.Table, error) {
			for _, v := range slices.Backward(d.TemporaryViews) {
				if NamesTable(x, v.View.String()) {
					return &ducksql.Table{View: v.Query, Names: v.Columns}, nil
				}
			}
			return table(x)
		}})
}

// NamesTable reports whether an item of FROM is the table of a name, in any letter case.
func NamesTable(x syntax.Table, name string) bool {
	t, ok := x.(*syntax.TableName)
	return ok && strings.EqualFold(t.Name.String(), name)
}

// selectFrom returns SELECT items FROM (q) AS v(columns) WHERE condition. Without items it selects all columns.
func selectFrom(q *syntax.Query, columns []syntax.Ident, items []*syntax.SelectItem, condition syntax.Expr) *syntax.Query {
	if items == nil {
		items = []*syntax.SelectItem{{Span: q.Span, X: &syntax.Star{Span: q.Span}}}
	}
	from := &syntax.DerivedTable{Span: q.Span, Query: q, Alias: syntax.Alias{Name: syntax.Ident{Name: "v"}, Columns: columns}}
	return &syntax.Query{Span: q.Span, Body: &syntax.Select{Span: q.Span, Items: items, From: []syntax.Table{from}, Where: condition}}
}

// RowsOf returns the query of a view with its declared columns, and without the rows that it drops. Each of musts is a
// constraint that fails the view instead, and its violations.
func (d *Definition) RowsOf(v *syntax.CreateMaterialized) (q *syntax.Query, musts map[string]*syntax.Query) {
	q, musts = v.Query, map[string]*syntax.Query{}
	var columns []syntax.Ident
	var items []*syntax.SelectItem
	constraints := slices.Clone(v.Expectations)
	for _, def := range v.Columns {
		var value syntax.Expr = &syntax.Column{Span: def.Span, Name: syntax.Name{def.Name}}
		if def.NotNull {
			present := &syntax.Expectation{Name: syntax.Ident{Name: def.Name.Name + " NOT NULL"}, Condition: &syntax.Is{Span: def.Span, X: value, Not: true, What: "NULL"}, OnViolation: "FAIL UPDATE"}
			if constraints = append(constraints, present); d.dropsBadRows() {
				present.OnViolation = "DROP ROW"
			}
		}
		if def.Type != nil {
			value = &syntax.Cast{Span: def.Span, X: value, Type: def.Type}
		}
		columns, items = append(columns, def.Name), append(items, &syntax.SelectItem{Span: def.Span, X: value, Alias: def.Name})
	}
	if columns != nil {
		q = selectFrom(q, columns, items, nil)
	}
	for _, c := range constraints {
		switch c.OnViolation {
		case "DROP ROW":
			q = selectFrom(q, nil, nil, c.Condition)
		case "FAIL UPDATE":
			musts[c.Name.Name] = selectFrom(q, nil, nil, &syntax.Is{Span: c.Span, X: c.Condition, Not: true, What: "TRUE"})
		}
	}
	return q, musts
}
