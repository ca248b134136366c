package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/jobmanager"
)

func (c *client) planCommand() *cobra.Command {
	var against string
	req := jobmanager.Request{Params: map[string]string{}}
	cmd := &cobra.Command{
		Use: "plan FLOW.yaml | PACK | FOLDER --against JOB [-- KEY=VALUE ...]", Short: "Show what becomes of a job's state if it goes on with another version", Args: cobra.MinimumNArgs(1),
		Long: `Plan compares a new version of a job with the newest checkpoint of the one that runs, or
ran last, and starts nothing. It lists which state is kept, evolved, dropped and added,
and ends with an error if the new version would lose any of it or could not go on.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if against == "" {
				return errors.New("weir plan: name the job or pipeline to compare with in --against: weir list shows them")
			}
			if err := parsePairs("parameter", args[1:], req.Params); err != nil {
				return err
			}
			var p jobmanager.Preview
			if err := c.offer(cmd.Context(), cmd.ErrOrStderr(), args[0], req, "/jobs/"+url.PathEscape(against)+"/plan", &p); err != nil {
				return err
			}
			if err := c.print(p, func(w io.Writer) { printPlan(w, &p) }); err != nil || p.Refused == "" {
				return err
			}
			return errors.New(p.Refused)
		},
	}
	cmd.Flags().StringVar(&against, "against", "", "job or pipeline whose state it is to take over")
	cmd.Flags().StringSliceVar(&req.Forget, "forget", nil, forgetUsage)
	cmd.Flags().BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "the state of operators and fields that are gone is no loss")
	return cmd
}

func printPlan(w io.Writer, p *jobmanager.Preview) {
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
