package faults

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Each number replaces a row of latest and moves it to another bucket, so all views retract. They also all carry a
// count, in which a lost or a repeated change stays visible. The view joined closes a diamond below latest.
var chainedViews = []struct{ name, parallelism, query string }{
	{"latest", "2", "SELECT key, max(id) AS id, max(id) % 7 AS bucket, count(*) AS n FROM numbers GROUP BY key"},
	{"buckets", "1", "SELECT bucket, count(*) AS members, sum(n) AS total, min(id) AS low FROM latest GROUP BY bucket"},
	{"joined", "1", "SELECT l.key, l.id, l.n, b.bucket, b.total FROM latest l JOIN buckets b ON l.bucket = b.bucket"},
	{"ranked", "1", "SELECT * FROM (SELECT key, bucket, total, " +
		"row_number() OVER (PARTITION BY bucket ORDER BY id DESC, key) AS place FROM joined) WHERE place <= 3"},
}

const storeLatency = 30 * time.Millisecond

func TestChainedViewsOnSlowStore(t *testing.T) {
	testenv.QuickPart(t, "faults")
	w := newSQLWorld(t, 97)
	w.serveStores(meter.New(storeLatency))
	killUnderViews(w, 1, 3, filepath.Join(w.dir, "lake"))
}

// The server of deploy/real/s3.sh keeps objects as files, which DuckDB reads.
func TestChainedViewsOnRealS3(t *testing.T) {
	testenv.Part(t, "projects")
	server, err := url.Parse(testenv.Server(t, "s3", "WEIR_S3_ENDPOINT"))
	rig.Check(t, err)
	bucket, err := os.MkdirTemp(testenv.Server(t, "s3", "WEIR_S3_DATA"), "views")
	rig.Check(t, err)
	w, endpoint := newSQLWorld(t, 97), rig.ServeS3(t, meter.New(storeLatency).Handler(meter.Proxy(server)))
	at := func(folder string) string {
		return "s3://" + filepath.Base(bucket) + "/" + folder + "?endpoint=" + endpoint
	}
	w.stores = map[string]string{"checkpoints": at("checkpoints"), "lake": at("lake")}
	kills, lake := 5, filepath.Join(bucket, "lake")
	if os.Getenv("WEIR_FAULTS") == "full" {
		kills = 100
	}
	c := killUnderViews(w, 3, kills, lake)

	// A new leader holds the diamond for a job that was stopped under the old one.
	_, err = c.weir("stop", "buckets")
	rig.Check(t, err)
	leader := c.leader().name
	c.of(leader).Kill()
	c.again(leader)
	w.feedFrom(0, 100, 1)
	w.finishFeed(false)
	c.until("joined waits", func() bool {
		out, _ := c.weir("info", "joined")
		return strings.Contains(out, `job "buckets" is not running`)
	})
	if mixed := mixedVersions(t, lake); mixed != nil {
		t.Fatalf("while buckets is stopped, the versions %v of joined mix versions of latest", mixed)
	}

	// The negative control: without that job, joined no longer waits.
	for _, command := range [][]string{{"run", "-d", filepath.Join(w.dir, "buckets.sql")}, {"cancel", "buckets"}} {
		_, err = c.weir(command...)
		rig.Check(t, err)
	}
	w.feedFrom(0, 100, 1)
	w.finishFeed(false)
	c.until("joined mixes versions", func() bool { return mixedVersions(t, lake) != nil })
}

// killUnderViews kills task managers, and every third time the leading job manager. Kills come at random moments, also
// during recoveries, but after every fifth the last view must advance.
func killUnderViews(w *world, managers, kills int, lake string) *crew {
	t, r := w.t, seeded(w.t)
	testenv.Python(t)
	w.patient = 5 * time.Minute
	c := newCrew(w, managers)
	c.voting(managers)
	c.awaitWorkers()
	w.startFeed(100, 0)
	prelude := numbersTable
	for _, v := range chainedViews {
		text := prelude + "CREATE MATERIALIZED VIEW " + v.name + " AS " + v.query
		file := rig.WriteFile(t, filepath.Join(w.dir, v.name+".sql"), text)
		_, err := c.weir("run", "-d", file, "-p", v.parallelism, "--checkpoint-interval", "1s",
			"--restart-strategy", "fixed-delay", "--restart-delay", "200ms")
		rig.Check(t, err)
		c.until(v.name+" exists", func() bool { return versions(lake, v.name) > 0 })
		prelude = ""
	}
	for kill := range kills {
		c.progress(fmt.Sprint(kill, " kills"))
		if before := versions(lake, "ranked"); kill%5 == 0 {
			c.until("the last view advances", func() bool { return versions(lake, "ranked") > before })
		}
		victim := workerNames[r.IntN(len(workerNames))]
		if kill%3 == 1 {
			victim = c.leader().name
		}
		<-time.After(time.Duration(r.Int64N(int64(time.Second))))
		c.of(victim).Kill()
		c.again(victim)
	}
	n := w.finishFeed(true)
	t.Logf("after %d kills and %d numbers, the last view has %d versions:\n%s",
		kills, n, versions(lake, "ranked"), c.judgeViews("agrees", lake, n))

	// The negative control: one number that is processed twice shows in every view.
	w.feedFrom(0, 100, 1)
	w.finishFeed(false)
	c.judgeViews("differs", lake, n)
	if mixed := mixedVersions(t, lake); mixed != nil {
		t.Fatalf("the versions %v of joined mix versions of latest", mixed)
	}
	return c
}

// mixedVersions returns the versions of joined in which the total of a bucket is not the sum of its rows.
func mixedVersions(t *testing.T, lake string) (mixed []int64) {
	ctx := t.Context()
	table, err := deltalake.Open(ctx, deltalake.NewFolderStore(filepath.Join(lake, "joined")), deltalake.TableOptions{})
	rig.Check(t, err)
	for version := range table.Latest().Version() + 1 {
		s, err := table.At(ctx, version)
		rig.Check(t, err)
		sums, totals := map[int64]int64{}, map[int64]int64{}
		for b, err := range s.Scan(ctx, deltalake.ScanOptions{Columns: []string{"n", "bucket", "total"}}) {
			rig.Check(t, err)
			for i := range b.Len {
				bucket := b.Columns[1].Longs[i]
				sums[bucket] += b.Columns[0].Longs[i]
				totals[bucket] = b.Columns[2].Longs[i]
			}
		}
		if !maps.Equal(sums, totals) {
			mixed = append(mixed, version)
		}
	}
	return mixed
}

// judgeViews waits until each view agrees with, or differs from, what DuckDB computes from n numbers.
func (c *crew) judgeViews(verdict, lake string, n int64) string {
	w, seconds := c.w, fmt.Sprint(c.w.patience().Seconds())
	args := []string{"testdata/judge_views.py", verdict, lake, fmt.Sprint(n), fmt.Sprint(w.keys), seconds}
	for _, v := range chainedViews {
		args = append(args, v.name+"="+v.query)
	}
	out, err := rig.Output(exec.Command(testenv.Python(w.t), args...))
	if err != nil {
		jobs, _ := c.weir("list")
		w.fatalf(c.managers[0].run, "%v\n%s", err, jobs)
	}
	return strings.TrimSpace(out)
}

// versions returns the number of entries in the log of a table.
func versions(lake, table string) int {
	entries, _ := filepath.Glob(filepath.Join(lake, table, "_delta_log", "*[0-9].json")) // the pattern is right
	return len(entries)
}
