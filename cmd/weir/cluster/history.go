package cluster

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
)

func historyCommand(c *client.Conn) *cobra.Command {
	limit := 50
	cmd := &cobra.Command{
		Use: "history [NAME]", Short: "Show the history of jobs, DAGs and tables", Args: cobra.MaximumNArgs(1),
		Long: `Shows when jobs started and ended, with the last 5 failures and the last 20 rescales, moves and
upgrades of each. It also shows DAG runs with their tasks, and table versions with the job or task
that wrote them. The newest event comes last.

With the name of a job, a DAG or a table, it shows only the events of that one.`,
		Example: `  weir history
  weir history gold.carts --limit 10`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q := api.HistoryParams{Limit: &limit}
			if len(args) > 0 {
				q.Of = args[0]
			}
			all, err := c.API.History(cmd.Context(), q)
			if err != nil {
				return err
			}
			if len(all.Events) == 0 && len(args) > 0 {
				return fmt.Errorf("nothing is known of %s: name a job, a DAG or a table such as gold.orders", args[0])
			}
			slices.Reverse(all.Events)
			for _, w := range all.Problems {
				fmt.Fprintln(cmd.ErrOrStderr(), w)
			}
			return c.Print(all.Events, func(w io.Writer) {
				fmt.Fprintln(w, "AT\tKIND\tNAME\tID\tWHAT\tBY\t")
				for _, e := range all.Events {
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", e.At.Format(time.RFC3339), e.Kind, e.Name, e.ID, e.What, e.By, cli.FirstLine(e.Text))
				}
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", limit, "maximum number of events to show")
	return cmd
}
