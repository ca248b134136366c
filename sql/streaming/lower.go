package streaming

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/udf"
)

// The files lower*.go turn the typed tree of package resolve into logical nodes, clause by clause.
//
// The order in which they add nodes and columns is a stored format. A column is named after its expression and the
// names that are taken, and the name of a node's state has a hash of those names. A checkpoint whose plan is
// not at hand is restored by these names.

// overFields returns an expression of the tree, which may be nil, over the columns of nodes.
func (b *builder) overFields(reads resolve.Reads, e *expr.Expr, field func(*resolve.Column) string) *expr.Expr {
	fields := map[*resolve.Column]string{}
	for _, c := range reads {
		if !c.Type.IsVoid() || c.Def != nil { // the expression has NULL in place of a void column
			fields[c] = field(c)
		}
	}
	return reads.Substitute(e, func(c *resolve.Column) *expr.Expr { return plan.Col(fields[c]) })
}

func (b *builder) resolveOptions() resolve.Options {
	return resolve.Options{
		Scope: b.scope, Table: b.findTable, Routine: b.routines.Finder(b.scope.Functions), Parameter: b.parameter,
	}
}

// query resolves and lowers a query.
func (b *builder) query(q *syntax.Query) *relation {
	o := b.resolveOptions()
	o.Note = b.advise
	tree, err := resolve.Query(q, o)
	b.check(q, err)
	b.ctes = map[*resolve.CTE]*block{}
	rows := b.lower(tree, nil)
	out := &relation{node: rows.node}
	for _, c := range tree.Items {
		out.columns = append(out.columns, namedColumn{name: c.Name, field: rows.fields[c], untyped: c.Type.IsVoid()})
	}
	return out
}

// rowValue returns an expression of a definition, which reads one row with the columns of a schema.
func (b *builder) rowValue(x syntax.Expr, in *column.Schema) *expr.Expr {
	o := b.resolveOptions()
	o.Rows = []resolve.Row{{Columns: in.Fields}}
	e, err := resolve.Value(x, o)
	b.check(x, err)
	if needsNodes(e) {
		b.refuse(x, "this expression reads one row, and cannot have a subquery or a watermark: move it into a view")
	}
	return e.Reads.Substitute(e.Bound, func(c *resolve.Column) *expr.Expr { return plan.Col(in.Fields[c.ID-1].Name) })
}

// findTable is resolve.Options.Table. The handle of a table is its *relation.
func (b *builder) findTable(x syntax.Table) (*resolve.Table, error) {
	name, ok := x.(*syntax.TableName)
	switch f, isFunction := x.(*syntax.TableFunc); {
	case isFunction && strings.EqualFold(f.Call.Name.String(), "range"):
		return &resolve.Table{View: b.rangeView(f.Call)}, nil
	case isFunction:
		e := errorAt(f.From, optimize.NotStreamable, "%.60s is no table whose changes a job can follow: "+
			"declare one with CREATE TABLE, or a table function with CREATE FUNCTION", syntax.Print(x, syntax.Spark))
		e.Name = strings.ToLower(f.Call.Name.String())
		return nil, e
	case !ok:
		b.cannotStream(x, "%.60s is no table whose changes a job can follow: declare one with CREATE TABLE",
			syntax.Print(x, syntax.Spark))
	case name.AsOf != nil:
		b.cannotStream(name.AsOf, "a streaming job follows the current version of a table: remove %s AS OF, "+
			"or make the table the right side of a join FOR SYSTEM_TIME AS OF", name.AsOf.Kind)
	}
	r := b.table(name)
	if r == nil {
		return nil, nil
	}
	t := &resolve.Table{Handle: r}
	for _, c := range r.columns {
		f := column.Col(c.name, fieldType(r.node, c.field))
		if c.untyped {
			f.Type = column.VoidType()
		}
		t.Columns = append(t.Columns, f)
	}
	return t, nil
}

// A block is the rows of a relation while it is lowered. Each clause replaces its node by one above it.
type block struct {
	*builder
	at     syntax.Node
	node   *plan.Node
	fields map[*resolve.Column]string // the column of the node that holds each column of the tree
	order  []plan.SortKey             // of an ORDER BY below, which LIMIT, first and their like follow

	// carried are the columns that tie a row of a subquery to the outer rows. Groups, partitions and limits are per
	// value of them. With a domain they are its keys, or nil until the block is joined with it.
	carried []string
	domain  *domain
}

func (b *builder) newBlock(at syntax.Node, n *plan.Node, d *domain) *block {
	return &block{builder: b, at: at, node: n, fields: map[*resolve.Column]string{}, domain: d}
}

// lower returns the rows of a relation. d has the outer columns that it may read, and is nil if there are none.
func (b *builder) lower(r resolve.Relation, d *domain) *block {
	switch r := r.(type) {
	case *resolve.Select:
		s := b.open(r, d)
		if len(r.Outer) > 0 {
			s.seeds = s.joinDomain()
		}
		return s.finish(r.Where)
	case *resolve.SetOperation:
		return b.setOperation(r, d)
	case *resolve.Values:
		return b.values(r, d)
	case *resolve.Scan:
		table := r.Handle.(*relation)
		if table.onRead != nil {
			table.onRead()
		}
		s := b.newBlock(r.Syntax, table.node, d)
		for i, c := range r.Columns {
			s.fields[c] = table.columns[i].field
		}
		return s
	case *resolve.Derived:
		return b.lower(r.Query, d).as(r.Query.Items, r.Columns, d)
	case *resolve.CTERef:
		body := b.ctes[r.CTE]
		if body == nil {
			body = b.lower(r.CTE.Body, d)
		}
		return body.as(r.CTE.Body.Result(), r.Columns, d)
	case *resolve.Join:
		return b.join(r, d)
	case *resolve.Generator:
		s := b.newBlock(r.At, b.oneRow(r.At), d)
		s.generate(r, r.Outer)
		return s
	case *resolve.Windowed:
		s, w := b.lower(r.Input, d), r.Window
		time := s.fieldOf(w.Time)
		s.addWindows(w.Time.Syntax, w, time, s.fieldsOf(w.Partition...))
		s.define(w.Call, r.Last)
		return s
	case *resolve.Match:
		return b.match(r, d)
	case *resolve.Watermarked:
		return b.watermarked(r, d)
	}
	panic(fmt.Sprintf("streaming: unhandled relation %T", r))
}

// as returns a block with the same rows, in which other columns stand for some of these.
func (s *block) as(own, others []*resolve.Column, d *domain) *block {
	out := s.newBlock(s.at, s.node, d)
	out.carried, out.order = s.carried, s.order
	for i, c := range others {
		out.fields[c] = s.fields[own[i]]
	}
	return out
}

// push puts an operator above the block's node.
func (s *block) push(at syntax.Node, op plan.Op) { s.node = s.add(at, op, s.node) }

// field returns the column of the node that holds a column of the tree. It computes one that is not there yet.
func (s *block) field(c *resolve.Column) string {
	if field, ok := s.fields[c]; ok {
		return field
	}
	if s.domain.has(c) {
		return s.outerField(c)
	}
	switch def := c.Def.(type) {
	case *resolve.Expr:
		s.define(s.at, c)
	case *resolve.Subquery:
		s.fields[c] = s.subqueryField(def)
	case *resolve.CurrentWatermark:
		op := plan.CurrentWatermark{Of: s.fieldOf(def.Of)}
		op.Name = plan.NewName("watermark of "+op.Of, nil)
		if s.node.Schema.Index(op.Name) < 0 { // all calls for a row agree
			s.push(def.Syntax, op)
		}
		s.fields[c] = op.Name
	default:
		s.fail(s.at, resolve.Invalid, "%s is not known yet where it is used: compute it in a subquery of FROM", c.Name)
	}
	return s.fields[c]
}

// define computes columns that are expressions, each by a node of its own.
func (s *block) define(at syntax.Node, columns ...*resolve.Column) {
	for _, c := range columns {
		s.fields[c] = s.extend(at, s.expr(c.Def.(*resolve.Expr)))[0]
	}
}

// needsNodes reports whether an expression reads a value that an operator of its own computes.
func needsNodes(e *resolve.Expr) bool {
	return slices.ContainsFunc(e.Reads, func(c *resolve.Column) bool {
		_, isWatermark := c.Def.(*resolve.CurrentWatermark)
		return isWatermark || subqueryOf(c) != nil
	})
}

// expr returns an expression over the block's node, to which it may add columns.
func (s *block) expr(e *resolve.Expr) *expr.Expr { return s.overFields(e.Reads, e.Bound, s.field) }

func (s *block) fieldOf(e *resolve.Expr) string { return s.fieldsOf(e)[0] }

// fieldsOf makes columns of expressions.
func (s *block) fieldsOf(all ...*resolve.Expr) []string {
	if len(all) == 0 {
		return nil
	}
	return s.extend(all[0].Syntax, mapped(all, s.expr)...)
}

// typed returns an expression that a column can hold. The literal NULL becomes a string.
func (s *block) typed(at syntax.Node, e *expr.Expr) *expr.Expr {
	switch {
	case !s.typeOf(at, e, s.node.Schema).IsVoid():
		return e
	case e.Op == "lit":
		return plan.Null(text)
	}
	return plan.Formatted(expr.CastTo(e, text)) // it may fail, as raise_error does
}

// extend adds the values of expressions to the node, unless they are columns already, and returns their names.
func (s *block) extend(at syntax.Node, values ...*expr.Expr) []string {
	names, taken, known := make([]string, len(values)), s.node.Names(), map[string]string{}
	var added []plan.Column
	for i, e := range values {
		e = s.typed(at, e)
		text := e.Format()
		switch key := text + s.declaredTypes(e); {
		case e.Op == "col" && len(e.Name) == 1:
			names[i] = e.Name[0]
		case known[key] != "" && !e.Volatile():
			names[i] = known[key]
		default:
			names[i] = plan.NewName(udf.WithoutPickles(text), taken)
			known[key], taken = names[i], append(taken, names[i])
			added = append(added, plan.Column{Name: names[i], Value: plan.Formatted(e)})
		}
	}
	if added != nil {
		s.push(at, plan.Pick(s.node.Names(), added...))
	}
	return names
}

// keyOf returns a column by which the values of another can be grouped and joined. For maps and variants, which have no
// order, it has their bytes.
func (s *block) keyOf(field string) string {
	if fieldType(s.node, field).Ordered() {
		return field
	}
	return s.extend(s.at, dialect.KeyOf(plan.Col(field)))[0]
}

// fromKey is the inverse of keyOf, for values of a type.
func (s *block) fromKey(key string, t *column.Type) string {
	if t.Ordered() {
		return key
	}
	return s.extend(s.at, dialect.FromKey(plan.Col(key), t))[0]
}

// generate repeats each row for each element that a generator makes of it.
func (s *block) generate(g *resolve.Generator, outer bool) {
	value := s.expr(g.Value)
	if t := *g.Value.Type; t.Elem.IsVoid() || t.Key != nil && t.Key.IsVoid() {
		t.Key, t.Elem = storedType(t.Key), storedType(t.Elem)
		value = expr.CastTo(value, &t)
	}
	op := plan.Explode{Column: s.extend(g.Value.Syntax, value)[0], Outer: outer}
	op.Position = plan.NewName("position in "+op.Column, s.node.Names())
	op.Key = plan.NewName("key in "+op.Column, s.node.Names())
	op.Element = plan.NewName("element of "+op.Column, s.node.Names())
	s.push(g.At, op)
	s.fields[g.Position], s.fields[g.Element] = op.Position, op.Element
	if g.Key != nil {
		s.fields[g.Key] = op.Key
	}
	s.define(g.At, g.Columns...)
}

// storedType returns the type of the column of a node that holds values of type t, which may be nil.
func storedType(t *column.Type) *column.Type {
	if t != nil && t.IsVoid() {
		return text
	}
	return t
}

// addWindows adds the start and the end of the windows of a time column. Sessions form within a partition.
func (s *block) addWindows(at syntax.Node, w *resolve.TimeWindow, time string, partition []string) {
	op := plan.Windows{Window: w.Lengths}
	op.Window.Time = time
	op.Window.Start = plan.NewName("window_start", s.node.Names())
	op.Window.End = plan.NewName("window_end", s.node.Names())
	if w.Lengths.Gap != 0 {
		op.Partition = unique(slices.Concat(s.carried, partition))
	}
	s.push(at, op)
	s.fields[w.Start], s.fields[w.End] = op.Window.Start, op.Window.End
}
