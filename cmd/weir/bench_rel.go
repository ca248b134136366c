package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/nexmark"
)

// relComparison is one query as a Go job and as a logical plan.
type relComparison struct {
	Query string              `json:"query"`
	Go    bench.NexmarkResult `json:"go"`
	Rel   bench.NexmarkResult `json:"rel"`
	Ratio float64             `json:"cpu_ratio"` // of the plan to the Go job
}

// nexmarkRel runs queries both ways, each in a child process.
func (f *benchFlags) nexmarkRel(cmd *cobra.Command, query string) error {
	if flags := cmd.Flags(); flags.Changed("beside") || flags.Changed("dump") || flags.Changed("beyond") || f.output == "html" {
		return errors.New("--rel compares two runs of Weir, as a table or JSON: drop --beside, --dump, --beyond and -o html")
	}
	queries := nexmark.RelQueries()
	if query != "all" {
		if _, err := nexmark.RelQuery(query); err != nil {
			return err
		}
		queries = []string{query}
	}
	w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 4, 2, ' ', tabwriter.AlignRight)
	if f.output != "json" {
		fmt.Fprintln(w, "query\tGo CPU s\trel CPU s\tratio\t")
	}
	for _, q := range queries {
		job, jobErr := f.nexmarkChild(cmd, q)
		plan, planErr := f.nexmarkChild(cmd, q, "--rel-only")
		if err := errors.Join(jobErr, planErr); err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
		c := relComparison{q, job, plan, plan.CPUSeconds / job.CPUSeconds}
		if f.output != "json" {
			fmt.Fprintf(w, "%s\t%.2f\t%.2f\t%.2f\t\n", q, job.CPUSeconds, plan.CPUSeconds, c.Ratio)
		} else if err := json.NewEncoder(cmd.OutOrStdout()).Encode(c); err != nil {
			return err
		}
	}
	return w.Flush()
}
