package resolve

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// The logic tests check the rows of queries. These tests check what only a caller of the package can see.

// testOptions has a table t, views v1 to v99 that each read the one before twice, and some functions of BIGINTs.
func testOptions(t *testing.T) Options {
	functions := map[string]string{
		"twice":   "(x BIGINT, plus BIGINT DEFAULT 1) RETURN x + twice.x + plus",
		"endless": "(x BIGINT) RETURN endless(x)",
		"above":   "(x BIGINT) RETURNS TABLE RETURN SELECT a FROM t WHERE a > x",
	}
	return Options{
		Parameter: func(name string) syntax.Expr { return &syntax.Literal{Kind: syntax.String, Value: name} },
		Table: func(x syntax.Table) (*Table, error) {
			n := 0
			if _, err := fmt.Sscanf(textOf(x), "v%d", &n); err == nil && n > 0 {
				return &Table{View: parse(t, fmt.Sprintf("SELECT l.a FROM v%d l, v%[1]d r", n-1)).(*syntax.Query)}, nil
			}
			return &Table{Columns: []column.Field{{Name: "a", Type: integer}, column.Col("b", bigint)}}, nil
		},
		Routine: func(name syntax.Name) (*Routine, error) {
			text, ok := functions[name.String()]
			if !ok {
				return nil, nil
			}
			body := parse(t, "CREATE FUNCTION "+name.String()+text).(*syntax.CreateSQLFunction)
			f := &Routine{Body: body, Required: 1, Table: body.Query != nil, Result: []column.Field{column.Col("r", bigint)}}
			for _, p := range body.Parameters {
				f.Parameters = append(f.Parameters, column.Col(p.Name.Name, bigint))
			}
			return f, nil
		},
	}
}

func parse(t *testing.T, text string) syntax.Statement {
	t.Helper()
	statement, err := syntax.Parse(text, syntax.Spark)
	if err != nil {
		t.Fatal(err)
	}
	return statement
}

func mustResolve(t *testing.T, text string, o Options) *Select {
	t.Helper()
	tree, err := Query(parse(t, text).(*syntax.Query), o)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return tree
}

func TestFunctionsAndParametersAreWrittenOut(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT twice(b) FROM t":                 "b + b + CAST(1 AS long)",
		"SELECT twice(plus => b, x => a) FROM t": "CAST(a AS long) + CAST(a AS long) + b",
		"SELECT twice(rand(), b) FROM t":         "x + x + b", // x is a column, so that it is drawn once
		"SELECT twice(b, b) FROM t GROUP BY b":   "b + b + b",
		"SELECT r + b FROM t, above(b)":          "r + b",
		"SELECT IDENTIFIER(:b) FROM t":           "b",
		"SELECT :b FROM t":                       "'b'",
	} {
		e := mustResolve(t, query, testOptions(t)).Items[0].Def.(*Expr)
		if got := e.Reads.Substitute(e.Bound, func(c *Column) *expr.Expr { return plan.Col(c.Name) }).Format(); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

func TestMistakesAreFoundInTheQuerysOwnText(t *testing.T) {
	for query, want := range map[string]syntax.Code{
		"SELECT a, ^endless(a) FROM t": syntax.TooDeep,
		"SELECT a FROM ^v20":           syntax.TooDeep,
		"SELECT ^twice(plus => 1)":     Invalid,
		"SELECT ^a FROM t, t":          Ambiguous,
		"SELECT (SELECT max(1) FROM (SELECT ^x.*)) FROM t x GROUP BY a": Invalid,
		"SELECT sum(y) OVER () AS x, ^x AS y FROM t":                    Invalid,
	} {
		_, err := Query(parse(t, strings.Replace(query, "^", "", 1)).(*syntax.Query), testOptions(t))
		if got, ok := err.(*syntax.Error); !ok || got.Code != want || got.Pos != strings.Index(query, "^") {
			t.Errorf("%s: got %#v, want the code %s", query, err, want)
		}
	}
}

// A self-join has columns of its own for each side, and Spark's nullability stays out of the types that tables get.
func TestColumnsOfASelfJoin(t *testing.T) {
	q := mustResolve(t, "SELECT l.a, r.a, array(l.a) AS list, explode(list) FROM t l LEFT JOIN t r", testOptions(t))
	left, right, list, element := q.Items[0], q.Items[1], q.Items[2], q.Items[3]
	if left.From[0].ID == right.From[0].ID || left.Nullable || !right.Nullable {
		t.Errorf("the sides are %+v and %+v", left, right)
	}
	if !list.Type.ContainsNull || list.Field().Type.ContainsNull || element.Nullable {
		t.Errorf("the array is %+v, and its element %+v", list, element)
	}
}

func TestPartialFollowsRewrittenClauses(t *testing.T) {
	var stored func(c *Column) []string
	stored = func(c *Column) (names []string) {
		if c.Scan != nil {
			return []string{c.Name}
		}
		for _, from := range c.From {
			names = append(names, stored(from)...)
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
	o := testOptions(t)
	o.Partial = func(x *syntax.Raw, _ bool) { t.Error(x.Err) }
	for query, want := range map[string]string{
		"SELECT unknown(a) AS x, twice(b) AS y, struct(*) AS z FROM t": "x[a] y[b] z[a b]",
		"SELECT * FROM t PIVOT (max(b) FOR a IN (1 AS one))":           "one[a b]",
		"SELECT * FROM t UNPIVOT (v FOR k IN (b))":                     "a[a] k[] v[b]",
		"SELECT explode(b) AS (k, v) FROM t TABLESAMPLE (1 PERCENT)":   "k[b] v[b]",
		"SELECT * FROM above(1)":                                       "r[a]",
	} {
		var got []string
		for _, c := range mustResolve(t, query, o).Items {
			got = append(got, fmt.Sprint(c.Name, stored(c)))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}
