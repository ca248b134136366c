package job

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

func whyCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "why JOB [OPERATOR]", Short: "Explain what a job's operators are waiting for", Args: cobra.RangeArgs(1, 2),
		Long: `Explains why an operator produces no output: a slow input, an idle split that holds back the
watermark, a window that is still open, checkpoint alignment, or backpressure. Without OPERATOR, it
reports on every operator, and begins with the bottleneck if the job has one.

If one hot key accounts for most rows of a subtask, users with the operator role also see that key.
Keys are sampled, so the subtask must have received about 16,000 rows.`,
		Example: `  weir why gold.revenue
  weir why shop carts`,
		RunE: func(cmd *cobra.Command, args []string) error {
			type waits struct {
				Operator string   `json:"operator,omitempty"`
				Reasons  []string `json:"reasons"`
				HotKey   bool     `json:"hot_key,omitempty"` // there is one to ask for
			}
			ask := func(operator string) (waits, error) {
				why, err := c.API.Why(cmd.Context(), args[0], operator)
				w := waits{Reasons: why.Reasons, HotKey: why.HotKey}
				if err != nil || !w.HotKey {
					return w, err
				}
				hot, err := c.API.HotKeys(cmd.Context(), args[0], operator)
				if err != nil {
					hot.Keys = []string{"the key is not named: " + err.Error()}
				}
				w.Reasons = append(w.Reasons, hot.Keys...)
				return w, nil
			}
			if len(args) == 2 {
				w, err := ask(args[1])
				if err != nil {
					return err
				}
				return c.Print(w, func(out io.Writer) {
					for _, r := range w.Reasons {
						fmt.Fprintln(out, r)
					}
				})
			}
			j, err := c.Job(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			all := []waits{}
			for _, o := range j.Plan.Graph.Operators {
				w, err := ask(string(o.Name))
				if err != nil {
					return err
				}
				w.Operator = string(o.Name)
				all = append(all, w)
			}
			return c.Print(all, func(out io.Writer) {
				slow := func(w waits) bool { return slices.Contains(j.Slowest, dataflow.OperatorID(w.Operator)) }
				first := slices.DeleteFunc(slices.Clone(all), func(w waits) bool { return !slow(w) })
				said := map[string]bool{} // a wait for another job is the same for all operators
				for _, w := range append(first, slices.DeleteFunc(all, slow)...) {
					for _, r := range w.Reasons {
						if !said[r] {
							fmt.Fprintf(out, "%s\t%s\n", w.Operator, r)
						}
						said[r] = strings.Contains(r, jobmanager.WaitsForJob)
					}
				}
			})
		},
	}
}
