package sqljob

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/taskmanager/pack"
)

// Each query has the checksums of the stored plans that a release made of it: in the dialect spark, in flink, and
// without a dialect. A dash stands for a refusal. State is named after those plans, so never change a line.
func TestReleasedPlans(t *testing.T) {
	tables := string(read(t, "testdata/released/tables.sql"))
	o := streaming.Options{Connectors: registry.WithoutMySQLDrivers(nil), Version: streaming.Version1}
	for line := range strings.Lines(string(read(t, "testdata/released/plans.txt"))) {
		parts := strings.SplitN(strings.TrimSpace(line), " ", 4)
		for i, name := range []string{"spark", "flink", ""} {
			if parts[i] == "-" {
				continue
			}
			o.Dialect = name
			job, err := streaming.Compile("job.sql", tables+parts[3], o)
			if err != nil {
				t.Errorf("%s\nin the dialect %q: %v", parts[3], name, err)
				continue
			}
			if stored, err := job.Plan.Encode(); err != nil || !strings.HasPrefix(pack.Sum(stored), parts[i]) {
				t.Errorf("%s\nhas another plan in the dialect %q (%v):\n%s", parts[3], name, err, job.Plan.Explain())
			}
		}
	}
}

type fakeLake map[string]*streaming.LakeTable

func (l fakeLake) Table(name string) (*streaming.LakeTable, error) { return l[name], nil }

// The rank is a BIGINT in version 1, and an INT in version 2.
const (
	ranking    = "SELECT id, rank() OVER (ORDER BY amount) AS place FROM orders;"
	rankedView = "CREATE MATERIALIZED VIEW ranked AS " + ranking
)

func compileSpark(t *testing.T, text string, o Options) *Job {
	t.Helper()
	o.Connectors = registry.WithoutMySQLDrivers(nil)
	j, err := Compile(t.Context(), "shop.sql", []byte("SET 'sql.dialect' = 'spark';"+tables+text), o)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// reopened returns a job as the job manager gets it.
func reopened(t *testing.T, j *Job) *Job {
	t.Helper()
	opened, err := Open(j.connectors, j.Text())
	if err != nil {
		t.Fatal(err)
	}
	return opened
}

var asReleased = Options{version: streaming.Version1}

func TestUpgradesKeepTheVersion(t *testing.T) {
	const days = "CREATE MATERIALIZED VIEW days AS SELECT to_date(timestamp_seconds(id)) AS day FROM orders;"
	const times = `CREATE TABLE log (n INT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'log');
		CREATE MATERIALIZED VIEW times AS SELECT ts FROM log; CREATE MATERIALIZED VIEW numbers AS SELECT n FROM log;`
	const text = rankedView + counts + days + times
	released, current := compileSpark(t, text, asReleased), compileSpark(t, text, Options{})
	if !bytes.Equal(current.Identity(), released.Text()) || bytes.Contains(released.Text(), []byte("dialect_version")) {
		t.Errorf("the identity of an unchanged file is not its released pack:\n%s", current.Identity())
	}
	for _, c := range []struct {
		name     string
		previous *Job
		text     string
		zone     string
		version  streaming.Version
		replaced string
	}{
		{"unchanged", released, text, "", 0, ""},
		{"a view is added", released, text + totals, "", 0, "totals"},
		{"a view is added to a new job", current, text + totals, "", 2, "totals"},
		{"the project names a zone", current, text, "Asia/Tokyo", 2, "days times"},
		{"the file's zone wins", current, text + "SET TIME ZONE 'UTC'", "Asia/Tokyo", 2, ""},
		{"the file leaves version 1", compileSpark(t, rankedView+counts, asReleased),
			rankedView + counts + "SET 'sql.dialect.version' = '2'", "", 2, "ranked"},
	} {
		next := compileSpark(t, c.text, Options{Session: dialect.Settings{Zone: c.zone}})
		u, err := reopened(t, next).After(c.previous, false)
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := strings.Join(u.Replaced, " "); got != c.replaced || u.Job.DialectVersion != c.version {
			t.Errorf("%s: replaces %q in version %d, want %q in %d", c.name, got, u.Job.DialectVersion, c.replaced, c.version)
		}
		if noted := strings.Contains(fmt.Sprint(u.Fates), leaveVersion1); noted != (c.version == 0) {
			t.Errorf("%s: the fates are %v", c.name, u.Fates)
		}
	}
	if u, err := current.Rebuild(released, "1", []string{"ranked"}, change.Facts{}); err != nil || u.Job.DialectVersion != 0 {
		t.Errorf("a rebuild leaves version 1: %v", err)
	}
}

func TestSavepointWithoutPlanTellsTheVersion(t *testing.T) {
	for _, text := range []string{rankedView, ranking} {
		for _, o := range []Options{asReleased, {}} {
			previous := compileSpark(t, text, o)
			built, err := previous.Build(nil)
			if err != nil {
				t.Fatal(err)
			}
			g, err := pack.Describe(built)
			if err != nil {
				t.Fatal(err)
			}
			next, err := reopened(t, compileSpark(t, text, Options{})).Restoring(&g, false)
			if err != nil || next.DialectVersion != previous.DialectVersion || graphOf(t, next) != graphOf(t, previous) {
				t.Errorf("%s does not restore version %d: %v", text, previous.DialectVersion, err)
			}
		}
	}
}

func TestTablesTellTheVersion(t *testing.T) {
	const scheduled = "CREATE MATERIALIZED VIEW ranked SCHEDULE EVERY 1 HOUR AS " + ranking
	const created = `CREATE TABLE out WITH ('connector' = 'delta', 'table' = 'ranked') AS
		SELECT row_number() OVER (ORDER BY proctime()) AS place FROM orders`
	viewOf := func(o Options) *streaming.LakeTable {
		return &streaming.LakeTable{Definition: compileSpark(t, rankedView, o).Compiled.Views[0].Definition}
	}
	tableOf := func(kind column.Kind) *streaming.LakeTable {
		return &streaming.LakeTable{Schema: column.NewSchema(column.Col("place", column.Of(kind)))}
	}
	for _, c := range []struct {
		text     string
		existing *streaming.LakeTable
		want     dialect.Dialect
		warns    bool
	}{
		{rankedView, nil, dialect.Spark, false},
		{rankedView, viewOf(Options{}), dialect.Spark, false},
		{rankedView, viewOf(asReleased), dialect.SparkV1, true},
		{rankedView + "SET 'sql.dialect.version' = '1'", viewOf(asReleased), dialect.SparkV1, false},
		{"CREATE MATERIALIZED VIEW ranked AS SELECT id FROM orders", viewOf(asReleased), dialect.SparkV1, false},
		{scheduled, viewOf(asReleased), dialect.SparkV1, false},
		{created, tableOf(column.KindLong), dialect.SparkV1, true},
		{created, tableOf(column.KindInteger), dialect.Spark, false},
		{"SELECT note RLIKE '[[:alpha:]]' FROM orders", nil, dialect.SparkV1, true},
	} {
		j := compileSpark(t, c.text, Options{Tables: fakeLake{"ranked": c.existing}})
		warns := strings.Contains(fmt.Sprint(j.Warnings()), "version 1 of the dialect")
		if j.Compiled.Dialect != c.want || warns != c.warns {
			t.Errorf("%s\nhas the dialect %s, want %s; it warns: %v", c.text, j.Compiled.Dialect.Name(), c.want.Name(), j.Warnings())
		}
	}
}

const ranks = "(SELECT *, row_number() OVER (PARTITION BY note ORDER BY id) AS place FROM orders)"

// A new job gets version 1 only if its ranks and constants overflow an INT. Either way the expression is named.
func TestRankArithmetic(t *testing.T) {
	for _, c := range []struct {
		expression, filter string
		want               column.Kind
	}{
		{"place * 500000000", "WHERE place <= 5", column.KindLong},
		{"place * 500000000", "WHERE place <= 4", column.KindInteger},
		{"(place - 1) * 500000000", "WHERE place <= 5", column.KindInteger},
		{"(9 - place) * 500000000", "WHERE place <= 8", column.KindLong},
		{"place * -500000000", "", column.KindLong},
		{"place + 2147483645", "WHERE place < 4", column.KindLong},
		{"place * 100000", "", column.KindInteger},
		{"place * 100000", "WHERE place <= 50000", column.KindLong},
		{"max(place) * 500000000", "GROUP BY note", column.KindLong},
		{"CASE WHEN place < 3 THEN place * 500000000 END", "", column.KindInteger},
	} {
		text := fmt.Sprintf("CREATE MATERIALIZED VIEW v AS SELECT %s AS x FROM %s %s", c.expression, ranks, c.filter)
		j := compileSpark(t, text, Options{Tables: fakeLake{}})
		got, warnings := j.Compiled.Views[0].Query.Schema.Fields[0].Type, fmt.Sprint(j.Warnings())
		if got.Kind != c.want || !strings.Contains(warnings, c.expression) {
			t.Errorf("%s %s is a %s, want %s; it warns: %s", c.expression, c.filter, got, column.Of(c.want), warnings)
		}
	}
}

// A job that runs in version 2 stays there, although the same file would start in version 1.
func TestOverflowKeepsRunningJobs(t *testing.T) {
	const query = "SELECT place * 500000000 AS x FROM " + ranks + ";"
	for _, text := range []string{query, "CREATE MATERIALIZED VIEW v AS " + query} {
		submitted := reopened(t, compileSpark(t, text, Options{Tables: fakeLake{}}))
		released := compileSpark(t, text, asReleased)
		if !bytes.Equal(submitted.InVersionOf(nil).Text(), released.Text()) ||
			!bytes.Equal(submitted.Identity(), released.Text()) {
			t.Errorf("a new job of %s is not the released one", text)
		}
		for _, version := range []streaming.Version{streaming.Version1, streaming.Version2} {
			running := compileSpark(t, text, Options{version: version})
			edited := reopened(t, compileSpark(t, text+counts, Options{Tables: fakeLake{}}))
			if got := edited.InVersionOf(running).DialectVersion; got != running.DialectVersion {
				t.Errorf("an edit of %s moves it from version %d to %d", text, running.DialectVersion, got)
			}
			built, err := running.Build(nil)
			if err != nil {
				t.Fatal(err)
			}
			g, err := pack.Describe(built)
			if err != nil {
				t.Fatal(err)
			}
			restored, err := submitted.Restoring(&g, false)
			if err != nil || graphOf(t, restored) != graphOf(t, running) {
				t.Errorf("%s does not restore version %d: %v", text, version, err)
			}
			for _, v := range running.Compiled.Views {
				lake := fakeLake{"v": {Definition: v.Definition}}
				if got := compileSpark(t, text, Options{Tables: lake}).DialectVersion; got != running.DialectVersion {
					t.Errorf("a view of version %d gets %d", version, got)
				}
			}
		}
	}
}

// A file gets a warning for each expression on which the releases differ, unless it says which meaning it wants.
func TestDifferencesAreNamed(t *testing.T) {
	const chosen = "; SET 'sql.dialect.version' = '2'; SET 'sql.time-filters' = 'continuous'"
	for _, c := range []struct{ query, want string }{
		{"SELECT place FROM " + ranks,
			"row_number() OVER (PARTITION BY note ORDER BY id) has the type INT in version 2, and BIGINT in version 1"},
		{"SELECT id FROM " + ranks + " WHERE place * 2 > id", "place * 2 is an INT in version 2"},
		{"SELECT any_value(id) AS one FROM orders", "any_value(id) is the first value"},
		{"SELECT note, count(*) AS n FROM orders GROUP BY ROLLUP (note)", "ROLLUP (note) of no rows"},
		{"SELECT id FROM orders WHERE id > 0 AND timestamp_seconds(id) > now()",
			"timestamp_seconds(id) > now() follows the clock"},
		{"SELECT id FROM " + ranks + " WHERE place = 1", ""},
		{"SELECT CAST(place AS INT) * 500000000 AS x FROM " + ranks, ""},
		{"SELECT CAST(place AS BIGINT) * 500000000 AS x FROM " + ranks, ""},
		{"SELECT CAST(note AS DATE) AS day, count(*) AS n FROM orders GROUP BY 1", ""},
	} {
		text := "CREATE MATERIALIZED VIEW v AS " + c.query
		j := compileSpark(t, text, Options{Tables: fakeLake{}})
		got := fmt.Sprint(j.Warnings())
		if !strings.Contains(got, c.want) || strings.Contains(got, "to choose") != (c.want != "") ||
			j.DialectVersion != streaming.Version2 {
			t.Errorf("%s has version %d and warns %s, want %q", c.query, j.DialectVersion, got, c.want)
		}
		got = fmt.Sprint(compileSpark(t, text+chosen, Options{Tables: fakeLake{}}).Warnings())
		if strings.Contains(got, "to choose") {
			t.Errorf("%s warns although it has chosen: %s", c.query, got)
		}
	}
}

func TestLanguageIsStored(t *testing.T) {
	session := dialect.Settings{NonANSI: true, Zone: "Europe/Oslo"}
	j := compileSpark(t, rankedView+"SET 'pipeline.name' = '${name}'", Options{Session: session, Params: map[string]string{"name": "a"}})
	other, err := reopened(t, j).With(t.Context(), map[string]string{"name": "b"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	o := streaming.Options{Connectors: j.connectors, Version: streaming.Version1}
	defined, err := streaming.Compile("definition", other.Compiled.Views[0].Definition, o)
	if err != nil || defined.Dialect != dialect.Spark || defined.Session != session {
		t.Errorf("the definition has lost the job's language (%v):\n%s", err, other.Compiled.Views[0].Definition)
	}
}
