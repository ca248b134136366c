package bench

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/control/remote"
)

//go:embed pyspark/*.py
var pySparkScripts embed.FS

// PySparkOptions configures PySpark.
type PySparkOptions struct {
	Weir   string   // the program that is measured
	Spark  []string // spark-submit with its options; nil measures only Weir
	Scale  float64  // of TPC-H: 0.01, 0.1 or 1, which have known answers
	Events int64    // of the stream
}

// A ScriptCost is what a script took from its start to its end, in all processes but the broker.
type ScriptCost struct {
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpu_seconds"`
}

// A PySparkResult has the figures of one case.
type PySparkResult struct {
	Bench   string     `json:"bench"`
	Case    string     `json:"case"`
	Scale   float64    `json:"scale,omitempty"`
	Events  int64      `json:"events,omitempty"`
	Weir    ScriptCost `json:"weir"`
	Spark   ScriptCost `json:"spark,omitzero"`
	Machine Machine    `json:"machine"`
	Commit  string     `json:"commit"`
}

// PySparkCases are the names that PySpark accepts.
var PySparkCases = []string{"small", "tpch", "stream"}

// A scriptCase is a script with its input. Only a stream starts the cluster.
type scriptCase struct {
	*processCluster
	args []string
	want []string // parts of the output, without spaces
}

// PySpark runs one script on Weir and on Spark. It fails if either has a wrong result.
func PySpark(ctx context.Context, name string, o PySparkOptions) (r PySparkResult, err error) {
	r = PySparkResult{Bench: "pyspark", Case: name, Machine: ThisMachine(), Commit: Commit()}
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	env := slices.DeleteFunc(os.Environ(), func(pair string) bool { // these could name another cluster or lake
		return strings.HasPrefix(pair, "WEIR_") && !strings.HasPrefix(pair, "WEIR_PYTHON_") ||
			strings.HasPrefix(pair, "SPARK_REMOTE=")
	})
	c := &scriptCase{processCluster: &processCluster{
		ctx: ctx, weir: o.Weir, dir: dir, env: append(env, "TZ=UTC", "SPARK_LOCAL_IP=127.0.0.1"),
		size: clusterSize{managers: 1, workers: 1, slots: runtime.NumCPU()},
	}}
	defer c.close()
	target := []string{"--lake", filepath.Join(dir, "lake"), "--job-manager", "127.0.0.1:0"} // which is no cluster
	switch name {
	case "small":
		c.args = []string{filepath.Join(dir, "lake", "orders"), filepath.Join(dir, "output")}
		c.want = []string{"|0|24995000|", "|1|25000000|"}
		const orders = "create table orders as select range % 2 as category, range as price from range(10000)"
		_, _, err = c.timed(append([]string{o.Weir, "sql", orders}, target...)...)
	case "tpch":
		r.Scale, c.args, c.want = o.Scale, []string{dir}, []string{"|22|right|"}
		_, _, err = c.timed(o.Weir, "bench", "tpch", "--scale", fmt.Sprint(o.Scale), "--generate", dir)
	case "stream":
		r.Events = o.Events
		if err = c.prepareStream(o.Events); err == nil {
			target[3] = c.managers[0].rest
		}
	}
	if err = errors.Join(err, os.CopyFS(filepath.Join(dir, "scripts"), pySparkScripts)); err != nil {
		return r, err
	}
	script := []string{"--driver-memory", "4g", filepath.Join(dir, "scripts", "pyspark", name+".py")}
	r.Weir, err = c.measure(slices.Concat([]string{o.Weir, "run"}, target, script), 2, true)
	if err != nil || o.Spark == nil {
		return r, err
	}
	spark := []string{o.Spark[0], "--master", "local[*]"}
	for _, setting := range []string{
		"spark.sql.extensions=io.delta.sql.DeltaSparkSessionExtension",
		"spark.sql.catalog.spark_catalog=org.apache.spark.sql.delta.catalog.DeltaCatalog",
		// With its defaults, Spark would spend most of its time on hundreds of empty tasks.
		fmt.Sprint("spark.sql.shuffle.partitions=", runtime.NumCPU()),
		"spark.databricks.delta.snapshotPartitions=1", "spark.ui.enabled=false", "spark.log.level=WARN",
	} {
		spark = append(spark, "--conf", setting)
	}
	runs := 1 // Weir has read the input, and the first reading of the jars matters only to a short run
	if name == "small" {
		runs++
	}
	r.Spark, err = c.measure(slices.Concat(spark, o.Spark[1:], script), runs, false)
	return r, err
}

// prepareStream fills a topic with ten minutes of events in ten categories, and starts the cluster.
func (c *scriptCase) prepareStream(events int64) error {
	broker, err := c.serve(`(?m)^(\S+:\d+)\n`,
		"broker", "--dir", filepath.Join(c.dir, "broker"), "--listen", "127.0.0.1:0", "--topic", "checkout_events:4")
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic("checkout_events"))
	if err != nil {
		return err
	}
	defer client.Close()
	totals, sent := map[[2]int64]int64{}, kgo.AbortingFirstErrPromise(client)
	for i := range events {
		second, category, price := i*600/events, i%10, 1+i%997
		totals[[2]int64{second / 60, category}] += price
		value := fmt.Appendf(nil, `{"timestamp":"2026-01-31T12:%02d:%02d","category":"c%d","price":%d}`,
			second/60, second%60, category, price)
		client.Produce(c.ctx, kgo.SliceRecord(value), sent.Promise())
	}
	if err := sent.Err(); err != nil {
		return err
	}
	for key, total := range totals {
		c.want = append(c.want, fmt.Sprintf("12:%02d:00}|c%d|%d|", key[0]+1, key[1], total))
	}
	c.args, c.flags = []string{broker}, []string{"--kafka", broker}
	return c.start(remote.DefaultLease)
}

// measure returns the cost of a script's last run. The first may install packages, and fills the page cache.
func (c *scriptCase) measure(command []string, runs int, withCluster bool) (cost ScriptCost, err error) {
	for range runs {
		before, err := c.cpu()
		if err = errors.Join(err, os.RemoveAll(filepath.Join(c.dir, "output"))); err != nil {
			return cost, err
		}
		var out string
		if out, cost, err = c.timed(slices.Concat(command, c.args)...); err != nil {
			return cost, err
		}
		after, err := c.cpu()
		if err != nil {
			return cost, err
		}
		if withCluster {
			cost.CPUSeconds += (after - before).Seconds()
		}
		for _, part := range c.want {
			if !strings.Contains(strings.ReplaceAll(out, " ", ""), part) {
				return cost, fmt.Errorf("bench: the output of %s lacks %s:\n%s", command[0], part, out)
			}
		}
	}
	return cost, nil
}

// timed runs a command. Its CPU time includes that of the children for which it has waited.
func (c *scriptCase) timed(command ...string) (string, ScriptCost, error) {
	var log bytes.Buffer
	cmd := exec.CommandContext(c.ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = c.dir, c.env, &log
	began := c.now()
	out, err := cmd.Output()
	if err != nil {
		return "", ScriptCost{}, fmt.Errorf("bench: %s: %w:\n%s%s", command[0], err, &log, out)
	}
	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return string(out), ScriptCost{c.now().Sub(began).Seconds(), cpu.Seconds()}, nil
}
