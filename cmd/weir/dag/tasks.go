package dag

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/schedule/book"
)

func clearCommand(c *client.Conn) *cobra.Command {
	var q api.ClearRequest
	cmd := &cobra.Command{
		Use: "clear DAG RUN [TASK...]", Short: "Run tasks again, together with their downstream tasks", Args: cobra.MinimumNArgs(2),
		Long: `Clears the named tasks of a run and all tasks downstream of them, so that they run again. Without
TASK, it clears the tasks that failed.`,
		Example: `  weir dag clear nightly last
  weir dag clear nightly 2026-01-31 load --dry-run`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q.Tasks = args[2:]
			changes, err := c.API.ClearTasks(cmd.Context(), args[0], args[1], q)
			if err == nil && q.DryRun {
				return printChanges(c, changes, "would run again")
			}
			if err == nil && len(changes.External) > 0 {
				return printChanges(c, changes, "run again")
			}
			return c.Done(err, "run %s of %s is cleared and continues", args[1], args[0])
		},
	}
	cmd.Flags().BoolVar(&q.Rerun, "rerun", false, "also repeat the SQL statements that a failed task has finished")
	cmd.Flags().BoolVar(&q.DryRun, "dry-run", false, "list the tasks that would run again, and change nothing")
	return cmd
}

func markCommand(c *client.Conn) *cobra.Command {
	var q api.MarkRequest
	cmd := &cobra.Command{
		Use: "mark DAG RUN success|failed [TASK...]", Short: "Mark tasks or a run as succeeded or failed", Args: cobra.MinimumNArgs(3),
		Long: `Sets the state of the named tasks, and stops those that are running. Marking a task as success lets
its failed downstream tasks run again. A task that is marked as failed is not retried. Without TASK,
the command marks the whole run. It lists the tasks whose state has changed.`,
		Example: `  weir dag mark nightly last success check
  weir dag mark nightly 2026-01-31 failed --dry-run`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q.State, q.Tasks = book.Phase(args[2]), args[3:]
			changes, err := c.API.MarkTasks(cmd.Context(), args[0], args[1], q)
			switch {
			case err != nil:
				return err
			case q.DryRun:
				return printChanges(c, changes, "would change")
			}
			return printChanges(c, changes, "changed")
		},
	}
	cmd.Flags().BoolVar(&q.DryRun, "dry-run", false, "list the tasks whose state would change, and change nothing")
	return cmd
}

func printChanges(c *client.Conn, changes api.TaskChanges, verb string) error {
	return c.Print(changes, func(w io.Writer) {
		if len(changes.Tasks) == 0 {
			fmt.Fprintln(w, "no task", verb)
			return
		}
		fmt.Fprintf(w, "these tasks %s: %s\n", verb, strings.Join(slices.Concat(changes.Tasks, changes.External), ", "))
	})
}
