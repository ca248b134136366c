package dag

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
)

func backfillCommand(c *client.Conn) *cobra.Command {
	var q api.BackfillRequest
	var stop bool
	cmd := &cobra.Command{
		Use: "backfill DAG --from DAY --to DAY", Short: "Create the missing runs of past intervals", Args: cobra.ExactArgs(1),
		Long: `Creates one run for each data interval between two days that has not run yet, oldest first. With
--rerun, the intervals that have run get a new run too, which replaces the old one. For an Airflow
file, the days are the values of ds.

Without --from and --to, the command changes the backfill in progress: --pause pauses it, --stop
ends it, and no flag resumes it. Runs that have already started continue.`,
		Example: `  weir dag backfill nightly --from 2026-01-01 --to 2026-01-31 --at-once 4
  weir dag backfill nightly --from 2026-01-10 --to 2026-01-12 --rerun
  weir dag backfill nightly --stop`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if stop && q.Rerun {
				return errors.New("--stop ends the backfill in progress: give --rerun in a command of its own")
			}
			if q.DryRun && (stop || q.From == "") {
				return errors.New("--dry-run shows the plan of a new backfill: give its first day with --from, and leave out --stop")
			}
			if stop {
				return c.Done(c.API.StopBackfill(cmd.Context(), args[0]), "the backfill of %s is stopped", args[0])
			}
			if q.To = cmp.Or(q.To, q.From); !cmd.Flags().Changed("at-once") && q.From == "" {
				q.AtOnce = 0
			}
			plan, err := c.API.Backfill(cmd.Context(), args[0], q)
			if err == nil && q.DryRun {
				return c.Print(plan, func(w io.Writer) {
					fmt.Fprintf(w, "the backfill of %s would run %d of %d intervals, and skip %d that have already run\n", args[0], plan.Runs, plan.Runs+plan.Skipped, plan.Skipped)
				})
			}
			return c.Done(err, "%s", describeBackfill(plan, args[0], q.Paused))
		},
	}
	f := cmd.Flags()
	f.StringVar(&q.From, "from", "", "first day to backfill")
	f.StringVar(&q.To, "to", "", "last day to backfill (default: the day of --from)")
	f.IntVar(&q.AtOnce, "at-once", 1, "maximum number of concurrent runs")
	f.BoolVar(&q.Rerun, "rerun", false, "also run the intervals that have already run, and replace their runs")
	f.BoolVar(&q.Paused, "pause", false, "pause the backfill, so that it starts no more runs")
	f.BoolVar(&q.DryRun, "dry-run", false, "show how many runs the backfill would start, and change nothing")
	f.BoolVar(&stop, "stop", false, "end the backfill")
	return cmd
}

func describeBackfill(p api.BackfillPlan, dag string, paused bool) string {
	text := fmt.Sprintf("the backfill of %s is under way: weir dag runs %s", dag, dag)
	switch {
	case p.Runs == 0 && p.Skipped > 0:
		return fmt.Sprintf("every interval of these days of %s has already run, so no run starts: weir dag clear resumes "+
			"a run that has failed, and --rerun repeats all their tasks", dag)
	case paused:
		text = fmt.Sprintf("the backfill of %s is paused: weir dag backfill %s resumes it", dag, dag)
	}
	if p.Skipped > 0 {
		text += fmt.Sprintf("\nit skips %d of %d intervals, which have already run: --rerun would include them", p.Skipped, p.Skipped+p.Runs)
	}
	return text
}
