package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/ontime"
	"github.com/weirstream/weir/bench/report"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/memtune"
)

func latencyCommand() *cobra.Command {
	var f benchFlags
	var o bench.LatencyOptions
	var timers cli.Count
	cmd := &cobra.Command{
		Use: "latency", Short: "Measure the latency of window results", Args: cobra.NoArgs,
		Long: `Measures the time from the end of short sliding windows to their results. It also measures the
scheduling pauses of the machine itself, for comparison.`,
		Example: `  weir bench latency --duration 30s`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			self, err := os.Executable()
			if err != nil {
				return err
			}
			log, done, err := bench.LogTo(f.log)
			if err != nil {
				return err
			}
			o.Log, o.StateBudget, o.Timers = log, int64(f.budget), int64(timers)
			if o.Timers > 0 && !cmd.Flags().Changed("checkpoint-interval") {
				o.Interval = 50 * time.Millisecond // or no barrier would meet them
			}
			if o.Timers > 0 && !cmd.Flags().Changed("duration") {
				o.Run = 2 * time.Second
			}
			memtune.TuneMemory(o.StateBudget)
			o.Hiccups = func(ctx context.Context, long time.Duration) (s ontime.Summary, err error) {
				err = runJSON(ctx, self, []string{"bench", "hiccups", "--duration=" + long.String()}, &s)
				return s, err
			}
			var r bench.LatencyResult
			if err := errors.Join(f.profiled(func() (err error) {
				r, err = bench.WindowLatency(cmd.Context(), o)
				return err
			}), done()); err != nil {
				return err
			}
			if f.output == "json" {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(r)
			}
			if f.output == "html" {
				return report.Latency(cmd.OutOrStdout(), time.Now(), r)
			}
			return printLatency(cmd.OutOrStdout(), r)
		},
	}
	f.add(cmd, cli.AddPageFormat)
	cmd.Flags().Int64Var(&o.Rate, "rate", 200_000, "events per second")
	cmd.Flags().DurationVar(&o.Size, "window", time.Second, "length of the windows")
	cmd.Flags().DurationVar(&o.Slide, "slide", 20*time.Millisecond, "time between two windows")
	cmd.Flags().DurationVar(&o.Warm, "warm-up", 10*time.Second, "warm-up time, which is not measured")
	cmd.Flags().DurationVar(&o.Run, "duration", 5*time.Minute, "length of the measurement")
	cmd.Flags().DurationVar(&o.Delay, "delay", 0, "delay each result by this long, to verify the measurement")
	cmd.Flags().Var(&timers, "timers", "measure this many timers that are due at once instead of windows; by default for 2s with checkpoints every 50ms")
	cmd.Flags().IntVarP(&o.Parallelism, "parallelism", "p", 2, "parallelism of each operator")
	cmd.Flags().DurationVar(&o.Interval, "checkpoint-interval", 10*time.Second, "time between checkpoints")
	return cmd
}

// latencyChild runs weir bench latency for as long as the flag delays of cmd says; nil if that is 0.
func latencyChild(cmd *cobra.Command) (*bench.LatencyResult, error) {
	long, err := cmd.Flags().GetDuration("delays")
	if err != nil || long <= 0 {
		return nil, err
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	args := []string{"bench", "latency", "--output=json", "--duration=" + long.String(), "--warm-up=" + min(long, 10*time.Second).String()}
	for _, name := range []string{"parallelism", "checkpoint-interval", "state-budget", "log"} {
		args = append(args, "--"+name+"="+cmd.Flags().Lookup(name).Value.String())
	}
	var r bench.LatencyResult
	if err := runJSON(cmd.Context(), self, args, &r); err != nil {
		return nil, fmt.Errorf("the page lacks the delays of windows: %w", err)
	}
	return &r, nil
}

// hiccupsCommand takes the hiccups of the machine; weir bench latency starts it.
func hiccupsCommand() *cobra.Command {
	var long time.Duration
	cmd := &cobra.Command{
		Use: "hiccups", Short: "Take how late the machine wakes a process that asks for it every millisecond", Args: cobra.NoArgs, Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := ontime.Hiccups(cmd.Context(), clock.Wall(), long)
			if err != nil {
				return err
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(d.Summary())
		},
	}
	cmd.Flags().DurationVar(&long, "duration", 10*time.Second, "")
	return cmd
}

func printLatency(out io.Writer, r bench.LatencyResult) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "ms\tcount\tp50\tp90\tp99\tp99.9\tmax\t")
	for _, s := range []struct {
		name string
		*ontime.Summary
	}{{r.Query + " to result", &r.Latency}, {"barrier, source to sink", &r.Barriers}, {"machine before the job", r.Idle}, {"machine beside the job", r.Beside}} {
		if s.Summary != nil {
			fmt.Fprintf(w, "%s\t%d\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t\n", s.name, s.Count, s.P50, s.P90, s.P99, s.P999, s.Max)
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "%d times without a result; %d checkpoints, p99 %.0f ms; %.2f CPU seconds per second; load average %.1f at the start\n",
		r.Missing, r.Checkpoints.Count, r.Checkpoints.P99, r.CPUSeconds/r.Seconds, r.Machine.LoadAvg)
	return err
}
