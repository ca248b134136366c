package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/pipeline"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// attachFlows moves each CREATE FLOW into the statement of its streaming table, so that one statement defines a table.
func (c *compiler) attachFlows(written []syntax.Statement) (statements []syntax.Statement) {
	var flows []*syntax.CreateFlow
	tables := map[string]*syntax.CreateMaterialized{}
	for _, statement := range written {
		switch s := statement.(type) {
		case *syntax.CreateFlow:
			flows = append(flows, s)
			continue
		case *syntax.CreateMaterialized:
			if key := strings.ToLower(s.View.String()); s.Streaming && tables[key] == nil {
				tables[key] = new(*s)
				statement = tables[key]
			}
		}
		statements = append(statements, statement)
	}
	names := map[string]bool{}
	for _, f := range flows {
		name, t := strings.ToLower(f.Name.String()), tables[strings.ToLower(f.Target.String())]
		if f.Name != nil && names[name] {
			c.report(errorAt(f.Name[0].From, syntax.Duplicate, "two flows are named %s: rename one", f.Name))
		}
		names[name] = true
		if t != nil {
			t.Flows = append(slices.Clip(t.Flows), f.Flow)
		} else if c.objects[strings.ToLower(f.Target.String())] == nil { // or else its statement has a syntax error
			c.report(errorAt(f.Target[0].From, resolve.UnknownTable,
				"%s is not a streaming table: define it with CREATE STREAMING TABLE %[1]s", f.Target))
		}
	}
	return statements
}

// bindView binds the query of a view. If flows write the view, it replaces v.Syntax by a statement with one query that
// has the same rows.
func (c *compiler) bindView(v *View) *relation {
	s := *v.Syntax
	switch {
	case s.Flows == nil && s.Query == nil:
		c.fail(&s.View[0], resolve.Invalid, "nothing writes the streaming table %s: "+
			"add AS and a query, or CREATE FLOW .. AS INSERT INTO %[1]s, or AUTO CDC INTO %[1]s", v.Name)
	case s.Flows == nil:
		return c.bind(s.Query)
	case s.Query != nil:
		s.Flows = append([]*syntax.Flow{{Span: s.Query.Span, Query: s.Query}}, s.Flows...)
	}
	flows := mapped(s.Flows, c.bindFlow)
	for _, f := range flows {
		if (f.Changes == nil) != (flows[0].Changes == nil) {
			c.refuse(f, "AUTO CDC and a query cannot both write %s: for a backfill, use AUTO CDC ONCE INTO", v.Name)
		}
	}
	s.Flows, v.Syntax = nil, &s
	if flows[0].Changes != nil {
		return c.applyChanges(&s, flows)
	}
	s.Query = c.appendFlows(&s, flows)
	return c.bind(s.Query)
}

// A flow is a syntax.Flow whose input is known.
type flow struct {
	*syntax.Flow
	from    syntax.Table
	columns []string // of from
	written []string // the columns of the table that it writes
}

func (c *compiler) bindFlow(written *syntax.Flow) *flow {
	f := &flow{Flow: syntax.Rewrite(written, func(n syntax.Node) syntax.Node { return n })} // a copy
	if f.Once {
		c.untilEnd(f.Flow)
	}
	if f.Changes == nil {
		f.from = derivedTable(f.Query)
	} else {
		f.from = f.Changes.Source
	}
	var source *table // of AUTO CDC, unless that is a query or a view of this file
	if name, ok := f.from.(*syntax.TableName); ok {
		if o := c.lookup(name.Name); o != nil && o.table != nil {
			source, name.Stream = o.table, name.Stream || o.table.connector == "delta"
		}
	}
	all := selectFrom(f.from, &syntax.SelectItem{Span: f.Span, X: &syntax.Star{Span: f.Span}})
	c.followChanges(all)
	rows := c.result(f, c.bind(all))
	f.columns = rows.Names()
	switch {
	case f.Once:
		c.warnOfEndlessInput(f.Flow, rows, map[*plan.Node]bool{})
	case f.Changes == nil, c.onlyAppends(f, rows):
	case source != nil && source.lake == nil:
		c.refuse(f.from, "AUTO CDC reads change events, and the rows of %s are also updated or deleted: "+
			"declare it without a primary key, and with a column for the operation", source.Name)
	default:
		c.warn(f.from, "AUTO CDC applies the rows that its source has now: "+
			"a row that is updated or deleted there leaves no history")
	}
	return f
}

// untilEnd makes a flow read its tables only up to the end that they have when it starts. It leaves out views, which
// may still be empty then.
func (c *compiler) untilEnd(f *syntax.Flow) {
	const option = "until_end"
	for _, name := range pipeline.Tables(f) {
		if name.AsOf != nil {
			continue
		}
		o := c.lookup(name.Name)
		if o == nil || o.table == nil || o.table.source == nil || o.table.lake != nil && o.table.lake.View {
			continue
		}
		t := o.table
		name.Stream = name.Stream || t.connector == "delta" // one version has no updates
		if _, has := optionAt(t.source.Options, option); has && (t.Input == nil || !ends(t.Input)) {
			name.Hints = append(name.Hints, &syntax.Hint{
				Span: name.Span, Name: syntax.Ident{Span: name.Span, Name: "OPTIONS"},
				Args: []*syntax.Option{{Span: name.Span, Key: option, Value: "true", ValueAt: name.From}},
			})
		}
	}
}

func ends(in *spec.Input) bool {
	return spec.Ends(in.Source.Driver, dataflow.Connector{Kind: in.Source.Kind, Options: in.Options})
}

// warnOfEndlessInput warns of each source below a node that ONCE has not been able to end.
func (c *compiler) warnOfEndlessInput(f *syntax.Flow, n *plan.Node, seen map[*plan.Node]bool) {
	if seen[n] {
		return
	}
	seen[n] = true
	for _, in := range n.Inputs {
		c.warnOfEndlessInput(f, in, seen)
	}
	if op, ok := n.Op.(plan.Scan); ok {
		in, err := c.Connectors.Source(op.Source.Name).Open(op.Source.Options, op.Declared)
		if c.check(f, err); !ends(in) {
			c.warn(f, "despite ONCE, this flow also gets the later rows of %s: "+
				"read a table or a topic directly, or limit the rows with WHERE", TableOfScan(n.Name))
		}
	}
}

// appendFlows returns the UNION ALL of flows that insert. Without BY NAME, columns are matched by position.
func (c *compiler) appendFlows(s *syntax.CreateMaterialized, flows []*flow) *syntax.Query {
	for i, f := range flows {
		f.written = f.columns
		if names := c.tableColumns(s, flows[:i]); names != nil && !f.ByName {
			if len(names) != len(f.columns) {
				c.fail(f, resolve.Invalid, "the query has %d columns, and %s has %d: write a flow with BY NAME",
					len(f.columns), s.View, len(names))
			}
			f.written = names
		}
	}
	names := c.tableColumns(s, flows)
	return unionAll(mapped(flows, func(f *flow) *syntax.Query {
		return selectFrom(f.from, mapped(names, func(name string) *syntax.SelectItem {
			if i := indexFold(f.written, name); i >= 0 {
				return asColumn(s, columnAt(f, f.columns[i]), name)
			}
			return asColumn(s, nullAt(f), name)
		})...)
	}))
}

// tableColumns returns the columns that a table declares, or else all that its flows write.
func (c *compiler) tableColumns(s *syntax.CreateMaterialized, flows []*flow) []string {
	names := mapped(s.Columns, func(def *syntax.ColumnDef) string { return def.Name.Name })
	for _, f := range flows {
		for _, name := range f.written {
			if column.ContainsFold(names, name) {
				continue
			}
			if s.Columns != nil {
				c.fail(f, expr.UnknownColumn, "%s has no column %s: declare it, or leave it out of the flow", s.View, name)
			}
			names = append(names, name)
		}
	}
	return names
}

// asColumn returns a value with the name of a column, and with its type if the table declares one.
func asColumn(s *syntax.CreateMaterialized, x syntax.Expr, name string) *syntax.SelectItem {
	for _, def := range s.Columns {
		if def.Type != nil && strings.EqualFold(def.Name.Name, name) {
			x = &syntax.Cast{Span: x.Pos(), X: x, Type: def.Type}
		}
	}
	return &syntax.SelectItem{Span: x.Pos(), X: x, Alias: syntax.Ident{Span: x.Pos(), Name: name}}
}

func indexFold(names []string, name string) int {
	return slices.IndexFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

func columnAt(at syntax.Node, name string) syntax.Expr {
	return &syntax.Column{Span: at.Pos(), Name: syntax.Name{{Span: at.Pos(), Name: name, Quoted: true}}}
}

func nullAt(at syntax.Node) syntax.Expr { return &syntax.Literal{Span: at.Pos(), Kind: syntax.Null} }

func derivedTable(q *syntax.Query) syntax.Table {
	alias := syntax.Alias{Name: syntax.Ident{Span: q.Span, Name: "flow"}}
	return &syntax.DerivedTable{Span: q.Span, Query: q, Alias: alias}
}

func selectFrom(t syntax.Table, items ...*syntax.SelectItem) *syntax.Query {
	return &syntax.Query{Span: t.Pos(), Body: &syntax.Select{Span: t.Pos(), Items: items, From: []syntax.Table{t}}}
}

// unionAll combines queries that have only a body.
func unionAll(all []*syntax.Query) *syntax.Query {
	body := all[0].Body
	for _, q := range all[1:] {
		body = &syntax.SetOp{Span: q.Span, Op: "UNION", All: true, Left: body, Right: q.Body}
	}
	return &syntax.Query{Span: all[0].Span, Body: body}
}
