package lineage

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/streaming"
)

// show writes outputs in lines that tests can compare. An input that takes only appends ends with a plus sign.
func show(outputs []api.Output) string {
	var b strings.Builder
	for _, o := range outputs {
		fmt.Fprintf(&b, "%s (%s) <-", o.Dataset, o.Mode)
		for _, in := range o.Inputs {
			fmt.Fprint(&b, " ", in.Dataset, map[bool]string{true: "+"}[in.AppendsOnly])
		}
		b.WriteString("\n")
		for _, c := range o.Columns {
			if o.Mode == api.WriteDeadLetters {
				break
			}
			fmt.Fprintf(&b, "  %s:", strings.TrimSpace(c.Name+" "+c.Type))
			for _, from := range c.From {
				fmt.Fprintf(&b, " %s.%s", from.Dataset, from.Column)
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

func compare(t *testing.T, got, want string) {
	t.Helper()
	if strings.TrimSpace(got) != strings.TrimSpace(want) {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

type lake map[string][]column.Field

func (l lake) Table(name string) (*streaming.LakeTable, error) {
	if l[name] == nil {
		return nil, nil
	}
	return &streaming.LakeTable{Schema: column.NewSchema(l[name]...)}, nil
}

func compile(t *testing.T, file, text string) jobfile.Definition {
	t.Helper()
	tables := lake{"ref.stores": {column.Col("store", column.Of(column.KindString)), column.Col("city", column.Of(column.KindString))}}
	d, err := jobfile.Compile(t.Context(), registry.WithoutMySQLDrivers(nil), file, []byte(text), jobfile.Options{Tables: tables})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

const orders = `
CREATE TABLE orders (id BIGINT, store STRING, price INT, qty INT, tags ARRAY<STRING>, ms BIGINT, now AS PROCTIME(),
  ts AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR ts AS ts) WITH ('connector' = 'kafka', 'topic' = 'o', 'format' = 'json');
`

func TestJobs(t *testing.T) {
	for _, c := range []struct{ name, file, text, want string }{
		{"views of one file are a chain", "a.sql", orders + `
SET 'errors' = 'files'; SET 'errors.path' = 'refused';
CREATE MATERIALIZED VIEW bronze.o AS SELECT id, store, price * qty AS total, ts FROM orders;
CREATE VIEW big AS SELECT * FROM bronze.o WHERE total > 1;
CREATE MATERIALIZED VIEW silver.o (CONSTRAINT ok EXPECT (total < 9)) AS SELECT city, total, ts FROM big JOIN ref.stores USING (store);
CREATE MATERIALIZED VIEW Gold.Sums AS SELECT city, sum(total) AS total, count(*) AS n FROM silver.o GROUP BY city;
CREATE TABLE out (city STRING, n BIGINT, PRIMARY KEY (city) NOT ENFORCED) WITH ('connector' = 'postgres', 'table' = 'sums');
INSERT INTO out SELECT city, n FROM gold.sums;`, `
bronze.o (view) <- topic:o
  id long: topic:o.id
  store string: topic:o.store
  total integer: topic:o.price topic:o.qty
  ts timestamp: topic:o.ms
silver.o (view) <- bronze.o ref.stores
  city string: ref.stores.city
  total integer: bronze.o.total
  ts timestamp: bronze.o.ts
gold.sums (view) <- silver.o
  city string: silver.o.city
  total long: silver.o.total
  n long:
postgres:sums (change) <- gold.sums
  city string: gold.sums.city
  n long: gold.sums.n
files:refused (dead letters) <- ref.stores topic:o`},

		{"a lookup in a view of the file", "a.sql", orders + `
CREATE MATERIALIZED VIEW ref.upper AS SELECT store, upper(city) AS city FROM ref.stores;
CREATE MATERIALIZED VIEW a AS SELECT s.city FROM orders o JOIN ref.upper FOR SYSTEM_TIME AS OF o.now AS s ON s.store = o.store;
CREATE MATERIALIZED VIEW b AS SELECT city FROM STREAM ref.stores;`, `
ref.upper (view) <- ref.stores
  store string: ref.stores.store
  city string: ref.stores.city
a (view) <- ref.upper topic:o
  city string: ref.upper.city
b (view) <- ref.stores+
  city string: ref.stores.city`},

		{"operators", "a.sql", orders + `
CREATE MATERIALIZED VIEW w AS SELECT window_end, max(price) FILTER (WHERE qty > 1) AS top
  FROM TABLE(TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end;
CREATE MATERIALIZED VIEW n AS SELECT * FROM (SELECT id, row_number() OVER (PARTITION BY store ORDER BY price) AS n FROM orders) WHERE n < 3;
CREATE MATERIALIZED VIEW e AS SELECT tag FROM orders LATERAL VIEW explode(tags) t AS tag UNION ALL SELECT city FROM ref.stores;
CREATE MATERIALIZED VIEW m AS SELECT * FROM orders MATCH_RECOGNIZE (PARTITION BY store ORDER BY ts MEASURES b.price - a.qty AS gap
  PATTERN (a b) DEFINE b AS b.id > a.id);
CREATE MATERIALIZED VIEW s AS SELECT id FROM orders WHERE store IN (SELECT store FROM ref.stores);`, `
w (view) <- topic:o
  window_end timestamp: topic:o.ms
  top integer: topic:o.price topic:o.qty
n (view) <- topic:o
  id long: topic:o.id
  n long: topic:o.price topic:o.store
e (view) <- ref.stores topic:o
  tag string: ref.stores.city topic:o.tags
m (view) <- topic:o
  store string: topic:o.store
  gap integer: topic:o.price topic:o.qty
s (view) <- ref.stores topic:o
  id long: topic:o.id`},

		{"a flow", "a.yaml", `
flow: a
sources:
  in: {kafka: {topic: [a, b], connection: eu, fields: {store: string, qty: int}}}
steps:
  - {name: cities, enrich: {table: ref/stores, by: store, add: {city: string}}}
  - select: {city: city, twice: qty * 2}
sinks:
  out: {delta: {table: Silver/Sales}, failover: {delta: {table: spare.sales}}}
`, `
silver.sales (append) <- ref.stores topic:a@eu topic:b@eu
  city string: ref.stores.city
  twice integer: topic:a@eu.qty topic:b@eu.qty
spare.sales (append) <- ref.stores topic:a@eu topic:b@eu
  city string: ref.stores.city
  twice integer: topic:a@eu.qty topic:b@eu.qty`},

		{"fields that are not declared", "a.yaml", `
flow: a
sources:
  in: {kafka: {topic: a}}
steps:
  - set: {loud: upper(name)}
sinks:
  out: {kafka: {topic: b}}
`, `
topic:b (append) <- topic:a
  name variant: topic:a.name
  *: topic:a.*
  loud string: topic:a.name`},

		{"a mirror", "a.yaml", `
flow: a
sources:
  in: {postgres: {tables: [orders, lines]}}
sinks:
  out: {delta: {table: "bronze.{table}"}}
`, `
bronze.orders (change) <- postgres:orders
bronze.lines (change) <- postgres:lines`},
	} {
		t.Run(c.name, func(t *testing.T) {
			outputs, err := OfJob(compile(t, c.file, c.text), nil)
			if err != nil {
				t.Fatal(err)
			}
			compare(t, show(outputs), c.want)
		})
	}
}

func TestAnOptimizedPlanLeadsToItsSources(t *testing.T) {
	p, err := compile(t, "a.sql", orders+`
CREATE MATERIALIZED VIEW a AS SELECT store, price * qty AS total, ts FROM orders;
CREATE MATERIALIZED VIEW b AS SELECT window_end, sum(total) AS total
  FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end;`).Plan(nil)
	if err != nil {
		t.Fatal(err)
	}
	outputs, err := OfPlan(p, registry.WithoutMySQLDrivers(nil))
	if err != nil {
		t.Fatal(err)
	}
	compare(t, show(outputs[1:]), `
b (view) <- topic:o
  window_end timestamp: topic:o.ms
  total long: topic:o.price topic:o.qty`)
}

// An operator is a type of package plan with the method derive.
func TestEveryOperatorHasACase(t *testing.T) {
	cases, err := os.ReadFile("operators.go")
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("../../sql/plan/*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil && fn.Name.Name == "derive" {
				found++
				if name := fmt.Sprint(fn.Recv.List[0].Type); !regexp.MustCompile(`case [^:]*\bplan\.` + name + `[,:]`).Match(cases) {
					t.Errorf("tracer.compute has no case for plan.%s", name)
				}
			}
		}
	}
	if found < 40 {
		t.Errorf("found only %d operators", found)
	}
}

func TestFieldsOfParsedRecords(t *testing.T) {
	const (
		raw    = "STREAM read_kafka(bootstrapServers => '127.0.0.1:1', subscribe => 'o')"
		parsed = "from_json(CAST(value AS STRING), 'shop STRING, buyer STRUCT<name: STRING>, note STRING')"
		avro   = `'{"type": "record", "name": "o", "fields": [{"name": "shop", "type": "string"}]}'`
	)
	for _, c := range []struct{ query, want string }{
		{"SELECT {parsed}.shop AS x FROM {raw}", "shop"},
		{"SELECT upper(r.SHOP) || r.note AS x FROM (SELECT {parsed} AS r FROM {raw}) WHERE r.note > ''", "note shop"},
		{"SELECT shop AS x FROM (SELECT r.* FROM (SELECT {parsed} AS r FROM {raw}))", "shop"},
		{"SELECT {parsed}.buyer.name AS x FROM {raw}", "buyer"},
		{"SELECT r.shop AS x FROM (SELECT {parsed} r FROM {raw} UNION ALL SELECT {parsed} FROM {raw})", "shop"},
		{"SELECT from_json(string(value), 'MAP<STRING, INT>')['qty'] AS x FROM {raw}", "qty"},
		{"SELECT from_avro(value, " + avro + ").shop AS x FROM {raw}", "shop"},
		// None of these takes a field of the record by its name.
		{"SELECT {parsed} AS x FROM {raw}", "value"},
		{"SELECT from_json(string(key), 'id INT').id AS x FROM {raw}", "key"},
		{"SELECT from_json({parsed}.note, 'id INT').id AS x FROM {raw}", "note"},
		{"SELECT from_json(get_json_object(string(value), '$.after'), 'id INT').id AS x FROM {raw}", "value"},
		{"SELECT from_json(string(value), 'ARRAY<INT>')[0] AS x FROM {raw}", "value"},
		{"SELECT s.around AS x FROM (SELECT DISTINCT named_struct('around', {parsed}) AS s FROM {raw})", "value"},
	} {
		query := strings.NewReplacer("{raw}", raw, "{parsed}", parsed).Replace(c.query)
		outputs, err := OfJob(compile(t, "a.sql", "CREATE STREAMING TABLE t AS "+query), nil)
		if err != nil {
			t.Fatal(err)
		}
		_, got, _ := strings.Cut(strings.TrimSpace(show(outputs[:1])), ": topic:o.")
		got = strings.ReplaceAll(got, "topic:o.", "")
		if !strings.EqualFold(got, c.want) { // as lineage compares names
			t.Errorf("%s: got %q, want %q", c.query, got, c.want)
		}
	}
}
