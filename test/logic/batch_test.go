package logic

import (
	"cmp"
	dbsql "database/sql"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/test/logic/suite"
)

var exactNames = flag.Bool("names", false, "ask batch SQL for Spark's column names, and compare all of them")

// A batch runs cases in sessions on a lake that has their tables as Delta tables.
type batch struct {
	t        *testing.T
	lake     string
	tables   map[string]*suite.Table // that are not in the lake yet
	session  *sql.Session
	settings suite.Settings

	sparkNames bool // expressions get Spark's column names, and not those of Weir's releases
	warned     bool
}

func (b *batch) warn(message string) {
	b.warned = b.warned || strings.HasPrefix(message, dialect.SparkRefuses) || strings.Contains(message, "but Spark")
}

func (b *batch) close() {
	if b.session != nil {
		must(b.t, b.session.Close())
	}
}

func newSession(t *testing.T, lake, dialect string, warn func(string)) *sql.Session {
	params := map[string]string{"n": "2", "name": "x' OR 1=1 --"} // for update.logic
	o := sql.Options{Lake: lake, Dialect: dialect, Threads: 1, Params: params}
	o.External.Warn = warn
	s, err := sql.New(t.Context(), o)
	must(t, err)
	return s
}

// run runs statements, and returns the result of the last query among them.
func (b *batch) run(s suite.Settings, text string) suite.Answer {
	ctx := b.t.Context()
	for name, t := range b.tables {
		store := deltalake.NewFolderStore(filepath.Join(b.lake, name))
		options := deltalake.CreateOptions{Schema: t.Schema}
		_, err := deltalake.CreateFrom(ctx, store, options, deltalake.Batches(t.Batch), deltalake.WriteOptions{})
		must(b.t, err)
	}
	b.tables = nil
	if s.Dialect != b.settings.Dialect {
		b.close()
		b.session, b.settings = newSession(b.t, b.lake, s.Dialect, b.warn), suite.Settings{Dialect: s.Dialect, Zone: "UTC"}
	}
	if s.Dialect == "spark" && (b.sparkNames || *exactNames) {
		text = "SET spark.weir.columnNames = spark;\n" + text
	}
	if s != b.settings {
		b.settings.Zone = "" // It is unknown if only one of the statements succeeds.
		if err := b.session.Run(ctx, setStatements(s), new(result)); err != nil {
			return suite.Failure(suite.Analysis, err)
		}
		b.settings = s
	}
	b.warned = false
	r := new(result)
	err := b.session.Run(ctx, text, r)
	switch {
	case errors.As(err, new(*sql.BrokenError)):
		return suite.Failure(suite.Crash, err)
	case err != nil:
		return suite.Failure(suite.Execution, err)
	}
	a := r.answer()
	a.ExactNames, a.Warned = *exactNames, b.warned
	return a
}

func setStatements(s suite.Settings) string {
	if s.Dialect == "flink" {
		return fmt.Sprintf("SET 'table.local-time-zone' = '%s';\n", s.Zone)
	}
	return fmt.Sprintf("SET spark.sql.ansi.enabled = %t;\nSET TIME ZONE '%s';\n", !s.NonANSI, s.Zone)
}

func (b *batch) query(group []*suite.Case) suite.Answer {
	c := group[0]
	if c.Kind != suite.Expr {
		return b.run(c.Settings, c.Text)
	}
	return suite.ByRow(c, func(ids []int32) suite.Answer {
		return b.run(c.Settings, "SELECT "+selectList(group)+" FROM "+c.From.Name+whereIDs(ids))
	})
}

func whereIDs(ids []int32) string {
	return strings.NewReplacer("[", " WHERE id IN (", " ", ", ", "]", ")").Replace(fmt.Sprint(ids))
}

// update assigns expressions to string columns by an UPDATE in DuckDB's dialect, where they have their own meaning.
func (b *batch) update(group []*suite.Case) suite.Answer {
	var added, assignments, names []string
	for k, c := range group {
		added = append(added, "NULL::VARCHAR AS "+resultName(k))
		assignments = append(assignments, resultName(k)+" = "+c.Text)
		names = append(names, resultName(k))
	}
	return b.run(suite.Settings{Dialect: "duckdb", Zone: "UTC"}, fmt.Sprintf(
		`CREATE OR REPLACE TABLE updated AS SELECT *, %s FROM %s; UPDATE updated AS %[2]s SET %s;
		SELECT %s FROM updated ORDER BY id`,
		strings.Join(added, ", "), group[0].From.Name, strings.Join(assignments, ", "), strings.Join(names, ", ")))
}

// A result is the output of a session.
type result struct {
	fields  []column.Field
	columns []sql.Column
	rows    [][]any
}

func (r *result) Fields(fields []column.Field)       { r.fields = fields }
func (r *result) Columns(columns []sql.Column) error { r.columns, r.rows = columns, nil; return nil }
func (r *result) Row(values []any) error             { r.rows = append(r.rows, slices.Clone(values)); return nil }
func (*result) End() error                           { return nil }
func (*result) Done(string, int64) error             { return nil }

func (r *result) answer() suite.Answer {
	b := &column.Batch{Schema: new(column.Schema), Len: len(r.rows)}
	for k, c := range r.columns {
		tokens := typeTokens(typeToken.FindAllString(c.Type, -1))
		f := column.Field{Name: c.Name, Type: tokens.parse(), Nullable: r.fields == nil || r.fields[k].Nullable}
		v := column.NewVector(f.Type)
		for _, row := range r.rows {
			if err := callback.Append(v, row[k]); err != nil {
				return suite.Failure(suite.Crash, err)
			}
		}
		b.Schema.Fields, b.Columns = append(b.Schema.Fields, f), append(b.Columns, v)
	}
	a := suite.AnswerOf(b)
	a.Displayed, a.HasNullability = true, true
	return a
}

var (
	typeToken = regexp.MustCompile(`"(""|[^"])*"|DECIMAL\(.*?\)|\w+|\[\]|[(),]`)
	duckTypes = map[string]string{
		"TINYINT": "byte", "SMALLINT": "short", "BIGINT": "long", "VARCHAR": "string", "BLOB": "binary",
		"TIMESTAMPTZ": "timestamp", "TIMESTAMP": "timestamp_ntz",
	}
)

// typeTokens are the unread tokens of DuckDB's name for a type.
type typeTokens []string

func (p *typeTokens) next() (token string) {
	token, *p = (*p)[0], (*p)[1:]
	return token
}

func (p *typeTokens) parse() (t *column.Type) {
	switch name := p.next(); name {
	case "MAP":
		var parts []*column.Type
		for p.next() != ")" {
			parts = append(parts, p.parse())
		}
		t = column.MapOf(parts[0], parts[1])
	case "STRUCT":
		var fields []column.Field
		for p.next() != ")" {
			fields = append(fields, column.Col(strings.Trim(p.next(), `"`), p.parse()))
		}
		t = column.StructOf(fields...)
	default:
		var err error
		t, err = column.ParsePrimitive(cmp.Or(duckTypes[name], strings.ToLower(name)))
		if err != nil {
			panic(err)
		}
	}
	for ; len(*p) > 0 && (*p)[0] == "[]"; p.next() {
		t = column.ListOf(t)
	}
	return t
}

// plainDuckDB returns a place that gives the text of a query to DuckDB, without Weir. Its types are not Spark's.
func plainDuckDB(t *testing.T) suite.Place {
	db, err := dbsql.Open("duckdb", "?threads=1&autoinstall_known_extensions=false&"+
		"default_null_order=nulls_first_on_asc_last_on_desc")
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	loaded := map[string]*suite.Table{}
	return suite.Place{Name: "duckdb", Applies: isSQL, Run: func(group []*suite.Case) suite.Answer {
		for name, table := range tablesRead(group[0]) {
			if loaded[name] != table {
				_, err := db.ExecContext(t.Context(), "CREATE OR REPLACE TABLE "+name+" AS "+table.Query)
				must(t, err)
				loaded[name] = table
			}
		}
		rows, err := db.QueryContext(t.Context(), group[0].Text)
		if err != nil {
			t.Fatalf("%s is not portable: %v", group[0].Text, err)
		}
		defer rows.Close()
		a := readRows(t, rows).answer()
		a.HasNullability = false
		for k := range a.Columns {
			a.Columns[k].Type = suite.AnyType
		}
		return a
	}}
}

func readRows(t *testing.T, rows *dbsql.Rows) *result {
	types, err := rows.ColumnTypes()
	must(t, err)
	r, row := new(result), make([]any, len(types))
	var into []any
	for k, c := range types {
		r.columns = append(r.columns, sql.Column{Name: c.Name(), Type: c.DatabaseTypeName()})
		into = append(into, &row[k])
	}
	for rows.Next() {
		must(t, rows.Scan(into...))
		must(t, r.Row(row))
	}
	must(t, rows.Err())
	return r
}
