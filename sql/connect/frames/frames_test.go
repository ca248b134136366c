package frames

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/resolve"
)

// test/connect checks the rows of DataFrames. These tests check the form and the size of their SQL.

// testEnv reads the table t(a, b) for each leaf, and counts how often the resolver looks for it.
type testEnv struct {
	Env
	lookups int
}

func (e *testEnv) Resolver() (resolve.Options, error) {
	long := column.Of(column.KindLong)
	table := func(syntax.Table) (*resolve.Table, error) {
		e.lookups++
		return &resolve.Table{Columns: []column.Field{column.Col("a", long), column.Col("b", long)}}, nil
	}
	return resolve.Options{Scope: dialect.Scope{Dialect: dialect.Spark}, SparkNames: true, Table: table}, nil
}

func (*testEnv) Source(*wire.Relation) (*Source, error) {
	return &Source{Table: &syntax.TableName{Name: syntax.NewName("t")}}, nil
}

func sqlExpression(written string) *wire.Expression {
	return &wire.Expression{ExpressionString: &wire.ExpressionString{Expression: written}}
}

func withColumn(in *wire.Relation, name, value string) *wire.Relation {
	alias := &wire.Alias{Expr: sqlExpression(value), Name: []string{name}}
	return &wire.Relation{WithColumns: &wire.WithColumns{Input: in, Aliases: []*wire.Alias{alias}}}
}

// printed returns the SQL of a plan, after checking that it resolves, and the lookups that the translation took.
func printed(t *testing.T, r *wire.Relation) (query string, lookups int) {
	t.Helper()
	env := &testEnv{}
	f, err := New(env).Relation(r)
	if err != nil {
		t.Fatal(err)
	}
	query, lookups = syntax.Print(f.Query, syntax.Spark), env.lookups
	q, err := syntax.ParseQuery(query, syntax.Spark)
	if err == nil {
		_, err = resolve.Query(q, must(env.Resolver()))
	}
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return strings.ReplaceAll(query, "`", ""), lookups
}

// A stream's job is this text, so it must not change by accident, or with the ids of a plan.
func TestSQLOfAChain(t *testing.T) {
	const want = "SELECT b#1 AS b FROM " +
		"(SELECT _t1.a * 2 AS a#2, _t1.b AS b#1 FROM t AS _t1 WHERE _t1.a > 0) AS _t2 ORDER BY a#2"
	for id := range int64(2) {
		r := &wire.Relation{Common: &wire.RelationCommon{PlanID: &id}}
		r = &wire.Relation{Filter: &wire.Filter{Input: r, Condition: sqlExpression("a > 0")}}
		r = withColumn(withColumn(r, "a", "a * 2"), "unused", "1 / b")
		r = &wire.Relation{Sort: &wire.Sort{Input: r, Order: []*wire.SortOrder{{Child: sqlExpression("a")}}}}
		b := &wire.Expression{UnresolvedAttribute: &wire.Attribute{UnparsedIdentifier: "b", PlanID: &id}}
		r = &wire.Relation{Project: &wire.Project{Input: r, Expressions: []*wire.Expression{b}}}
		if got, _ := printed(t, r); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// A loop in a script makes SQL that grows with its steps, and each leaf is resolved once.
func TestLongChains(t *testing.T) {
	const steps = 60
	for _, tt := range []struct {
		name             string
		step             func(r *wire.Relation, i int) *wire.Relation
		selects, lookups int
	}{
		{"independent columns share a SELECT", func(r *wire.Relation, i int) *wire.Relation {
			return withColumn(r, fmt.Sprint("c", i), "a + b")
		}, 1, 1},
		{"a column that is read twice is computed once", func(r *wire.Relation, _ int) *wire.Relation {
			return withColumn(r, "a", "a + a")
		}, steps, 1},
		{"unions do not nest", func(r *wire.Relation, _ int) *wire.Relation {
			return &wire.Relation{SetOp: &wire.SetOperation{
				LeftInput: r, RightInput: &wire.Relation{}, SetOpType: wire.SetUnion, IsAll: true, ByName: true,
			}}
		}, steps + 2, steps + 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := &wire.Relation{}
			for i := range steps {
				r = tt.step(r, i)
			}
			query, lookups := printed(t, r)
			if n := strings.Count(query, "SELECT"); n != tt.selects || lookups != tt.lookups || len(query) > 100*steps {
				t.Errorf("%d SELECTs, %d lookups and %d bytes, want %d and %d", n, lookups, len(query), tt.selects, tt.lookups)
			}
		})
	}
}
