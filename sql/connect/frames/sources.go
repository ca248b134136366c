package frames

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// source returns the rows of a leaf.
func (t *Translator) source(s *Source) *dataset {
	fields := s.Columns
	if fields == nil {
		fields = t.tableFields(s.Table)
	}
	_, isQuery := s.Table.(*syntax.DerivedTable)
	table := s.Table
	if isQuery && t.hints() != nil { // A stream computes its static subqueries on their own.
		table = &syntax.DerivedTable{Query: resolve.WithSettings(sqltext.SelectAll(table), t.node.Settings)}
	}
	d := t.scan(t.seedTable(table), fields, s.Columns == nil && !isQuery)
	if s.Files != nil && s.Columns != nil {
		shown := len(fields) - len(s.Files.Fields)
		t.fileScans = append(t.fileScans, &fileScan{home: d.block, columns: d.columns[shown:]})
		d.columns = d.columns[:shown:shown]
	} else if s.Files != nil {
		t.fileScans = append(t.fileScans, &fileScan{s.Files, d.block, d.block.From[0].(*syntax.TableFunc), nil})
	}
	d.alias(s.Qualifier)
	d.streaming = s.Streaming || ReadsStream(s.Table)
	return d
}

// tableFields returns the columns of a table with their metadata, except for what Delta keeps there.
func (t *Translator) tableFields(table syntax.Table) []column.Field {
	o := t.resolver()
	var stored []column.Field
	lookup := o.Table
	o.Table = func(x syntax.Table) (*resolve.Table, error) {
		found, err := lookup(x)
		if x == table && found != nil && found.View == nil {
			stored = found.Columns
		}
		if found != nil {
			t.noteView(found)
		}
		return found, err
	}
	fields := fieldsOf(must(resolve.Query(sqltext.SelectAll(table), o)))
	for i := range fields {
		if at := column.FieldIndex(stored, fields[i].Name); at >= 0 {
			metadata := maps.Clone(stored[at].Metadata)
			maps.DeleteFunc(metadata, func(key string, _ json.RawMessage) bool { return strings.HasPrefix(key, "delta.") })
			fields[i].Metadata = metadata
		}
	}
	return fields
}

// scan returns the rows of a table. It reads the columns by name if it may and can, and otherwise by position.
func (t *Translator) scan(table syntax.Table, fields []column.Field, byName bool) *dataset {
	d, alias, seen := t.newDataset(), t.newAlias(), map[string]bool{}
	for _, f := range fields {
		seen[strings.ToLower(f.Name)] = true
	}
	byName = byName && len(seen) == len(fields)
	for _, f := range fields {
		c := t.newColumn(f)
		c.home, c.stored, c.table = d.block, byName, alias.Name.Name
		d.columns = append(d.columns, c)
		if !byName {
			alias.Columns = append(alias.Columns, c.inner())
		}
	}
	switch x := table.(type) {
	case *syntax.TableName:
		x = new(*x)
		x.Alias, table = alias, x
	case *syntax.TableFunc:
		x = new(*x)
		x.Alias, table = alias, x
	case *syntax.DerivedTable:
		x = new(*x)
		x.Alias, table = alias, x
	default:
		table = &syntax.DerivedTable{Query: sqltext.SelectAll(table), Alias: alias}
	}
	d.block.From = []syntax.Table{table}
	return d
}

func (d *dataset) fields() []column.Field {
	fields := make([]column.Field, len(d.columns))
	for i, c := range d.columns {
		fields[i] = c.field()
	}
	return fields
}

// successor returns the rows of a table whose columns stand for those of d.
func (d *dataset) successor(table syntax.Table, fields []column.Field) *dataset {
	next := d.scan(table, fields, false)
	for i, c := range d.columns {
		next.columns[i].succeed(c)
	}
	next.streaming = d.streaming
	return next
}

func (t *Translator) numbers(m *wire.Range) *dataset {
	if m.Step == 0 {
		check(wire.Errorf(wire.IllegalArgumentException, "", "the step of range cannot be 0"))
	}
	table := &syntax.TableFunc{Call: call("range", integer(m.Start), integer(m.End), integer(m.Step))}
	return t.scan(table, []column.Field{{Name: "id", Type: column.Of(column.KindLong)}}, false)
}

// tableFunction is spark.tvf. In a lateral join its arguments read the other side.
func (t *Translator) tableFunction(m *wire.Call) *dataset {
	f := &syntax.Call{Name: unquoted(nameParts(m.FunctionName)), Args: t.newDataset().scope().exprs(m.Arguments)}
	all := selecting(&syntax.Star{Table: syntax.NewName("f")})
	all.From = []syntax.Table{&syntax.TableFunc{Call: f, Alias: syntax.Alias{Name: ident("f")}}}
	return t.scan(&syntax.TableFunc{Call: f}, fieldsOf(must(t.probe(all))), false)
}

func (t *Translator) sql(r *wire.Relation) *dataset {
	q, ok := t.statement(r).(*syntax.Query)
	require(ok, "a query in its SQL relation")
	return t.source(&Source{Table: &syntax.DerivedTable{Query: q}})
}

func (t *Translator) statement(r *wire.Relation) syntax.Statement {
	frames := map[string]*wire.Relation{} // the {df} of the text, by the names that the client gave them
	if r != nil && r.WithRelations != nil {
		t.remember(r.WithRelations.References)
		for _, reference := range r.WithRelations.References {
			if alias := reference.SubqueryAlias; alias != nil {
				frames[alias.Alias] = alias.Input
			}
		}
		r = r.WithRelations.Root
	}
	require(r != nil && r.SQL != nil, "the text of a statement")
	statement := bindNames(t, must(syntax.Parse(r.SQL.Query, syntax.Spark)))
	var marks []int // where each ? is
	syntax.Walk(statement, func(n syntax.Node) bool {
		if p, ok := n.(*syntax.Param); ok && p.Name == "" {
			marks = append(marks, p.From)
		}
		return true
	})
	slices.Sort(marks)
	return syntax.Replace(statement, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Param:
			value := r.SQL.NamedArguments[n.Name]
			if i := slices.Index(marks, n.From); i >= 0 && i < len(r.SQL.PosArguments) {
				value = r.SQL.PosArguments[i]
			}
			if value == nil {
				mistake("UNBOUND_SQL_PARAMETER", "parameter %s has no value: add it to args", syntax.Print(n, syntax.Spark))
			}
			return t.newDataset().scope().expr(value)
		case *syntax.TableName:
			if frame := frames[n.Name.String()]; frame != nil {
				d := t.within(nil, frame)
				alias := syntax.Alias{Name: cmp.Or(n.Alias.Name, n.Name[0]), Columns: n.Alias.Columns}
				return &syntax.DerivedTable{Query: d.query(), Alias: alias}
			}
		}
		return nil
	})
}

func (t *Translator) remember(references []*wire.Relation) {
	for _, r := range references {
		if r.Common != nil && r.Common.PlanID != nil {
			t.references[*r.Common.PlanID] = r
		}
	}
}
