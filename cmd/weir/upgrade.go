package main

import (
	"fmt"
	"io"
	"net/url"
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

const forgetUsage = "parameters given earlier that the new version does not get: it has its defaults, or has them no more"

func (c *client) upgradeCommand() *cobra.Command {
	req := jobmanager.Request{Params: map[string]string{}}
	cmd := &cobra.Command{
		Use: "upgrade JOB | PIPELINE FLOW.yaml | PACK | FOLDER [-- KEY=VALUE ...]", Short: "Let a running job go on with another version", Args: cobra.MinimumNArgs(2),
		Long: `Upgrade loads the new version beside the one that runs, and lets it take over behind a
checkpoint. It refuses what weir plan PACK --against JOB finds lost. What is not said, such as
the parallelism and parameters, stays as it was.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parsePairs("parameter", args[2:], req.Params); err != nil {
				return err
			}
			var made struct {
				ID string `json:"jobid"`
			}
			if err := c.during("upgrading "+args[0], func() error {
				return c.offer(cmd.Context(), cmd.ErrOrStderr(), args[1], req, "/jobs/"+url.PathEscape(args[0])+"/upgrade", &made)
			}); err != nil {
				return err
			}
			return c.print(made, func(w io.Writer) { fmt.Fprintf(w, "%s is upgraded to %s\n", made.ID, where(args[1])) })
		},
	}
	f := cmd.Flags()
	f.IntVarP(&req.Parallelism, "parallelism", "p", 0, "default parallelism of operators from now on")
	f.StringSliceVar(&req.Forget, "forget", nil, forgetUsage)
	f.BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "drop the state of operators and fields that are gone")
	return cmd
}
