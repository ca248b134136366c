package job

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
)

func restoreCommand(c *client.Conn) *cobra.Command {
	var req api.RestoreRequest
	var detach bool
	cmd := &cobra.Command{
		Use: "restore JOB", Short: "Run the last version of a job again, without its files", Args: cobra.ExactArgs(1),
		Long: `Starts a new job with the code, parameters, connections, options and parallelism of the pipeline's
last job, waits until it is running, and prints its id. It resumes from the pipeline's newest
checkpoint, or from the savepoint of --from. The last job must have ended.`,
		Example: `  weir restore orders
  weir restore orders --from s3://backups/orders/monday -p 4`,
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Savepoint = deploy.WholePath(req.Savepoint)
			made, err := c.API.RestoreJob(cmd.Context(), args[0], req)
			if err != nil {
				return err
			}
			if !detach {
				j, err := deploy.AwaitRunning(cmd.Context(), c, string(made.Job))
				if err != nil {
					return err
				}
				if j.Resumed != nil {
					c.Progress.Linef("%s %v", j.ID, j.Resumed)
				}
			}
			return c.Print(made, func(w io.Writer) { fmt.Fprintln(w, made.Job) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&req.Savepoint, "from", "", "savepoint to restore, as for weir run --restore (default: the pipeline's newest checkpoint)")
	f.StringVar(&req.Savepoint, "restore", "", "the same as --from")
	cli.AddParallelism(f, &req.Parallelism, &req.Autoscale, 0, "default parallelism of operators, if not the last job's")
	f.BoolVarP(&detach, "detached", "d", false, "do not wait until the job is running")
	f.BoolVar(&req.LoseOutput, "allow-lost-output", false, "restore a savepoint even though there is no record that its output was committed")
	f.BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "drop the state of operators and fields that the job does not have")
	return cmd
}
