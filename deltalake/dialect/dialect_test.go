package dialect

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A mistake is found before any row is read. § marks its position.
func TestMistakes(t *testing.T) {
	in := loadTable(t)
	for _, tt := range []struct {
		dialect Dialect
		code    syntax.Code
		texts   []string
	}{
		{Spark, TypeMismatch, []string{
			"§b < 1", "§dt = l", "§m = m", "§a = i", "i IN (1, §dt)", "1 + §b", "§ts + ts", "§ts * 2", "§ts - 1",
			"CASE WHEN b THEN i ELSE §dt END", "CASE WHEN §i THEN 1 END", "coalesce(dt, §1)", "NOT §i", "b AND §dt", "upper(§a)",
			"§a LIKE 'a'", "a[§b]", "§m[a]", "§CAST(dt AS INT)", "§CAST(ROW(i) AS ROW<u INT, v INT>)",
			"array(1, §dt)", "§x DIV 2", "§d & 1", "sum(§b)", "bool_and(§i)", "count(i) FILTER (WHERE §i)", "§max(m)",
		}},
		{Spark, InvalidConstant, []string{
			"regexp_like(s, §'(a')", "regexp_extract(s, §'a', 1)", "date_format(ts, §'bb')",
			"json_value(js, §'$..a')", "from_utc_timestamp(ts, §'Mars')", "s LIKE §'a!b' ESCAPE '!'",
		}},
		{Spark, expr.UnknownFunction, []string{"1 + §uper(s)", "1 + §sum(i)"}},
		{Spark, expr.WrongArguments, []string{"§upper(s, s)", "§upper(DISTINCT s)", "round(d, §i)", "§map(1)", "named_struct(§s, 1)", "§count()", "listagg(s, §p)"}},
		{Spark, expr.BadLiteral, []string{"§300Y", "§1.5L", "§" + strings.Repeat("9", 39), "§DATE '2026-02-30'"}},
		{Spark, expr.Unsupported, []string{
			"§rand() BETWEEN 0.1 AND 0.2", "§EXTRACT(CENTURY FROM ts)", "json_query(js, '$' §WITH WRAPPER)", "§timestampadd(EON, 1, ts)", "§TIME '10:00:00'",
		}},
		{Flink, InvalidConstant, []string{"a[§0]"}},
		{Either, DialectsDiffer, []string{"1 + §i / j", "§avg(i)", "§a[1]", `s = §'a\tb'`}},
	} {
		for _, marked := range tt.texts {
			_, _, err := in.compute(t, tt.dialect, strings.Replace(marked, "§", "", 1))
			located, ok := errors.AsType[*syntax.Error](err)
			if !ok || located.Code != tt.code || located.Pos != strings.Index(marked, "§") {
				t.Errorf("%s: got %#v, want %s", marked, err, tt.code)
			}
		}
	}
}

func TestDifferenceNamesBothMeanings(t *testing.T) {
	_, _, err := loadTable(t).compute(t, Either, "i / 2")
	for _, want := range []string{"3.5) in Spark", "3) in Flink", "SET 'sql.dialect' = 'flink'"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v lacks %q", err, want)
		}
	}
}

// Forms that repeat an operand, or bind it again, are refused before they take exponential time.
func TestNestingIsBounded(t *testing.T) {
	in := loadTable(t)
	for _, form := range []string{"nullif(#, 1)", "greatest(#, j)", "if((#, 1) = (1, 1), 1, 0)", "CASE # WHEN 1 THEN 1 WHEN 2 THEN 2 END", "floor(# / 2e0) / 2e0"} {
		for _, d := range []Dialect{Flink, Either} {
			text := "i"
			for range 40 {
				text = strings.Replace(form, "#", text, 1)
			}
			x, err := parse(d, text)
			must(t, err)
			_, err = d.Expr(x, in.batch.Schema)
			if located, ok := errors.AsType[*syntax.Error](err); err != nil && (!ok || located.Code != syntax.TooDeep && located.Code != DialectsDiffer) {
				t.Errorf("%s: %v", form, err)
			}
		}
	}
}

func TestVolatileFunctionsAreNotFolded(t *testing.T) {
	in := loadTable(t)
	for text, want := range map[string]bool{"rand() + 1": true, "now()": true, "proctime()": true, "uuid()": true, "unix_timestamp()": true, "pi()": false} {
		x, err := parse(Spark, text)
		must(t, err)
		e, err := Spark.Expr(x, in.batch.Schema)
		must(t, err)
		if e.Volatile() != want {
			t.Errorf("%s is volatile: %t", text, !want)
		}
	}
	_, ids, err := in.compute(t, Spark, "upper(uuid())")
	must(t, err)
	form := regexp.MustCompile(`^[0-9A-F]{8}-[0-9A-F]{4}-4[0-9A-F]{3}-[89AB][0-9A-F]{3}-[0-9A-F]{12}$`)
	if ids[0] == ids[1] || !form.MatchString(ids[0].(string)) {
		t.Errorf("upper(uuid()) is %v", ids)
	}
}

// Every function either refuses an argument or computes a value of its type, whatever the argument is.
func TestFunctionsTakeOrRefuseAnyArgument(t *testing.T) {
	in := loadTable(t)
	arguments := []string{"NULL", "i", "d", "f", "s", "'day'", "dt", "ts", "b", "a", "m", "parse_json(js)", "INTERVAL '1' DAY"}
	for name, f := range catalog().functions {
		if f.kind != Scalar {
			continue
		}
		for _, d := range []Dialect{Spark, Flink} {
			for _, first := range arguments {
				for _, rest := range []string{"NULL", "j", "p"} {
					text := name + "(" + first + strings.Repeat(", "+rest, max(f.least-1, 0)) + ")"
					if _, _, err := in.compute(t, d, text); err != nil && !errors.As(err, new(*syntax.Error)) {
						t.Errorf("%s: %v", text, err)
					}
				}
			}
		}
	}
}

// Each function's example is computed or refused with NULL for any one argument. This also reaches the functions whose
// arguments differ in type, such as those with a lambda.
func TestExamplesTakeOrRefuseNull(t *testing.T) {
	in := loadTable(t)
	for _, f := range catalog().functions {
		x, _ := parse(Spark, f.example)
		call, ok := x.(*syntax.Call)
		if !ok || f.kind != Scalar {
			continue
		}
		for _, argument := range call.Args {
			text := f.example[:argument.Pos().From] + "NULL" + f.example[argument.Pos().To:]
			if x, err := parse(Spark, text); err == nil { // batch SQL only warns of some calls that a job refuses
				_, err = Scope{Warn: func(string) {}}.Expr(x, in.batch.Schema)
				if err != nil && !errors.As(err, new(*syntax.Error)) {
					t.Errorf("%s in batch SQL: %v", text, err)
				}
			}
			for _, d := range []Dialect{Spark, Flink} {
				if _, _, err := in.compute(t, d, text); err != nil && !errors.As(err, new(*syntax.Error)) {
					t.Errorf("%s: %v", text, err)
				}
			}
		}
	}
}

// BenchmarkNexmark has the expressions of the Nexmark queries that call functions.
func BenchmarkNexmark(b *testing.B) {
	batch := column.NewBatch(column.NewSchema(column.Col("url", text), column.Col("price", bigint), column.Col("ts", timestamp)))
	for batch.Len < 8192 {
		url := "https://www.nexmark.com/abcde/fg_hi/jklmn/item.htm?query=1"
		if batch.Len%2 == 0 {
			url += "&channel_id=1234567890"
		}
		batch.Columns[0].AppendString(url)
		batch.Columns[1].AppendLong(int64(batch.Len))
		batch.Columns[2].AppendLong(1_700_000_000_000_000 + 100*int64(batch.Len))
		batch.Len++
	}
	for _, text := range []string{
		"0.908 * price", "MOD(price, 123) = 0", "HOUR(ts) >= 8", "DATE_FORMAT(ts, 'yyyy-MM-dd')", "SPLIT_INDEX(url, '/', 4)",
		"REGEXP_EXTRACT(url, '(&|^)channel_id=([^&]*)', 2)", "CHAR_LENGTH(url) - CHAR_LENGTH(REPLACE(url, 'c', ''))",
	} {
		b.Run(text, func(b *testing.B) {
			x, err := parse(Flink, text)
			must(b, err)
			e, err := Flink.Expr(x, batch.Schema)
			must(b, err)
			p, err := compile(e, batch.Schema)
			must(b, err)
			for b.Loop() {
				_, err = p.Column(batch, p.Type(), "")
			}
			must(b, err)
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch.Len), "ns/row")
		})
	}
}

// A script for Flink takes JSON's null for NULL, unless it asks for that value.
func TestNullInAVariant(t *testing.T) {
	const member = `variant_get(parse_json('{"a": null}'), '$.a')`
	in := loadTable(t)
	for _, d := range []Dialect{Spark, Flink, Either, FlowQuery} {
		for text, want := range map[string]bool{
			member + " IS NULL": d != Spark, "try_parse_json('null') IS NULL": d != Spark,
			"CAST(coalesce(" + member + ", parse_json('1')) AS INT) IS NULL": d == Spark,
			"is_variant_null(" + member + ")":                                true,
			"is_variant_null(parse_json('1'))":                               false,
		} {
			if _, got, err := in.compute(t, d, text); err != nil || got[0] != want {
				t.Errorf("in %s, %s is %v: %v", d.Name(), text, got, err)
			}
		}
	}
}

func TestPatternOfANumberIsNotIgnored(t *testing.T) {
	for _, d := range []Dialect{Spark, Flink, Either} {
		_, got, err := loadTable(t).compute(t, d, "to_timestamp(20240131, 'yyyyMMdd') = TIMESTAMP '2024-01-31 00:00:00'")
		if err != nil || got[0] != true {
			t.Errorf("in %s: %v, %v", d.Name(), got, err)
		}
	}
}
