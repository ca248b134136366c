package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/journal"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Tables returns all tables and views of the lake with their columns.
func (s *Session) Tables(ctx context.Context) (out []Table, err error) {
	names, err := s.lake.List(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range names {
		t, schema, err := s.lake.Head(ctx, n)
		if err != nil {
			continue // it is for whoever reads the table to say why
		}
		path := strings.Split(n, ".")
		if t.Schema, t.Name = "main", path[len(path)-1]; len(path) > 1 {
			t.Schema = strings.Join(path[:len(path)-1], ".")
		}
		for _, f := range schema.Fields {
			c := TableColumn{Name: f.Name, Type: ducksql.TypeName(f.Type), Null: f.Nullable}
			c.Securable = catalog.OnColumn(catalog.OnTable(t.Schema, t.Name), f)
			_ = json.Unmarshal(f.Metadata["comment"], &c.Comment) // most have none
			t.Columns = append(t.Columns, c)
		}
		out = append(out, t)
	}
	return out, nil
}

// Contents returns the databases and tables that the session's user may see now, with the user's rights.
func (s *Session) Contents(ctx context.Context) (databases []string, tables []Table, err error) {
	if err := s.lookAgain(ctx); err != nil {
		return nil, nil, err
	}
	if tables, err = s.Tables(ctx); err != nil {
		return nil, nil, err
	}
	for i := range tables {
		t := &tables[i]
		path := stmt.InLake([]string{t.Schema, t.Name})
		t.MaySelect, t.MayModify = s.lake.Allows(ctx, path, catalog.Select), s.lake.Allows(ctx, path, catalog.Modify)
		for i, c := range t.Columns {
			t.Columns[i].MaySelect = t.MaySelect || s.lake.MayUse(catalog.Unobserved(ctx), c.Securable, catalog.Select) == nil
		}
	}
	databases, err = s.lake.Databases(ctx)
	return databases, tables, err
}

// MayCreateIn reports whether the session's user may create tables in a database.
func (s *Session) MayCreateIn(ctx context.Context, database string) bool {
	return s.lake.MayIn(ctx, database, catalog.Create) == nil
}

// information is DuckDB's schema for what the lake has to say in information_schema.
const information = "information_schema of the lake"

// informs tells whether a query asks information_schema for what the lake knows.
func informs(t stmt.Ref) bool {
	return len(t.Path) == 2 && strings.EqualFold(t.Path[0], "information_schema") &&
		slices.ContainsFunc([]string{"tables", "columns", "views", "schemata", "statements"},
			func(s string) bool { return strings.EqualFold(s, t.Path[1]) })
}

// inform writes what the lake knows where queries of information_schema look.
func (s *Session) inform(ctx context.Context, asked string) error {
	if strings.EqualFold(asked, "statements") {
		own, err := s.own(ctx)
		if err != nil {
			return err
		}
		rows, err := journal.Rows(ctx, s.lake, clock.Wall().Now(), own)
		if err != nil {
			return err
		}
		of := make([]string, len(rows))
		for i, r := range rows {
			of[i] = "(" + strings.Join(r, ", ") + ")"
		}
		const columns = "id, who, state, began TIMESTAMPTZ, ended TIMESTAMPTZ, rows BIGINT, bytes BIGINT, statement, error"
		return s.informed(ctx, "statements", columns, of)
	}
	all, err := s.Tables(ctx)
	if err != nil {
		return err
	}
	var schemas, tables, views, columns []string
	row := func(to *[]string, values ...string) { *to = append(*to, "('lake', "+strings.Join(values, ", ")+")") }
	for _, t := range all {
		schema, name, kind := sqltext.Literal(t.Schema), sqltext.Literal(t.Name), "'BASE TABLE'"
		if one := "('lake', " + schema + ")"; !slices.Contains(schemas, one) {
			schemas = append(schemas, one)
		}
		if t.View != "" {
			kind = "'VIEW'"
			row(&views, schema, name, sqltext.Literal(t.View))
		}
		row(&tables, schema, name, kind)
		for i, c := range t.Columns {
			null := "'NO'"
			if c.Null {
				null = "'YES'"
			}
			row(&columns, schema, name, sqltext.Literal(c.Name), strconv.Itoa(i+1), null, sqltext.Literal(c.Type))
		}
	}
	for _, v := range []struct {
		name, columns string
		rows          []string
	}{
		{"schemata", "catalog_name, schema_name", schemas},
		{"tables", "table_catalog, table_schema, table_name, table_type", tables},
		{"views", "table_catalog, table_schema, table_name, view_definition", views},
		{"columns", "table_catalog, table_schema, table_name, column_name, ordinal_position INTEGER, is_nullable, data_type", columns},
	} {
		if err := s.informed(ctx, v.name, v.columns, v.rows); err != nil {
			return err
		}
	}
	return nil
}

// informed makes rows a view of the lake's information_schema. A column is a name and its type, by default VARCHAR.
// The types are declared, because DuckDB would infer other ones from no rows or from small numbers.
func (s *Session) informed(ctx context.Context, name, columns string, rows []string) error {
	var names, casts []string
	for c := range strings.SplitSeq(columns, ", ") {
		column, kind, _ := strings.Cut(c, " ")
		names = append(names, column)
		casts = append(casts, fmt.Sprintf("v.%[1]s::%[2]s AS %[1]s", sqltext.Ident(column), cmp.Or(kind, "VARCHAR")))
	}
	end := ""
	if len(rows) == 0 {
		rows, end = []string{"(" + strings.Repeat("NULL, ", len(names)-1) + "NULL)"}, " WHERE false"
	}
	return s.db.Exec(ctx, duck.Query{Text: fmt.Sprintf("CREATE SCHEMA IF NOT EXISTS %[1]s; CREATE OR REPLACE VIEW %[1]s.%s AS SELECT %s FROM (VALUES %s) AS v(%s)%s",
		sqltext.Ident(information), name, strings.Join(casts, ", "), strings.Join(rows, ", "), strings.Join(names, ", "), end)})
}
