package dag

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model/dagdef"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

func runCommand(c *client.Conn) *cobra.Command {
	var q api.RunRequest
	var wait bool
	var conf, date string
	cmd := &cobra.Command{
		Use: "run DAG [-- KEY=VALUE ...]", Short: "Trigger a run of a DAG", Args: cobra.MinimumNArgs(1),
		Long: `Starts a run and prints its id. The run is queued while the DAG has max_active_runs active runs.
--param and the arguments after -- override the DAG's parameters for this run.

With --day, the run has the interval that the schedule gives that day, and neither the schedule nor
a backfill runs that interval again.`,
		Example: `  weir dag run nightly --wait
  weir dag run nightly --day 2026-01-31 --rerun -- region=north
  weir dag run etl --conf '{"regions": ["north", "south"]}'`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if q.Parameters, err = cli.Params(cmd, args[1:]); err != nil {
				return err
			}
			if q.Conf, err = jsonObjectFlag("conf", conf); err != nil {
				return err
			}
			if date != "" {
				if q.LogicalDate, err = dagdef.Instant(date, time.UTC); err != nil {
					return fmt.Errorf("--logical-date: %w", err)
				}
			}
			made, err := c.API.StartRun(cmd.Context(), args[0], q)
			if err != nil {
				return err
			}
			if wait {
				return awaitRun(cmd.Context(), c, args[0], made.Run)
			}
			return c.Print(made, func(w io.Writer) { fmt.Fprintln(w, made.Run) })
		},
	}
	cmd.Flags().StringVar(&q.Day, "day", "", "day of the run's data interval, or ds for an Airflow file, such as 2026-01-31 (default: now)")
	cmd.Flags().BoolVar(&q.Rerun, "rerun", false, "run the day although the schedule has run it, or will")
	cmd.Flags().StringVar(&conf, "conf", "", "JSON object that the tasks of an Airflow file get as dag_run.conf")
	cmd.Flags().StringVar(&q.RunID, "run-id", "", "Airflow's run_id, which no other run of the DAG may have")
	cmd.Flags().StringVar(&date, "logical-date", "", "Airflow's logical date, which no other run of the DAG may have (default: now)")
	cli.AddParams(cmd, "this run")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the run has ended, and fail unless it succeeded")
	return cmd
}

// jsonObjectFlag reads the value of a flag that takes a JSON object.
func jsonObjectFlag(name, text string) (json.RawMessage, error) {
	object, err := dagdef.PlainObject([]byte(text), schedule.MaxConf)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", name, err)
	}
	return object, nil
}

// awaitRun waits for the end of a run and of its callbacks, and shows its tasks.
func awaitRun(ctx context.Context, c *client.Conn, dag, run string) error {
	for {
		r, err := c.API.Run(ctx, dag, run)
		if err != nil {
			return err
		}
		if r.Phase.Over() && !r.CallbackPending() {
			if err := c.Print(r, func(w io.Writer) { printRun(w, &r) }); err != nil {
				return err
			}
			if r.Phase != book.Succeeded {
				return fmt.Errorf("run %s of %s: %s", run, dag, r.Phase)
			}
			return nil
		}
		c.Progress.Show(time.Now(), fmt.Sprintf("%s %s: %s", dag, run, counts(&r)))
		if err := clock.Sleep(ctx, clock.Wall(), 100*time.Millisecond); err != nil {
			return err
		}
	}
}
