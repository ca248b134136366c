package author

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/dag"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

func explainCommand() *cobra.Command {
	var x examiner
	var logical bool
	cmd := &cobra.Command{
		Use: "explain FILE | DIR | JOB [-- KEY=VALUE ...]", Short: "Show what a job, an SQL script or a DAG does", Args: cobra.MinimumNArgs(1),
		Long: `Lists the sources, steps and sinks of a flow, says which of them are exactly-once, and gives the
reasons. For an SQL job it also shows each node of the plan with its key, its change mode, the state
that it keeps and when that is freed, and the plans of the file's EXPLAIN statements.

It also shows the operators of a Go job, the tasks and next runs of a DAG, and the statements of a
batch SQL script with the plans of its queries. It takes packs too, and needs no cluster.`,
		Example: `  weir explain orders.yaml
  weir explain orders.yaml --plan
  weir explain revenue.sql --param region=north
  weir explain nightly.yaml -o json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := x.start(cmd, args[:1], args[1:]); err != nil {
				return err
			}
			found, done, err := x.findInProject()
			if err != nil {
				return err
			}
			defer done()
			found.NameScripts(cmd.ErrOrStderr())
			return x.explain(cmd.Context(), found.Files, logical)
		},
	}
	x.addFlags(cmd)
	cmd.Flags().BoolVar(&logical, "plan", false, "show the logical plan of a flow or an SQL job, with the columns and their types after each step")
	return cmd
}

// explain prints what files do. With onlyPlan, it prints only the logical plans of flows and SQL jobs.
func (x *examiner) explain(ctx context.Context, files []string, onlyPlan bool) (err error) {
	all, texts := map[string]any{}, map[string]func(io.Writer){}
	for _, path := range files {
		if all[path], texts[path], err = x.explainFile(ctx, path, onlyPlan); err != nil {
			return err
		}
	}
	x.warnUnused()
	if !onlyPlan && len(files) == 1 && slices.Equal(files, x.named) {
		return x.format.Print(x.cmd.OutOrStdout(), all[files[0]], texts[files[0]])
	}
	return x.format.Print(x.cmd.OutOrStdout(), all, func(w io.Writer) {
		for i, path := range files {
			fmt.Fprintf(w, "%s%s\n\n", strings.Repeat("\n", min(i, 1)), path)
			texts[path](w)
		}
	})
}

// explainFile returns what explains a file in JSON, and the function that writes it as text.
func (x *examiner) explainFile(ctx context.Context, path string, onlyPlan bool) (any, func(io.Writer), error) {
	switch x.kindOf(path) {
	case source.DAGFile, source.PythonFile:
		all, err := x.readDAGs(ctx, path)
		if err != nil {
			return nil, nil, err
		}
		return dag.Explain(all, time.Now())
	case source.GoFolder, source.GoPackFile:
		g, err := x.goGraph(ctx, path)
		return g, func(w io.Writer) { printGraph(w, &g) }, err
	case source.SQLFile:
		x.use(x.params)
		s, err := readScript(path)
		if err != nil {
			return nil, nil, err
		}
		return s.explain(ctx, process.SQLFlags(x.cmd, x.params))
	default: // its reader names any other kind
		d, err := x.job(ctx, path)
		if job, ok := d.(*sqljob.Job); ok && x.jobs.Lake != nil { // as it would start now
			warn := func(err error) { fmt.Fprintf(x.cmd.ErrOrStderr(), "%s: %v\n", path, err) }
			d, err = job.OrderJoins(nil, sqljob.StatisticsOf(ctx, job.Connectors().LakeStores(), x.jobs.Lake, warn))
		}
		if err != nil {
			return nil, nil, err
		}
		params := map[string]string{}
		maps.Copy(params, d.Given(x.jobs.Params))
		if slices.Contains(x.named, path) {
			maps.Copy(params, x.params) // it refuses those that it does not have
		}
		return explanation(d, params, onlyPlan)
	}
}

func printGraph(w io.Writer, g *dataflow.Graph) {
	to := map[dataflow.OperatorID][]string{}
	for _, e := range g.Edges {
		to[e.From] = append(to[e.From], string(e.To))
	}
	fmt.Fprintln(w, "OPERATOR\tKIND\tGOES TO\tSTATE\tWHAT IT DOES")
	for _, op := range g.Operators {
		kind, states := op.Type, []string{}
		if op.Connector != nil {
			kind += " " + op.Connector.Kind
		}
		for _, s := range op.States {
			states = append(states, s.Name)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", op.Name, kind, cmp.Or(strings.Join(to[op.Name], ", "), "-"), cmp.Or(strings.Join(states, ", "), "-"), cmp.Or(op.Description, "-"))
	}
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
