package sqljob

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/sql/streaming"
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
		{viewOfVisits + recentVisits, true, "ts > now() - INTERVAL '3' DAY follows the clock"},
		{continuous + viewOfVisits + recentVisits, true, ""},
		{viewOfVisits + "SELECT id, now() AS loaded FROM t WHERE day = current_date", true, "day = current_date"},
		{viewOfVisits + "SELECT max(now()) AS loaded FROM t WHERE rand() < 0.5", false, ""},
		{viewOfVisits + "SELECT datediff(now(), ts) AS age FROM t", false, "age of v is derived"},
		{viewOfVisits + "SELECT id FROM t ORDER BY datediff(now(), ts) LIMIT 3", false, "is derived"},
		{loaded + "CREATE MATERIALIZED VIEW v AS SELECT id FROM s WHERE loaded > current_date", true, "follows"},
		{visits + "CREATE STREAMING TABLE v AS " + recentVisits, false, "never leave v"},
		{tables + visits + "INSERT INTO copies " + recentVisits, false, ""},
		{"SET 'sql.dialect' = 'flink';" + viewOfVisits + recentVisits, false, "never leave"},
		{"SET 'sql.time-filters' = 'arrival';" + viewOfVisits + recentVisits, false, ""},
		{continuous + "SET 'table.exec.state.ttl' = '1 h';" + viewOfVisits + recentVisits, true, "has expired"},
		{viewOfVisits + "SELECT id FROM t WHERE month(ts) = month(now())", false, "old rows never leave v"},
	} {
		j := compile(t, tt.text)
		got := j.Compiled.Warnings
		warns := len(got) == min(len(tt.warning), 1) && strings.Contains(fmt.Sprint(got), tt.warning)
		if j.FollowsClock() != tt.follows || !warns {
			t.Errorf("%s\nfollows the clock: %v, warnings: %v", tt.text, j.FollowsClock(), got)
		}
	}
}

// beside compiles a text against a lake that has the view of a job.
func beside(t *testing.T, running *Job, text string) *Job {
	view := &streaming.LakeTable{View: true, Definition: running.Compiled.Views[0].Definition}
	return compileSpark(t, text, Options{Tables: fakeLake{}, Existing: fakeLake{"v": view}})
}

func TestFrozenFiltersNeedConsent(t *testing.T) {
	released := Options{version: streaming.Version1, timeFilters: streaming.OnArrival, Tables: fakeLake{}}
	for _, query := range []string{
		recentVisits,
		"SELECT id FROM t WHERE unix_timestamp(ts) > unix_timestamp() - 60;",
		"SELECT id FROM (SELECT *, datediff(current_date, day) AS age FROM t) WHERE age < 7;",
		"SELECT a.id FROM t a JOIN t b ON a.id = b.id WHERE b.day = current_date;",
		"SELECT count_if(day = current_date()) AS n FROM t;",
	} {
		text := viewOfVisits + query
		old := compileSpark(t, text, released)
		if got := reopened(t, old).FrozenViews(); !slices.Equal(got, []string{"v"}) {
			t.Errorf("%s has the frozen views %v", query, got)
		}
		same := beside(t, old, text)
		if !bytes.Equal(same.Identity(), old.Identity()) || !strings.Contains(fmt.Sprint(same.Warnings()), "frozen") {
			t.Errorf("%s has changed, or has no note: %v", query, same.Warnings())
		}
		for mode, rebuilt := range map[string]int{"arrival": 0, "continuous": 1} {
			next := beside(t, old, text+"SET 'sql.time-filters' = '"+mode+"';")
			if u, err := next.After(old, false); err != nil || len(u.Replaced) != rebuilt || next.FrozenViews() != nil {
				t.Errorf("%s with %s rebuilds %v: %v", query, mode, u.Replaced, err)
			}
			if beside(t, next, text).FollowsClock() != (rebuilt == 1) {
				t.Errorf("%s does not stay %s without the setting", query, mode)
			}
		}
	}
	tested := visits + "CREATE STREAMING TABLE s AS " + recentVisits + "CREATE MATERIALIZED VIEW v AS SELECT id FROM s"
	if got := compile(t, tested).FrozenViews(); got != nil {
		t.Errorf("the filter of a streaming table freezes %v", got)
	}
	unfiltered := compileSpark(t, viewOfVisits+"SELECT id, now() AS loaded FROM t", released)
	if !beside(t, unfiltered, viewOfVisits+recentVisits).FollowsClock() {
		t.Error("the first filter of an existing view is frozen")
	}
}

// What earlier releases ran is refused only if the file or its existing view asks for the clock.
func TestFiltersThatCannotFollowTheClock(t *testing.T) {
	following := compile(t, viewOfVisits+recentVisits).Compiled.Views[0].Definition
	o := Options{Connectors: registry.WithoutMySQLDrivers(nil), Tables: fakeLake{}}
	o.Existing = fakeLake{"v": {View: true, Definition: following}}
	for text, cure := range map[string]string{
		"SELECT id FROM t WHERE hour(ts) = hour(now());":                      "compare whole times",
		recentVisits + "CREATE STREAMING TABLE s AS SELECT id FROM STREAM v;": "remove STREAM",
		recentVisits + tables + "INSERT INTO copies SELECT id FROM v;":        "PRIMARY KEY",
	} {
		text = viewOfVisits + text
		j := compile(t, text)
		if got := fmt.Sprint(j.Warnings()); j.FollowsClock() || !strings.Contains(got, cure) || j.FrozenViews() == nil {
			t.Errorf("%s\nfollows the clock: %v, warnings: %s", text, j.FollowsClock(), got)
		}
		_, named := tryCompile(t, text+"SET 'sql.time-filters' = 'continuous';")
		_, exists := Compile(t.Context(), "shop.sql", []byte(text), o)
		if !strings.Contains(fmt.Sprint(named), cure) || !strings.Contains(fmt.Sprint(exists), cure) {
			t.Errorf("%s\nwith the setting: %v\nwith an existing view: %v", text, named, exists)
		}
	}
}

func TestOlderNodesFreezeFilters(t *testing.T) {
	for setting, follows := range map[string]bool{"": false, "SET 'sql.time-filters' = 'continuous';": true} {
		j, err := compile(t, setting+viewOfVisits+recentVisits).KeepingFrozenFilters(t.Context(), nil, true)
		if err != nil || j.FollowsClock() != follows {
			t.Errorf("with %q it should follow the clock: %v (%v)", setting, follows, err)
		}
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
