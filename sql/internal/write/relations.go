package write

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A relation is the target of a statement, or the source of a MERGE, as DuckDB sees it.
type relation struct {
	alias   string
	columns []string // without those for positions
	sql     string   // a query for its rows

	// For Spark's dialect:
	name   []string // may qualify its columns
	fields []deltalake.Field
}

// qualifiers returns the longest name of a table.
func qualifiers(path []string) []string {
	database, name := stmt.InCatalog(path)
	return []string{"spark_catalog", database, name}
}

func (r *relation) from() string { return "(" + r.sql + ") AS " + sqltext.Ident(r.alias) }

func (r *relation) named(name string) bool { return r != nil && strings.EqualFold(r.alias, name) }

func (r *relation) has(column string) bool {
	return r != nil && slices.ContainsFunc(r.columns, func(c string) bool { return strings.EqualFold(c, column) })
}

// useSchema gives the target the columns of a schema.
func (d *dml) useSchema(schema *deltalake.Schema) {
	d.schema, d.target.columns, d.target.fields = schema, coldef.Names(schema.Fields), schema.Fields
	d.noteReads(nil)
}

func (d *dml) mayRead(column string) bool { return d.reads == nil || d.reads[strings.ToLower(column)] }

// load gives the target the rows that pass a filter, and records them as read. Only the columns that expressions
// name are exported. deltalake reads the files, so it also applies deletion vectors and column mapping.
func (d *dml) load(ctx context.Context, filter *deltalake.Expr) error {
	d.w.lake.NoteRead(d.table, d.snap, filter)
	o := deltalake.ScanOptions{Columns: []string{}, Filter: filter, Positions: true}
	columns := []string{sqltext.Ident(deltalake.FileNumber) + " AS " + sqltext.Ident(fileColumn),
		sqltext.Ident(deltalake.RowNumber) + " AS " + sqltext.Ident(rowColumn)}
	var read []deltalake.Field
	for _, f := range d.snap.Schema().Fields {
		if d.mayRead(f.Name) {
			o.Columns, read = append(o.Columns, f.Name), append(read, f)
		}
	}
	for _, f := range d.schema.Fields { // with evolution a column may be new, or have new fields
		switch {
		case slices.Contains(o.Columns, f.Name):
			columns = append(columns, sqltext.Cast(sqltext.Ident(f.Name), f.Type)+" AS "+sqltext.Ident(f.Name))
		case d.snap.Schema().Index(f.Name) < 0:
			columns = append(columns, sqltext.Cast("NULL", f.Type)+" AS "+sqltext.Ident(f.Name))
		}
	}
	file, err := d.tempFile()
	if err != nil {
		return err
	}
	read = append(read, deltalake.Col(deltalake.FileNumber, deltalake.Of(deltalake.KindInteger)), deltalake.Col(deltalake.RowNumber, deltalake.Of(deltalake.KindLong)))
	err = duck.ExportBytes(file, read, d.snap.Scan(ctx, o))
	d.target.sql = fmt.Sprintf("SELECT %s FROM %s", strings.Join(columns, ", "), sqltext.ReadParquet(file.Name()))
	return errors.Join(err, file.Close())
}

func (d *dml) tempFile() (*os.File, error) {
	f, err := os.CreateTemp(d.w.db.Temp, "change-*.parquet")
	if err == nil {
		d.temps = append(d.temps, f.Name())
	}
	return f, err
}

func (d *dml) close() {
	for _, name := range d.temps {
		_ = os.Remove(name) // at the latest it goes with the session's folder
	}
}

// noteReads records which columns a part of the statement may read. The target has only those, and no rows yet.
func (d *dml) noteReads(n syntax.Node) {
	syntax.Walk(n, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Raw:
			d.reads, d.tables = nil, true
		case *syntax.TableName, *syntax.TableFile:
			d.tables = true
		case *syntax.Join:
			if n.Method == "NATURAL" {
				d.reads = nil
			}
			for _, id := range n.Using {
				d.noteName(syntax.Name{id})
			}
		case *syntax.Column:
			d.noteName(n.Name)
		case *syntax.Call: // name.upper() is upper(name)
			d.noteName(n.Name[:len(n.Name)-1])
		}
		return true
	})
	items := []string{"0 AS " + sqltext.Ident(fileColumn), "0 AS " + sqltext.Ident(rowColumn)}
	for _, f := range d.schema.Fields {
		if d.mayRead(f.Name) {
			items = append(items, fmt.Sprintf("NULL::%s AS %s", sqltext.PlainType(ducksql.TypeName(f.Type)),
				sqltext.Ident(f.Name)))
		}
	}
	d.target.sql = fmt.Sprintf("SELECT %s WHERE false", strings.Join(items, ", "))
}

// noteName records the columns that a name may mean: its first part, or its second after the target's alias.
func (d *dml) noteName(name syntax.Name) {
	if d.reads == nil || len(name) == 0 {
		return
	}
	d.reads[strings.ToLower(name[0].Name)] = true
	if len(name) > 1 && d.target.named(name[0].Name) {
		d.reads[strings.ToLower(name[1].Name)] = true
	}
}

// targetColumn returns the column of the target that a node names, with the fields within it, and its type. The path
// is nil for any other node, and where another table may be meant.
func (d *dml) targetColumn(n syntax.Node) (path []string, of *deltalake.Type) {
	c, ok := n.(*syntax.Column)
	if !ok {
		return nil, nil
	}
	path = c.Name.Parts()
	if len(path) > 1 && d.target.named(path[0]) && d.target.has(path[1]) {
		path = path[1:]
	} else if len(path) > 1 && (d.others != nil || d.source != nil) || d.source.has(path[0]) {
		return nil, nil
	}
	of = d.snap.Schema().Struct()
	for _, name := range path {
		i := slices.IndexFunc(of.Fields, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, name) })
		if i < 0 {
			return nil, nil
		}
		of = of.Fields[i].Type
	}
	return path, of
}

// addAliases collects the names, in lower case, by which a query calls the tables of a FROM item.
func addAliases(t syntax.Table, to map[string]bool) {
	switch t := t.(type) {
	case *syntax.Join:
		addAliases(t.Left, to)
		addAliases(t.Right, to)
	case *syntax.LateralView:
		addAliases(t.Left, to)
	}
	to[strings.ToLower(aliasOf(t))] = true
}

// aliasOf returns the name by which a query calls a table, or "".
func aliasOf(t syntax.Table) string {
	switch t := t.(type) {
	case *syntax.TableName:
		if t.Alias.Name.Name == "" {
			return t.Name[len(t.Name)-1].Name
		}
		return t.Alias.Name.Name
	case *syntax.TableFile:
		return t.Alias.Name.Name
	case *syntax.TableFunc:
		return t.Alias.Name.Name
	case *syntax.DerivedTable:
		return t.Alias.Name.Name
	case *syntax.LateralView:
		return t.Alias.Name.Name
	default: // a join has none
		return ""
	}
}

// prepare returns a query with the statement's WITH before it, ready for DuckDB.
func (d *dml) prepare(ctx context.Context, text string) (duck.Query, error) {
	return d.w.session.Prepare(ctx, d.fragment(text))
}

func (d *dml) fragment(text string) *stmt.Fragment {
	f := d.f.With(d.withSQL() + text)
	f.NoTables = !d.tables
	return f
}

func (d *dml) withSQL() string {
	if d.with == nil || d.f.Spark { // a sparkBinder gives it to each subquery
		return ""
	}
	return sqltext.Print(d.with) + " "
}

// probe prepares a query that reads nothing, and so does not count as a scan.
func (d *dml) probe(ctx context.Context, text string) (duck.Query, error) {
	return d.w.session.Probe(ctx, d.fragment(text))
}
