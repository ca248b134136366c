package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
)

// A location is a flag that takes a URL or a path. It makes a path absolute, because the job manager opens it.
type location string

func (l *location) String() string { return string(*l) }

// Type names the value in the help.
func (*location) Type() string { return "URL" }

func (l *location) Set(text string) (err error) {
	if text == "" {
		return errors.New("want a URL or a path")
	}
	text, err = absoluteLocation(text)
	*l = location(text)
	return err
}

func absoluteLocation(text string) (string, error) {
	if savepoint.IsURL(text) || secret.IsReference(text) {
		return text, nil
	}
	return filepath.Abs(text)
}

const toUsage = "also write the savepoint to this new folder, which is self-contained; a path is one on the job manager's machine"

func savepointCommand(c *client.Conn) *cobra.Command {
	var dispose, existing uint64
	var to location
	cmd := &cobra.Command{
		Use: "savepoint JOB", Short: "Take a savepoint of a running job, copy one, or delete one", Args: cobra.ExactArgs(1),
		Long: `Takes a savepoint while the job keeps running, and prints its location, which weir run --restore
accepts. Unlike a checkpoint, a savepoint is kept until you delete it with --dispose.

With --to, the savepoint is also written to a folder that needs nothing else to be restored. You can
move that folder, and restore it in any cluster.`,
		Example: `  weir savepoint orders
  weir savepoint orders --to s3://backups/orders/monday
  weir savepoint orders --copy 42 --to /mnt/backups/orders-42
  weir savepoint orders --dispose 42`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, job := cmd.Context(), args[0]
			switch {
			case dispose != 0:
				if err := c.API.DisposeSavepoint(ctx, job, dataflow.Epoch(dispose)); err != nil {
					return err
				}
				return c.Print(map[string]any{"pipeline": job, "disposed": dispose}, func(w io.Writer) { fmt.Fprintf(w, "savepoint %d of %s is deleted\n", dispose, job) })
			case cmd.Flags().Changed("copy") && to == "":
				return errors.New("weir savepoint: --copy needs --to, the folder to write")
			case cmd.Flags().Changed("copy"):
				return copySavepoint(ctx, c, job, dataflow.Epoch(existing), to)
			}
			return takeSavepoint(ctx, c, "taking a savepoint of "+job, job, to, func() (api.Triggered, error) {
				return c.API.TakeSavepoint(ctx, job, api.SavepointRequest{})
			})
		},
	}
	cmd.Flags().Uint64Var(&dispose, "dispose", 0, "delete the pipeline's savepoint with this number instead of taking one")
	cmd.Flags().Uint64Var(&existing, "copy", 0, "write the pipeline's savepoint or checkpoint with this number to --to instead of taking one")
	cmd.Flags().Var(&to, "to", toUsage)
	cmd.MarkFlagsMutuallyExclusive("dispose", "to")
	cmd.MarkFlagsMutuallyExclusive("dispose", "copy")
	return cmd
}

// takeSavepoint posts a request that takes a savepoint, and then copies the savepoint if there is a target. The
// target is checked first, so that a mistake in it does not stop a job.
func takeSavepoint(ctx context.Context, c *client.Conn, what, job string, to location, request func() (api.Triggered, error)) error {
	if to != "" {
		if err := c.API.CheckSavepointTarget(ctx, api.CopyRequest{To: string(to)}); err != nil {
			return err
		}
	}
	s, err := trigger(c, what, request)
	if err != nil {
		return err
	}
	if to == "" {
		return c.Print(s, func(w io.Writer) {
			if s.Location != "" {
				fmt.Fprintln(w, s.Location)
			}
		})
	}
	if err := copySavepoint(ctx, c, job, s.Epoch, to); err != nil {
		return fmt.Errorf("savepoint %d is in the checkpoint store, but it was not copied: %w; repeat the copy with weir savepoint %s --copy %d --to URL", s.Epoch, err, job, s.Epoch)
	}
	return nil
}

// copySavepoint has the leader write a savepoint folder.
func copySavepoint(ctx context.Context, c *client.Conn, job string, epoch dataflow.Epoch, to location) error {
	var done api.CopiedSavepoint
	err := c.During(fmt.Sprintf("copying savepoint %d of %s", epoch, job), func() error {
		return c.API.AcrossLeaders(ctx, func() (err error) {
			done, err = c.API.CopySavepoint(ctx, job, epoch, api.CopyRequest{To: string(to)})
			return err
		})
	})
	if err != nil {
		return err
	}
	if !done.Committed {
		c.Progress.Linef("the sinks have not committed the output of savepoint %d, so a restore of this folder needs --allow-lost-output: repeat the copy with --copy %d when they have", epoch, epoch)
	}
	return c.Print(done, func(w io.Writer) { fmt.Fprintln(w, done.Location) })
}
