package streaming

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// A table is a Table with what its statements need.
type table struct {
	Table // with a Syntax also if it is a table of the lake
	at    syntax.Node
	lake  *LakeTable // nil if it is declared

	connector string // as it is written
	flavor    flavor
	source    *spec.Source // nil if the connector has none
	sink      *spec.Sink   // likewise

	legacy    bool // it has the options of Flink 1.10, where a sink takes its key from the query
	inherited bool // by the LIKE of another table, which may add the options that it lacks

	physical []column.Field // the columns that records have
	recorded []column.Field // the same, with the types by which a format writes them
	stored   *column.Schema // these and the metadata columns, in their order
	computed map[string]*expr.Expr

	scans               map[string]*scanned // by the way in which it is read
	notRead, notWritten []*syntax.Error     // why it cannot be a source, or a sink
}

// unusable returns the mistakes of a table that is neither a source nor a sink.
func (t *table) unusable() []*syntax.Error {
	switch {
	case t.notRead == nil || t.notWritten == nil, t.inherited:
		return nil
	case t.source == nil || t.sink != nil && len(t.notWritten) < len(t.notRead):
		return t.notWritten
	}
	return t.notRead
}

// capture runs f, and returns its mistakes without reporting them.
func (c *compiler) capture(f func()) (mistakes []*syntax.Error) {
	before := len(c.mistakes)
	c.attempt(f)
	mistakes, c.mistakes = slices.Clone(c.mistakes[before:]), c.mistakes[:before:before]
	if len(mistakes) == 0 {
		return nil
	}
	return mistakes
}

func (c *compiler) declare(written *syntax.DeclareTable) {
	var like *object
	var rows *relation
	earlier := c.capture(func() { // before the name is defined, which hides a table of the lake
		if written.Like != nil {
			like = c.lookup(written.Like)
		}
		if written.Query != nil {
			rows = c.bind(written.Query)
		}
	})
	o := c.define(written, written.Table, written.Replace, written.IfNotExists)
	if o == nil {
		return
	}
	if earlier != nil || written.Query != nil && rows == nil {
		c.stop(earlier...)
	}
	s := *written
	s.Options = nil
	for _, option := range written.Options {
		s.Options = append(s.Options, c.resolved(option))
	}
	if s.Like != nil {
		c.inherit(&s, like)
	}
	if s.Query != nil {
		c.columnsOfQuery(&s, rows)
	}
	t := &table{Table: Table{Name: o.name, Syntax: &s}, at: &s.Table[0], scans: map[string]*scanned{}}
	if optionOf(s.Options, legacyConnector) != nil {
		t.legacy, s.Options = true, c.modernOptions(&s)
	}
	c.chooseConnector(t)
	c.readColumns(t)
	t.notRead = c.capture(func() {
		plain := c.scan(t, reading{})
		t.Input, t.Rows = plain.input, plain.rows
	})
	t.notWritten = c.capture(func() { c.openSink(t, nil) })
	o.table, o.statement, c.job.Tables = t, &s, append(c.job.Tables, &t.Table)
	if rows != nil {
		o.used = true
		c.insertRows(&syntax.Insert{Span: s.Span, Table: s.Table}, t, rows)
	}
}

// columnsOfQuery gives a table the columns of its query, in place of the query.
func (c *compiler) columnsOfQuery(s *syntax.DeclareTable, rows *relation) {
	if s.Columns != nil {
		c.refuse(s.Columns[0], "CREATE TABLE AS takes its columns from the query: remove the list, or write CREATE TABLE and INSERT INTO")
	}
	s.Columns, s.Query = c.definitionsOf(s.Query, c.result(s.Query, rows).Schema), nil
}

// definitionsOf returns the syntax that declares the columns of a schema, at the position of a node.
func (c *compiler) definitionsOf(at syntax.Node, schema *column.Schema) (defs []*syntax.ColumnDef) {
	for _, f := range schema.Fields {
		name := syntax.Ident{Span: at.Pos(), Name: f.Name}
		defs = append(defs, &syntax.ColumnDef{Span: at.Pos(), Name: name, Type: typeSyntax(at.Pos(), f.Type), NotNull: !f.Nullable})
	}
	return defs
}

// typeSyntax returns a name of a type that all dialects read alike.
func typeSyntax(at syntax.Span, t *column.Type) *syntax.Type {
	out := &syntax.Type{Span: at}
	switch {
	case t.IsVariant():
		out.Name = "variant"
	case t.Kind == column.KindList:
		out.Name, out.Elem = "array", typeSyntax(at, t.Elem)
	case t.Kind == column.KindMap:
		out.Name, out.Key, out.Elem = "map", typeSyntax(at, t.Key), typeSyntax(at, t.Elem)
	case t.Kind == column.KindStruct:
		out.Name = "struct"
		for _, f := range t.Fields {
			out.Fields = append(out.Fields, &syntax.ColumnDef{Span: at, Name: syntax.Ident{Span: at, Name: f.Name}, Type: typeSyntax(at, f.Type), NotNull: !f.Nullable})
		}
	case t.Kind == column.KindBinary:
		out.Name = "bytes"
	default:
		name, args, ok := strings.Cut(strings.TrimSuffix(t.String(), ")"), "(")
		if out.Name = name; ok {
			out.Args = strings.Split(args, ",")
		}
	}
	return out
}

// inherit merges into a declaration what its LIKE takes from another table.
func (c *compiler) inherit(s *syntax.DeclareTable, like *object) {
	switch {
	case like == nil:
		c.fail(&s.Like[0], resolve.UnknownTable, "there is no table %s: declare it before this statement", s.Like)
	case like.broken():
		c.stop(like.mistakes...)
	case like.table == nil:
		c.fail(&s.Like[0], resolve.Invalid, "LIKE takes a table, and %s is a view", s.Like)
	}
	like.table.inherited = true
	base, actions := like.table.Syntax, map[string]string{"OPTIONS": "OVERWRITING"}
	for _, o := range s.LikeOptions {
		if actions[o.Feature] = o.Action; o.Feature == "ALL" {
			actions = map[string]string{"ALL": o.Action}
		}
	}
	// takes reports whether a feature of the other table is taken, given whether this one has it too.
	takes := func(feature, what string, conflict bool) bool {
		action := cmp.Or(actions[feature], actions["ALL"], "INCLUDING")
		if conflict && action == "INCLUDING" {
			c.fail(&s.Like[0], syntax.Duplicate, "%s has %s too: write LIKE %[1]s (EXCLUDING %[3]s) or (OVERWRITING %[3]s)", s.Like, what, feature)
		}
		return action != "EXCLUDING" && !conflict
	}
	var columns []*syntax.ColumnDef
	for _, def := range base.Columns {
		twice := slices.ContainsFunc(s.Columns, func(own *syntax.ColumnDef) bool { return strings.EqualFold(own.Name.Name, def.Name.Name) })
		switch what := "the column " + def.Name.Name; {
		case def.Computed != nil && !takes("GENERATED", what, twice), def.Metadata != nil && !takes("METADATA", what, twice):
		case twice:
			c.fail(&s.Like[0], syntax.Duplicate, "%s has %s too: remove it here", s.Like, what)
		default:
			columns = append(columns, def)
		}
	}
	var options []*syntax.Option
	for _, o := range base.Options {
		if takes("OPTIONS", "the option '"+o.Key+"'", slices.ContainsFunc(s.Options, func(own *syntax.Option) bool { return own.Key == o.Key })) {
			options = append(options, o)
		}
	}
	if base.Watermark != nil && takes("WATERMARKS", "a watermark", s.Watermark != nil) {
		s.Watermark = base.Watermark
	}
	if base.PrimaryKey != nil && takes("CONSTRAINTS", "a primary key", s.PrimaryKey != nil) {
		s.PrimaryKey, s.Rely = base.PrimaryKey, base.Rely
	}
	if base.PartitionBy != nil && takes("PARTITIONS", "partitions", s.PartitionBy != nil) {
		s.PartitionBy = base.PartitionBy
	}
	s.Columns, s.Options, s.Like, s.LikeOptions = append(columns, s.Columns...), append(options, s.Options...), nil, nil
}

// columnType returns the type of a column that is declared.
func (c *compiler) columnType(def *syntax.ColumnDef) *column.Type {
	if def.Default != nil || def.Generated != nil || def.Identity != nil {
		c.refuse(def, "DEFAULT, GENERATED and IDENTITY are not supported in a job: compute the column, as in %s AS a + b", def.Name.Name)
	}
	t, err := c.scope.Type(def.Type)
	c.check(def.Type, err)
	return t
}

// recordType returns the type by which a format writes a column. Flink's TIMESTAMP has no zone there.
func (c *compiler) recordType(declared *syntax.Type) *column.Type {
	t, err := c.scope.Type(syntax.Rewrite(declared, func(n syntax.Node) syntax.Node {
		if t, ok := n.(*syntax.Type); ok && t.Name == "timestamp" && c.scope.Rules().ZonelessRecords {
			t.Name = "timestamp_ntz"
		}
		return n
	}))
	c.check(declared, err)
	return t
}

// readColumns binds the columns and the primary key of a table.
func (c *compiler) readColumns(t *table) {
	s, key := t.Syntax, syntax.Names(t.Syntax.PrimaryKey)
	t.stored, t.computed, t.Schema = new(column.Schema), map[string]*expr.Expr{}, new(column.Schema)
	mistakes := c.capture(func() {
		for _, def := range s.Columns {
			c.attempt(func() {
				if strings.HasPrefix(def.Name.Name, "*") {
					c.refuse(def, "the name of a column cannot start with *")
				}
				if def.Computed != nil {
					return
				}
				f := column.Field{Name: def.Name.Name, Type: c.columnType(def), Nullable: !def.NotNull && !column.ContainsFold(key, def.Name.Name)}
				if t.stored.Fields = append(t.stored.Fields, f); def.Metadata == nil {
					t.physical = append(t.physical, f)
					f.Type = c.recordType(def.Type)
					t.recorded = append(t.recorded, f)
				}
			})
		}
	})
	if mistakes != nil {
		c.stop(mistakes...)
	}
	if t.physical == nil {
		c.fail(t.at, resolve.Invalid, "the table %s needs at least one column that its records have", t.Name)
	}
	for _, def := range s.Columns {
		if def.Computed == nil {
			t.Schema.Fields = append(t.Schema.Fields, column.Col(def.Name.Name, t.stored.Fields[t.stored.Index(def.Name.Name)].Type))
			continue
		}
		e := c.rowValue(def.Computed, t.stored)
		t.computed[def.Name.Name] = e
		t.Schema.Fields = append(t.Schema.Fields, column.Col(def.Name.Name, c.typeOf(def.Computed, e, t.stored)))
	}
	t.Key = c.physicalColumns(t, s.PrimaryKey)
	if c.physicalColumns(t, s.PartitionBy) != nil && t.connector != "delta" && t.flavor.connector != "files" {
		c.refuse(&s.PartitionBy[0], "PARTITIONED BY is not supported for the connector %s: use 'connector' = 'delta', or a materialized view", t.connector)
	}
}

// physicalColumns returns the declared names of some columns, which records must have.
func (c *compiler) physicalColumns(t *table, names []syntax.Ident) (all []string) {
	for _, name := range names {
		i := column.FieldIndex(t.physical, name.Name)
		if i < 0 {
			c.fail(&name, expr.UnknownColumn, "%s has no column %s that its records have: a computed or metadata column cannot stand here", t.Name, name.Name)
		}
		all = append(all, t.physical[i].Name)
	}
	return all
}

// lakeTable returns the table of the lake that has a name, as if it were declared with the connector delta, or nil.
func (c *compiler) lakeTable(name syntax.Name) *table {
	if c.Lake == nil {
		return nil
	}
	found, err := c.Lake.Table(name.String())
	if c.check(&name[0], err); found == nil {
		return nil
	}
	if found.Warning != "" {
		c.warn(&name[0], "%s", found.Warning)
	}
	at := name[0].Span
	s := &syntax.DeclareTable{Span: at, Table: name, Columns: c.definitionsOf(&name[0], found.Schema), Options: []*syntax.Option{
		{Span: at, Key: "connector", Value: "delta", ValueAt: at.From}, {Span: at, Key: "table", Value: name.String(), ValueAt: at.From},
	}}
	t := &table{Table: Table{Name: name.String(), Syntax: s, Schema: new(column.Schema)}, at: &name[0], lake: found, scans: map[string]*scanned{}}
	c.chooseConnector(t)
	for _, f := range found.Schema.Fields {
		t.physical = append(t.physical, column.Field{Name: f.Name, Type: f.Type, Nullable: f.Nullable})
		t.Schema.Fields = append(t.Schema.Fields, column.Col(f.Name, f.Type))
	}
	t.stored = column.NewSchema(t.physical...)
	plain := c.scan(t, reading{})
	c.job.Tables = append(c.job.Tables, &Table{Name: t.Name, Schema: t.Schema, Input: plain.input, Rows: plain.rows})
	return t
}
