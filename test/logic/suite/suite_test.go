package suite

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

var flags = NewFlags("../testdata/*.logic")

// Each expression has its recorded answer in the evaluator.
func TestEvaluator(t *testing.T) {
	var r Report
	for _, f := range flags.Load(t, map[string]Judge{"spark": Spark(t), "flink": Flink(t)}) {
		flags.Run(&r, f.Cases, Evaluator())
	}
	flags.Check(t, &r)
}

func load(t *testing.T, name string) []*Case {
	f, err := Load("../testdata/" + name)
	must(t, err)
	return f.Cases
}

// What a release has answered stays in the files. A correction is a "differs" marker below it, which gives its reason.
func TestReleasedAnswersAreKept(t *testing.T) {
	digest := sha256.New()
	for _, name := range []string{"released_flow.logic", "released_flow_constants.logic"} {
		for _, c := range load(t, name) {
			fmt.Fprintln(digest, c.Text, c.block.body)
		}
	}
	if got := fmt.Sprintf("%.8x", digest.Sum(nil)); got != "325ff123be0d6358" {
		t.Errorf("the released answers have changed to the digest %s: put new cases into another file", got)
	}
}

// A released expression has the same values in both modes of package expr, unless the file has it twice.
func TestReleasedModesAgree(t *testing.T) {
	all := load(t, "released_flow.logic")
	once := slices.DeleteFunc(slices.Clone(all), func(c *Case) bool {
		repeats := func(d *Case) bool { return d.NonANSI && d.Text == c.Text && d.Dialect == c.Dialect }
		return slices.ContainsFunc(all, repeats) || c.Text == "cast(ts as decimal(10,2))" // a gain that can overflow
	})
	for _, c := range once {
		c.NonANSI = true
	}
	var r Report
	r.Run(Evaluator(), once)
	flags.Check(t, &r)
}

// Without a dialect, an expression is refused exactly if Spark and Flink have different values for it.
func TestEither(t *testing.T) {
	differsInOtherRows := []string{
		"(i, j) <> (7, 3)", "least(i, d)", "substring(s, -3, 2)", "ascii(s)", "s LIKE p", "s LIKE substring(s, 5)",
		"s LIKE '%' || substring(s, 6)", "timestampdiff(YEAR, ts, tu)", "avg(l)", "first_value(e)",
	}
	// These differ only in their types or in an unspecified order, or are refused for values that they cannot meet.
	exceptions := []string{
		"timestampadd(WEEK, 1, dt)", "timestampadd(QUARTER, j, dt)", "map_keys(m)", "map_values(m)",
		"array_join(split('a,b', ','), '+')", "first_value(b) FILTER (WHERE j > 2)",
		"last_value(i) FILTER (WHERE j = 1)",
	}
	inSpark := map[string]Answer{}
	for _, c := range load(t, "spark_functions.logic") {
		inSpark[c.Text] = c.Want
	}
	unsigned := func(row []string) string { return strings.Trim(row[0], "-0.") }
	same := func(s, f []string) bool {
		return rowFails(s) || s[0] == f[0] || near(s[0], f[0], 1e-5) || unsigned(s)+unsigned(f) == ""
	}
	for _, c := range load(t, "flink_functions.logic") {
		other, both := inSpark[c.Text]
		if !both {
			continue
		}
		text := strings.TrimSuffix(strings.TrimPrefix(c.Text, "SELECT "), " AS v FROM t")
		differs := other.Error == "" && !slices.EqualFunc(other.Rows, c.Want.Rows, same)
		want := differs != slices.Contains(exceptions, text) || slices.Contains(differsInOtherRows, text)
		if needsDialect(t, c, text) != want {
			t.Errorf("%s is %v in Spark and %v in Flink; refused: %t", text, other.Rows, c.Want.Rows, !want)
		}
	}
}

func needsDialect(t *testing.T, c *Case, text string) bool {
	x, err := syntax.ParseExpr(text, syntax.Spark)
	must(t, err)
	scope := dialect.Scope{Dialect: dialect.Either}
	if c.Kind == Expr {
		_, err = scope.Expr(x, c.From.Schema)
	} else {
		_, err = scope.Aggregate(x.(*syntax.Call), c.From.Schema)
	}
	located, ok := errors.AsType[*syntax.Error](err)
	return ok && located.Code == dialect.DialectsDiffer || scope.CheckStrings(text) != nil
}

func TestCompare(t *testing.T) {
	for _, tt := range []struct {
		kind            Kind
		text, want, got string
		verdict         Verdict
	}{
		{Expr, "x", "int | 1 | !A", "int | 1 | !B", Right},
		{Expr, "x", "int | !A | !A", "!analysis B", Right},
		{Expr, "x", "int | NULL | !A", "!analysis B", Refused},
		{Expr, "x", "!analysis A", "int | NULL | !B", Accepted},
		{Expr, "x", "int not null | 1", "int | 1", Nullability},
		{Expr, "x", "double | 1.0", "double | 1.0000000000000002", Different},
		{Expr, "exp(x)", "double | 1.0", "double | 1.0000000000000002", Right},
		{Expr, "exp(x)", "double | 0.0", "double | -0.0", Different},
		{Query, "q", "a int\n1\n2", "a int\n2\n1", Right},
		{Ordered, "q", "a int\n1\n2", "a int\n2\n1", Different},
		{Query, "q", "!row A", "a int", Accepted},
		{Query, "q", `"(a + 1)" int`, `"a + 1" int`, Right},
	} {
		want, err := parseAnswer(tt.kind, strings.Split(tt.want, "\n"))
		must(t, err)
		got, err := parseAnswer(tt.kind, strings.Split(tt.got, "\n"))
		must(t, err)
		got.HasNullability = true
		c := &Case{Kind: tt.kind, Text: tt.text, Judge: "spark", Want: want}
		if v := new(Place).compare(c, got); v != tt.verdict {
			t.Errorf("%q beside %q is %s, want %s", tt.got, tt.want, v, tt.verdict)
		}
	}
}

func TestMistakesInFiles(t *testing.T) {
	for text, want := range map[string]string{
		"query q\nskip view":                    "f:2: a marker needs a reason",
		"query q\nskip views: why":              "there is no place",
		"query q\ndiffers view: why":            "only differs has an answer",
		"query q\n  a int\n\n  1":               "belong to no case",
		"expr 1":                                "needs a table",
		"table t\n  a int | 1 | 2\n  b int | 1": "needs 2 values",
	} {
		if _, err := Parse("f", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestFeatureCases(t *testing.T) {
	got := FeatureCases(strings.NewReplacer("«", "\n\"\"\"\n", "»", "\n\"\"\"").Replace(`Feature: a
		Rule: prepared
			Background:
				Given statement «CREATE TABLE t (a INT)»
			Scenario: b
				When query «SELECT a FROM t»
				Then query result
		Rule: others
			Scenario Outline: c
				When query «SELECT <x>»
				Then query result ordered
					| v |
				Examples:
					| x        |
					| 1 \|\| 2 |
					| 3        |
			@sail-only
			Scenario: d
				When query «SELECT 0»
				Then query result
			Scenario: e
				Given config spark.sql.ansi.enabled = false
				When query «SELECT 4»
				Then query error .*
				When query «SELECT 5»
				Then query schema «root»`))
	want := map[string]string{
		PlainGroup:    "ansi true\nzone UTC\nordered SELECT 1 || 2\nansi true\nzone UTC\nordered SELECT 3\n",
		SettingsGroup: "ansi false\nzone UTC\nquery SELECT 4\n",
		SchemaGroup:   "ansi false\nzone UTC\nschema SELECT 5\n",
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
