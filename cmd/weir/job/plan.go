package job

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/review"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/change"
)

func planCommand(c *client.Conn) *cobra.Command {
	var against string
	var req jobmanager.Request
	cmd := &cobra.Command{
		Use: "plan FLOW.yaml | JOB.sql | PACK | FOLDER --against JOB [-- KEY=VALUE ...]", Short: "Check whether a new version of a job can restore its state", Args: cobra.MinimumNArgs(1),
		Long: `Compares a new version of a job with the newest checkpoint of the version that is running or ran
last. It lists the state that would be kept, evolved, dropped and added, and starts nothing. For an SQL
job it says of each view and INSERT what changes, which way it takes, and what is read or lost.

The command fails if the new version would lose state or could not resume.`,
		Example: `  weir plan orders.yaml --against orders
  weir plan revenue.sql --against revenue`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if against == "" {
				return errors.New("weir plan: name the job or pipeline to compare with in --against: weir list shows them")
			}
			if req.Params, err = cli.Params(cmd, args[1:]); err != nil {
				return err
			}
			var p jobmanager.Preview
			err = c.WithJob(cmd, against, func(job string) (err error) {
				p, err = deploy.New(c).Preview(cmd.Context(), cmd.ErrOrStderr(), job, args[0], req)
				return err
			})
			if err != nil {
				return err
			}
			if err := c.Print(p, func(w io.Writer) { printPlan(w, &p) }); err != nil || p.Refused == "" {
				return err
			}
			return errors.New(p.Refused)
		},
	}
	cli.AddParams(cmd, "the new version")
	cmd.Flags().StringVar(&against, "against", "", "job or pipeline whose state the new version would restore")
	cmd.Flags().StringSliceVar(&req.Forget, "forget", nil, deploy.ForgetUsage)
	cmd.Flags().BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "accept the loss of the state of operators and fields that no longer exist")
	deploy.AddLoseHistory(cmd, &req.LoseHistory)
	return cmd
}

func printPlan(w io.Writer, p *jobmanager.Preview) {
	if p.Nodes != nil || p.Changes != nil {
		printNodes(w, p)
		return
	}
	fmt.Fprintln(w, "OPERATOR\tSTATE\tFATE\tFIELDS")
	for _, f := range p.States {
		var fields []string
		if len(f.Added) > 0 {
			fields = append(fields, "added "+strings.Join(f.Added, ", "))
		}
		if len(f.Dropped) > 0 {
			fields = append(fields, "dropped "+strings.Join(f.Dropped, ", "))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", f.Operator, cmp.Or(f.State, "-"), f.Fate, cmp.Or(strings.Join(fields, "; "), "-"))
	}
}

// printNodes prints the preview of an SQL job.
func printNodes(w io.Writer, p *jobmanager.Preview) {
	(&review.Page{W: w}).Datasets(p.Changes)
	changes := slices.ContainsFunc(p.Nodes, func(n jobmanager.NodeFate) bool { return n.Fate != change.Reused })
	if p.Changes == nil && !changes {
		fmt.Fprintln(w, "unchanged: all outputs keep their state")
	}
	for _, r := range p.Readers {
		fmt.Fprintf(w, "\nThe source %q of the job %s takes only the appends of %s, so it cannot follow the "+
			"replacement: run that job with --fresh afterwards%s.\n", r.Source, r.Pipeline, r.Table, spec.FreshLoses)
	}
}
