package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/memtune"
)

func partsCommand() *cobra.Command {
	o := bench.PartsOptions{StateBudget: 1 << 30}
	events, output := cli.Count(5e6), cli.Format("")
	cmd := &cobra.Command{
		Use: "parts", Short: "Measure how much of a workload's CPU time is unavoidable", Args: cobra.NoArgs,
		Long: `Runs each workload, and then only its unavoidable steps on the same rows: generating or decoding
them, hashing their keys, one table update, and encoding what is stored or written. It prints the
sum of those steps next to the total.`,
		Example: `  weir bench parts -w q5 --events 1M`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			self, err := os.Executable()
			if err != nil {
				return err
			}
			if o.Events = int64(events); len(o.Workloads) == 0 {
				o.Workloads = bench.PartsWorkloads()
			}
			memtune.TuneMemory(o.StateBudget)
			o.Whole = func(ctx context.Context, name string) (float64, error) {
				args := []string{"bench", "nexmark", "--query=" + name}
				if slices.Contains(bench.Workloads(), name) {
					args = []string{"bench", "mainjob", "--workload=" + name}
				}
				var u bench.Usage
				err := runJSON(ctx, self, append(args, "--output=json", fmt.Sprint("--events=", o.Events)), &u)
				return u.CPUSeconds, err
			}
			said := cli.NewProgress(cmd.ErrOrStderr(), 0)
			o.Tell = func(w bench.WorkloadParts) { said.Linef("%s: %.0f %%", w.Workload, 100*w.Share) }
			r, err := bench.Parts(cmd.Context(), o)
			if err != nil {
				return err
			}
			if output == "json" {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(r)
			}
			return printParts(cmd.OutOrStdout(), r)
		},
	}
	cli.AddFormat(cmd, &output)
	cmd.Flags().StringSliceVarP(&o.Workloads, "workload", "w", nil, "workloads to run: Nexmark queries, workloads of weir bench mainjob, or state (default: all)")
	cmd.Flags().Var(&events, "events", "number of events per workload")
	return cmd
}

func printParts(out io.Writer, r bench.PartsResult) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "CPU ns/event\tmake\thash\tupdate\tencode\tparts\twhole\t\t")
	for _, p := range r.Workloads {
		fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.0f\t%.0f\t%.0f\t%.0f\t%.0f %%\t\n", p.Workload, p.Make, p.Hash, p.Update, p.Encode, p.Parts, p.Whole, 100*p.Share)
	}
	return w.Flush()
}
