package write

import (
	"context"
	"database/sql/driver"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A RowReader passes rows for some columns to add. A value is nil, the bytes of a BLOB, the JSON of a nested value, or
// else a text that DuckDB can cast to the column's type.
type RowReader func(cols []result.Column, add func(...driver.Value) error) error

// Receive stores the rows of a COPY in a temporary table, and returns the statement that inserts them.
func (w *Writer) Receive(ctx context.Context, f *stmt.Fragment, read RowReader) (insert string, err error) {
	statement, err := f.Parse()
	if err != nil {
		return "", err
	}
	n, ok := statement.(*syntax.Copy)
	if !ok || !n.From {
		return "", f.Expected("COPY table FROM STDIN", statement)
	}
	_, t, err := w.session.Target(ctx, f, n.Table, catalog.Modify)
	if err != nil {
		return "", err
	}
	all := t.Latest().Schema().Fields
	fields := slices.Clone(all)
	if n.Columns != nil {
		fields = make([]deltalake.Field, len(n.Columns))
		for i, c := range n.Columns {
			if fields[i], err = coldef.Find(all, c.Name); err != nil {
				return "", err
			}
		}
	}
	stored := slices.Clone(fields)
	var cols []result.Column
	var names, values []string
	for i, field := range fields {
		col, value := result.Column{Name: field.Name, Type: ducksql.TypeName(field.Type)}, sqltext.Ident(field.Name)
		if !field.Type.Primitive() {
			value = "CAST(CAST(" + value + " AS JSON) AS " + col.Type + ")"
		}
		if coldef.IsUUID(field) {
			col.Type = "UUID"
		}
		if field.Type.Kind != deltalake.KindBinary {
			fields[i].Type = deltalake.Of(deltalake.KindString)
		}
		cols, names, values = append(cols, col), append(names, sqltext.Ident(field.Name)), append(values, value)
	}
	rows, err := w.db.FillTemporary(ctx, fields, func(add func(...driver.Value) error) error { return read(cols, add) })
	if err == nil { // like PostgreSQL, this COPY rounds to a column's precision without a warning
		_, err = external.LoadCheck{Db: w.db, Postgres: true}.Run(ctx, duck.Query{Text: "FROM " + rows}, fields, stored)
	}
	table := f.Src[n.Table[0].From:n.Table[len(n.Table)-1].To]
	return fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM %s", table, strings.Join(names, ", "), strings.Join(values, ", "), rows), err
}
