package sqljob

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin/registry"
)

const (
	visits       = "CREATE TABLE t (id INT, ts TIMESTAMP, day DATE) WITH ('connector' = 'kafka', 'topic' = 't');\n"
	viewOfVisits = visits + "CREATE MATERIALIZED VIEW v AS "
	recentVisits = "SELECT id FROM t WHERE ts > now() - INTERVAL '3' DAY;"
)

func TestMeaningsOfNow(t *testing.T) {
	const continuous = "SET 'sql.time-filters' = 'continuous';"
	const loaded = visits + "CREATE STREAMING TABLE s AS SELECT id, now() AS loaded FROM STREAM t;"
	for _, tt := range []struct {
		text    string
		follows bool
		warning string
	}{
		{viewOfVisits + recentVisits, true, ""},
		{continuous + viewOfVisits + recentVisits, true, ""},
		{viewOfVisits + "SELECT id, now() AS loaded FROM t WHERE day = current_date", true, ""},
		{viewOfVisits + "SELECT max(now()) AS loaded FROM t WHERE rand() < 0.5", false, ""},
		{loaded + "CREATE MATERIALIZED VIEW v AS SELECT id FROM s WHERE loaded > current_date", true, ""},
		{visits + "CREATE STREAMING TABLE v AS " + recentVisits, false, "never leave v"},
		{tables + visits + "INSERT INTO copies " + recentVisits, false, ""},
		{"SET 'sql.dialect' = 'flink';" + viewOfVisits + recentVisits, false, "never leave"},
		{"SET 'sql.time-filters' = 'arrival';" + viewOfVisits + recentVisits, false, ""},
		{continuous + "SET 'table.exec.state.ttl' = '1 h';" + viewOfVisits + recentVisits, true, "has expired"},
	} {
		j := compile(t, tt.text)
		got := j.Compiled.Warnings
		warns := len(got) == min(len(tt.warning), 1) && strings.Contains(fmt.Sprint(got), tt.warning)
		if j.FollowsClock() != tt.follows || !warns {
			t.Errorf("%s\nfollows the clock: %v, warnings: %v", tt.text, j.FollowsClock(), got)
		}
	}
}

// A view that was built by testing each row once loses its old rows only if its file asks for that.
func TestChangedTimeFilterNeedsASetting(t *testing.T) {
	const arrival = "SET 'sql.time-filters' = 'arrival';"
	beside := func(definition, text string) (*Job, error) {
		return Compile(t.Context(), "shop.sql", []byte(text), Options{
			Connectors: registry.WithoutMySQLDrivers(nil), Tables: fakeLake{},
			Existing: fakeLake{"v": {View: true, Definition: definition}},
		})
	}
	for _, query := range []string{
		recentVisits,
		"SELECT id FROM t WHERE unix_timestamp(ts) > unix_timestamp() - 60;",
		"SELECT id FROM (SELECT *, datediff(current_date, day) AS age FROM t) WHERE age < 7;",
		"SELECT a.id FROM t a JOIN t b ON a.id = b.id WHERE b.day = current_date;",
		"SELECT count_if(day = current_date()) AS n FROM t;",
	} {
		text := viewOfVisits + query
		if _, err := beside(text, text); !strings.Contains(fmt.Sprint(err), strings.TrimSuffix(arrival, ";")) {
			t.Errorf("%s: got %v, want a refusal with the setting", query, err)
		}
		old := compile(t, arrival+text)
		for mode, rebuilt := range map[string]int{"arrival": 0, "continuous": 1} {
			next := mustIn(t)(beside(text, text+"SET 'sql.time-filters' = '"+mode+"';"))
			if u, err := next.After(old, false); err != nil || len(u.Replaced) != rebuilt {
				t.Errorf("%s with %s rebuilds %v: %v", query, mode, u.Replaced, err)
			}
		}
	}
	for _, definition := range []string{
		viewOfVisits + "SELECT id, now() AS loaded FROM t",
		compile(t, viewOfVisits+recentVisits).Compiled.Views[0].Definition,
	} {
		if j, err := beside(definition, viewOfVisits+recentVisits); err != nil || !j.FollowsClock() {
			t.Errorf("after %s, the view does not follow the clock: %v", definition, err)
		}
	}
}

// A filter or a column that cannot follow the clock is refused, and runs with the setting that the refusal names.
func TestFiltersThatCannotFollowTheClock(t *testing.T) {
	const arrival = "SET 'sql.time-filters' = 'arrival'"
	for _, text := range []string{
		"SELECT id FROM t WHERE hour(ts) = hour(now());",
		"SELECT datediff(now(), ts) AS age FROM t;",
		"SELECT id FROM t ORDER BY datediff(now(), ts) LIMIT 3;",
		recentVisits + "CREATE STREAMING TABLE s AS SELECT id FROM STREAM v;",
		recentVisits + tables + "INSERT INTO copies SELECT id FROM v;",
	} {
		if _, err := tryCompile(t, viewOfVisits+text); !strings.Contains(fmt.Sprint(err), arrival) {
			t.Errorf("%s: got %v, want a refusal with the setting", text, err)
		}
		compile(t, viewOfVisits+text+arrival)
	}
}

func TestWarnsOfAClockThatWillStop(t *testing.T) {
	const text = viewOfVisits + recentVisits
	bounded := strings.Replace(text, "'topic'", "'scan.bounded.mode' = 'latest-offset', 'topic'", 1)
	for text, want := range map[string]bool{text: false, bounded: true} {
		if got := fmt.Sprint(compile(t, text).Warnings()); strings.Contains(got, StoppedClockNote("v")) != want {
			t.Errorf("%s\nhas the warnings %s", text, got)
		}
	}
}
