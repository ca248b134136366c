package sql

import (
	"database/sql/driver"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/test/logic/suite"
)

// edges are columns with the names that the logic tests use. ~ is null.
var edges = [][3]string{
	{"b", "boolean", "false|true|true|~|false|true"},
	{"y", "tinyint", "-1|3|-128|0|127|~"},
	{"i", "int", "-1|5|-2147483648|~|2147483647|0"},
	{"l", "bigint", "-9223372036854775808|9007199254740993|-17|0|~|3"},
	{"f", "float", "0.1|-0.0|NaN|~|Inf|16777218"},
	{"x", "double", "0.1|0|9007199254740992|NaN|-1.7e308|~"},
	{"z", "double", "-1|-0.0|2.5|~|-Inf|1e-320"},
	{"d", "decimal(10,2)", "0.10|-1.00|99999999.99|0|~|2.50"},
	{"e", "decimal(38,10)", "0.1|~|-9999999999999999999999999999.9999999999|0|1234567.1234567891|-0.5"},
	{"s", "string", "a\\b|Ünï\x00cöde 👩‍👩‍👧|~||%_|a\nb"},
	{"n", "string", "3|-0|~|1.5| 12|0x10"},
	{"w", "string", "2026-01-31|~|1999-12-31 23:59:59.999|infinity|2026-13-01|0099-01-01"},
	{"bin", "binary", "a|\xfe|~||3|%"},
	{"day", "date", "0001-01-01|1582-10-10|2026-01-31|~|1969-12-31|9999-12-31"},
	{"ts", "timestamp", "1582-10-09 23:59:59.999999|1969-12-31 23:59:58.75|2026-01-31|~|9999-12-31 12:00:00|0001-01-01 00:00:01"},
	{"ntz", "timestamp_ntz", "1500-03-01|~|2026-01-31|1970-01-01|2026-03-29 02:30:00|1969-12-31 23:59:59.5"},
	{"v", "variant", `[1,"a"]|null|3|~|"3"|{"a":{"b":2}}`},
	{"o", "variant", `{"a":2,"b":[7]}|{}|~|{"a":"x","b":[]}|{"a":0.5}|{"b":null}`},
	{"st", "struct<l:bigint,s:string>", `{"l":1,"s":"x"}|~|{"l":null,"s":null}|{"l":-1,"s":""}|~|{"l":2,"s":"y"}`},
	{"xs", "array<decimal(4,1)>", `[1.5,null]|[]|~|[3]|[0,1,2]|[-1]`},
	{"j", "int", "0|-1|3|7|~|2147483647"},
	{"p", "string", "%|b|~||\\|a"},
	{"js", "string", `{"a":1,"b":{"c":[2]}}|[]|~|x|{"s":"t"}|null`},
	{"dt", "date", "2024-02-29|1969-12-31|~|0001-01-01|2026-01-31|9999-12-31"},
	{"tu", "timestamp", "2026-01-31 10:00:00.5|~|1969-12-31 23:59:59.5|1970-01-01|2024-02-29|1600-01-01"},
	{"a", "array<int>", `[1,null]|[]|~|[3,2,1]|[0]|[2,2]`},
	{"m", "map<string,int>", `{"k":1}|{}|~|{"k":null,"l":2}|{"l":0}|{}`},
	{"days", "map<string,date>", `{"a":"2026-01-31"}|{}|~|{"b":null}|{"a":null}|{}`},
}

// A differential compares DuckDB's values of printed expressions with those of the evaluator, row by row.
type differential struct {
	t    *testing.T
	s    *Session
	rows *column.Batch
}

func newDifferential(t *testing.T) *differential {
	d := &differential{t, begin(t, Options{Lake: t.TempDir(), Threads: 1}), &column.Batch{Schema: column.NewSchema(), Len: 6}}
	var definitions []string
	for _, c := range edges {
		parsed, err := syntax.ParseType(c[1], syntax.Spark)
		d.must(err)
		typ, err := expr.TypeOf(parsed)
		d.must(err)
		v := column.NewVector(typ)
		for text := range strings.SplitSeq(c[2], "|") {
			x := column.TextOf(text)
			var nested column.Variant
			switch {
			case text == "~":
				x = column.Scalar{}
			case typ.IsVariant():
				d.must(nested.UnmarshalJSON([]byte(text)))
				v.AppendVariant(nested)
				continue
			case !typ.Primitive():
				d.must(nested.UnmarshalJSON([]byte(text)))
				x, err = nested.Scalar()
				d.must(err)
			}
			if !v.AppendScalar(x) {
				t.Fatalf("%s is no %s", text, typ)
			}
		}
		d.rows.Schema.Fields, d.rows.Columns = append(d.rows.Schema.Fields, column.Col(c[0], typ)), append(d.rows.Columns, v)
		definitions = append(definitions, sqltext.Ident(c[0])+" "+ducksql.TypeName(typ))
	}
	d.must(d.s.Declare(t.Context(), "CREATE TABLE edges ("+strings.Join(definitions, ", ")+")"))
	d.must(d.s.db.Conn.Raw(func(conn any) error {
		a, err := duckdb.NewAppenderFromConn(conn.(driver.Conn), "", "edges")
		d.must(err)
		for i := range d.rows.Len {
			var row []driver.Value
			for _, v := range d.rows.Columns {
				row = append(row, callback.Value(v, i))
			}
			d.must(a.AppendRow(row...))
		}
		return a.Close()
	}))
	return d
}

func (d *differential) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// duck returns the texts of the one column of a query over some of the rows.
func (d *differential) duck(text string, meaning dialect.Dialect, rows ...string) (cells []string, err error) {
	q, err := syntax.ParseQuery(text, syntax.Spark)
	d.must(err)
	printed, err := ducksql.Print(q, ducksql.Options{Scope: dialect.Scope{Dialect: meaning}, Table: func(syntax.Table) (*ducksql.Table, error) {
		return &ducksql.Table{From: "(FROM edges WHERE rowid IN (" + strings.Join(rows, ", ") + "))", Columns: d.rows.Schema.Fields}, nil
	}})
	if err != nil {
		return nil, err
	}
	d.must(d.s.db.Callbacks.Use(printed))
	out := &vectorOutput{v: column.NewVector(printed.Columns[0].Type)}
	if err := d.s.answer(d.t.Context(), duck.Query{Text: printed.Text}, out); err != nil {
		return nil, err
	}
	if got, want := out.Cols[0].Type, spelled(ducksql.TypeName(out.v.Type)); got != want && out.v.Type.Primitive() {
		d.t.Errorf("%s has the type %s in DuckDB, want %s", text, got, want)
	}
	return d.cells(out.v), nil
}

type vectorOutput struct {
	result.Shape
	v *column.Vector
}

func (o *vectorOutput) Row(values []any) error { return callback.Append(o.v, values[0]) }

func (d *differential) cells(v *column.Vector) (cells []string) {
	for i := range v.Len {
		cells = append(cells, suite.Cell(v, i))
	}
	return cells
}

// overflowAfterNull is the one random query with a difference that docs/reference/dialects.md lists: the evaluator skips
// an operand after a null one, but DuckDB computes it.
const overflowAfterNull = "SELECT (st.l) - ((abs((y))) + (second((day)))) FROM edges"

// check reports whether the evaluator gives an expression a type, and then wants the same values and errors of DuckDB.
// Only an operand that a constant makes needless may be left out with its error.
func (d *differential) check(text string, meaning dialect.Dialect) bool {
	x, err := syntax.ParseExpr(text, syntax.Spark)
	if err != nil {
		return false
	}
	e, err := dialect.Scope{Dialect: meaning}.Expr(x, d.rows.Schema)
	if err != nil || e.Volatile() {
		return false
	}
	program, err := e.Compile(d.rows.Schema, expr.ANSI)
	if err != nil || program.Type() == nil {
		return false
	}
	text = "SELECT " + text + " FROM edges"
	var good, want []string
	for i := range d.rows.Len {
		v, err := program.Column(d.rows.Slice(i, i+1), program.Type(), "v")
		if err == nil && v.CheckText("v") == nil {
			good, want = append(good, fmt.Sprint(i)), append(want, d.cells(v)...)
		} else if got, duckErr := d.duck(text, meaning, fmt.Sprint(i)); duckErr == nil && !strings.Contains(text, "(null)") && !strings.Contains(text, "(true)") {
			d.t.Errorf("%s is %q in row %d, want the error %v", text, got, i, err)
		}
	}
	if good != nil {
		got, err := d.duck(text, meaning, good...)
		if text == overflowAfterNull {
			if err == nil || !strings.Contains(err.Error(), "Overflow") {
				d.t.Errorf("%s: got %v, want the overflow that dialects.md describes", text, err)
			}
		} else if !slices.Equal(got, want) {
			d.t.Errorf("%s in rows %v\n got %q (%v)\nwant %q", text, good, got, err, want)
		}
	}
	return true
}

// logicCases returns the cases of a file of the logic tests.
func logicCases(t *testing.T, name string) []*suite.Case {
	f, err := suite.Load("../test/logic/testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return f.Cases
}

func TestPrintedExpressionsEqualTheEvaluators(t *testing.T) {
	testenv.Part(t, "random")
	d, typed, all := newDifferential(t), 0, 0
	cases := slices.Concat(logicCases(t, "released_flow.logic"), logicCases(t, "spark_functions.logic"))
	for i, c := range testenv.Sample(cases) {
		if all++; d.check(c.Text, []dialect.Dialect{dialect.Spark, dialect.Flink}[i%2]) {
			typed++
		}
	}
	if typed < all*7/10 {
		t.Errorf("only %d of %d expressions were compared", typed, all)
	}
}

// randomExpr nests the operations that the printer leaves to DuckDB. A letter stands for an expression of a class.
func randomExpr(r *rand.Rand, class rune, depth int) string {
	forms := map[rune][2]string{
		'N': {"y|i|l|f|x|z|d|e|0|-1|2|0.5|1e0|null|st.l", "N + N|N - N|N * N|N / N|N % N|- N|abs(N)|coalesce(N, N)|if(B, N, N)|length(S)|year(T)|second(T)|xs[N]|" +
			"cast(N as int)|cast(N as double)|cast(N as decimal(12,3))"},
		'B': {"b|true|null", "N = N|N < N|N <=> N|N in (N, N)|S <= S|T >= T|T = T|B and B|B or B|not B|N is null|S like '%_b'|contains(S, S)|T - T > interval '1' day"},
		'S': {"s|n|'a'|''|st.s", "concat(S, S)|substring(S, 2, 6)|cast(N as string)|nvl(S, S)|upper(S)"},
		'T': {"day|ts|ntz|date '1582-10-10'|days['a']", "T + interval '36' hour|T - interval '1' month|cast(T as date)|cast(T as timestamp)|if(B, T, T)"},
	}[class]
	choices := strings.Split(forms[min(depth, r.IntN(5), 1)], "|")
	var b strings.Builder
	for _, c := range choices[r.IntN(len(choices))] {
		if strings.ContainsRune("NBST", c) {
			b.WriteString("(" + randomExpr(r, c, depth-1) + ")")
		} else {
			b.WriteRune(c)
		}
	}
	return b.String()
}

func TestPrintedRandomExpressions(t *testing.T) {
	t.Parallel()
	d := newDifferential(t)
	for seed := range testenv.Seeds(200) {
		r := rand.New(rand.NewPCG(seed, 49))
		d.check(randomExpr(r, rune("NNBBST"[r.IntN(6)]), 1+r.IntN(3)), []dialect.Dialect{dialect.Spark, dialect.Flink}[seed%2])
	}
}

// The strings and numbers of Spark's recorded expressions become columns, so that they are not folded.
func TestPrintedExpressionsEqualSparks(t *testing.T) {
	t.Parallel()
	d, differ := newDifferential(t), []string{}
	for _, c := range testenv.Sample(logicCases(t, "spark_constants.logic")) {
		x, err := syntax.ParseExpr(c.Text, syntax.Spark)
		d.must(err)
		values := []string{"0"}
		lifted := syntax.Replace(x, func(n syntax.Node) syntax.Node {
			switch n := n.(type) {
			case *syntax.Interval:
				return n
			case *syntax.Literal:
				if n.Kind == syntax.String || n.Kind == syntax.Number && !strings.Contains(c.Text, ".") && !strings.Contains(c.Text, "decimal") { // literals decide the scale of a decimal
					values = append(values, syntax.Print(n, syntax.Spark))
					return &syntax.Column{Name: syntax.NewName(fmt.Sprint("col", len(values)))}
				}
			}
			return nil
		})
		got, err := d.duck("SELECT "+syntax.Print(lifted, syntax.Spark)+" FROM VALUES ("+strings.Join(values, ", ")+")", dialect.Spark)
		if err != nil { // an argument may have to be a literal
			got, err = d.duck("SELECT "+c.Text, dialect.Spark)
		}
		want := "!"
		if c.Want.Error == "" {
			want = c.Want.Rows[0][0]
		}
		if fails := strings.HasPrefix(want, "!"); fails != (err != nil) || !fails && got[0] != want {
			differ = append(differ, fmt.Sprintf("%s is %q (%v), and Spark has %s", c.Text, got, err, want))
			d.check(c.Text, dialect.Spark) // the dialect, and not the printer, must be the cause
		}
	}
	if len(differ) > 12 {
		t.Errorf("too many differ:\n%s", strings.Join(differ, "\n"))
	}
}

func TestDialectReadsTheLake(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	ask(t, begin(t, Options{Lake: lake}), `CREATE TABLE shop.t PARTITIONED BY (p) AS SELECT i AS id, i % 2 AS p FROM range(4) r(i);
		CREATE VIEW shop.v AS SELECT sum(id) AS total FROM shop.t; DELETE FROM shop.t WHERE id = 3`)
	s := begin(t, Options{Lake: lake, Dialect: "spark"})
	for _, tt := range [][2]string{
		{"SELECT sum(id) / 2, sum(shop.t.p) FROM shop.t", "1.5|1"},
		{"SELECT count(*) FROM shop.t VERSION AS OF 0", "4"},
		{"SELECT total + 0.5, parse_json('[1, \"a\"]'), INTERVAL '36' HOUR FROM shop.v", `3.5|[1,"a"]|INTERVAL '36' HOUR`},
		{"EXPLAIN SELECT id FROM shop.t WHERE p = 1", "files|shop.t: 1 of 2 files, 0.0 of 0.0 MB"},
		{"USE shop; SELECT max(id), current_database(), current_user = session_user() FROM t", "2|shop|true"},
	} {
		if got := ask(t, s, tt[0]); got[len(got)-1] != tt[1] {
			t.Errorf("%s: got %q, want %s", tt[0], got, tt[1])
		}
	}
	for _, tt := range [][2]string{
		{"SELECT 1;\nSELECT idd FROM shop.t", "statement 2: line 2, column 8: there is no column idd here: did you mean id?"},
		{"SELECT 1 / p FROM shop.t", "1 / 0 has no result"},
		{"SELECT * FROM shop.tt", "did you mean shop.t?"},
	} {
		if err := s.Run(t.Context(), tt[0], &record{}); err == nil || !strings.HasSuffix(err.Error(), tt[1]) {
			t.Errorf("%s: got %v, want %s", tt[0], err, tt[1])
		}
	}
}

func TestSubstitutionsAreRefused(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Dialect: "spark", Params: map[string]string{"p": "${p}"}})
	failsWith(t, s, "SELECT '${day}'", "${day} is not substituted")
	failsWith(t, s, "SELECT * FROM ${db}.t", "${db} is not substituted")
	answers(t, s, "SELECT /* ${x} */ :p", "${p}")
	ask(t, s, "SET spark.sql.variable.substitute = false")
	answers(t, s, "SELECT '${day}'", "${day}")
}
