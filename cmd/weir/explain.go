package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/jobfile"
	"github.com/weirstream/weir/sqljob"
)

func explainCommand() *cobra.Command {
	var format cli.Format
	var logical bool
	cmd := &cobra.Command{
		Use: "explain FLOW.yaml | JOB.sql | DIR [-- KEY=VALUE ...]", Short: "Show the graph of a flow or an SQL job and its delivery guarantees", Args: cobra.MinimumNArgs(1),
		Long: `Lists the sources, steps and sinks of a flow, says which of them are exactly-once, and gives the
reasons. For an SQL job it also shows each node of the plan with its key, its change mode, the state
that it keeps and when that is freed, and the plans of the file's EXPLAIN statements. It needs no
cluster.`,
		Example: `  weir explain orders.yaml
  weir explain orders.yaml --plan
  weir explain revenue.sql`,
		RunE: func(cmd *cobra.Command, args []string) error {
			params := map[string]string{}
			if err := parsePairs("parameter", args[1:], params); err != nil {
				return err
			}
			found, err := jobFiles(args[0])
			if err != nil {
				return err
			}
			found.nameScripts(cmd.ErrOrStderr())
			all, texts := map[string]any{}, map[string]func(io.Writer){}
			for _, path := range found.files {
				d, err := localCompiler(cmd, params).read(cmd.Context(), path)
				if err == nil {
					all[path], texts[path], err = explanation(d, params, logical)
				}
				if err != nil {
					return err
				}
			}
			if !logical && len(found.files) == 1 && found.files[0] == args[0] {
				return format.Print(cmd.OutOrStdout(), all[args[0]], texts[args[0]])
			}
			return format.Print(cmd.OutOrStdout(), all, func(w io.Writer) {
				for i, path := range found.files {
					fmt.Fprintf(w, "%s%s\n\n", strings.Repeat("\n", min(i, 1)), path)
					texts[path](w)
				}
			})
		},
	}
	cli.AddFormat(cmd, &format)
	cmd.Flags().BoolVar(&logical, "plan", false, "show the logical plan, with the columns and their types after each step")
	target.AddLakeFlags(cmd)
	return cmd
}

// explanation returns what explains a job in JSON, and the function that writes it as text.
func explanation(d jobfile.Definition, params map[string]string, onlyPlan bool) (any, func(io.Writer), error) {
	plan, err := d.Plan(params)
	if err != nil {
		return nil, nil, err
	}
	plans := plan.Explain()
	job, isSQL := d.(*sqljob.Job)
	if isSQL {
		plans = job.ExplainPlans()
	}
	if onlyPlan || len(plan.Nodes) == 0 {
		return plans, func(w io.Writer) { fmt.Fprint(w, plans) }, nil
	}
	parts, err := d.Explain(params)
	return parts, func(w io.Writer) {
		if isSQL {
			fmt.Fprintln(w, plans)
		}
		explain(w, parts)
	}, err
}

func explain(w io.Writer, parts []flow.Part) {
	fmt.Fprintln(w, "PART\tKIND\tGOES TO\tEXACTLY ONCE\tWHAT IT DOES")
	for _, p := range parts {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", p.Name, p.Kind, cmp.Or(strings.Join(p.To, ", "), "-"), map[bool]string{true: "yes", false: "no"}[p.Once], p.Does)
	}
	fmt.Fprintln(w)
	for _, p := range parts {
		if p.Why != "" {
			fmt.Fprintf(w, "%s: %s\n", p.Name, p.Why)
		}
	}
	fmt.Fprintf(w, "\n%s\n", flow.Verdict(parts))
}
