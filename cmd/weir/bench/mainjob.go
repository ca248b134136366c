package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/mainjob"
	"github.com/weirstream/weir/bench/report"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/memtune"
)

// benchMainJob is the flags of weir bench mainjob.
type benchMainJob struct {
	benchFlags
	workload, brokers, guarantee     string
	events                           cli.Count
	parallelism, keys                int
	rate                             int64
	interval, warm, run, floor, idle time.Duration
	loaded                           bool
	properties                       map[string]string
	several                          []string // workloads that all stands for
}

func mainJobCommand() *cobra.Command {
	f := &benchMainJob{several: bench.Workloads()}
	cmd := &cobra.Command{
		Use: "mainjob", Short: "Measure a job that reads JSON from Kafka, keeps keyed state and writes to Delta", Args: cobra.NoArgs,
		Long: `Runs a job that reads JSON records from Kafka, processes them with keyed state and writes a Delta
table. Further workloads measure parts of that job, and its end-to-end latency. With --job-manager, the job
and the latency workload run on that cluster, with topics and a database that are removed afterwards.`,
		Example: `  weir bench mainjob --events 1M
  weir bench mainjob -w latency --guarantee at_least_once`,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.runAll(cmd) },
	}
	f.add(cmd, cli.AddPageFormat)
	addRemoteFlags(cmd)
	cmd.Flags().StringVarP(&f.workload, "workload", "w", "all", "workload to run: "+strings.Join(bench.Workloads(), ", ")+", latency, or all, which omits latency")
	f.events = 5e6
	cmd.Flags().Var(&f.events, "events", "number of records")
	cmd.Flags().IntVar(&f.keys, "keys", 10_000, "number of distinct keys")
	cmd.Flags().StringVar(&f.brokers, "broker", "", "Kafka bootstrap servers to use (default: the embedded broker, in a separate process)")
	cmd.Flags().IntVarP(&f.parallelism, "parallelism", "p", 2, "parallelism of each operator")
	cmd.Flags().DurationVar(&f.interval, "checkpoint-interval", time.Second, "time between checkpoints")
	cmd.Flags().Int64Var(&f.rate, "rate", 10_000, "records per second in the latency workload")
	cmd.Flags().StringVar(&f.guarantee, "guarantee", "exactly_once", "delivery guarantee of the sink in the latency workload: exactly_once (read committed), at_least_once or none")
	cmd.Flags().DurationVar(&f.warm, "warm-up", 5*time.Second, "warm-up time of the latency workload, which is not measured")
	cmd.Flags().DurationVar(&f.run, "duration", 20*time.Second, "length of the measurement in the latency workload")
	cmd.Flags().DurationVar(&f.floor, "floor", 10*time.Second, "in the latency workload, first measure a topic without a job for this long; 0 skips it")
	cmd.Flags().DurationVar(&f.idle, "idle", 30*time.Second, "in the latency workload, finally measure the idle job for this long; 0 skips it")
	cmd.Flags().StringToStringVar(&f.properties, "property", nil, "Kafka client properties of the job's connectors, such as linger.ms=5")
	cmd.Flags().BoolVar(&f.loaded, "loaded", false, "do not load the records, because the topic already holds them")
	return cmd
}

// flowCommand compares two workloads of mainjob.
func flowCommand() *cobra.Command {
	f := &benchMainJob{several: []string{bench.KafkaClean, bench.KafkaFlow}}
	cmd := &cobra.Command{
		Use: "flow", Short: "Compare the CPU cost of a flow and the equivalent Go job", Args: cobra.NoArgs,
		Long: `Cleans JSON records from Kafka and writes them to a Delta table, once with a Go job and once with
the equivalent flow, and compares their CPU time.`,
		Example: `  weir bench flow --events 1M`,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.runAll(cmd) },
	}
	f.add(cmd, cli.AddPageFormat)
	f.events, f.workload, f.keys, f.rate = 5e6, "all", 10_000, 1
	cmd.Flags().Var(&f.events, "events", "number of records")
	cmd.Flags().StringVar(&f.brokers, "broker", "", "Kafka bootstrap servers to use (default: the embedded broker, in a separate process)")
	cmd.Flags().IntVarP(&f.parallelism, "parallelism", "p", 2, "parallelism of each operator")
	cmd.Flags().DurationVar(&f.interval, "checkpoint-interval", time.Second, "time between checkpoints")
	return cmd
}

// paceCommand sends records on schedule; weir bench mainjob starts it.
func paceCommand() *cobra.Command {
	var o mainjob.PacedOptions
	cmd := &cobra.Command{
		Use: "pace", Short: "Send records on schedule and take the time until they come out", Args: cobra.NoArgs, Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var l mainjob.Latencies
			used, err := bench.CPU(func() (err error) {
				l, err = mainjob.Pace(cmd.Context(), o)
				return err
			})
			if err != nil {
				return err
			}
			l.CPU = used
			return json.NewEncoder(cmd.OutOrStdout()).Encode(l)
		},
	}
	cmd.Flags().StringVar(&o.Brokers, "broker", "", "")
	cmd.Flags().StringVar(&o.To, "to", mainjob.Paced, "")
	cmd.Flags().StringVar(&o.From, "from", mainjob.Out, "")
	cmd.Flags().Int64Var(&o.Rate, "rate", 10_000, "")
	cmd.Flags().IntVar(&o.Keys, "keys", 10_000, "")
	cmd.Flags().DurationVar(&o.Warm, "warm-up", 5*time.Second, "")
	cmd.Flags().DurationVar(&o.Run, "duration", 20*time.Second, "")
	cmd.Flags().BoolVar(&o.Committed, "committed", false, "")
	return cmd
}

// runAll starts a broker if none is given, loads it, and runs the workloads, each
// in a process of its own if they are several.
func (f *benchMainJob) runAll(cmd *cobra.Command) (err error) {
	if f.keys > mainjob.MostUsers {
		err = errors.Join(err, fmt.Errorf("--keys %d: want at most %d", f.keys, mainjob.MostUsers))
	}
	if f.parallelism < 1 || f.keys < 1 || f.rate < 1 {
		err = errors.Join(err, fmt.Errorf("--parallelism %d, --keys %d, --rate %d: want at least 1 of each", f.parallelism, f.keys, f.rate))
	}
	if err != nil {
		return err
	}
	if isRemote(cmd) {
		return f.mainJobRemote(cmd)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	kind := "given"
	needs := f.workload != bench.MadeActor
	if needs && f.brokers == "" {
		b, err1 := process.StartBroker(cmd.Context(), self)
		if err1 != nil {
			return err1
		}
		defer func() { err = b.Stop(err) }()
		cmd.SetContext(b.Lives)
		f.brokers, kind = b.Address, "embedded"
	}
	if needs && !f.loaded {
		if err := f.load(cmd.Context(), int64(f.events)); err != nil {
			return err
		}
	}
	if f.workload == "all" {
		return f.each(cmd, self)
	}
	log, done, err := bench.LogTo(f.log)
	if err != nil {
		return err
	}
	memtune.TuneMemory(int64(f.budget))
	o := bench.MainJobOptions{Workload: f.workload, Brokers: f.brokers, Kafka: kind, Events: int64(f.events), Keys: f.keys, Parallelism: f.parallelism, StateBudget: int64(f.budget),
		Interval: f.interval, Log: log, Rate: f.rate, Guarantee: f.guarantee, Idle: f.idle, Kgo: f.properties}
	o.Pace = f.pace(self, mainjob.Paced, mainjob.Out, f.warm, f.run)
	if f.floor > 0 {
		o.Floor = f.pace(self, mainjob.Floor, mainjob.Floor, f.warm, f.floor)
	}
	var r bench.MainJobResult
	if err := errors.Join(f.profiled(func() (err error) {
		r, err = bench.MainJob(cmd.Context(), o)
		return err
	}), done()); err != nil {
		return err
	}
	return f.print(cmd.OutOrStdout(), r)
}

// pace returns what sends records to one topic and takes them from another, in a
// process of its own.
func (f *benchMainJob) pace(self, to, from string, warm, run time.Duration) func(ctx context.Context) (mainjob.Latencies, error) {
	args := []string{"bench", "pace", "--broker=" + f.brokers, "--to=" + to, "--from=" + from, fmt.Sprintf("--rate=%d", f.rate), fmt.Sprintf("--keys=%d", f.keys),
		"--warm-up=" + warm.String(), "--duration=" + run.String(), fmt.Sprintf("--committed=%v", f.guarantee == "exactly_once")}
	return func(ctx context.Context) (l mainjob.Latencies, err error) {
		err = runJSON(ctx, self, args, &l)
		return l, err
	}
}

// load creates and fills the topics that the workload reads.
func (f *benchMainJob) load(ctx context.Context, n int64) error {
	if f.workload == bench.Latency {
		for _, t := range []string{mainjob.Paced, mainjob.Out, mainjob.Floor} {
			if err := mainjob.CreateTopic(ctx, f.brokers, t, 4); err != nil {
				return err
			}
		}
		return nil
	}
	if err := mainjob.CreateTopic(ctx, f.brokers, mainjob.Topic, 8); err != nil {
		return err
	}
	return mainjob.Load(ctx, f.brokers, mainjob.Topic, n, f.keys)
}

// each runs every workload in a process of its own.
func (f *benchMainJob) each(cmd *cobra.Command, self string) error {
	var results []bench.MainJobResult
	for _, w := range f.several {
		args := []string{"bench", "mainjob", "--workload=" + w, "--broker=" + f.brokers, "--loaded", "--output=json"}
		for _, name := range []string{"events", "keys", "parallelism", "checkpoint-interval", "state-budget", "log"} {
			if flag := cmd.Flags().Lookup(name); flag != nil {
				args = append(args, "--"+name+"="+flag.Value.String())
			}
		}
		if f.cpuProfile != "" {
			args = append(args, "--cpuprofile="+f.cpuProfile+"."+w)
		}
		var r bench.MainJobResult
		if err := runJSON(cmd.Context(), self, args, &r); err != nil {
			return fmt.Errorf("%s: %w", w, err)
		}
		results = append(results, r)
	}
	return f.print(cmd.OutOrStdout(), results...)
}

func (f *benchMainJob) print(out io.Writer, results ...bench.MainJobResult) error {
	if f.output == "json" {
		enc := json.NewEncoder(out)
		for _, r := range results {
			if err := enc.Encode(r); err != nil {
				return err
			}
		}
		return nil
	}
	if f.output == "html" {
		return report.MainJob(out, time.Now(), results)
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "workload\trecords\tseconds\tK records/s\tCPU s\tK records/CPU s\tcheckpoints\tp99 ms\tRSS MiB\t")
	for _, r := range results {
		fmt.Fprintf(w, "%s\t%d\t%.1f\t%.0f\t%.2f\t%.0f\t%d\t%.0f\t%d\t\n", r.Workload, r.Events, r.Seconds, r.PerSecond/1e3, r.CPUSeconds,
			r.PerCPU/1e3, r.Checkpoints.Count, r.Checkpoints.P99, r.RSSBytes>>20)
		for _, of := range []struct {
			name string
			*mainjob.Latencies
		}{{"latency", r.Latency}, {"without the job", r.Floor}} {
			if l := of.Latencies; l != nil {
				fmt.Fprintf(w, "%s\t%d of %d\tp50 %.1f ms\tp99 %.1f ms\tp99.9 %.1f ms\tmax %.1f ms\t\t\t\t\n", of.name, l.Received, l.Sent, l.P50, l.P99, l.P999, l.Max)
			}
		}
		if r.Latency != nil {
			fmt.Fprintf(w, "CPU ms/s\tloaded %.0f\tidle %.1f\tsender %.0f\t\t\t\t\t\t\n", r.LoadCPU, r.IdleCPU, r.Latency.CPU)
		}
	}
	err := w.Flush()
	if len(f.several) == 2 {
		fmt.Fprintf(out, "the flow takes %.2f times the CPU time\n", results[1].CPUSeconds/results[0].CPUSeconds)
	}
	return err
}
