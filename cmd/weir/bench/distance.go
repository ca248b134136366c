package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/node"
)

func distanceCommand() *cobra.Command {
	o := bench.DistanceOptions{}
	events, budget, output := cli.Count(10e6), memtune.ByteSize(1<<30), cli.Format("")
	cmd := &cobra.Command{
		Use: "distance", Short: "Measure the cost of shuffling rows between processes", Args: cobra.NoArgs,
		Long: `Runs Nexmark queries in one process, and then on two task managers on this machine, each with half
of the subtasks, memory and processors. It prints the events per CPU second of each setup, over all
its processes and runs.`,
		Example: `  weir bench distance -q q3 --repeat 1`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if o.Repeat < 1 {
				return fmt.Errorf("--repeat %d: want at least 1", o.Repeat)
			}
			if err := memtune.CheckJobLimits(0, o.CPUs); err != nil {
				return err
			}
			if o.Weir, err = os.Executable(); err != nil {
				return err
			}
			o.Events, o.StateBudget = int64(events), int64(budget)
			o.Job = func(query string) []string { return []string{o.Weir, "bench", nexmarkJobName, query} }
			o.Alone = func(ctx context.Context, query string) (float64, error) {
				var r bench.NexmarkResult
				err := runJSON(ctx, o.Weir, []string{"bench", "nexmark", "--query=" + query, "--output=json", fmt.Sprint("--events=", o.Events), fmt.Sprint("--state-budget=", o.StateBudget)}, &r)
				return r.PerCPU, err
			}
			said := cli.NewProgress(cmd.ErrOrStderr(), 0)
			o.Tell = func(text string) { said.Linef("%s", text) }
			ctx, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			r, err := bench.Distance(ctx, o)
			if err != nil {
				return err
			}
			if output == "json" {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(r)
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 4, 2, ' ', tabwriter.AlignRight)
			fmt.Fprintln(w, "K events/CPU s\tone process\tunix socket\t\tTCP\t\t")
			for _, q := range r.Queries {
				fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.0f %%\t%.0f\t%.0f %%\t\n", q.Query, q.Alone/1e3, q.Unix/1e3, 100*q.Unix/q.Alone, q.TCP/1e3, 100*q.TCP/q.Alone)
			}
			return w.Flush()
		},
	}
	cli.AddFormat(cmd, &output)
	cmd.Flags().StringSliceVarP(&o.Queries, "query", "q", []string{"q0", "q3", "q17", "q18", "q20"}, "Nexmark queries to run")
	cmd.Flags().IntVar(&o.Repeat, "repeat", 5, "number of runs of each setup, which alternate")
	cmd.Flags().IntVar(&o.CPUs, "job-cpus", max(1, runtime.GOMAXPROCS(0)/2), "processors for the job on each task manager, by default half of this machine's; with 0 both compete for all")
	cmd.Flags().Var(&events, "events", "number of events to generate")
	cmd.Flags().Var(&budget, "state-budget", "total memory for keyed state in each setup")
	return cmd
}

const nexmarkJobName = "nexmark-job"

// nexmarkJobCommand is the process of a query; weir bench distance names it in a pack.
func nexmarkJobCommand() *cobra.Command {
	return &cobra.Command{
		Use: nexmarkJobName, Hidden: true, DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fmt.Errorf("weir bench %s: name a query", nexmarkJobName)
			}
			q, err := nexmark.QueryNamed(strings.TrimSpace(args[0]))
			if err != nil {
				return err
			}
			return node.RunJob(q.Build, args[1:])
		},
	}
}
