package sqljob

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/streaming"
)

type fakeLake map[string]*streaming.LakeTable

func (l fakeLake) Table(name string) (*streaming.LakeTable, error) { return l[name], nil }

// The rank is an INT in the dialect spark, and a BIGINT in a file that names no dialect.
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

// asStored returns a job with the text of another one, as if an older planner had made its plan of that text.
func asStored(t *testing.T, planned, written *Job) *Job {
	t.Helper()
	stored := mustIn(t)(store(planned.connectors, written.header, planned.plan)).Text()
	members := `"dialect_version": 2, "version_1_plan": {}, "version_2_plan": {}, "plan": `
	return mustIn(t)(Open(planned.connectors, bytes.Replace(stored, []byte(`"plan": `), []byte(members), 1)))
}

// The same text keeps its stored plan. An edited one gets today's, and only the views that differ are rebuilt.
func TestStoredPlanGoesOn(t *testing.T) {
	current := compileSpark(t, rankedView+counts, Options{})
	previous := asStored(t, compile(t, tables+rankedView+counts), current)
	if u, err := current.After(previous, false); err != nil || u.Job != previous {
		t.Errorf("the same text does not keep the stored plan: %v", err)
	}
	u, err := compileSpark(t, rankedView+counts+"-- edited", Options{}).After(previous, false)
	if err != nil || !slices.Equal(u.Replaced, []string{"ranked"}) {
		t.Errorf("an edit rebuilds %v: %v", u.Replaced, err)
	}
}

func TestVersionOfTheDialectIsRefused(t *testing.T) {
	const chosen = "SET 'sql.dialect.version' = '1';\n"
	_, err := tryCompile(t, chosen+tables+rankedView)
	if !strings.Contains(fmt.Sprint(err), "remove this SET") {
		t.Errorf("got %v", err)
	}
	j := compileSpark(t, rankedView+"SET 'pipeline.name' = '${name}'", Options{Params: map[string]string{"name": "a"}})
	j.SQL = chosen + j.SQL
	if other, err := j.With(t.Context(), map[string]string{"name": "b"}, nil); err != nil || other.Name != "b" {
		t.Errorf("a stored text that chose a version takes no other parameters: %v", err)
	}
}

// A checkpoint without its pack gives the state of an unchanged query to today's nodes, whatever it has named them.
func TestStateIsFoundUnderOtherNames(t *testing.T) {
	const summed = "CREATE MATERIALIZED VIEW summed AS SELECT id, sum(amount) AS total FROM orders " +
		"WHERE CAST(CAST(id AS STRING) AS DOUBLE) > 0 GROUP BY id;"
	stateOf := func(j *Job) (names []string) {
		for _, n := range j.plan.Nodes {
			if n.State().Keeps != "" {
				names = append(names, n.Name)
			}
		}
		return slices.Sorted(slices.Values(names))
	}
	for _, tt := range []struct{ stored, text, refusal string }{
		{summed, summed, ""},
		{summed, strings.Replace(summed, "> 0", "> 1", 1), "no state for this query of summed"},
		{rankedView, rankedView, "cast its column place to BIGINT"},
		{rankedView, strings.NewReplacer("rank()", "CAST(rank()", "amount)", "amount) AS BIGINT)").Replace(rankedView), ""},
	} {
		previous, next := compile(t, tables+tt.stored), compileSpark(t, tt.text, Options{})
		if slices.Equal(stateOf(previous), stateOf(next)) {
			t.Fatalf("both plans of %s have the same names", tt.text)
		}
		restored, err := next.Restoring(new(describedGraph(t, previous)), false)
		switch {
		case tt.refusal != "" && !strings.Contains(fmt.Sprint(err), tt.refusal), tt.refusal == "" && err != nil:
			t.Errorf("%s: got %v, want %q", tt.text, err, tt.refusal)
		case err == nil && !slices.Equal(stateOf(restored), stateOf(previous)):
			t.Errorf("%s restores %v, want %v", tt.text, stateOf(restored), stateOf(previous))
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
	o := streaming.Options{Connectors: j.connectors}
	defined, err := streaming.Compile("definition", other.Compiled.Views[0].Definition, o)
	if err != nil || defined.Dialect != dialect.Spark || defined.Session != session {
		t.Errorf("the definition has lost the job's language (%v):\n%s", err, other.Compiled.Views[0].Definition)
	}
}

// An INSERT finds its state in a checkpoint without a pack if each of its nodes has one operator with the same guard.
func TestInsertFindsItsStateUnderOtherNames(t *testing.T) {
	const sink = "CREATE TABLE sums (id BIGINT, total BIGINT, PRIMARY KEY (id) NOT ENFORCED) " +
		"WITH ('connector' = 'delta', 'table' = 'sums'); INSERT INTO sums "
	const some = "(SELECT * FROM orders WHERE CAST(CAST(id AS STRING) AS DOUBLE) > 0)"
	const summed = "SELECT id, sum(amount) FROM " + some + " GROUP BY id"
	const joined = "SELECT id, sum(amount) FROM " + some + " JOIN users ON uid = user_id GROUP BY id"
	const twins = summed + " UNION ALL SELECT uid, max(amount) FROM " + some + " GROUP BY uid"
	stateOf := func(j *Job) (all []string) {
		for _, op := range describedGraph(t, j).Operators {
			if len(op.States) > 0 || op.Connector != nil {
				all = append(all, fmt.Sprint(op.Name, ": ", op.Bounds))
			}
		}
		return slices.Sorted(slices.Values(all))
	}
	for _, tt := range []struct {
		stored, text  string
		refused, fits bool
	}{
		{stored: summed, text: summed, fits: true},
		{stored: joined, text: joined, fits: true},
		{stored: summed, text: strings.Replace(summed, "sum(", "max(", 1)}, // which the job manager refuses
		{stored: summed, text: joined, refused: true},
		{stored: twins, text: twins, refused: true},
	} {
		previous, next := compile(t, tables+sink+tt.stored), compileSpark(t, sink+tt.text, Options{})
		if slices.Equal(stateOf(previous), stateOf(next)) {
			t.Fatalf("both plans of %s have the same names", tt.text)
		}
		restored, err := next.Restoring(new(describedGraph(t, previous)), false)
		if (err != nil) != tt.refused {
			t.Errorf("%s: got %v", tt.text, err)
		} else if err == nil && slices.Equal(stateOf(restored), stateOf(previous)) != tt.fits {
			t.Errorf("%s restores %q of %q", tt.text, stateOf(restored), stateOf(previous))
		}
	}
}

// A stream of PySpark keeps its position and its state although its script has another source by now.
func TestStreamResumesWithAnotherScript(t *testing.T) {
	const delta = "CREATE TABLE t (value BIGINT, timestamp TIMESTAMP) WITH ('connector' = 'delta', 'table' = 't'%s);" +
		"CREATE VIEW s AS SELECT * FROM STREAM t;"
	const rate = "CREATE TABLE t (value BIGINT) WITH ('connector' = 'datagen'); CREATE VIEW s AS " +
		"WITH records AS (SELECT * FROM STREAM t) SELECT %s AS `timestamp`, value FROM records;"
	const query = "CREATE MATERIALIZED VIEW v AS SELECT value, max(timestamp) AS last FROM s GROUP BY value"
	for _, tt := range []struct{ source, stored, now string }{
		{delta, "", ", 'max_bytes' = '10'"},
		{rate, "current_timestamp()", "timestamp_micros(unix_micros(proctime()))"},
	} {
		stream := func(part string) *Job {
			return compile(t, inOutputMode("complete", "SET 'sql.time-filters' = 'arrival';"+fmt.Sprintf(tt.source, part)+query))
		}
		previous, must := stream(tt.stored), mustIn(t)
		lake := func(context.Context) (string, error) { return t.TempDir(), nil }
		for range 2 {
			next := must(must(Resuming(t.Context(), stream(tt.now), previous, lake)).Following(previous))
			u, err := next.After(previous, false)
			if err != nil || slices.ContainsFunc(u.Fates, func(f change.Fate) bool { return f.Fate != change.Reused }) {
				t.Fatalf("with %s: %v, %v", tt.now, u.Fates, err)
			}
			previous = u.Job
		}
	}
}
