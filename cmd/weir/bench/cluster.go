package bench

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/node"
)

func clusterCommand() *cobra.Command {
	o := bench.ClusterOptions{}
	state, output := memtune.ByteSize(1<<30), cli.Format("")
	cmd := &cobra.Command{
		Use: "cluster", Short: "Measure recovery time after killing the processes of a cluster", Args: cobra.NoArgs,
		Long: `Starts three job managers, three task managers and a job with keyed state on this machine. It kills
the processes in turn and prints the worst recovery time of all repetitions. It then rescales and
upgrades the running job, and prints how long rows were delayed.

With the defaults this takes 10 minutes and 7 GB of disk. A smaller --state needs less.`,
		Example: `  weir bench cluster --state 128MiB --repeat 1`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if o.Repeat < 0 || state < 1 || o.Interval <= 0 {
				return fmt.Errorf("--repeat %d, --state %v, --checkpoint-interval %v: want more than 0 of each, or --repeat 0", o.Repeat, &state, o.Interval)
			}
			if o.Lease < 2*time.Second {
				return fmt.Errorf("--lease %v: want at least 2s, as weir jobmanager does", o.Lease)
			}
			if o.Weir, err = os.Executable(); err != nil {
				return err
			}
			o.Job, o.State = []string{o.Weir, "bench", clusterJobName}, int64(state)
			said := cli.NewProgress(cmd.ErrOrStderr(), 0)
			o.Tell = func(text string) { said.Linef("%s", text) }
			ctx, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			r, err := bench.Cluster(ctx, o)
			if err != nil {
				return err
			}
			if output == "json" {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(r)
			}
			out := cmd.OutOrStdout()
			fmt.Fprintf(out, "with %d MiB of state and a checkpoint every %v\n", r.StateBytes>>20, o.Interval)
			if r.Repeat > 0 {
				fmt.Fprintf(out, `the worst of %d repetitions:
  the job manager that leads is killed: the next checkpoint is complete after %.2f s
  a worker process is killed: the first row after %.2f s
  a task manager is killed: the first row after %.2f s; if its whole machine is silent, up to %v more
`, r.Repeat, r.LeaderLost, r.WorkerLost, r.NodeLost, o.Lease)
			}
			fmt.Fprintf(out, `at %.0f rows a second, half of what the job can, rows of a key wait at most
  %.0f ms when the parallelism changes and they move to another task manager, %.0f ms when they stay
  %.0f ms when another version takes over
  %.0f ms else, for checkpoints
`, r.Rate, r.Moved, r.Other, r.Upgrade, r.Checkpoint)
			return nil
		},
	}
	cli.AddFormat(cmd, &output)
	f := cmd.Flags()
	f.Var(&state, "state", "size of the job's keyed state")
	f.IntVar(&o.Repeat, "repeat", 5, "number of times each kind of process is killed; 0 measures only rescaling and upgrading")
	f.DurationVar(&o.Lease, "lease", 8*time.Second, "heartbeat timeout, as in weir jobmanager")
	f.DurationVar(&o.Interval, "checkpoint-interval", time.Second, "time between checkpoints")
	return cmd
}

const clusterJobName = "cluster-job"

// clusterJobCommand is the job's process; weir bench cluster names it in a pack.
func clusterJobCommand() *cobra.Command {
	return &cobra.Command{
		Use: clusterJobName, Hidden: true, DisableFlagParsing: true,
		RunE: func(_ *cobra.Command, args []string) error { return node.RunJob(bench.ClusterJob, args) },
	}
}
