package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime/pprof"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/bench/report"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/memtune"
)

// Command is weir bench.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use: "bench", Short: "Run benchmarks on this machine or on a cluster",
		Long: `Runs Weir's benchmarks of CPU cost, latency and recovery time. Use an otherwise idle machine.

With --job-manager, the pipelines, topics and database of nexmark and mainjob are named weir_bench_
and a random id. A run deletes their checkpoints and topics, also after Ctrl-C, and drops its table
into the lake's trash. The ended jobs stay in the job history. If the command is killed, its job
ends within a minute, and the topics and the database are left. mainjob must reach the cluster's
Kafka brokers, or those of --broker, without TLS or a login.`,
		Example: `  weir bench nexmark -q q5`,
	}
	cmd.AddCommand(nexmarkCommand(), mainJobCommand(), flowCommand(), paceCommand(), latencyCommand(), hiccupsCommand(), stateCommand(), soakCommand(), tpchCommand(), clusterCommand(), clusterJobCommand(), distanceCommand(), nexmarkJobCommand(), exchangeCommand(), exchangeFarCommand(), dagsCommand(), partsCommand())
	cmd.AddCommand(fleetCommand(), pySparkCommand())
	return cmd
}

// benchFlags are flags of all workloads.
type benchFlags struct {
	output                      cli.Format
	cpuProfile, memProfile, log string
	budget                      memtune.ByteSize
}

// add gives them to cmd; format is cli.AddFormat, or what also takes html.
func (f *benchFlags) add(cmd *cobra.Command, format func(*cobra.Command, *cli.Format)) {
	format(cmd, &f.output)
	cmd.Flags().StringVar(&f.cpuProfile, "cpuprofile", "", "write a CPU profile of the run to this file")
	cmd.Flags().StringVar(&f.memProfile, "memprofile", "", "write a heap profile to this file at the end")
	cmd.Flags().StringVar(&f.log, "log", "", "append the engine's log to this file")
	f.budget = 1 << 30
	cmd.Flags().Var(&f.budget, "state-budget", "memory for keyed state")
}

// profiled calls f under the profiles that were asked for.
func (f *benchFlags) profiled(run func() error) (err error) {
	if f.cpuProfile != "" {
		w, err := os.Create(f.cpuProfile)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, w.Close()) }()
		if err := pprof.StartCPUProfile(w); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	if err := run(); err != nil {
		return err
	}
	return writeHeap(f.memProfile)
}

// writeHeap writes a profile of what was allocated, and of what is in use, to a file, if it
// has a name.
func writeHeap(path string) error {
	if path == "" {
		return nil
	}
	w, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(pprof.Lookup("allocs").WriteTo(w, 0), w.Close())
}

func nexmarkCommand() *cobra.Command {
	var f benchFlags
	var query, dump, beside, python, jsonEvents, brokers string
	var flink flinkFlags
	events, density := cli.Count(10e6), cli.Count(100e3)
	var parallelism int
	var beyond int64
	var sql, sqlOnly bool
	var interval time.Duration
	cmd := &cobra.Command{
		Use: "nexmark", Short: "Run the Nexmark queries", Args: cobra.NoArgs,
		Long: `Runs Nexmark queries as Go jobs or as SQL on generated events, and reports their throughput and CPU cost.
With --job-manager they run on that cluster, and the report has their latency and the load of each node.`,
		Example: `  weir bench nexmark -q q5 --events 1M
  weir bench nexmark --sql --beside flink --events 5M
  weir bench nexmark -o html > nexmark.html
  weir bench nexmark --job-manager staging:8081 --sql -p 8`,
		RunE: func(cmd *cobra.Command, _ []string) (err1 error) {
			o := bench.NexmarkOptions{Query: query, SQL: sqlOnly, JSON: jsonEvents, Parallelism: parallelism, Interval: interval, Dump: dump}
			if parallelism < 1 {
				return fmt.Errorf("--parallelism %d: want at least 1", parallelism)
			}
			if isRemote(cmd) {
				o.Events, o.Density = int64(events), int64(density)
				return f.nexmarkRemote(cmd, o, sql)
			}
			if sqlOnly && (query == "all" || cmd.Flags().Changed("beyond")) {
				return errors.New("--sql-only runs one query once: name it with -q, and drop --beyond")
			}
			o.Brokers = brokers
			o.Events, o.Density, o.StateBudget = int64(events), int64(density), int64(f.budget)
			switch {
			case sql && (beside != "" && beside != "flink" || dump != "" || cmd.Flags().Changed("beyond") || f.output == "html"):
				return errors.New("--sql compares with the Go jobs, or with --beside flink, as a table or JSON: drop --beside duckdb, --dump, --beyond and -o html")
			case sql && beside == "":
				return f.besideGo(cmd, query)
			case sql:
				return f.besideFlink(cmd, o, flink)
			}
			if cmd.Flags().Changed("beyond") {
				return f.nexmarkBeyond(cmd, query, beyond)
			}
			memtune.TuneMemory(o.StateBudget)
			clean, err := nexmarkBeside(cmd, beside, python, &o)
			if err != nil {
				return err
			}
			defer func() { err1 = errors.Join(err1, clean()) }()
			if query == "all" {
				return f.nexmarkAll(cmd)
			}
			log, done, err := bench.LogTo(f.log)
			if err != nil {
				return err
			}
			o.Log = log
			var r bench.NexmarkResult
			if err := errors.Join(f.profiled(func() (err error) {
				r, err = bench.Nexmark(cmd.Context(), o)
				return err
			}), done()); err != nil {
				return err
			}
			if f.output == "json" {
				return errors.Join(json.NewEncoder(cmd.OutOrStdout()).Encode(r), differing([]bench.NexmarkResult{r}))
			}
			return f.printNexmark(cmd, []bench.NexmarkResult{r})
		},
	}
	f.add(cmd, cli.AddPageFormat)
	addRemoteFlags(cmd)
	cmd.Flags().StringVarP(&query, "query", "q", "all", "query to run, such as q5, or all to run each query in its own process")
	cmd.Flags().Var(&events, "events", "number of events to generate")
	cmd.Flags().Var(&density, "density", "events per second of event time")
	cmd.Flags().IntVarP(&parallelism, "parallelism", "p", 2, "parallelism of each operator")
	cmd.Flags().DurationVar(&interval, "checkpoint-interval", 10*time.Second, "time between checkpoints")
	cmd.Flags().StringVar(&dump, "dump", "", "write the events and results as Parquet files to this folder")
	cmd.Flags().StringVar(&beside, "beside", "", "run the same queries on another engine, and compare the results: duckdb, or flink with --sql")
	cmd.Flags().Int64Var(&beyond, "beyond", 0, "compare a run in memory with one whose state is this many times the budget; uses q9 and q20 at density 2500k by default")
	cmd.Flags().BoolVar(&sql, "sql", false, "run the queries from SQL text, and compare their CPU time with that of the Go jobs or of Flink")
	cmd.Flags().BoolVar(&sqlOnly, "sql-only", false, "run only the SQL text of the query that -q names")
	cmd.Flags().BoolVar(&sql, "rel", false, "the same as --sql")
	cmd.Flags().BoolVar(&sqlOnly, "rel-only", false, "the same as --sql-only")
	cmd.Flags().StringVar(&flink.script, "flink", "deploy/real/flink.sh", "the script that installs and starts Flink")
	cmd.Flags().StringVar(&jsonEvents, "json-events", "", "with --sql-only, read the events from the JSON files that --beside flink wrote to this folder")
	cmd.Flags().DurationVar(&flink.timeout, "flink-timeout", 5*time.Minute, "cancel a job of Flink after this long, and report its CPU time as a lower bound")
	cmd.Flags().BoolVar(&flink.checksRows, "check-rows", true, "with --beside flink, run each query once more on both engines and compare their rows")
	cmd.Flags().StringVar(&brokers, "broker", "", "with --beside flink, the Kafka bootstrap servers in which the query kafka creates its topics (default: the embedded broker)")
	cmd.Flags().Duration("delays", 20*time.Second, "with -o html, also measure window latency for this long, as weir bench latency does; 0 skips it")
	cmd.Flags().StringVar(&python, "python", "", "Python interpreter that has DuckDB (default: weir creates a virtual environment)")
	return cmd
}

// nexmarkAll runs every query in a child process, so that none pays for the heap
// of another.
func (f *benchFlags) nexmarkAll(cmd *cobra.Command) error {
	var results []bench.NexmarkResult
	for _, q := range nexmark.Queries() {
		r, err := f.nexmarkChild(cmd, q.Name)
		if err != nil && differing([]bench.NexmarkResult{r}) == nil {
			return fmt.Errorf("%s: %w", q.Name, err)
		}
		results = append(results, r)
		if f.output == "json" {
			if err := json.NewEncoder(cmd.OutOrStdout()).Encode(r); err != nil {
				return err
			}
		}
	}
	if f.output == "json" {
		return differing(results)
	}
	return f.printNexmark(cmd, results)
}

// nexmarkChild runs a query in a child process, with the flags of cmd and then those given.
func (f *benchFlags) nexmarkChild(cmd *cobra.Command, query string, flags ...string) (r bench.NexmarkResult, err error) {
	self, err := os.Executable()
	if err != nil {
		return r, err
	}
	args := []string{"bench", "nexmark", "--query=" + query, "--output=json"}
	for _, name := range []string{"events", "density", "parallelism", "checkpoint-interval", "dump", "beside", "python", "state-budget", "log"} {
		args = append(args, "--"+name+"="+cmd.Flags().Lookup(name).Value.String())
	}
	if f.cpuProfile != "" {
		args = append(args, "--cpuprofile="+f.cpuProfile+"."+query)
	}
	err = runJSON(cmd.Context(), self, append(args, flags...), &r)
	return r, err
}

// runJSON runs a program and decodes what it prints, also when it fails after that.
func runJSON(ctx context.Context, program string, args []string, v any) error {
	child := exec.CommandContext(ctx, program, args...)
	child.Stderr = os.Stderr
	out, err := child.Output()
	if len(out) == 0 && err != nil {
		return err
	}
	return errors.Join(json.Unmarshal(out, v), err)
}

func (f *benchFlags) printNexmark(cmd *cobra.Command, results []bench.NexmarkResult) error {
	out := cmd.OutOrStdout()
	if f.output == "html" {
		windows, err := latencyChild(cmd)
		return errors.Join(err, report.Nexmark(out, time.Now(), results, windows), differing(results))
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "query\tevents\tseconds\tK events/s\tCPU s\tK events/CPU s\tgenerator CPU s\tstate MiB\tcheckpoints\tp99 ms\tRSS MiB\t")
	for _, r := range results {
		fmt.Fprintf(w, "%s\t%d\t%.1f\t%.0f\t%.2f\t%.0f\t%.2f\t%d\t%d\t%.0f\t%d\t\n", r.Query, r.Events, r.Seconds, r.PerSecond/1e3, r.CPUSeconds,
			r.PerCPU/1e3, r.Generator, r.StateBytes>>20, r.Checkpoints.Count, r.Checkpoints.P99, r.RSSBytes>>20)
	}
	if err := errors.Join(w.Flush(), printBeside(out, results)); err != nil {
		return err
	}
	return differing(results)
}

// tpchCommand is a benchmark of weir-sql's.
func tpchCommand() *cobra.Command {
	return &cobra.Command{
		Use: "tpch", Short: "Run the 22 TPC-H queries on Delta tables and on plain Parquet files", DisableFlagParsing: true,
		Long:    `Runs the TPC-H benchmark in the separate program weir-sql. weir bench tpch --help lists its flags.`,
		Example: `  weir bench tpch --scale 0.1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return process.RunSQL(cmd, append([]string{"bench-tpch"}, args...))
		},
	}
}
