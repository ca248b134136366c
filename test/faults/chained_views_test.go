package faults

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Each number replaces a row of latest and moves it to another bucket, so all views retract. They also all carry a
// count, in which a lost or a repeated change stays visible.
var chainedViews = []struct{ name, parallelism, query string }{
	{"latest", "2", "SELECT key, max(id) AS id, max(id) % 7 AS bucket, count(*) AS n FROM numbers GROUP BY key"},
	{"buckets", "1", "SELECT bucket, count(*) AS members, sum(n) AS total, min(id) AS low FROM latest GROUP BY bucket"},
	{"joined", "1", "SELECT l.key, l.id, b.bucket, b.total FROM latest l JOIN buckets b ON l.bucket = b.bucket"},
	{"ranked", "1", "SELECT * FROM (SELECT key, bucket, total, " +
		"row_number() OVER (PARTITION BY bucket ORDER BY id DESC, key) AS place FROM joined) WHERE place <= 3"},
}

const storeLatency = 30 * time.Millisecond

func TestChainedViewsOnSlowStore(t *testing.T) {
	testenv.Part(t, "faults-quick")
	w := newSQLWorld(t, 97)
	w.serveStores(meter.New(storeLatency))
	killUnderViews(w, 1, 3, filepath.Join(w.dir, "lake"))
}

// The server of deploy/real/s3.sh keeps objects as files, which DuckDB reads.
func TestChainedViewsOnRealS3(t *testing.T) {
	testenv.Part(t, "faults-projects")
	server, err := url.Parse(testenv.Server(t, "s3", "WEIR_S3_ENDPOINT"))
	rig.Check(t, err)
	bucket, err := os.MkdirTemp(testenv.Server(t, "s3", "WEIR_S3_DATA"), "views")
	rig.Check(t, err)
	w, endpoint := newSQLWorld(t, 97), rig.ServeS3(t, meter.New(storeLatency).Handler(meter.Proxy(server)))
	at := func(folder string) string {
		return "s3://" + filepath.Base(bucket) + "/" + folder + "?endpoint=" + endpoint
	}
	w.stores = map[string]string{"checkpoints": at("checkpoints"), "lake": at("lake")}
	killUnderViews(w, 3, 100, filepath.Join(bucket, "lake"))
}

// killUnderViews kills task managers, and every third time the leading job manager. Kills come at random moments, also
// during recoveries, but after every fifth the last view must advance.
func killUnderViews(w *world, managers, kills int, lake string) {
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
