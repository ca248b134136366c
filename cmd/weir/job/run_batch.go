package main

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/api"
)

// refuseJobFlags refuses the flags of weir run that mean nothing for a file that is not a job. also are those that do.
func refuseJobFlags(cmd *cobra.Command, path string, also ...string) (err error) {
	also = append(also, "param", "output", "env", "job-manager", "tls-ca", "secret-file", "token")
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(also, f.Name) {
			err = fmt.Errorf("--%s does not apply to %s, which is %s", f.Name, path, kindOfFile(path).name)
		}
	})
	return err
}

// runScript is weir run for a batch SQL script.
func (c *client) runScript(cmd *cobra.Command, path string, params map[string]string) error {
	if err := refuseJobFlags(cmd, path); err != nil {
		return err
	}
	return runSQL(cmd, append(sqlFlags(cmd, params), "--output="+string(c.format), "--file="+path))
}

// runDAG is weir run for the file of a DAG: it submits the DAG and starts a run.
func (c *client) runDAG(cmd *cobra.Command, r *dagReader, path string, params map[string]string) error {
	if err := refuseJobFlags(cmd, path, append([]string{"detached"}, dagReaderFlags...)...); err != nil {
		return err
	}
	ctx := cmd.Context()
	all, b, err := c.readToDeploy(ctx, r, path)
	if err != nil {
		return err
	}
	if len(all) != 1 {
		return fmt.Errorf("%s has %d DAGs, and weir run takes one: use weir dag submit, and then weir dag run", path, len(all))
	}
	d := &all[0]
	if err := c.reach(ctx); err != nil {
		return err
	}
	if err := c.refuseSynced(ctx, path, all); err != nil {
		return err
	}
	if err := c.submitDAG(ctx, cmd.ErrOrStderr(), d, b, filepath.Dir(path), ""); err != nil {
		return err
	}
	made, err := c.api.StartRun(ctx, d.Name, api.RunRequest{Parameters: params})
	if err != nil {
		return fmt.Errorf("the DAG %s is submitted, but no run was started: %w", d.Name, err)
	}
	c.said.Linef("the DAG %s is submitted (schedule: %s), and weir dag runs %[1]s %[3]s shows this run", d.Name, d.Schedule.Describe(), made.Run)
	return c.print(made, func(w io.Writer) { fmt.Fprintln(w, made.Run) })
}
