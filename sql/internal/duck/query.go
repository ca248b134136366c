package duck

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/result"
)

// A Query is a text for DuckDB with the values of its parameters.
type Query struct {
	Text string
	Args []any
	// DeltaTypes says that each column is cast to a type that a table can have, so that Copy need not look at them.
	DeltaTypes bool
}

func (q Query) withoutRows() Query {
	q.Text = "SELECT * FROM (" + q.Text + "\n) LIMIT 0"
	return q
}

// A Selection is a prepared query with its columns. In DuckDB's dialect those have no types.
type Selection struct {
	Query
	Columns []deltalake.Field
	Result  []deltalake.Field // see ducksql.Query; nil in DuckDB's dialect
}

// Exec runs a text that has no result of interest.
func (db *DB) Exec(ctx context.Context, q Query) error {
	_, err := db.Conn.ExecContext(ctx, q.Text, q.Args...)
	return db.Explain(err)
}

// Stream runs a query and gives its rows to out.
func (db *DB) Stream(ctx context.Context, q Query, out result.Output) error {
	rows, err := db.Conn.QueryContext(ctx, q.Text, q.Args...)
	if err != nil {
		return db.Explain(err)
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	if err != nil {
		return err
	}
	cols := make([]result.Column, len(types))
	values, to := make([]any, len(types)), make([]any, len(types))
	for i, t := range types {
		cols[i] = result.Column{Name: t.Name(), Type: t.DatabaseTypeName()}
		to[i] = &values[i]
	}
	if err := out.Columns(cols); err != nil {
		return err
	}
	for rows.Next() {
		if err := rows.Scan(to...); err != nil {
			return err
		}
		if err := out.Row(values); err != nil {
			return err
		}
	}
	if err := rows.Err(); err != nil {
		return db.Explain(err)
	}
	return out.End()
}

// Examine looks at a query that DuckDB has read and not run.
func (db *DB) Examine(ctx context.Context, text string, look func(*duckdb.Stmt) error) error {
	return db.Conn.Raw(func(c any) error {
		prepared, err := c.(*duckdb.Conn).PrepareContext(ctx, text)
		if err != nil {
			return db.Explain(err)
		}
		defer prepared.Close()
		return look(prepared.(*duckdb.Stmt))
	})
}

// CheckDistinct refuses a query two of whose columns have one name, where they get names in the lake.
func (db *DB) CheckDistinct(ctx context.Context, q Query) error {
	return db.Examine(ctx, q.Text, func(st *duckdb.Stmt) error {
		n, err := st.ColumnCount()
		seen := map[string]bool{}
		for i := 0; i < n && err == nil; i++ {
			var name string
			if name, err = st.ColumnName(i); err == nil && seen[strings.ToLower(name)] {
				return fmt.Errorf("column %s is named twice by the query: say AS and another name for one", name)
			}
			seen[strings.ToLower(name)] = true
		}
		return err
	})
}

// ColumnNames returns the names of a query's columns.
func (db *DB) ColumnNames(ctx context.Context, q Query) ([]string, error) {
	probe, err := db.Conn.QueryContext(ctx, "SELECT * FROM ("+q.Text+"\n) LIMIT 0", q.Args...)
	if err != nil {
		return nil, db.Explain(err)
	}
	names, err := probe.Columns()
	return names, errors.Join(err, probe.Close())
}

// renamed matches the name that a subquery gives to a column whose name is taken.
var renamed = regexp.MustCompile(`[_:]\d+$`)

// ResultColumns returns the columns of a query without computing its rows.
func (db *DB) ResultColumns(ctx context.Context, q Query) ([]result.Column, error) {
	r := &result.Shape{}
	if err := db.Stream(ctx, q.withoutRows(), r); err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(r.Cols, func(c result.Column) bool { return renamed.MatchString(c.Name) }) {
		return r.Cols, nil
	}
	names := &firstColumn{}
	// not every query can follow DESCRIBE
	if db.Stream(ctx, Query{Text: "DESCRIBE " + q.Text, Args: q.Args}, names) == nil && len(names.texts) == len(r.Cols) {
		for i, name := range names.texts {
			r.Cols[i].Name = name
		}
	}
	return r.Cols, nil
}

// Typed returns the columns of a selection with the types that a table would give them.
func (db *DB) Typed(ctx context.Context, rows *Selection) ([]deltalake.Field, error) {
	if rows.Columns[0].Type != nil {
		return rows.Columns, nil
	}
	return db.FieldsOf(ctx, rows.Query)
}

// FieldsOf returns the columns that a table would have for a query of DuckDB's.
func (db *DB) FieldsOf(ctx context.Context, q Query) ([]deltalake.Field, error) {
	empty, err := db.Spool(ctx, q.withoutRows())
	if err != nil {
		return nil, err
	}
	empty.Drop()
	return empty.Schema.Fields, nil
}

// firstColumn is an Output that keeps the strings in the first column.
type firstColumn struct {
	result.Shape
	texts []string
}

func (c *firstColumn) Row(values []any) error {
	text, _ := values[0].(string)
	c.texts = append(c.texts, text)
	return nil
}
