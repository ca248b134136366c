package dialect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/flink/flinktest"
	"github.com/weirstream/weir/internal/syntax"
)

// sparkAnswers returns the answers to testdata/expressions.txt, without the expressions that Spark refuses.
func sparkAnswers(t *testing.T) (answers []answer) {
	data, err := os.ReadFile("testdata/spark.jsonl")
	must(t, err)
	for line := range bytes.Lines(data) {
		var a answer
		must(t, json.Unmarshal(line, &a))
		if a.Type != "" {
			answers = append(answers, a)
		}
	}
	return answers
}

// recordedFlinkAnswers returns the answers to testdata/expressions.txt.
func recordedFlinkAnswers(t *testing.T, in *table) (answers []answer) {
	data, err := os.ReadFile("testdata/expressions.txt")
	must(t, err)
	kinds := map[bool][]string{}
	for _, line := range strings.Split(strings.TrimSpace(string(data)), "\n")[1:] {
		if !strings.HasPrefix(line, "spark: ") {
			kinds[isAggregate(line)] = append(kinds[isAggregate(line)], line)
		}
	}
	groups := append(slices.Collect(slices.Chunk(kinds[false], 40)), kinds[true])
	var scripts []flink.Script
	for _, group := range groups {
		scripts = append(scripts, in.script(group))
	}
	for i, r := range flinktest.Recorded(t, "testdata/flink.jsonl", scripts...) {
		answers = append(answers, flinkAnswers(t, groups[i], r)...)
	}
	return answers
}

// checkAll compares all answers. Weir must fail for exactly the stricter ones.
func checkAll(t *testing.T, in *table, d Dialect, answers []answer, stricter []string) {
	for _, want := range answers {
		if fails := in.check(t, d, want); fails != slices.Contains(stricter, want.Expression) {
			_, got, err := in.compute(t, d, want.Expression)
			t.Errorf("%s is %v (%v), want %v; an error is expected: %t", want.Expression, got, err, want.Values, !fails)
		}
	}
}

// The exceptions of these tests are in the manual, under the differences from Spark and from Flink.

func TestSpark(t *testing.T) {
	checkAll(t, loadTable(t), SparkV1, sparkAnswers(t), []string{"date_format(ts, 'YYYYww')"})
}

func TestFlink(t *testing.T) {
	in := loadTable(t)
	stricter := []string{"CAST(ts AS STRING)", "CAST(l AS INT)", "TRY_CAST(l AS INT)"}
	answers, inSpark := recordedFlinkAnswers(t, in), sparkAnswers(t)
	for _, text := range []string{"f * x", "map_keys(m)", "map_values(m)"} { // these have Spark's values, not Flink's
		is := func(a answer) bool { return a.Expression == text }
		i, want := slices.IndexFunc(answers, is), inSpark[slices.IndexFunc(inSpark, is)]
		if same(answers[i].Values, want.Values, 1e-13) {
			t.Errorf("%s no longer differs from Flink", text)
		}
		answers[i] = want
	}
	checkAll(t, in, Flink, answers, stricter)
}

// The random expressions avoid or tolerate these differences.
func TestDifferencesFromFlink(t *testing.T) {
	cases := []struct{ expression, weir, flink string }{
		{"i * 1000000000", failed, "-1589934592"},
		{"CAST(d AS DECIMAL(2, 1))", failed, "<nil>"},
		{"(1.2 / 0.7) = CEIL(e)", "false", "true"},
		{"CEIL(CEIL((tu + INTERVAL '1' DAY) TO DAY) TO MONTH)",
			"2026-04-01 00:00:00.000000", "2026-03-01 00:00:00.000000"},
		{"EXTRACT(DAY FROM ts - INTERVAL '60' YEAR)", "31", "1"},
	}
	in := loadTable(t)
	var texts []string
	for _, c := range cases {
		texts = append(texts, c.expression)
	}
	recorded := flinktest.Recorded(t, "testdata/flink_differences.jsonl", in.script(texts))
	for i, a := range flinkAnswers(t, texts, recorded[0]) {
		_, got, err := in.compute(t, Flink, a.Expression)
		must(t, err)
		if c := cases[i]; fmt.Sprint(got[0]) != c.weir || fmt.Sprint(a.Values[0]) != c.flink {
			t.Errorf("%s is %v in Weir and %v in Flink, want %s and %s", c.expression, got[0], a.Values[0], c.weir, c.flink)
		}
	}
}

// The answers that were recorded for flows hold too, where SQL has the expression.
func TestSparkAnswersOfFlows(t *testing.T) {
	data, err := os.ReadFile("testdata/spark.tsv")
	must(t, err)
	all, refused := 0, 0
	for _, line := range strings.Split(strings.TrimSpace(string(data)), "\n")[1:] {
		text, want, _ := strings.Cut(line, "\t")
		x, err := parse(Spark, text)
		must(t, err)
		all++
		e, err := SparkV1.Expr(x, new(column.Schema))
		if err != nil {
			if !strings.HasPrefix(want, "!") {
				t.Logf("%s: %v", text, err)
				refused++
			}
			continue
		}
		p, err := compile(e, new(column.Schema))
		must(t, err)
		value, err := p.Value()
		if got := strings.NewReplacer("\r", "", "\n", `\n`).Replace(value.Text()); err == nil && got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
	if refused > all/20 {
		t.Errorf("%d of %d expressions are refused", refused, all)
	}
}

// Without a dialect, an expression is refused exactly if Spark and Flink have different values for it.
func TestEither(t *testing.T) {
	in := loadTable(t)
	differsInOtherRows := []string{
		"(i, j) <> (7, 3)", "least(i, d)", "substring(s, -3, 2)", "ascii(s)", "s LIKE p", "s LIKE '%' || substring(s, 6)",
		"s LIKE substring(s, 5)", "timestampdiff(YEAR, ts, tu)", "avg(l)", "first_value(e)",
	}
	// These differ only in their types or in an unspecified order, or are refused for values that their arguments
	// cannot have.
	exceptions := []string{
		"timestampadd(WEEK, 1, dt)", "timestampadd(QUARTER, j, dt)", "map_keys(m)", "map_values(m)",
		"array_join(split('a,b', ','), '+')", "first_value(b) FILTER (WHERE j > 2)", "last_value(i) FILTER (WHERE j = 1)",
	}
	inSpark := sparkAnswers(t)
	for _, a := range recordedFlinkAnswers(t, in) {
		i := slices.IndexFunc(inSpark, func(s answer) bool { return s.Expression == a.Expression })
		if i < 0 {
			continue
		}
		tolerance := 1e-5 // for the digits of decimals and floats
		if a.Type == "STRING" {
			tolerance = 0
		}
		differs := !slices.EqualFunc(inSpark[i].Values, a.Values, func(s, f any) bool {
			return s == failed || same(s, f, tolerance)
		})
		_, _, err := in.compute(t, Either, a.Expression)
		located, ok := errors.AsType[*syntax.Error](err)
		want := differs || slices.Contains(differsInOtherRows, a.Expression)
		if slices.Contains(exceptions, a.Expression) {
			want = !differs
		}
		if refused := ok && located.Code == DialectsDiffer; refused != want {
			t.Errorf("%s is %v in Spark and %v in Flink; refused: %t", a.Expression, inSpark[i].Values, a.Values, refused)
		}
	}
}
