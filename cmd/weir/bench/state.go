package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/memtune"
)

func stateCommand() *cobra.Command {
	var f benchFlags
	keys, touched, cold := cli.Count(20e6), cli.Count(10e3), cli.Count(2e6)
	o := bench.StateOptions{}
	cmd := &cobra.Command{
		Use: "state", Short: "Measure keyed state that is much larger than memory", Args: cobra.NoArgs,
		Long: `Loads keyed state far beyond the memory budget, takes incremental checkpoints while few keys change,
and restores the state.`,
		Example: `  weir bench state --keys 2M --epochs 20`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			o.Keys, o.Touched, o.Budget = int64(keys), int64(touched), int64(f.budget)
			memtune.TuneMemory(o.Budget)
			log, done, err := bench.LogTo(f.log)
			if err != nil {
				return err
			}
			o.Log = log
			var r bench.StateResult
			if err := errors.Join(f.profiled(func() (err error) {
				if r, err = bench.State(cmd.Context(), o); err == nil {
					r.ColdKeys = int64(cold)
					c := bench.ColdOptions{Keys: int64(cold), Parallelism: o.Parallelism, For: 5 * time.Second}
					r.Cold, err = bench.Cold(cmd.Context(), c)
					if err == nil {
						c.Keys /= 10
						r.Restart, err = bench.Restart(cmd.Context(), c, o.Budget)
					}
				}
				return err
			}), done()); err != nil {
				return err
			}
			if f.output == "json" {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(r)
			}
			fmt.Fprintf(cmd.OutOrStdout(), `%d keys, budget %d MiB: peak RSS %d MiB
load %.1f s, checkpoint after it names %d MiB, the slowest took %.0f ms
%d epochs of %d touched keys: %.0f ms and %d KiB at the median, %.0f ms at the 99th percentile
the slowest subtask held for %.2f ms at the median, %.2f ms at the 99th percentile
uploaded %d MiB for %d MiB changed: %.2f
restore to the first record %.0f ms
`, r.Keys, r.Budget>>20, r.RSSBytes>>20, r.LoadSeconds, r.LoadedBytes>>20, r.FullMS, r.Epochs, r.Touched, r.EpochMS, r.EpochBytes>>10, r.EpochP99,
				r.HeldMS, r.HeldP99,
				r.Uploaded>>20, r.Changed>>20, r.Amplification, r.RestoreMS)
			for i, c := range r.Cold {
				if i == 0 {
					fmt.Fprintf(cmd.OutOrStdout(), "rows of %d keys drawn uniformly, beside Pebble alone with the same memory, by sorted batches; CPU time of one:\n", r.ColdKeys)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "  budget 1/%-3d of the state (%.1f MiB): changing row %.1f µs, get and set %.1f µs: %.2f; looking row %.1f µs, get %.1f µs: %.2f\n",
					c.Part, float64(c.Budget)/(1<<20), c.RowMicros, c.UpdateMicros, c.RowPerUpdate, c.LookMicros, c.GetMicros, c.LookPerGet)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "rows that read the map entries of one of %d keys: %.1f µs of CPU time; stopped and started again, the same %s %.1f s (%.1f s of CPU time)\n",
				r.Restart.Keys, r.Restart.RowMicros, map[bool]string{true: "after", false: "not within"}[r.Restart.Reached], r.Restart.Seconds, r.Restart.CPUSeconds)
			return nil
		},
	}
	f.add(cmd, cli.AddFormat)
	cmd.Flags().Var(&keys, "keys", "number of keys to load, each with 100 bytes of state")
	cmd.Flags().Var(&touched, "touched", "number of keys updated per checkpoint, drawn uniformly")
	cmd.Flags().Var(&cold, "cold-keys", "number of keys in the comparison with Pebble alone, at budgets smaller than their state")
	cmd.Flags().IntVar(&o.Epochs, "epochs", 200, "number of checkpoints in the update phase")
	cmd.Flags().DurationVar(&o.Interval, "checkpoint-interval", 500*time.Millisecond, "time between checkpoints in the update phase")
	cmd.Flags().IntVarP(&o.Parallelism, "parallelism", "p", 2, "parallelism of each operator")
	return cmd
}
