package bench

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
)

// nexmarkBeyond runs queries in memory, and with state of so many times their budget.
func (f *benchFlags) nexmarkBeyond(cmd *cobra.Command, query string, times int64) error {
	flags := cmd.Flags()
	if times < 1 {
		return fmt.Errorf("--beyond %d: want at least 1", times)
	}
	if flags.Changed("beside") || flags.Changed("dump") || f.output == "html" {
		return errors.New("--beyond compares two runs of Weir, as a table or JSON: drop --beside, --dump and -o html")
	}
	queries := []string{query}
	if query == "all" {
		queries = []string{"q9", "q20"}
	}
	// q9 keeps four seconds of event time: at this density that is all of ten million events.
	for name, value := range map[string]string{"density": "2500k", "state-budget": "8GiB"} {
		if !flags.Changed(name) {
			if err := flags.Set(name, value); err != nil {
				return err
			}
		}
	}
	var results []bench.NexmarkBeyond
	for _, q := range queries {
		r, err := bench.Beyond(int64(f.budget), times, func(budget int64) (bench.NexmarkResult, error) {
			return f.nexmarkChild(cmd, q, "--state-budget="+strconv.FormatInt(budget, 10))
		})
		if err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
		results = append(results, r)
		if f.output == "json" {
			if err := json.NewEncoder(cmd.OutOrStdout()).Encode(r); err != nil {
				return err
			}
		}
	}
	if f.output == "json" {
		return nil
	}
	return printBeyond(cmd.OutOrStdout(), results)
}

func printBeyond(out io.Writer, results []bench.NexmarkBeyond) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "query\tstate MiB\tK events/CPU s\tbudget MiB\tK events/CPU s\tshare\tRSS MiB\tmissed\t")
	for _, r := range results {
		fmt.Fprintf(w, "%s\t%d\t%.0f\t%d\t%.0f\t%.0f %%\t%d\t%s\t\n", r.Query, r.InMemory.StateBytes>>20, r.InMemory.PerCPU/1e3,
			r.Budget>>20, r.Beyond.PerCPU/1e3, 100*r.Share, r.Beyond.RSSBytes>>20, cmp.Or(strings.Join(r.Missed, ", "), "nothing"))
	}
	return w.Flush()
}
