package jobs

import (
	"database/sql"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
)

// An oracle is a DuckDB with one schema for each step of a history.
type oracle struct {
	t  testing.TB
	db *sql.DB
}

func newOracle(t testing.TB) *oracle {
	db, err := sql.Open("duckdb", "?threads=1")
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	t.Cleanup(func() { db.Close() })
	return &oracle{t, db}
}

func (o *oracle) exec(format string, args ...any) {
	o.t.Helper()
	if _, err := o.db.ExecContext(o.t.Context(), fmt.Sprintf(format, args...)); err != nil {
		o.t.Fatal(err)
	}
}

func (o *oracle) load(steps []step) {
	for s, step := range steps {
		o.exec("CREATE SCHEMA IF NOT EXISTS step%d", s)
		for i, t := range tables {
			o.exec("CREATE OR REPLACE TABLE step%d.%s (%s)", s, t.name, strings.ReplaceAll(t.columns(), "ARRAY<BIGINT>", "BIGINT[]"))
			var rows []string
			for _, r := range step.rows[i] {
				rows = append(rows, "("+strings.ReplaceAll(strings.Join(r, ", "), `"`, "'")+")")
			}
			if rows != nil {
				o.exec("INSERT INTO step%d.%s VALUES %s", s, t.name, strings.Join(rows, ", "))
			}
		}
	}
}

// use makes the names of the tables stand for their rows after a step, which is given for each.
func (o *oracle) use(steps ...int) {
	if slices.Min(steps) == slices.Max(steps) {
		o.exec("USE step%d", steps[0])
		return
	}
	o.exec("USE main")
	for i, t := range tables {
		o.exec("CREATE OR REPLACE VIEW %[1]s AS FROM step%[2]d.%[1]s", t.name, steps[i])
	}
}

// answer returns the sorted rows of a query.
func (o *oracle) answer(query string) (all []string, err error) {
	rows, err := o.db.QueryContext(o.t.Context(), windowsInDuckDB.Replace(query))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	for err == nil && rows.Next() {
		values, pointers := make([]any, len(columns)), make([]any, len(columns))
		for i := range values {
			pointers[i] = &values[i]
		}
		err = rows.Scan(pointers...)
		all = append(all, line(values))
	}
	if err != nil {
		return nil, err
	}
	slices.Sort(all)
	return all, rows.Err()
}

// line returns a text that is the same for equal rows, whatever the types of their numbers are.
func line(values []any) string {
	texts := make([]string, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case nil:
			texts[i] = "null"
		case string:
			texts[i] = strconv.Quote(v)
		case time.Time:
			texts[i] = v.UTC().Format(time.RFC3339Nano)
		case duckdb.Decimal:
			texts[i] = number(parseFloat(v.String()))
		case float64:
			texts[i] = number(v)
		case int8, int16, int32, int64, uint64, *big.Int, bool:
			texts[i] = fmt.Sprint(v)
		default:
			panic(fmt.Sprintf("a value of type %T", v))
		}
	}
	return strings.Join(texts, ",")
}

func number(x float64) string { return strconv.FormatFloat(x+0, 'f', -1, 64) }

func parseFloat(text string) float64 {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		panic(err)
	}
	return x
}

// lineAt is line for a row of a batch.
func lineAt(b *column.Batch, at int) string {
	values := make([]any, len(b.Columns))
	for i, v := range b.Columns {
		switch x := column.ScalarAt(v, at); x.Kind {
		case column.NullScalar:
		case column.BoolScalar:
			values[i] = x.Int != 0
		case column.TextScalar:
			values[i] = x.Str
		case column.DateScalar:
			values[i] = time.Unix(x.Int*86400, 0).UTC()
		case column.TimeScalar:
			values[i] = time.UnixMicro(x.Int)
		case column.IntScalar:
			values[i] = x.Int
		case column.DecimalScalar:
			values[i] = parseFloat(x.Text())
		default:
			values[i] = x.Float()
		}
	}
	return line(values)
}
