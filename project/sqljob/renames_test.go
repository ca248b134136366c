package sqljob

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
)

// Through any series of names, the reader of a table keeps all its state.
func TestRenamedTablesKeepState(t *testing.T) {
	text := func(name string) string {
		return tables + fmt.Sprintf(`
CREATE TABLE %[1]s (k BIGINT, v BIGINT) WITH ('connector' = 'delta', 'table' = 'lake.%[1]s');
CREATE MATERIALIZED VIEW sums AS SELECT k, sum(v) AS v FROM %[1]s JOIN orders ON k = id GROUP BY k;
CREATE TABLE clicks (id BIGINT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'clicks');
CREATE MATERIALIZED VIEW looked AS SELECT v, count(*) AS n FROM clicks c
  JOIN %[1]s FOR SYSTEM_TIME AS OF c.at ON k = id GROUP BY v;`, name)
	}
	state := func(j *Job) []string { return append(stateOf(j, "sums"), stateOf(j, "looked")...) }
	follow := func(previous *Job, text, from, to string) *Job {
		rename := func(table string) string { return strings.Replace(table, "lake."+from, "lake."+to, 1) }
		previous = previous.WithTables(rename, func(string) bool { return false })
		next, err := compile(t, text).Following(previous)
		if err != nil {
			t.Fatal(err)
		}
		u, err := next.After(previous, true)
		if err != nil {
			t.Fatal(err)
		}
		return u.Job
	}
	j, name := compile(t, text("a")), "a"
	want := state(j)
	if slices.Equal(state(follow(j, text("b"), "x", "x")), want) {
		t.Error("another table has the state of the first")
	}
	for i, next := range []string{"b", "b", "c", "a", "b"} {
		j, name = follow(j, fmt.Sprint(text(next), "-- ", i), name, next), next
		if got := state(j); !slices.Equal(got, want) || !strings.Contains(string(j.Text()), `"Table": "lake.`+next) {
			t.Fatalf("as %s, the state is %q, want %q", next, got, want)
		}
	}
	if slices.Equal(stateOf(follow(j, text("a"), "x", "x"), "sums"), stateOf(j, "sums")) {
		t.Error("a new table with the first name has the state of the renamed one")
	}
}

// A renamed view is recognized and kept although its nodes have the column names of an earlier text.
func TestViewRenamedAfterItsColumns(t *testing.T) {
	text := func(column, view string) string {
		return tables + fmt.Sprintf(`
CREATE MATERIALIZED VIEW sales AS SELECT uid AS %[1]s, amount, name FROM orders LEFT JOIN users ON uid = user_id;
CREATE MATERIALIZED VIEW %[2]s AS SELECT %[1]s, sum(amount) AS total, max(%[1]s) AS m FROM sales GROUP BY %[1]s;`,
			column, view)
	}
	u, err := compile(t, text("buyer", "sums")).After(compile(t, text("uid", "sums")), false)
	if err != nil {
		t.Fatal(err)
	}
	running, err := u.Job.Carried()
	if err == nil {
		running, err = running.Published()
	}
	if err != nil {
		t.Fatal(err)
	}
	next := compile(t, text("buyer", "totals"))
	if running.Queries()["sums"] != next.Queries()["totals"] {
		t.Error("the view is not recognized by its query")
	}
	if running.Queries()["sums"] == compile(t, text("uid", "totals")).Queries()["totals"] {
		t.Error("a view with other columns is taken for it")
	}
	renamed := running.WithTables(strings.NewReplacer("sums", "totals").Replace, func(string) bool { return false })
	if u, err = next.After(renamed, false); err != nil {
		t.Fatal(err)
	}
	if got, want := stateOf(u.Job, "totals"), stateOf(running, "sums"); !slices.Equal(got, want) {
		t.Errorf("the state is %q, want %q", got, want)
	}
}

// A column keeps its old values if its table has renamed it, and not if that has dropped it and added another.
func TestColumnsRenamedUpstream(t *testing.T) {
	const (
		prices = "CREATE TABLE prices (item BIGINT, price BIGINT) WITH ('connector' = 'delta', 'table' = 'prices');"
		lookup = " FROM (SELECT *, PROCTIME() AS p FROM orders) AS o JOIN prices FOR SYSTEM_TIME AS OF o.p ON id = item"
	)
	for _, query := range []string{
		"SELECT id, price " + lookup,
		"SELECT id, price * amount AS price " + lookup,
		"SELECT price , count(*) AS n" + lookup + " GROUP BY price ",
		"SELECT uid, sum(price ) AS price " + lookup + " GROUP BY uid",
		"SELECT id, price FROM orders LEFT JOIN prices ON id = item",
	} {
		text := tables + prices + "CREATE MATERIALIZED VIEW v AS " + query
		before, next := compile(t, text), compile(t, strings.ReplaceAll(text, "price ", "cost "))
		for _, renamed := range []map[string]string{{"price": "cost"}, nil} {
			in := model.InputChange{Table: "prices", Columns: map[string]string{"item": "long", "cost": "long"}}
			in.Renamed = renamed
			u, err := next.Upgrade(before, change.Facts{Observer: expiredInputs, Force: true, Tables: []model.InputChange{in}})
			if err != nil {
				t.Fatal(err)
			}
			c := u.Changes[0]
			if strings.Contains(fmt.Sprint(c.Loses), "mixes") {
				t.Errorf("%s with %v: loses %q", query, renamed, c.Loses)
			}
			dropped := strings.Contains(fmt.Sprint(c.Loses), "price is dropped")
			if lost := renamed == nil; dropped != lost || slices.Contains(c.Partial, "cost") != lost {
				t.Errorf("%s with %v: loses %q, and %q are partial", query, renamed, c.Loses, c.Partial)
			}
		}
	}
}
