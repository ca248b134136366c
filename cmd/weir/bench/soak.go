package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/memtune"
)

func soakCommand() *cobra.Command {
	var f benchFlags
	o := bench.SoakOptions{}
	cmd := &cobra.Command{
		Use: "soak", Short: "Run a soak test and report resource growth", Args: cobra.NoArgs,
		Long: `Streams rows into Delta tables at a steady rate for a long time, and periodically prints resource
usage, to show what grows.`,
		Example: `  weir bench soak --for 10m`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			o.Budget = int64(f.budget)
			memtune.TuneMemory(o.Budget)
			log, done, err := bench.LogTo(f.log)
			if err != nil {
				return err
			}
			o.Log = log
			out := cmd.OutOrStdout()
			if f.output != "json" {
				fmt.Fprintln(out, "  time      rows   memory    heap  lake files    lake  log files     log  checkpoint   state")
			}
			live := f.memProfile // of the jobs as they run: at the end they are gone
			f.memProfile = ""
			if live != "" {
				runtime.MemProfileRate = 4 << 10 // what grows does so slowly
			}
			return errors.Join(f.profiled(func() error {
				return bench.Soak(cmd.Context(), o, func(s bench.SoakSample) {
					if err := writeHeap(live); err != nil {
						log.Warn("no profile", "err", err)
					}
					if f.output == "json" {
						json.NewEncoder(out).Encode(s)
						return
					}
					mib := func(n int64) float64 { return float64(n) / (1 << 20) }
					fmt.Fprintf(out, "%6.0fs %9d %4.0f MiB %3.0f MiB %11d %4.0f MiB %7d %4.0f MiB %7.0f KiB %4.0f MiB\n", s.Seconds, s.Rows, mib(s.RSSBytes), mib(s.HeapBytes),
						s.LakeFiles, mib(s.LakeBytes), s.LogFiles, mib(s.LogBytes), float64(s.CheckpointBytes)/1024, mib(s.StateBytes))
				})
			}), done())
		},
	}
	f.add(cmd, cli.AddFormat)
	f.budget = 128 << 20
	cmd.Flags().DurationVar(&o.For, "for", 2*time.Hour, "length of the run")
	cmd.Flags().DurationVar(&o.Epochs, "checkpoint-interval", time.Second, "time between checkpoints, each of which commits to every table")
	cmd.Flags().DurationVar(&o.Every, "every", time.Minute, "time between two lines of output")
	cmd.Flags().Float64Var(&o.Rate, "rate", 3100, "total rows per second of the three jobs")
	return cmd
}
