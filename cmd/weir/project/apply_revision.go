package project

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
)

// applyRevision is weir apply --revision. checkout is the project around the command, or nil.
func applyRevision(cmd *cobra.Command, c *client.Conn, checkout *config.Config, o applyOptions) error {
	ctx := cmd.Context()
	name, err := projectName(checkout, o.project)
	if err != nil {
		return err
	}
	if err := c.Reach(ctx); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "weir-revision-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r, err := project.Restore(ctx, c.API, name, o.revision, dir, o.keyFile != "")
	if err != nil {
		return err
	}
	if env := c.Target.Env; env != "" && env != r.Environment {
		return fmt.Errorf("revision %d is one of the environment %s, and not of %s: check --env",
			r.Revision, r.Environment, env)
	}
	if checkout != nil {
		if err := lendSurroundings(checkout, r.Config); err != nil {
			return err
		}
	}
	o.restored = r
	return applyProject(cmd, c, r.Config, o)
}

// lendSurroundings gives restored files what only the project's folder has: its interpreter, and its weir dev.
func lendSurroundings(checkout, restored *config.Config) error {
	if python := &restored.AirflowFiles.Python; strings.Contains(*python, "/") {
		*python = cli.AbsPath(checkout.Path(*python))
	}
	running, err := checkout.Running()
	if err != nil {
		return err
	}
	return restored.SetRunning(running)
}
