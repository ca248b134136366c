package sql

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
)

// A RowReader passes rows for some columns to add. A value is nil, the bytes of a BLOB, the JSON of a nested value, or
// else a text that DuckDB can cast to the column's type.
type RowReader func(cols []Column, add func(...driver.Value) error) error

// Load runs COPY table [(columns)] FROM STDIN: it appends the rows of read in one commit. The statement is in DuckDB's
// dialect, and its options are the caller's concern.
func (s *Session) Load(ctx context.Context, text string, read RowReader, out Output) error {
	s.args = nil
	return s.noted(ctx, text, out, func(ctx context.Context, out Output) error {
		return s.lake.tx.around(ctx, "COPY", out, func(out Output) error {
			text, err := s.lake.withoutCatalog(ctx, text, syntax.Span{To: len(text)}, syntax.DuckDB)
			if err != nil {
				return err
			}
			insert, err := s.loader.receive(ctx, newFragment(text, s.within), read)
			if err != nil {
				return err
			}
			return s.run(ctx, newFragment(insert, s.within), out)
		})
	})
}

// receive stores the rows of a COPY in a temporary table, and returns the statement that inserts them.
func (l *loader) receive(ctx context.Context, f *fragment, read RowReader) (insert string, err error) {
	statement, err := f.parse()
	if err != nil {
		return "", err
	}
	n, ok := statement.(*syntax.Copy)
	if !ok || !n.From {
		return "", f.expected("COPY table FROM STDIN", statement)
	}
	_, t, err := l.s.target(ctx, f, n.Table, catalog.Modify)
	if err != nil {
		return "", err
	}
	all := &target{fields: t.Latest().Schema().Fields}
	fields := slices.Clone(all.fields)
	if n.Columns != nil {
		fields = make([]deltalake.Field, len(n.Columns))
		for i, c := range n.Columns {
			if fields[i], err = all.field(c.Name); err != nil {
				return "", err
			}
		}
	}
	stored := slices.Clone(fields)
	var cols []Column
	var names, values []string
	for i, field := range fields {
		col, value := Column{field.Name, ducksql.TypeName(field.Type)}, ident(field.Name)
		if !field.Type.Primitive() {
			value = "CAST(CAST(" + value + " AS JSON) AS " + col.Type + ")"
		}
		if field.Type.Kind != deltalake.KindBinary {
			fields[i].Type = deltalake.Of(deltalake.KindString)
		}
		cols, names, values = append(cols, col), append(names, ident(field.Name)), append(values, value)
	}
	rows, err := l.fill(ctx, fields, func(add func(...driver.Value) error) error { return read(cols, add) })
	if err == nil { // like PostgreSQL, this COPY rounds to a column's precision without a warning
		_, err = loadCheck{s: l.s, postgres: true}.run(ctx, query{text: "FROM " + rows}, fields, stored)
	}
	table := f.src[n.Table[0].From:n.Table[len(n.Table)-1].To]
	return fmt.Sprintf("INSERT INTO %s (%s) SELECT %s FROM %s", table, strings.Join(names, ", "), strings.Join(values, ", "), rows), err
}
