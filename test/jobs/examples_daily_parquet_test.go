package jobs

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// An orderTopic runs flows that read the topic orders.
type orderTopic struct {
	testing.TB
	*cluster.Broker
}

func newOrderTopic(t testing.TB) orderTopic {
	return orderTopic{t, cluster.StartBroker(t, 1, "orders")}
}

// produce writes orders at a fixed distance, from the start of 1 March 2026 in Berlin.
func (o orderTopic) produce(from, to int, every time.Duration) {
	sent := kgo.AbortingFirstErrPromise(o.Client)
	for i := from; i < to; i++ {
		at := time.Date(2026, 2, 28, 23, 0, 0, 0, time.UTC).Add(time.Duration(i) * every).Format(time.RFC3339)
		value := fmt.Appendf(nil, `{"id":%d,"at":%q,"shop":"s%d","amount":%d.50}`, i, at, i%8, i%997)
		o.Client.Produce(o.Context(), &kgo.Record{Topic: "orders", Value: value}, sent.Promise())
	}
	rig.Check(o, sent.Err())
}

func (o orderTopic) cluster(text string, checkpoints time.Duration) *cluster.Cluster {
	f, err := flow.Parse("flow.yaml", []byte(text))
	rig.Check(o, err)
	return cluster.Start(o, node.Options{
		Jobs: map[string]node.Build{"job": f.Graph}, CheckpointInterval: checkpoints, Settings: o.Settings(),
	})
}

// finish runs the flow to the end of the topic.
func (o orderTopic) finish(c *cluster.Cluster, parallelism int) {
	c.RunToEnd(node.RunRequest{Pack: "job", Parallelism: parallelism, Bounded: true})
	c.Stop()
}

func fileExists(path string) func() bool {
	return func() bool {
		_, err := os.Stat(path)
		return err == nil
	}
}

func parquetRowsIn(t testing.TB, dir, pattern string) (rows int) {
	names, _ := fs.Glob(os.DirFS(dir), pattern)
	for _, name := range names {
		for b, err := range deltalake.ReadParquet(t.Context(), deltalake.NewFolderStore(dir), name) {
			if err != nil {
				t.Fatal(err)
			}
			rows += b.Len
		}
	}
	return rows
}

// runDailyParquet restarts the cluster while rows of the second day are spooled. dir shows the target's objects.
func runDailyParquet(t *testing.T, target, dir string) {
	o := newOrderTopic(t)
	c := o.cluster(rig.ReadFile(t, flowExamples+"daily-parquet.yaml"), 50*time.Millisecond)
	defer c.Stop()
	c.Submit(node.RunRequest{Pack: "job", Parallelism: 2, Params: map[string]string{"target": target}})
	o.produce(0, 30, time.Hour)
	c.Eventually("the end of the day", fileExists(dir+"/day=2026-03-01/_SUCCESS"))
	if n := parquetRowsIn(t, dir, "day=*/*.parquet"); n != 24 {
		t.Errorf("%d rows are visible after one day", n)
	}
	c.Restart()
	o.produce(30, 54, time.Hour)
	c.Eventually("the end of the day", fileExists(dir+"/day=2026-03-02/_SUCCESS"))
	if n := parquetRowsIn(t, dir, "day=*/*.parquet"); n != 48 {
		t.Errorf("%d rows are visible after two days", n)
	}
}

func TestDailyParquet(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	runDailyParquet(t, dir, dir)
}

func TestDailyParquetOnS3(t *testing.T) {
	testenv.QuickPart(t, "stores")
	bucket, err := os.MkdirTemp(testenv.Server(t, "s3", "WEIR_S3_DATA"), "daily-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(bucket)
	runDailyParquet(t, "s3://"+filepath.Base(bucket)+"/orders?endpoint="+testenv.Server(t, "s3", "WEIR_S3_ENDPOINT"), bucket+"/orders")
	const script = `import duckdb, sys
print(duckdb.execute("select day::text, count(distinct id), sum(amount)::text from read_parquet(?) group by 1 order by 1", [sys.argv[1]]).fetchall())`
	out, err := exec.Command(testenv.Python(t), "-c", script, bucket+"/orders/*/*.parquet").CombinedOutput()
	if string(out) != "[('2026-03-01', 24, '288.00'), ('2026-03-02', 24, '864.00')]\n" {
		t.Errorf("DuckDB reads %s: %v", out, err)
	}
}

// Fields need no declaration to choose a folder.
func TestDailyFilesWithoutSchema(t *testing.T) {
	t.Parallel()
	o, dir := newOrderTopic(t), t.TempDir()
	o.produce(0, 1, 0)
	o.finish(o.cluster(fmt.Sprintf(`flow: f
source: {kafka: {topic: orders, start: earliest}}
sinks:
  a: {files: {path: %[1]s, partition_by: shop, success_file: _SUCCESS}}
  b: {files: {path: %[1]s, format: text, column: id, folder: "{shop}/%%d", time_column: at}}`, dir), time.Second), 2)
	for pattern, want := range map[string]string{
		"shop=s0/*.jsonl": `{"id":0,"at":"2026-02-28T23:00:00Z","amount":0.50}`, "shop=s0/_SUCCESS": "", "s0/28/*.txt": "0",
	} {
		names, _ := filepath.Glob(dir + "/" + pattern)
		got, err := os.ReadFile(strings.Join(names, " "))
		if err != nil || strings.TrimSpace(string(got)) != want {
			t.Errorf("%s has %s: %v", pattern, got, err)
		}
	}
}

// BenchmarkParquetAgainstDelta reports the median CPU time per record of the process, which includes the broker. Each
// iteration runs all sinks.
func BenchmarkParquetAgainstDelta(b *testing.B) {
	const records = 2_000_000
	o := newOrderTopic(b)
	o.produce(0, records, 8*24*time.Hour/records)
	cpu := func() float64 {
		var u syscall.Rusage
		rig.Check(o, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return float64(u.Utime.Nano() + u.Stime.Nano())
	}
	costs := map[string][]float64{}
	for b.Loop() {
		for name, sink := range map[string]string{
			"parquet":         "files: {path: %s, format: parquet, partition_by: shop}",
			"parquet-spooled": "files: {path: %s, format: parquet, partition_by: shop, roll_interval: 1h}",
			"delta":           "delta: {table: %s, partition_by: shop}",
			"delta-flat":      "delta: {table: %s}",
		} {
			dir := b.TempDir()
			c := o.cluster(fmt.Sprintf(`flow: f
source: {kafka: {topic: orders, start: earliest, fields: {id: long, at: timestamp, shop: string, amount: "decimal(10,2)"}}}
steps: [{select: {id: id, at: at, shop: shop, amount: amount}}]
sink: {`+sink+"}", dir), time.Second)
			runtime.GC()
			before := cpu()
			o.finish(c, 1)
			costs[name] = append(costs[name], (cpu()-before)/records)
			if n := parquetRowsIn(b, dir, "shop=*/*.parquet") + parquetRowsIn(b, dir, "*.parquet"); n != records {
				b.Fatalf("%s has %d rows", name, n)
			}
		}
	}
	median := func(name string) float64 { return slices.Sorted(slices.Values(costs[name]))[len(costs[name])/2] }
	for name := range costs {
		b.ReportMetric(median(name), name+"-ns/record")
	}
	b.ReportMetric(median("parquet")/median("delta"), "parquet/delta")
	b.ReportMetric(median("parquet")/median("delta-flat"), "parquet/delta-flat")
}
