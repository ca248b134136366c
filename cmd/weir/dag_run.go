package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule/book"
)

func (c *client) dagRunCommand() *cobra.Command {
	var q api.RunRequest
	var wait bool
	cmd := &cobra.Command{
		Use: "run DAG [-- KEY=VALUE ...]", Short: "Trigger a run of a DAG", Args: cobra.MinimumNArgs(1),
		Long: `Starts a run and prints its id. The run is queued while the DAG has max_active_runs active runs.
--param and the arguments after -- override the DAG's parameters for this run.`,
		Example: `  weir dag run nightly --wait
  weir dag run nightly --day 2026-01-31 -- region=north`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if q.Parameters, err = paramsOf(cmd, args[1:]); err != nil {
				return err
			}
			made, err := c.api.StartRun(cmd.Context(), args[0], q)
			if err != nil {
				return err
			}
			if wait {
				return c.awaitRun(cmd.Context(), args[0], made.Run)
			}
			return c.print(made, func(w io.Writer) { fmt.Fprintln(w, made.Run) })
		},
	}
	cmd.Flags().StringVar(&q.Day, "day", "", "day of the run's data interval, or ds for an Airflow file, such as 2026-01-31 (default: now)")
	addParams(cmd, "this run")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the run has ended, and fail unless it succeeded")
	return cmd
}

// awaitRun waits for the end of a run and shows its tasks.
func (c *client) awaitRun(ctx context.Context, dag, run string) error {
	for {
		r, err := c.api.Run(ctx, dag, run)
		if err != nil {
			return err
		}
		if r.Phase.Over() {
			if err := c.print(r, func(w io.Writer) { printRun(w, &r) }); err != nil {
				return err
			}
			if r.Phase != book.Succeeded {
				return fmt.Errorf("run %s of %s: %s", run, dag, r.Phase)
			}
			return nil
		}
		c.said.Show(time.Now(), fmt.Sprintf("%s %s: %s", dag, run, counts(&r)))
		if err := clock.Sleep(ctx, clock.Wall(), 100*time.Millisecond); err != nil {
			return err
		}
	}
}
