package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A postgresDisaster replaces the primary of a failoverRig, and returns its successor.
type postgresDisaster struct {
	name    string
	replace func(*failoverRig) *postgresNode
	stops   string // what the reason must match if the jobs stop; "" if they must resume without a snapshot
}

var postgresDisasters = []postgresDisaster{
	{"crash with a synchronized slot and no lag", func(r *failoverRig) *postgresNode {
		standby := r.synchronizedStandby()
		r.primary.do("ALTER SYSTEM SET synchronized_standby_slots = 'standby'")
		r.primary.do("SELECT pg_reload_conf()")
		r.awaitJobs()
		r.primary.stop(syscall.SIGQUIT)
		return promote(standby)
	}, ""},
	{"crash with a synchronized slot and lag", func(r *failoverRig) *postgresNode {
		return r.failOverWithLag(r.synchronizedStandby())
	}, "left that timeline"},
	{"restore from a disk copy whose log then grows", func(r *failoverRig) *postgresNode {
		return r.grow(r.restoreDiskCopy())
	}, "restored from a backup"},
	{"planned switchover", func(r *failoverRig) *postgresNode {
		standby := r.synchronizedStandby()
		r.primary.stop(syscall.SIGINT)
		return promote(standby)
	}, ""},
	{"crash without a synchronized slot", func(r *failoverRig) *postgresNode {
		return r.failOverWithLag(r.primary.standby())
	}, "left that timeline|slot .* is gone"},
	{"restore from a disk copy", (*failoverRig).restoreDiskCopy, "older state|restored from a backup"},
	{"move to a disk copy that lacks nothing", func(r *failoverRig) *postgresNode {
		r.primary.stop(syscall.SIGQUIT)
		return r.grow(r.primary.diskCopy().start())
	}, ""},
}

// After each failover or restore under writes, a mirror and a CDC view equal the new primary, or their jobs have stopped
// and said why. The advice in that message then works.
func TestPostgresFailovers(t *testing.T) {
	testenv.QuickPart(t, "databases")
	rounds := 3
	if os.Getenv("WEIR_CDC_HISTORIES") != "" {
		rounds = 20
	}
	for seed := range rounds {
		d := postgresDisasters[seed%len(postgresDisasters)]
		t.Run(fmt.Sprint(seed, " ", d.name), func(t *testing.T) {
			t.Parallel()
			r := newFailoverRig(t, uint64(seed))
			r.suffer(d)
			for _, job := range failoverJobs {
				reason := r.awaitRowsOrStop(job)
				switch {
				case reason == "":
					t.Logf("%s has resumed", job.name)
				case d.stops == "" || !regexp.MustCompile(d.stops).MatchString(reason) || !strings.Contains(reason, "--fresh"):
					t.Fatalf("%s has stopped, want %q: %s", job.name, d.stops, reason)
				default:
					t.Logf("%s has stopped: %s", job.name, reason)
					r.weir("run", "--fresh", job.file)
					r.awaitRows(job)
				}
				if diff := r.difference(job); diff != "" {
					t.Errorf("%s: %s", job.name, diff)
				}
			}
			if d.stops == "" && strings.Contains(r.primary.process.Output(), "LOCK TABLE") {
				t.Error("a job has taken a new snapshot")
			}
		})
	}
}

// The negative control: without the check of the history, the jobs run on with rows that the database has lost.
func TestPostgresFailoverControl(t *testing.T) {
	testenv.Part(t, "databases")
	for _, d := range postgresDisasters[1:3] {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			r := newFailoverRig(t, 1, failpoint.EnvGuards+"="+string(failpoint.DatabaseHistory))
			r.suffer(d)
			for _, job := range failoverJobs {
				if reason := r.awaitRowsOrStop(job); reason != "" || r.difference(job) == "" {
					t.Errorf("%s equals the database, or has stopped: %s", job.name, reason)
				}
			}
		})
	}
}

// A failoverJob keeps a Delta table that must equal a query of the database.
type failoverJob struct{ name, file, text, table, query string }

var failoverJobs = []failoverJob{
	{"mirror", "mirror.yaml", "flow: mirror\nsource: {postgres: {tables: [stock]}}\nsink: {delta: {table: 'bronze.{table}'}}\n",
		"bronze/stock", "SELECT id, n FROM stock"},
	{"totals", "totals.sql", `CREATE TABLE stock (id INT PRIMARY KEY NOT ENFORCED, n INT) WITH ('connector' = 'postgres', 'table' = 'stock');
		CREATE MATERIALIZED VIEW gold.totals AS SELECT id - id % 10 AS id, sum(n) AS n FROM stock GROUP BY id - id % 10;`,
		"gold/totals", "SELECT id - id % 10 AS id, sum(n) AS n FROM stock GROUP BY 1"},
}

// A failoverRig is weir dev with the failoverJobs, a primary behind a virtual address, and an application that writes.
type failoverRig struct {
	t          *testing.T
	random     *rand.Rand
	dir        string
	dev        *rig.Process
	primary    *postgresNode
	address    *virtualAddress
	marker     int // the id of the newest row by which the test sees how far a job is
	stopWriter func()
}

func newFailoverRig(t *testing.T, seed uint64, env ...string) *failoverRig {
	r := &failoverRig{t: t, random: rand.New(rand.NewPCG(seed, 1)), dir: t.TempDir(), primary: newPostgresNode(t), marker: 1000}
	rig.Run(t, r.primary.command("initdb", "-D", r.primary.dir, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C", "-N"))
	r.primary.start().do(`CREATE TABLE stock (id int PRIMARY KEY, n int); CREATE TABLE other (filler text);
		INSERT INTO stock SELECT i, i FROM generate_series(1, 100) i`)
	r.address = newVirtualAddress(t, r.primary.address())
	r.startWriter(rand.New(rand.NewPCG(seed, 2)))
	dev := exec.Command(testenv.Weir(t), "dev", "--dir", filepath.Join(r.dir, "data"), "--listen", rig.FreeAddress(t),
		"--broker-listen", rig.FreeAddress(t), "--checkpoint-interval", "300ms",
		"--set", "connections.postgres.default.url="+postgresURL(r.address.address))
	dev.Dir, dev.Env = r.dir, append(os.Environ(), env...)
	r.dev = rig.Start(t, rig.InGroup(dev))
	for _, job := range failoverJobs {
		rig.WriteFile(t, filepath.Join(r.dir, job.file), job.text)
		r.weir("run", job.file)
	}
	r.awaitJobs()
	return r
}

func (r *failoverRig) weir(args ...string) {
	cmd := exec.Command(testenv.Weir(r.t), args...)
	cmd.Dir, cmd.Env = r.dir, append(os.Environ(), "WEIR_JOB_MANAGER="+r.dev.REST())
	rig.Run(r.t, cmd)
}

// startWriter changes random rows through the virtual address, until stopWriter is called.
func (r *failoverRig) startWriter(random *rand.Rand) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for clock.Sleep(ctx, clock.Wall(), time.Duration(random.IntN(40))*time.Millisecond) == nil {
			// Errors are expected while there is no primary. A write that has begun is not cancelled, so none is late.
			_, _ = postgresRows(context.WithoutCancel(ctx), r.address.address, fmt.Sprintf(`DELETE FROM stock WHERE id = %d;
				INSERT INTO stock VALUES (%d, %d) ON CONFLICT (id) DO UPDATE SET n = stock.n + excluded.n`,
				random.IntN(200), random.IntN(200), random.IntN(1000)))
		}
	})
	r.stopWriter = func() { cancel(); writer.Wait() }
	r.t.Cleanup(r.stopWriter)
}

// suffer replaces the primary, lets the application write to its successor, and ends with a marker.
func (r *failoverRig) suffer(d postgresDisaster) {
	r.primary = d.replace(r)
	address := r.primary.address()
	r.address.target.Store(&address)
	r.primary.await(fmt.Sprintf("SELECT txid_snapshot_xmax(txid_current_snapshot()) > %s + %d",
		r.primary.do("SELECT txid_current()")[0][0], 5+r.random.IntN(30)))
	r.stopWriter()
	r.mark()
}

func (r *failoverRig) mark() {
	r.marker += 10
	r.primary.do(fmt.Sprintf("INSERT INTO stock VALUES (%d, 1)", r.marker))
}

func (r *failoverRig) rows(job failoverJob) *contents {
	got, err := readDelta(r.t.Context(), filepath.Join(r.dir, "data", "lake", job.table))
	rig.Check(r.t, err)
	return got
}

func (r *failoverRig) hasMarker(job failoverJob) bool {
	got := r.rows(job)
	return got != nil && slices.ContainsFunc(got.rows, func(row []string) bool { return row[0] == fmt.Sprint(r.marker) })
}

func (r *failoverRig) awaitRows(job failoverJob) {
	r.dev.Eventually("the newest rows in "+job.table, func() bool { return r.hasMarker(job) })
}

// awaitJobs waits until the jobs have committed everything that was written so far.
func (r *failoverRig) awaitJobs() {
	r.mark()
	for _, job := range failoverJobs {
		r.awaitRows(job)
	}
}

// awaitRowsOrStop waits until a job has committed the newest marker, or returns why it has stopped.
func (r *failoverRig) awaitRowsOrStop(job failoverJob) (reason string) {
	stop := regexp.MustCompile(`msg="attempt failed".* pipeline=` + job.name + `\b.* reason=(".*") stop=true`)
	r.dev.Eventually("the newest rows in "+job.table+", or a stop", func() bool {
		log, err := os.ReadFile(filepath.Join(r.dir, "data", "weir.log"))
		rig.Check(r.t, err)
		if m := stop.FindSubmatch(log); m != nil {
			reason = string(m[1])
		}
		return reason != "" || r.hasMarker(job)
	})
	return reason
}

func (r *failoverRig) difference(job failoverJob) string {
	return difference(&contents{[]string{"id", "n"}, r.primary.do(job.query)}, r.rows(job))
}

// synchronizedStandby returns a standby that has usable copies of the slots of all jobs.
func (r *failoverRig) synchronizedStandby() *postgresNode {
	standby := r.primary.standby("sync_replication_slots=on")
	testenv.Within(r.t, testenv.Patience, "the copies of the slots", func() error {
		r.primary.do("SELECT pg_log_standby_snapshot()") // lets the slots advance, which a first copy waits for
		copies := standby.do("SELECT slot_name FROM pg_replication_slots WHERE synced AND NOT temporary")
		if len(copies) < len(failoverJobs) {
			return fmt.Errorf("the standby has %v", copies)
		}
		return nil
	})
	return standby
}

func promote(standby *postgresNode) *postgresNode {
	standby.do("SELECT pg_promote()")
	return standby
}

// loseWrites crashes the primary after the jobs have committed transactions that no other server has.
func (r *failoverRig) loseWrites() {
	r.primary.do(fmt.Sprintf("INSERT INTO other SELECT 'x' FROM generate_series(1, %d)", r.random.IntN(3000)))
	r.awaitJobs()
	r.primary.stop(syscall.SIGQUIT)
}

func (r *failoverRig) failOverWithLag(standby *postgresNode) *postgresNode {
	standby.stop(syscall.SIGINT)
	r.loseWrites()
	return r.grow(promote(standby.start()))
}

func (r *failoverRig) restoreDiskCopy() *postgresNode {
	r.primary.stop(syscall.SIGQUIT)
	backup := r.primary.diskCopy()
	r.primary.start()
	r.loseWrites()
	return backup.start()
}

// grow writes to a server that Weir cannot reach yet, until its log is longer than that of the old primary.
func (r *failoverRig) grow(n *postgresNode) *postgresNode {
	if r.random.IntN(2) == 0 { // otherwise the jobs' table has no change before their positions
		n.do("UPDATE stock SET n = n + 1")
	}
	n.do("INSERT INTO other SELECT repeat('y', 100) FROM generate_series(1, 50000)")
	return n
}
