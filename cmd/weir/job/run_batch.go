package job

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/source"
)

// refuseJobFlags refuses the flags of weir run that mean nothing for a file that is not a job. also are those that do.
func refuseJobFlags(cmd *cobra.Command, path string, also ...string) (err error) {
	also = append(also, "param", "output", "env", "job-manager", "tls-ca", "secret-file", "token")
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !slices.Contains(also, f.Name) {
			err = fmt.Errorf("--%s does not apply to %s, which is %s", f.Name, path, source.KindOf(path).Name)
		}
	})
	return err
}

// runScript is weir run for a batch SQL script.
func runScript(cmd *cobra.Command, c *client.Conn, path string, params map[string]string) error {
	if err := refuseJobFlags(cmd, path); err != nil {
		return err
	}
	return process.RunSQL(cmd, append(process.SQLFlags(cmd, params), "--output="+string(c.Format), "--file="+path))
}

// orScript adds the way out to an error about a file that may have been taken for a DAG by mistake.
func orScript(err error, path string) error {
	if source.KindOf(path) != source.PythonFile || !bytes.Contains(bytes.ToLower(source.Head(path)), []byte("spark")) {
		return err
	}
	return fmt.Errorf("%w\nIf %s is a PySpark script and not a DAG file, add --engine weir", err, path)
}

// runDAG is weir run for the file of a DAG: it submits the DAG and starts a run.
func runDAG(cmd *cobra.Command, c *client.Conn, session *deploy.Session, r *source.DAGReader,
	path string, params map[string]string) error {
	if err := refuseJobFlags(cmd, path, append([]string{"detached", "engine"}, source.DAGReaderFlags...)...); err != nil {
		return orScript(err, path)
	}
	ctx := cmd.Context()
	all, b, err := session.ReadDAGs(ctx, r, path)
	if err != nil {
		return orScript(err, path)
	}
	if len(all) != 1 {
		return fmt.Errorf("%s has %d DAGs, and weir run takes one: use weir dag submit, and then weir dag run", path, len(all))
	}
	d := &all[0]
	if err := c.Reach(ctx); err != nil {
		return err
	}
	if err := deploy.RefuseSynced(ctx, c, path, all); err != nil {
		return err
	}
	if err := session.SubmitDAG(ctx, cmd.ErrOrStderr(), d, b, filepath.Dir(path), ""); err != nil {
		return err
	}
	made, err := c.API.StartRun(ctx, d.Name, api.RunRequest{Parameters: params})
	if err != nil {
		return fmt.Errorf("the DAG %s is submitted, but no run was started: %w", d.Name, err)
	}
	c.Progress.Linef("the DAG %s is submitted (schedule: %s), and weir dag runs %[1]s %[3]s shows this run", d.Name, d.Schedule.Describe(), made.Run)
	return c.Print(made, func(w io.Writer) { fmt.Fprintln(w, made.Run) })
}
