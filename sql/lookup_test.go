package sql_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lookup"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

const lookupTable = `CREATE TABLE t AS SELECT i AS Id, (i % 3)::smallint AS shop, 'n''' || i AS name, i % 2 = 0 AS even,
	(i * 1.25)::decimal(10, 2) AS price, DATE '1969-12-29' + i::int AS day, (i / 10)::float AS f, nullif(i, 3) AS gap,
	TIMESTAMPTZ '2026-01-01 00:00:00Z' + to_microseconds(i) AS seen, seen::timestamp AS wall, encode(name) AS raw,
	i::tinyint AS tiny, [day, NULL] AS days, {'p': price, 's': seen} AS s, MAP {name: [f]} AS m FROM range(9) r(i)`

func openLookupTable(t *testing.T) (*duck.DB, *column.Batch) {
	db := connectDuck(t)
	if err := db.SetAll(t.Context(), lookupTable); err != nil {
		t.Fatal(err)
	}
	rows, err := db.Spool(t.Context(), duck.Query{Text: "FROM t"})
	if err != nil {
		t.Fatal(err)
	}
	b := column.NewBatch(rows.Schema)
	for part, err := range rows.All {
		if err != nil {
			t.Fatal(err)
		}
		for i, v := range part.Columns {
			for row := range part.Len {
				b.Columns[i].AppendFrom(v, row)
			}
		}
		b.Len += part.Len
	}
	return db, b
}

type printed struct {
	result.Shape
	rows string
}

func (p *printed) Row(values []any) error {
	for i, v := range values {
		p.rows += fmt.Sprintf("%T %s, ", v, result.Text(v, p.Cols[i].Type))
	}
	return nil
}

func (p *printed) String() string { return strings.ReplaceAll(fmt.Sprint(p.Cols), ", ", ",") + p.rows }

// answer runs a lookup with a linear search for its index. It returns "" if the lookup is declined.
func answer(t *testing.T, b *column.Batch, d syntax.Dialect, text string, args ...lookup.Arg) string {
	q := lookup.Parse(text, d)
	if q == nil || q.Bind(b.Schema, time.UTC) == nil {
		return ""
	}
	p := q.Bind(b.Schema, time.UTC)
	keys, ok := p.Keys(args)
	if !ok {
		return ""
	}
	var rows []int
	for i := range b.Len {
		for k := range keys[0].Len {
			equal := true
			for c, name := range q.KeyColumns {
				want, valid := keys[c].AppendKey(nil, k)
				got, _ := b.Columns[b.Schema.Index(name)].AppendKey(nil, i)
				equal = equal && valid && bytes.Equal(got, want)
			}
			if equal {
				rows = append(rows, i)
			}
		}
	}
	rows, ok = p.Arrange(b, slices.Compact(rows), args)
	if !ok {
		return ""
	}
	out := &printed{}
	if err := p.Send(b, rows, out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// A lookup has DuckDB's result, or is declined.
func TestLookupEqualsDuckDB(t *testing.T) {
	db, b := openLookupTable(t)
	check := func(text, got string) {
		t.Helper()
		want := &printed{}
		if err := db.Stream(t.Context(), duck.Query{Text: text}, want); err != nil || got != want.String() {
			t.Errorf("%s\n got %s\nwant %s, %v", text, got, want, err)
		}
	}
	for _, text := range []string{
		"SELECT * FROM t WHERE id = 3",
		`SELECT ID, id, x.name AS "N", x.* FROM t x WHERE 2 = x.id`,
		"SELECT id FROM t WHERE (shop IN (0, 1, 1)) AND id IN (0, 4, 5, 6, -1) ORDER BY shop DESC, f LIMIT 2",
		"SELECT id FROM t WHERE (shop, name) IN ((1, 'n''4'), (2, 'n''1'), (0, 'n''0')) AND even = true ORDER BY id",
		"SELECT id FROM t WHERE id = ANY (ARRAY[1, 2]) ORDER BY name DESC",
		"SELECT even AS id, id AS n FROM t WHERE shop = 0 ORDER BY 1, 2 DESC",
		"SELECT name AS id FROM t WHERE id = '1' LIMIT 1",
		"SELECT id FROM t WHERE price = 2.5 AND day = '1969-12-31' AND seen = '2026-01-01T01:00:00.000002+01'::timestamptz",
	} {
		check(text, answer(t, b, syntax.DuckDB, text))
	}
	for _, f := range b.Schema.Fields {
		for _, constant := range []string{
			"1", "-0", "01", "5", "1.0", "1.251", "1.250", "1e0", "0.1", "1_0", "257", "4294967297", "18446744073709551617",
			"'1'", "' 1'", "'1.4'", "'257'", "'n''1'", `E'n\'1'`, "1::text", "1.25::int", "'1'::int", "70000::int2", "NULL",
			"true", "'t'", "DATE '1969-12-30'", "'1969-12-30 10:00:00'", "'1970-02-30'", "'2026-01-01'::timestamptz",
			"TIMESTAMPTZ '2026-01-01 00:00:00.0000019Z'", "id", "$1", "'2026-01-01 00:00:00'::timestamp",
			"TIMESTAMP '2026-01-01 00:00:00.000001'", "'2026-01-01 01:00:00+01'::timestamp",
		} {
			for _, form := range []string{"= %s", "IN (%s, %[1]s)", "= ANY ([%s])"} {
				text := "SELECT id FROM t WHERE " + f.Name + " " + fmt.Sprintf(form, constant) + " ORDER BY id"
				if got := answer(t, b, syntax.DuckDB, text); got != "" {
					check(text, got)
				}
			}
		}
	}
	list := lookup.Arg{Value: stmt.List{Of: "INTEGER", Values: []*string{new("4"), nil, new("5")}}}
	for _, tt := range []struct {
		dialect            syntax.Dialect
		where, same, types string
		args               []lookup.Arg
	}{
		{syntax.DuckDB, "id = ANY ($1) AND shop = $2", "id = 4", "[BIGINT[] SMALLINT]", []lookup.Arg{list, {Type: "BIGINT", Value: "1"}}},
		{syntax.DuckDB, "id = ANY ($1::int2[])", "id BETWEEN 4 AND 5", "[SMALLINT[]]", []lookup.Arg{list}},
		{syntax.DuckDB, "id = ANY ($1) AND shop = 1", "false", "[BIGINT[]]", []lookup.Arg{{Value: stmt.List{Of: "BIGINT"}}}},
		{syntax.DuckDB, "gap = $1::int", "false", "[INTEGER]", []lookup.Arg{{Type: "INTEGER", Value: nil}}},
		{syntax.DuckDB, "raw = $1", "id = 1", "[BLOB]", []lookup.Arg{{Type: "BLOB", Value: []byte("n'1")}}},
		{syntax.DuckDB, "wall = $1", "id = 1", "[TIMESTAMP]", []lookup.Arg{{Type: "TIMESTAMP", Value: "2026-01-01 00:00:00.000001"}}},
		{syntax.Spark, "name = $1 LIMIT $2", "id = 1", "[VARCHAR BIGINT]", []lookup.Arg{{Type: "VARCHAR", Value: "n'1"}, {Type: "BIGINT", Value: "1"}}},
	} {
		const start = "SELECT name FROM t WHERE "
		check(start+tt.same, answer(t, b, tt.dialect, start+tt.where, tt.args...))
		types := lookup.Parse(start+tt.where, tt.dialect).Bind(b.Schema, time.UTC).ParamTypes(len(tt.args))
		if fmt.Sprint(types) != tt.types {
			t.Errorf("%s: the parameters are %v, want %s", tt.where, types, tt.types)
		}
	}
	for _, text := range []string{
		"id FROM t", "id FROM t WHERE id = 1 OR id = 2", "id FROM t WHERE id NOT IN (1)", "id FROM t WHERE id = ALL ([1])",
		"id FROM t WHERE id = 1 AND id = 2", "id FROM t WHERE id IN (SELECT 1)", "id FROM t, t u WHERE id = 1",
		"DISTINCT shop FROM t WHERE shop = 1", "shop FROM t WHERE shop = 1 GROUP BY ALL", "s.p FROM t WHERE id = 1",
		"shop FROM t WHERE shop = 1 GROUP BY ()", "* EXCLUDE (id) FROM t WHERE id = 1", "s.* FROM t WHERE id = 1",
		"* RENAME (id AS x) FROM t WHERE id = 1", "t.id FROM t u WHERE id = 1", "id FROM t u(shop, id) WHERE id = 1",
		"id FROM t VERSION AS OF 1 WHERE id = 1", "id FROM t AT (VERSION => 1) WHERE id = 1", "nothing FROM t WHERE id = 1",
		"id FROM t WHERE shop = 1 OFFSET 1", "id FROM t WHERE shop = 1 LIMIT 10%", "id FROM t WHERE shop = 1 LIMIT -1",
		"id FROM t WHERE shop = 1 USING SAMPLE 1", "id FROM t TABLESAMPLE (1 ROWS) WHERE shop = 1",
		"id FROM t WHERE shop = 0 ORDER BY gap", "even AS id FROM t WHERE shop = 0 ORDER BY id",
		"id FROM t WHERE shop = 0 ORDER BY 2", "id FROM t WHERE shop = 0 ORDER BY ALL", "id INTO u FROM t WHERE id = 1",
		"*, id FROM t WHERE shop = 0 ORDER BY 2", "id FROM t WHERE shop = 0 ORDER BY 0",
		"id FROM t WHERE name = 'N' COLLATE nocase", "id FROM t WHERE id = 1 FOR UPDATE",
		"id FROM t WHERE shop = 0 ORDER BY even FETCH FIRST 1 ROWS WITH TIES",
	} {
		if got := answer(t, b, syntax.DuckDB, "SELECT "+text); got != "" {
			t.Errorf("SELECT %s is no lookup, and gives %s", text, got)
		}
	}
}
