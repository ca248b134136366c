package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager/rest"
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

func (c *client) savepointCommand() *cobra.Command {
	var dispose, existing uint64
	var to location
	cmd := &cobra.Command{
		Use: "savepoint JOB | PIPELINE", Short: "Take a savepoint of a running job, copy one, or delete one", Args: cobra.ExactArgs(1),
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
				if err := c.call(ctx, "DELETE", fmt.Sprintf("/pipelines/%s/savepoints/%d", url.PathEscape(job), dispose), nil, new(struct{})); err != nil {
					return err
				}
				return c.print(map[string]any{"pipeline": job, "disposed": dispose}, func(w io.Writer) { fmt.Fprintf(w, "savepoint %d of %s is deleted\n", dispose, job) })
			case cmd.Flags().Changed("copy") && to == "":
				return errors.New("weir savepoint: --copy needs --to, the folder to write")
			case cmd.Flags().Changed("copy"):
				return c.copySavepoint(ctx, job, dataflow.Epoch(existing), to)
			}
			return c.takeSavepoint(ctx, "taking a savepoint of "+job, "/jobs/"+url.PathEscape(job)+"/savepoints", nil, job, to)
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
func (c *client) takeSavepoint(ctx context.Context, what, path string, body io.Reader, job string, to location) error {
	if to == "" {
		return c.epoch(ctx, what, path, body)
	}
	if err := c.postRecent(ctx, "/savepoint-targets/check", rest.CopyRequest{To: string(to)}, new(struct{})); err != nil {
		return err
	}
	var s rest.Savepoint
	if err := c.during(what, func() error { return c.call(ctx, "POST", path, body, &s) }); err != nil {
		return err
	}
	if err := c.copySavepoint(ctx, job, s.Epoch, to); err != nil {
		return fmt.Errorf("savepoint %d is in the checkpoint store, but it was not copied: %w; repeat the copy with weir savepoint %s --copy %d --to URL", s.Epoch, err, job, s.Epoch)
	}
	return nil
}

// copySavepoint has the leader write a savepoint folder.
func (c *client) copySavepoint(ctx context.Context, job string, epoch dataflow.Epoch, to location) error {
	var done rest.CopiedSavepoint
	path := fmt.Sprintf("/pipelines/%s/savepoints/%d/copy", url.PathEscape(job), epoch)
	err := c.during(fmt.Sprintf("copying savepoint %d of %s", epoch, job), func() error {
		return c.acrossLeaders(ctx, func() error { return c.postRecent(ctx, path, rest.CopyRequest{To: string(to)}, &done) })
	})
	if err != nil {
		return err
	}
	if !done.Committed {
		c.said.Linef("the sinks have not committed the output of savepoint %d, so a restore of this folder needs --allow-lost-output: repeat the copy with --copy %d when they have", epoch, epoch)
	}
	return c.print(done, func(w io.Writer) { fmt.Fprintln(w, done.Location) })
}

// leadersAsked is how many leaders in a row get a request.
const leadersAsked = 5

// acrossLeaders sends a request that may be repeated. If the leader changes meanwhile, it sends it to the next one.
func (c *client) acrossLeaders(ctx context.Context, send func() error) error {
	for asked := 1; ; asked++ {
		err := send()
		if !leaderLost(err) || asked == leadersAsked {
			return err
		}
		if c.reach(ctx) != nil {
			return err
		}
	}
}

func leaderLost(err error) bool {
	return errors.Is(err, errElecting) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.ECONNREFUSED)
}

// postRecent posts JSON to a route that older job managers do not have.
func (c *client) postRecent(ctx context.Context, path string, request, answer any) error {
	b, err := json.Marshal(request)
	if err != nil {
		return err
	}
	err = c.call(ctx, "POST", path, bytes.NewReader(b), answer)
	if errors.As(err, new(notFound)) {
		return fmt.Errorf("the job manager runs an older weir that cannot do this, so upgrade it first: %w", err)
	}
	return err
}

// A notFound is an answer with the status 404.
type notFound struct{ error }

// CheckSavepointTarget implements rest.SavepointCopier.
func (r runner) CheckSavepointTarget(ctx context.Context, to string) error {
	return r.cluster.CheckSavepointTarget(ctx, to)
}

// CopySavepoint implements rest.SavepointCopier.
func (r runner) CopySavepoint(ctx context.Context, pipeline dataflow.Pipeline, epoch dataflow.Epoch, to string) (bool, error) {
	return r.cluster.CopySavepoint(ctx, pipeline, epoch, to)
}
