package resolve

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// Views and SQL functions are written out wherever they are used, so a short text can stand for a huge query.
const (
	maxNesting    = 100
	maxExpansions = 10_000
)

// A source is a resolved item of FROM, with the names by which the query sees its columns.
type source struct {
	Relation
	names names
}

func (r *resolver) tables(tables []syntax.Table, outer *scope) (all source) {
	for i, t := range tables {
		if i == 0 {
			all = r.table(t, outer)
		} else {
			all = r.join(all, crossJoin(t), outer)
		}
	}
	return all
}

func crossJoin(right syntax.Table) *syntax.Join {
	return &syntax.Join{Span: right.Pos(), Right: right, Kind: "CROSS"}
}

// table resolves an item of FROM. It may read the columns of outer.
func (r *resolver) table(t syntax.Table, outer *scope) source {
	switch t := t.(type) {
	case *syntax.TableName:
		return r.as(t, r.namedTable(t), t.Alias, t.Name)
	case *syntax.TableFile:
		return r.as(t, r.lookupTable(t, outer), t.Alias, nil)
	case *syntax.DerivedTable:
		return r.as(t, r.derive(t, r.query(t.Query, outer)), t.Alias, syntax.NewName("__auto_generated_subquery_name"))
	case *syntax.Join:
		return r.join(r.table(t.Left, outer), t, outer)
	case *syntax.LateralView:
		return r.lateralView(t, outer)
	case *syntax.TableFunc:
		if name := r.identifier(t.Call); name != nil {
			return r.table(&syntax.TableName{Span: t.Span, Name: name, Alias: t.Alias}, outer)
		}
		return r.as(t, r.tableFunction(t, outer), t.Alias, t.Call.Name)
	case *syntax.Pivot:
		return r.as(t, r.pivot(t, outer), t.Alias, nil)
	case *syntax.Unpivot:
		return r.as(t, r.unpivot(t, outer), t.Alias, nil)
	case *syntax.Sample:
		return r.sample(t, outer)
	case *syntax.Watermarked:
		return r.watermarked(t, outer)
	case *syntax.MatchRecognize:
		return r.as(t, r.matchRecognize(t, outer), t.Alias, nil)
	}
	unsupported(t, "%.60s is not supported in FROM", textOf(t))
	return source{}
}

// as gives a source an alias, or else the name that it has.
func (r *resolver) as(at syntax.Node, rows source, alias syntax.Alias, name syntax.Name) source {
	if alias.Name.Name != "" {
		name = syntax.Name{alias.Name}
	}
	rows.names = r.rename(at, rows.names, alias.Columns).qualify(name.Parts())
	return rows
}

// derive returns a query as an item of FROM.
func (r *resolver) derive(at syntax.Node, q *Select) source {
	d := &Derived{At: at, Query: q, Columns: r.copyColumns(q.Items)}
	return source{d, namesOf(d.Columns)}
}

func (r *resolver) namedTable(t *syntax.TableName) source {
	if t.AsOf != nil && t.AsOf.Kind == "SYSTEM_TIME" {
		unsupported(t.AsOf, "FOR SYSTEM_TIME AS OF is only for the right side of a join")
	}
	for _, c := range slices.Backward(r.ctes) {
		if namesCTE(t, c.Syntax) {
			return r.readCTE(t, c)
		}
	}
	return r.lookupTable(t, nil)
}

// lookupTable resolves a table that the caller knows.
func (r *resolver) lookupTable(x syntax.Table, outer *scope) source {
	var t *Table
	if r.Table != nil {
		var err error
		t, err = r.Table(x)
		pass(err)
	}
	switch {
	case t == nil:
		return r.unknownTable(x, outer)
	case t.View == nil:
		return scanOf(&Scan{Syntax: x, Handle: t.Handle, Columns: r.storedColumns(t.Columns)})
	}
	defer r.expand(x)()
	if t.Settings != nil {
		r.Scope.Settings = *t.Settings
	}
	rows := r.derive(x, r.query(relocate(t.View, x), nil))
	rows.names = r.rename(x, rows.names, t.Names)
	return rows
}

func scanOf(scan *Scan) source {
	for _, c := range scan.Columns {
		c.Scan = scan
	}
	return source{scan, namesOf(scan.Columns)}
}

// NoSuchTable returns the mistake of a name that Options.Table does not know.
func NoSuchTable(x *syntax.TableName) error {
	return mistake(x, UnknownTable,
		"there is no table or view %s: declare it with CREATE TABLE before this statement", x.Name)
}

func (r *resolver) unknownTable(x syntax.Table, outer *scope) source {
	switch x := x.(type) {
	case *syntax.TableName:
		pass(NoSuchTable(x))
	case *syntax.TableFunc:
		if r.Partial != nil {
			return r.scope(nil, outer).followFunction(x.Call, x.Alias)
		}
		unsupported(x, "there is no table function %s", x.Call.Name)
	}
	unsupported(x, "%.60s is not supported in FROM: declare a table with CREATE TABLE", textOf(x))
	return source{}
}

// expand enters the text of a view or a function, and returns the function that leaves it.
func (r *resolver) expand(at syntax.Node) (leave func()) {
	before := r.environment
	r.ctes = nil
	if r.nesting++; r.nesting > maxNesting {
		fail(at, syntax.TooDeep, "views or functions are nested more than %d deep, or one reads itself", maxNesting)
	}
	r.countExpansion(at)
	return func() { r.environment = before }
}

func (r *resolver) countExpansion(at syntax.Node) {
	if r.expansions++; r.expansions > maxExpansions {
		fail(at, syntax.TooDeep,
			"the query grows beyond %d views and functions when they are written out: store a part of it in a table",
			maxExpansions)
	}
}

func (r *resolver) tableFunction(t *syntax.TableFunc, outer *scope) source {
	switch {
	case isWindowTable(t.Call):
		return r.windowTable(t, outer)
	case r.Partial != nil:
	case r.isGenerator(t.Call):
		g := r.scope(nil, outer).generate(t.Call, len(t.Alias.Columns), t.Ordinality)
		return source{g, namesOf(g.Columns)}
	case t.Ordinality:
		unsupported(t, "WITH ORDINALITY is only for UNNEST")
	}
	if f := r.routine(t.Call); f != nil {
		return r.scope(nil, outer).routineTable(t, f)
	}
	if nameOf(t.Call) == "range" {
		t = r.evaluateRange(*t)
	}
	return r.lookupTable(t, outer)
}

// evaluateRange returns range(start, end, step, partitions) with literals as its arguments, and without the last.
// It leaves a call with other arguments than constant numbers to the back end.
func (r *resolver) evaluateRange(t syntax.TableFunc) *syntax.TableFunc {
	var args []syntax.Expr
	for _, x := range t.Call.Args {
		var e *Expr
		if r.try(func() { e = r.constantExpr(x) }) != nil || !isNumber(e.Type) && !e.Type.Equal(text) {
			return &t
		}
		n, err := plan.Constant(r.cast(e, bigint).Bound)
		check(x, err)
		if n.Kind == column.NullScalar {
			return &t
		}
		digits, negative := strings.CutPrefix(n.Text(), "-")
		value := literalOf(x, syntax.Number, digits)
		if negative {
			value = &syntax.Unary{Span: x.Pos(), Op: "-", X: value}
		}
		args = append(args, value)
	}
	if len(args) == 4 {
		args = args[:3]
	}
	t.Call = callOf(t.Call, "range", args...)
	return &t
}

func (r *resolver) watermarked(t *syntax.Watermarked, outer *scope) source {
	rows := r.table(t.Table, outer)
	w := &Watermarked{Syntax: t, Input: rows.Relation, Time: r.compute(t.As.Name, r.scope(rows.names, outer).value(t.X))}
	if t.As.Name != "" && len(rows.names) > 0 {
		rows.names = append(rows.names, named{Column: w.Time, name: t.As.Name, table: rows.names[0].table})
	}
	return source{w, rows.names}
}
