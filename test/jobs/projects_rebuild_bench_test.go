package jobs

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// retailInDuckDB computes the four tables of the retail project's SQL job from the files of its archive, and writes
// each as Parquet. It prints its CPU seconds, and then the rows of gold.departments.
const retailInDuckDB = `
import sys, time, duckdb, deltalake
files = deltalake.DeltaTable(sys.argv[1]).file_uris()
db, start = duckdb.connect(), time.process_time()
db.execute("SET TimeZone = 'UTC'")
fields = """{"household_id": "BIGINT", "store_id": "BIGINT", "basket_id": "BIGINT", "product_id": "BIGINT",
  "department": "VARCHAR", "category": "VARCHAR", "quantity": "BIGINT", "amount": "DECIMAL(12,2)",
  "discount": "DECIMAL(12,2)", "at": "TIMESTAMPTZ"}"""
for table, query in {
    "bronze": f"""SELECT unnest(from_json(decode(value), '{fields}')), 'checkout_events' AS topic, "partition", "offset"
        FROM read_parquet({files}, hive_partitioning = true)""",
    "silver": """SELECT household_id, basket_id, product_id, quantity, amount, CAST("at" AS DATE) AS day,
        coalesce(nullif(lower(department), ''), 'unknown') AS department,
        coalesce(nullif(lower(category), ''), 'unknown') AS category FROM 'bronze.parquet'""",
    "daily": "SELECT day, category, sum(quantity), sum(amount) FROM 'silver.parquet' GROUP BY ALL",
    "departments": "SELECT department, count(DISTINCT household_id), count(*), sum(amount) FROM 'silver.parquet' GROUP BY 1",
}.items():
    db.execute(f"COPY ({query}) TO '{table}.parquet'")
print(time.process_time() - start)
for row in db.execute("FROM 'departments.parquet' ORDER BY 1").fetchall():
    print(*row, sep=",")
`

// BenchmarkRetailRebuild compares the CPU time of a rebuild of the retail project's SQL job, after its topic has lost
// all records, with that of the same queries in DuckDB over the archive. Weir's time is that of weir dev with its
// broker and its child processes, and includes the checks of the plan. It needs Linux.
func BenchmarkRetailRebuild(b *testing.B) {
	p, rest, broker := newFolder(b), rig.FreeAddress(b), rig.FreeAddress(b)
	for name, more := range map[string]string{
		"weir.yaml":     "archive: true\njobs: {retail-archive: {checkpoint_interval: 2s}}\n",
		"sql/sales.sql": "",
	} {
		text, err := os.ReadFile("../../examples/retail/project/" + name)
		rig.Check(b, err)
		p.Write(name, string(text)+more)
	}
	p.Env = append(p.Env, "WEIR_JOB_MANAGER="+rest)
	dev := p.dev("--listen", rest, "--broker-listen", broker, "--retail")
	dev.Expect("all input is in its topics")

	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	rig.Check(b, err)
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(b.Context(), "checkout_events")
	rig.Check(b, err)
	var records int64
	ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
	p.answers(fmt.Sprint(records), "SELECT count(*) FROM _archive.checkout_events")
	p.answers(fmt.Sprint(records), "SELECT sum(lines) FROM gold.departments")
	deleted, err := kadm.NewClient(client).DeleteRecords(b.Context(), ends.Offsets())
	rig.Check(b, err)
	rig.Check(b, deleted.Error())

	var weir, duckDB float64
	for b.Loop() {
		before := cpuSecondsOf(b, dev.Pid())
		shows(b, p.Weir("rebuild", "bronze.checkout_events", "--yes"), "rebuilt", "silver.sales", "gold.departments")
		weir += cpuSecondsOf(b, dev.Pid()) - before

		batch := exec.Command(testenv.Python(b), "-c", retailInDuckDB, p.Path("weir-data/lake/_archive/checkout_events"))
		batch.Dir, batch.Stderr = b.TempDir(), os.Stderr
		out, err := batch.Output()
		rig.Check(b, err)
		words := strings.Fields(string(out))
		seconds, err := strconv.ParseFloat(words[0], 64)
		rig.Check(b, err)
		duckDB += seconds
		p.answers(strings.Join(words[1:], " "), "SELECT * FROM gold.departments ORDER BY 1")
	}
	b.ReportMetric(float64(records), "records")
	b.ReportMetric(weir/float64(b.N), "rebuild-cpu-s")
	b.ReportMetric(duckDB/float64(b.N), "duckdb-cpu-s")
	b.ReportMetric(weir/duckDB, "ratio")
}

// cpuSecondsOf returns the CPU time of a process and its descendants, running or ended.
func cpuSecondsOf(t testing.TB, pid int) (seconds float64) {
	const ticksPerSecond = 100 // in /proc, on every architecture
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0 // it has just ended, and now counts for its parent
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	for _, field := range fields[11:15] { // user and system time of the process, and of its ended children
		ticks, err := strconv.ParseFloat(field, 64)
		rig.Check(t, err)
		seconds += ticks / ticksPerSecond
	}
	children, _ := exec.Command("pgrep", "-P", fmt.Sprint(pid)).Output() // it fails if there are none
	for _, child := range strings.Fields(string(children)) {
		id, err := strconv.Atoi(child)
		rig.Check(t, err)
		seconds += cpuSecondsOf(t, id)
	}
	return seconds
}
