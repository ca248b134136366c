package sql

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

func (o *world) openView(s *Session, name string) *deltalake.Table {
	o.t.Helper()
	store := deltalake.NewFolderStore(filepath.Join(s.lake.Root, name))
	table, err := deltalake.Open(o.t.Context(), store, matview.TableOptions)
	o.must(err)
	return table
}

// reflecting returns the position of a job that has read a version of a table.
func (o *world) reflecting(s *Session, name string, version int) view.Input {
	id := o.openView(s, name).Latest().Metadata().ID
	return position(name, "log", fmt.Sprintf(`{"version": %d, "table": %q}`, version+1, id))
}

func definedAs(script string) map[string]string {
	return view.Info{Owner: "job", Definition: "SET 'sql.dialect' = 'spark';" + script}.Properties()
}

func TestVerifyFindsMixedVersions(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	ask(t, s, "CREATE TABLE t AS SELECT 1 AS n; INSERT INTO t VALUES (5); INSERT INTO t VALUES (-5)")
	o.commitView(s, "w", definedAs("CREATE MATERIALIZED VIEW w AS SELECT sum(n) AS n FROM t"), "SELECT 1::BIGINT AS n",
		view.Progress{Job: "first"}, o.reflecting(s, "t", 0))
	gap := definedAs("CREATE MATERIALIZED VIEW v AS SELECT (SELECT sum(n) FROM t) - (SELECT sum(n) FROM w) AS n")
	commit := func(version int, rows string, reflects progress.Versions) {
		o.commitView(s, "v", gap, rows, view.Progress{Job: "second", Reflects: reflects},
			o.reflecting(s, "t", version), o.reflecting(s, "w", 1))
	}
	commit(2, "SELECT 0 AS n", nil) // w has the same rows at the versions 0 and 2
	o.verify(s, Equal, "")
	commit(1, "SELECT 5 AS n", nil)
	o.verify(s, Different, "it mixes versions 0 and 1 of t")

	// A record that claims a round does not hide the fault.
	commit(1, "SELECT 5 AS n", progress.Versions{o.openView(s, "t").Latest().Metadata().ID: {Min: 1, Max: 1}})
	var verdicts []string
	o.must(s.VerifyAll(t.Context(), nil, &record{}, func(v Verification) error {
		verdicts = append(verdicts, fmt.Sprint(v.Name, " ", v.Verdict))
		return nil
	}))
	if got, want := strings.Join(verdicts, ", "), "w equal, v different"; got != want {
		t.Errorf("the lake has the verdicts %q, want %q", got, want)
	}

	gap["weir.consistency"] = "eventual"
	commit(1, "SELECT 5 AS n", nil)
	o.verify(s, Equal, "")
}

// The view v agrees with its direct inputs, but w records an older version of t.
func TestVerifyIsNotEqualWithoutARecomputation(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	ask(t, s, "CREATE TABLE t AS SELECT 1 AS n; INSERT INTO t VALUES (5)")
	gap := definedAs("CREATE MATERIALIZED VIEW v AS SELECT (SELECT sum(n) FROM t) - (SELECT sum(n) FROM w) AS n")
	round := progress.Versions{o.openView(s, "t").Latest().Metadata().ID: {Min: 1, Max: 1}}
	for query, says := range map[string]string{
		"SELECT first(n) AS n FROM t":                          "versions 0 and 1 of t, and w cannot be recomputed",
		"SELECT max(n) AS n FROM t WHERE n < unix_timestamp()": "unless the clock or another input of w",
	} {
		o.commitView(s, "w", definedAs("SET 'sql.time-filters' = 'continuous'; CREATE MATERIALIZED VIEW w AS "+query),
			"SELECT 1 AS n", view.Progress{Job: "first", Clock: 10e6}, o.reflecting(s, "t", 0))
		o.commitView(s, "v", gap, "SELECT 5 AS n", view.Progress{Job: "second", Reflects: round},
			o.reflecting(s, "t", 1), o.reflecting(s, "w", 1))
		o.verify(s, Unverifiable, says)
	}
}

func TestVerifyFindsMixedCheckpoints(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	o.commitView(s, "a", definedAs(""), "SELECT 1 AS n", view.Progress{Job: "first", Epoch: 1})
	a := o.openView(s, "a")
	emptied := view.Record{Format: view.Format, Version: 2, Progress: view.Progress{Job: "first", Epoch: 3},
		Inputs: []byte("[]")}
	c := deltalake.Commit{Domains: []deltalake.DomainMetadata{{Domain: view.Domain, Configuration: sqltext.JSON(emptied)}}}
	for _, file := range a.Latest().Files() {
		c.Removes = append(c.Removes, &deltalake.RemoveFile{Path: file.Path, DataChange: true})
	}
	c.Base = a.Latest()
	_, err := a.Commit(t.Context(), c)
	o.must(err)
	for epoch, want := range map[uint64]Verdict{2: Equal, 3: Different} {
		o.commitView(s, "b", definedAs(""), "SELECT 1 AS n", view.Progress{Job: "first", Epoch: epoch})
		o.commitView(s, "v", definedAs("CREATE MATERIALIZED VIEW v AS SELECT n FROM a JOIN b USING (n)"), "SELECT 1 AS n",
			view.Progress{Job: "second"}, o.reflecting(s, "a", 1), o.reflecting(s, "b", 1))
		o.verify(s, want, "")
	}
}

// The record with 4 is late in the first job. That with 1 is not, so the second job must not lose it.
func TestVerifyFindsRowsLostBetweenJobs(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	path := o.file("t.json", `{"n": 1, "ts": "1970-01-01 00:00:01"}`, `{"n": 2, "ts": "1970-01-01 00:00:12"}`,
		`{"n": 4, "ts": "1970-01-01 00:00:02"}`)
	bronze := definedAs("CREATE TABLE t (n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts) " +
		"WITH ('connector' = 'files', 'path' = '" + path + "'); CREATE MATERIALIZED VIEW bronze AS SELECT * FROM t")
	sums := definedAs("CREATE MATERIALIZED VIEW v AS SELECT sum(n) AS n " +
		"FROM STREAM bronze WATERMARK ts DELAY OF INTERVAL 0 SECONDS GROUP BY window(ts, '10 seconds')")
	for _, tt := range []struct {
		bounded string // by the watermark of the first job
		sum     int
		want    Verdict
		says    string
	}{
		{"ts", 1, Equal, "1 rows that may have been late"},
		{"ts", 4, Different, "unexpected|1|4"},
		{"other", 4, Unverifiable, "order in which its rows were read"},
	} {
		o.commitView(s, "bronze", bronze, "SELECT n, to_timestamp(s) AS ts FROM (VALUES (1, 1), (2, 12), (4, 2)) v(n, s)",
			view.Progress{Times: progress.Times{Lags: map[string]int64{tt.bounded: 0}}},
			position("t", path, `{"next": 1, "line": 4}`))
		o.commitView(s, "v", sums, fmt.Sprint("SELECT ", tt.sum, " AS n"), view.Progress{Watermark: new(int64(12e6))},
			o.reflecting(s, "bronze", 1))
		o.verify(s, tt.want, tt.says)
	}
}

// A job that only drops rows makes no commit, so its view still agrees with the version that it records.
func TestVerifyFindsRowsLostAfterTheLastCommit(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	o.commitView(s, "bronze", map[string]string{}, "SELECT to_timestamp(s) AS ts FROM (VALUES (1), (15)) v(s)",
		view.Progress{Watermark: new(int64(1e6))})
	counts := definedAs("CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n " +
		"FROM STREAM bronze WATERMARK ts DELAY OF INTERVAL 0 SECONDS GROUP BY window(ts, '10 seconds')")
	o.commitView(s, "v", counts, "SELECT 1 AS n", view.Progress{Watermark: new(int64(15e6))}, o.reflecting(s, "bronze", 1))
	ask(t, s, "INSERT INTO bronze VALUES (to_timestamp(12))") // its window is open
	o.verify(s, Equal, "")
	ask(t, s, "INSERT INTO bronze VALUES (to_timestamp(2))")
	o.verify(s, Unverifiable, "1 later rows of that view are late")
}

func TestVerifyUsesTheRecordedClock(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	ask(t, s, "CREATE TABLE t AS SELECT n, to_timestamp(n) AS ts FROM (VALUES (10), (20), (86400)) v(n)")
	recent := definedAs(`SET 'sql.time-filters' = 'continuous'; CREATE MATERIALIZED VIEW v AS
		SELECT n FROM t WHERE ts > now() - INTERVAL 15 SECONDS AND CAST(ts AS DATE) = current_date`)
	for second, want := range map[int64]Verdict{24: Different, 25: Equal} {
		o.commitView(s, "v", recent, "SELECT 20 AS n", view.Progress{Clock: second * 1e6}, o.reflecting(s, "t", 0))
		o.verify(s, want, "")
	}
}

func TestVerifySkipsOnlyColumnsWithTheTimeOfArrival(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	ask(t, s, "CREATE TABLE t AS SELECT 1 AS n")
	for _, tt := range []struct {
		query string
		want  Verdict
		says  string
	}{
		{"SELECT n, year(now()) AS Seen FROM t JOIN range(3) ON n = id", Equal, "any value of Seen"},
		{"SELECT n + 1 AS n, year(now()) AS Seen FROM t", Different, "missing|1|2"},
		{"SELECT length(regexp_substr('ab', '.*')) + n AS n, 7 AS Seen FROM t", Unverifiable, "its job runs a stored plan"},
		{"SELECT n, 7 AS Seen FROM STREAM t WHERE n < year(now())", Unverifiable, "not deterministic"},
		{"SELECT DISTINCT n, year(now()) AS Seen FROM STREAM t", Unverifiable, "not deterministic"},
	} {
		o.commitView(s, "v", definedAs("CREATE MATERIALIZED VIEW v AS "+tt.query), `SELECT 1 AS n, 7 AS "Seen"`,
			view.Progress{}, o.reflecting(s, "t", 0))
		o.verify(s, tt.want, tt.says)
	}
}
