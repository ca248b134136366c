package job

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
)

func logCommand(c *client.Conn) *cobra.Command {
	var follow bool
	var node string
	var tail int
	cmd := &cobra.Command{
		Use: "log JOB", Short: "Show the log of a job", Args: cobra.ExactArgs(1),
		Long: `Prints what the job's code and scripts wrote on every node, and what the task managers and job
managers logged about the job. The lines are merged by time, and each names its node and attempt.

The log is kept in the checkpoint store, so it includes workers that crashed and nodes that are
gone. A node that does not answer is named on standard error.`,
		Example: `  weir log gold.revenue
  weir log orders --follow --tail 20 --node tm1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if tail < -1 {
				return fmt.Errorf("--tail %d: want a number of lines, or -1 for all", tail)
			}
			r := &client.LogReader{Conn: c, Job: args[0], Warnings: cmd.ErrOrStderr(), Query: api.JobLogParams{Tail: &tail, Node: node}}
			log, err := r.Next(cmd.Context())
			if err != nil {
				return err
			}
			if err := r.Print(log.Text); err != nil || !follow {
				return err
			}
			return r.Follow(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "keep printing new lines until the job has ended")
	f.IntVar(&tail, "tail", api.DefaultLogTail, "number of most recent lines to print; -1 prints all")
	f.StringVar(&node, "node", "", "print only the lines of the task manager with this name, or with jobmanager those of the job managers")
	return cmd
}
