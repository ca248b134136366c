package main

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/jobmanager"
)

// where names a pack or folder, also one that is written as a dot.
func where(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

const forgetUsage = "names of parameters whose earlier values are discarded, so that the new version uses its defaults"

func (c *client) upgradeCommand() *cobra.Command {
	var req jobmanager.Request
	var detach bool
	cmd := &cobra.Command{
		Use: "upgrade JOB | PIPELINE FLOW.yaml | JOB.sql | PACK | FOLDER [-- KEY=VALUE ...]", Short: "Upgrade a running job to a new version and keep its state", Args: cobra.MinimumNArgs(2),
		Long: `Loads the new version next to the running one and switches over at a checkpoint. It refuses an
upgrade for which weir plan reports lost state. The parallelism and the parameters stay as they are
unless you give new ones.

A changed or added view of an SQL job is rebuilt from its inputs beside the old one, and replaces it
in one commit. The command waits for that, but the rebuild also continues without it.`,
		Example: `  weir upgrade orders orders.yaml
  weir upgrade revenue revenue.sql
  weir upgrade shop shop.wj -p 8 -- region=south`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if req.Params, err = paramsOf(cmd, args[2:]); err != nil {
				return err
			}
			done, err := c.deployFrom(cmd.Context(), args[1], req.Params)
			if err != nil {
				return err
			}
			defer done()
			c.loaded.configure(args[1], &req)
			made, err := c.upgrade(cmd.Context(), cmd.ErrOrStderr(), args[0], args[1], req)
			if err == nil {
				err = c.reschedule(cmd.Context(), args[1], string(made.Job))
			}
			if err == nil && !detach {
				err = c.awaitViews(cmd.Context(), string(made.Job))
			}
			if err != nil {
				return err
			}
			return c.print(made, func(w io.Writer) { fmt.Fprintf(w, "%s is upgraded to %s\n", made.Job, where(args[1])) })
		},
	}
	addParams(cmd, "the new version")
	f := cmd.Flags()
	f.BoolVarP(&detach, "detached", "d", false, "do not wait until the rebuilt views of an SQL job have replaced the old ones")
	f.IntVarP(&req.Parallelism, "parallelism", "p", 0, "new default parallelism of operators")
	f.StringSliceVar(&req.Forget, "forget", nil, forgetUsage)
	f.BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "drop the state of operators and fields that no longer exist")
	addLoseHistory(cmd, &req.LoseHistory)
	return cmd
}
