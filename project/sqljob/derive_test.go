package sqljob

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
)

var derivedSeeds = flag.Int("derived-seeds", 9, "how many random histories of derived views are checked")

const derivedTables = `
CREATE TABLE e (k BIGINT, x BIGINT, y BIGINT) WITH ('connector' = 'kafka', 'topic' = 'e');
CREATE TABLE u (id BIGINT, z BIGINT, w BIGINT, PRIMARY KEY (id) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'u', 'key.format' = 'json', 'value.format' = 'json');
`

// retainedQueries have the columns p, q and r.
var retainedQueries = []string{
	"SELECT k AS p, sum(x) AS q, count(*) AS r FROM e GROUP BY k",
	"SELECT k AS p, y AS q, count(DISTINCT x) AS r FROM e WHERE x > 0 GROUP BY k, y",
	"SELECT count(*) AS p, max(x) AS q, sum(x * y) AS r FROM e",
	"SELECT z AS p, min(w) AS q, count(*) AS r FROM u GROUP BY z",
	"SELECT id AS p, z AS q, w AS r FROM u",
	"SELECT k AS p, x + w AS q, y + z AS r FROM e JOIN u ON k = id",
	"SELECT k AS p, x + w AS q, y + z AS r FROM e JOIN u ON k = id AND x < z",
	"SELECT z AS p, sum(x) AS q, count(w) AS r FROM e LEFT JOIN u ON k = id GROUP BY z",
	"SELECT k AS p, x AS q, n AS r FROM (SELECT k, x, rank() OVER (PARTITION BY k ORDER BY x) AS n FROM e) WHERE n < 4",
}

// randomViews returns a view of a query, and perhaps views on that view.
func randomViews(r *rand.Rand, query string, all bool) string {
	one := func(of ...string) string { return of[r.IntN(len(of))] }
	items := []string{"p AS @a", one("r", "r * 2", "r + p", "coalesce(r, 7)") + " AS @b"}
	if all || r.IntN(3) > 0 {
		items = append(items, "q")
	}
	r.Shuffle(len(items), func(i, k int) { items[i], items[k] = items[k], items[i] })
	text := fmt.Sprintf("CREATE MATERIALIZED VIEW v %s AS SELECT %s FROM (%s) %s;",
		one("", "", "(CONSTRAINT known EXPECT (@a > 0) ON VIOLATION DROP ROW)"), strings.Join(items, ", "), query,
		one("", "", "WHERE r + 0 > 1", "WHERE r + 0 > 2"))
	text += "CREATE MATERIALIZED VIEW sums AS SELECT @b AS g, sum(@a) AS s FROM v GROUP BY @b;"
	text += "CREATE MATERIALIZED VIEW " + one("above", "beside") + " AS " + one(
		"SELECT count(*) AS n, max(@b) AS m FROM v",
		"SELECT @a, s FROM v LEFT JOIN sums ON @a = g",
		"SELECT g, s FROM (SELECT *, rank() OVER (ORDER BY s) AS n FROM sums) WHERE n < 3",
		"SELECT g FROM sums UNION ALL SELECT @a FROM v",
	)
	return derivedTables + strings.NewReplacer("@a", one("a", "c"), "@b", one("b", "d")).Replace(text)
}

func testJobOf(t *testing.T, j *Job) spi.Job {
	t.Helper()
	built, err := stream.Build(nil, func(g *stream.Graph) error {
		options := j.lowering()
		options.Test = true
		_, err := exec.Build(g, j.plan, options)
		return err
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, j.plan.Explain())
	}
	return built
}

// rowsOfViews returns how often each row is in the visible views of a job.
func rowsOfViews(h *streamtest.Harness, j *Job) map[string]int {
	h.Checkpoint()
	counts := map[string]int{}
	for _, o := range change.OutputsOf(j.plan) {
		for _, r := range streamtest.Rows[exec.Row](h, o.Name) {
			if r.Gone() {
				counts[o.Table+r.String()]--
			} else {
				counts[o.Table+r.String()]++
			}
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n == 0 })
	return counts
}

// Derived views equal those that are computed from scratch, across restarts and rescaling.
func TestDerivedEqualsComputedFromScratch(t *testing.T) {
	ways := map[model.Way]int{}
	for seed := range uint64(*derivedSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkDerivations(t, seed, ways) })
	}
	if t.Log(ways); ways[model.WayDerive] < 2**derivedSeeds {
		t.Errorf("too few views were derived: %v", ways)
	}
}

func checkDerivations(t *testing.T, seed uint64, ways map[model.Way]int) {
	r, query := rand.New(rand.NewPCG(seed, 1)), retainedQueries[int(seed)%len(retainedQueries)]
	job, keys, input := compile(t, randomViews(r, query, true)), 6, map[string][][]byte{}
	if seed%10 == 0 {
		keys = 500 // more than one call visits
	}
	h := streamtest.Run(t, testJobOf(t, job), streamtest.KeyGroups(4), streamtest.Room(1+r.IntN(40)))
	feed := func(records int) {
		for _, table := range []string{"e", "u"} {
			first := len(input[table])
			for range records {
				input[table] = append(input[table], fmt.Appendf(nil, `{"k":%d,"id":%d,"x":%s,"y":%d,"z":%d,"w":%d}`,
					r.IntN(keys), r.IntN(keys), []string{"null", "0", "1", "3"}[r.IntN(4)], r.IntN(3), r.IntN(4), r.IntN(5)))
			}
			if job.LetterRoutes().entry(table) != nil {
				streamtest.PushAll(h, table, input[table][first:])
			}
		}
	}
	disturb := func() {
		for range r.IntN(3) {
			feed(4)
			[]func(){h.Restart, h.Checkpoint, func() { h.Rescale(1 + r.IntN(3)) }}[r.IntN(3)]()
		}
	}
	feed(keys + 10)
	for range 1 + seed/8%3 {
		next := compile(t, randomViews(r, query, false))
		u, err := next.After(job, true)
		if err != nil {
			t.Fatalf("%v\n%s\n%s", err, job.SQL, next.SQL)
		}
		if len(u.Rereads) > 0 { // it needs a column that an earlier change has dropped
			ways[model.WayRebuild]++
			continue
		}
		for _, c := range u.Changes {
			ways[c.Way]++
		}
		h.Upgrade(testJobOf(t, u.Job))
		disturb()
		if job, err = u.Job.Published(); err != nil || slices.ContainsFunc(job.plan.Nodes, isSeedNode) {
			t.Fatalf("it is not published without its seeds: %v\n%s", err, u.Job.plan.Explain())
		}
		if !maps.Equal(job.Queries(), next.Queries()) {
			t.Errorf("a rename would not be recognized:\n%s\n%s", next.SQL, job.plan.Explain())
		}
		h.Upgrade(testJobOf(t, job))
		disturb()
		scratch := streamtest.Run(t, testJobOf(t, next))
		for _, table := range []string{"e", "u"} {
			if next.LetterRoutes().entry(table) != nil {
				streamtest.PushAll(scratch, table, input[table])
			}
		}
		if got, want := rowsOfViews(h, job), rowsOfViews(scratch, next); !maps.Equal(got, want) {
			t.Fatalf("%s\n got %.1000s\nwant %.1000s", next.SQL, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
}

func isSeedNode(n *plan.Node) bool {
	_, ofState := n.Op.(plan.Seed)
	_, ofRows := n.Op.(plan.ViewSeed)
	return ofState || ofRows
}
