package jobs

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A spillingJob joins orders with their buyers, who come in random order, and sums them for each buyer.
type spillingJob struct {
	*lake
	cluster *cluster.Cluster
	id      dataflow.JobID
}

const sumsOfBuyers = "SELECT buyer, region, count(*) AS n, CAST(sum(cents) AS BIGINT) AS cents " +
	"FROM %s GROUP BY buyer, region"

func newSpillingJob(t testing.TB, orders int, budget int64) *spillingJob {
	j := &spillingJob{lake: newLake(t)}
	root := filepath.Join(j.dir, "lake")
	rig.Check(t, os.MkdirAll(root, 0o755))
	j.execute(fmt.Sprintf(`
		CREATE TABLE orders AS SELECT range AS id, (hash(range) %% %[2]d)::BIGINT AS buyer, range %% 977 AS cents,
			hash(range + 1)::VARCHAR AS note FROM range(%[1]d);
		CREATE TABLE buyers AS SELECT range AS buyer, 'r' || range %% 50 AS region FROM range(%[2]d)`, orders, orders/10))
	j.build(`CREATE MATERIALIZED VIEW wide AS SELECT o.*, b.region FROM orders o JOIN buyers b ON o.buyer = b.buyer;
		CREATE MATERIALIZED VIEW sums AS ` + fmt.Sprintf(sumsOfBuyers, "wide"))
	j.cluster = cluster.Start(t, node.Options{Lake: root, StateBudget: budget, CheckpointInterval: 3 * time.Second})
	return j
}

func (j *spillingJob) execute(text string) {
	session, err := sql.New(j.t.Context(), sql.Options{Lake: filepath.Join(j.dir, "lake")})
	rig.Check(j.t, err)
	defer session.Close()
	rig.Check(j.t, session.Run(j.t.Context(), text, discarded{}))
}

// load submits the job, and waits for the first result of both views.
func (j *spillingJob) load() {
	j.id = j.cluster.Submit(node.RunRequest{Pack: packIn(j.dir), Parallelism: 1})
	for !j.hasResult("sums") || !j.hasResult("wide") {
		rig.Check(j.t, clock.Sleep(j.t.Context(), clock.Wall(), 500*time.Millisecond)) // looking costs CPU time too
		if job := j.cluster.Job(j.id); job.Phase.Terminal() || job.Restarts > 0 {
			j.t.Fatalf("the job is %s: %s", job.Phase, job.Reason)
		}
	}
}

func (j *spillingJob) hasResult(name string) bool {
	table := j.cluster.Table(name)
	if table == nil {
		return false
	}
	record, err := view.RecordOf(table)
	rig.Check(j.t, err)
	return record != nil && record.Build != ""
}

// awaitSums waits until that view equals its query in DuckDB.
func (j *spillingJob) awaitSums() {
	j.execute("CREATE OR REPLACE TABLE wanted AS " + fmt.Sprintf(sumsOfBuyers, "orders JOIN buyers USING (buyer)"))
	want := j.rows(j.open("wanted").Latest())
	j.cluster.Eventually("the sums of DuckDB", func() bool {
		_, err := j.cluster.Jobs.Checkpoint(j.t.Context(), j.id, false) // it is refused while the job starts
		return err == nil && slices.Equal(j.rows(j.open("sums").Latest()), want)
	})
}

// BenchmarkStateBeyondBudget compares the CPU time of a first load whose state is ten times the budget with that of one
// whose state is in memory. Checkpoints and commits are included. WEIR_SPILL_ROWS is the number of orders, a million by
// default. The checkpoints are the files that the last one names.
func BenchmarkStateBeyondBudget(b *testing.B) {
	orders, err := strconv.Atoi(cmp.Or(os.Getenv("WEIR_SPILL_ROWS"), "1000000"))
	rig.Check(b, err)
	load := func(name string, budget int64) (cpu time.Duration, state int64) {
		memtune.TuneMemory(budget)
		j := newSpillingJob(b, orders, budget)
		defer j.cluster.Stop()
		debug.FreeOSMemory()
		cpu = cpuOf(b, j.load)
		j.awaitSums()
		rig.Check(b, clock.Sleep(b.Context(), clock.Wall(), 3*time.Second)) // for the last report of the operators
		job := j.cluster.Job(j.id)
		for _, o := range job.Operators {
			state += o.State
		}
		b.ReportMetric(cpu.Seconds()*1e6/float64(orders), name+"-cpu-us/row")
		b.ReportMetric(float64(job.Epochs[len(job.Epochs)-1].Bytes)/1e6, name+"-checkpoint-MB")
		return cpu, state
	}
	for b.Loop() {
		inMemory, state := load("memory", int64(orders)<<12)
		if state/10 < 8<<20 {
			b.Fatalf("a tenth of %d MiB is less than the least caches of this job: raise WEIR_SPILL_ROWS", state>>20)
		}
		beyond, _ := load("spilled", state/10)
		b.ReportMetric(float64(state)/1e6, "state-MB")
		b.ReportMetric(beyond.Seconds()/inMemory.Seconds(), "ratio")
	}
	b.ReportMetric(0, "ns/op")
}

// awaitDeferredRows waits until the present attempt has deferred some.
func (j *spillingJob) awaitDeferredRows() {
	j.cluster.Eventually("deferred rows", func() bool {
		var deferred int64
		for _, o := range j.cluster.Job(j.id).Operators {
			deferred += o.Counts[spi.DeferredRows]
		}
		return deferred > 0
	})
}

// A bulk load is handed over to other subtasks, and the cluster is stopped during a bulk update, which moves rows to
// other keys. Each row counts once.
func TestViewsAreLoadedInBulk(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	j := newSpillingJob(t, 100_000, 4<<20)
	j.cluster.Options.CheckpointInterval = time.Hour
	j.cluster.Restart()
	j.id = j.cluster.Submit(node.RunRequest{Pack: packIn(j.dir), Parallelism: 1})
	j.awaitDeferredRows()
	_, err := j.cluster.Jobs.Rescale(t.Context(), j.id, 2)
	rig.Check(t, err)
	j.awaitSums()
	j.cluster.Restart()
	j.execute("UPDATE orders SET buyer = buyer + 1 WHERE id % 3 = 0; UPDATE buyers SET region = 'x' WHERE buyer % 2 = 0")
	j.awaitDeferredRows()
	j.cluster.Restart()
	j.awaitSums()
}
