package job

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/jobmanager/fsm"
)

func cancelCommand(c *client.Conn) *cobra.Command {
	var deletes bool
	cmd := &cobra.Command{
		Use: "cancel JOB", Short: "Stop a job immediately, without a savepoint", Args: cobra.ExactArgs(1),
		Long: `Stops a job immediately. Its checkpoints stay, so the next weir run resumes from the last one, as after
a failure, unless it has --fresh. Use weir stop to stop a job with a savepoint.

Sinks first get up to 15 seconds to publish the rows of complete checkpoints. If they cannot, the
next weir run publishes the rows.`,
		Example: `  weir cancel orders
  weir cancel orders --delete-checkpoints    # it is not going to run again`,
		RunE: func(cmd *cobra.Command, args []string) error {
			cancel := c.API.CancelJob
			if deletes {
				cancel = c.API.DeleteCheckpoints
			}
			v, err := cancel(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			phase := fsm.Canceled
			j, err := c.Job(cmd.Context(), string(v.Job))
			switch {
			case err != nil:
			case deletes:
				phase = j.Phase // it may have ended before
			case j.Reason != "" && len(j.Own()) > 0:
				c.Progress.Linef("%s: %s", v.Job, j.Reason)
			}
			return c.Print(v, func(w io.Writer) { fmt.Fprintln(w, v.Job, phase) })
		},
	}
	cmd.Flags().BoolVar(&deletes, "delete-checkpoints", false,
		"also delete the job's checkpoints, but not its savepoints; the job may have ended already")
	return cmd
}

func stopCommand(c *client.Conn) *cobra.Command {
	var drain bool
	var to location
	cmd := &cobra.Command{
		Use: "stop JOB", Short: "Stop a job with a savepoint", Args: cobra.ExactArgs(1),
		Long: `Takes a savepoint, stops the job and prints the location of the savepoint, which weir run --restore
accepts. With --drain, the job finishes as if its input had ended and leaves no savepoint.`,
		Example: `  weir stop orders
  weir stop orders --to s3://backups/orders/last
  weir stop orders --drain`,
		RunE: func(cmd *cobra.Command, args []string) error {
			what := "stopping " + args[0] + " with a savepoint"
			if drain {
				what = "draining " + args[0]
			}
			err := takeSavepoint(cmd.Context(), c, what, args[0], to, func() (api.Triggered, error) {
				return c.API.StopJob(cmd.Context(), args[0], api.StopRequest{Drain: drain})
			})
			if err == nil && drain {
				c.Progress.Linef("%s has finished: its timers and windows have fired, and all output is committed", args[0])
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&drain, "drain", false, "end the input first, so that all timers and windows fire and the job finishes")
	cmd.Flags().Var(&to, "to", toUsage)
	cmd.MarkFlagsMutuallyExclusive("drain", "to")
	return cmd
}

func rescaleCommand(c *client.Conn) *cobra.Command {
	var to api.RescaleParams
	var auto *api.Autoscale
	cmd := &cobra.Command{
		Use: "rescale JOB -p N", Short: "Change the parallelism of a running job", Args: cobra.ExactArgs(1),
		Long: `Changes the default parallelism of a job's operators. The job continues from a checkpoint, with its
keyed state redistributed over the new subtasks. With -p auto, the parallelism follows the load from
now on. A number turns that off again.`,
		Example: `  weir rescale orders -p 8
  weir rescale orders -p auto:2-16`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("parallelism") && to.Parallelism == 0 && auto == nil {
				return fmt.Errorf("weir rescale: give the new parallelism, as in weir rescale %s -p 4", args[0])
			}
			if auto != nil {
				to.Autoscale = auto.String()
			} else if to.Parallelism < 1 {
				return fmt.Errorf("weir rescale: --parallelism %d: want at least 1", to.Parallelism)
			}
			s, err := trigger(c, "rescaling "+args[0], func() (api.Triggered, error) {
				return c.API.RescaleJobWith(cmd.Context(), args[0], to)
			})
			if err != nil {
				return err
			}
			noteFixedParallelism(cmd.Context(), c, string(s.Job), to.Parallelism)
			return c.Print(s, func(w io.Writer) {
				from := "its start"
				if s.Epoch != 0 {
					from = fmt.Sprint("checkpoint ", s.Epoch)
				}
				fmt.Fprintf(w, "%s continues at parallelism %s from %s\n", s.Job, cmd.Flag("parallelism").Value, from)
			})
		},
	}
	cli.AddFromLastCheckpoint(cmd.Flags(), &to.FromLastCheckpoint)
	cli.AddParallelism(cmd.Flags(), &to.Parallelism, &auto, 0, "new default parallelism of operators")
	return cmd
}

// noteFixedParallelism tells the user if the parallelism that a job has just been given has turned autoscaling off.
func noteFixedParallelism(ctx context.Context, c *client.Conn, job string, parallelism int) {
	if parallelism == 0 {
		return
	}
	j, err := c.Job(ctx, job) // the change is made, so a failure here does not fail the command
	if n := len(j.Handovers); err == nil && n > 0 && strings.HasSuffix(j.Handovers[n-1].Text, fsm.AutoscalingOff) {
		c.Progress.Linef("autoscaling of %s is now off: weir rescale %[1]s -p auto:MIN-MAX turns it on again", j.Pipeline)
	}
}

func checkpointCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "checkpoint JOB", Short: "Trigger a checkpoint now", Args: cobra.ExactArgs(1),
		Long: `Takes a checkpoint without waiting for the checkpoint interval. Exactly-once sinks commit their
output when it completes.`,
		Example: `  weir checkpoint orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return takeSavepoint(cmd.Context(), c, "taking a checkpoint of "+args[0], args[0], "", func() (api.Triggered, error) {
				return c.API.TakeCheckpoint(cmd.Context(), args[0])
			})
		},
	}
}

// trigger shows what is waited for until a request has taken its checkpoint.
func trigger(c *client.Conn, what string, request func() (api.Triggered, error)) (api.Savepoint, error) {
	var done api.Triggered
	err := c.During(what, func() (err error) {
		done, err = request()
		return err
	})
	return done.Savepoint, err
}
