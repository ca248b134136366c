package deploy

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/jobfile"
)

// Submit builds and uploads the job at a path, starts it, and returns its id.
func (s *Session) Submit(ctx context.Context, said io.Writer, job string, req jobmanager.Request) (id string, err error) {
	offer := func() error {
		return s.offer(ctx, said, job, req, func(req api.JobRequest) error {
			made, err := s.conn.API.RunJob(ctx, req)
			id = string(made.Job)
			return err
		})
	}
	if req.Restore == "" && len(req.State) == 0 {
		err = offer()
	} else if err = reachFor(ctx, s.conn, job); err == nil { // the leader may have to copy the state first; a job that restores never replaces a live one
		err = s.conn.API.AcrossLeaders(ctx, offer)
	}
	return id, err
}

// reachFor is Conn.Reach for a command that names a job's code, which it checks first.
func reachFor(ctx context.Context, c *client.Conn, job string) error {
	if _, err := source.Stat(job); err != nil {
		return err
	}
	return c.Reach(ctx)
}

// offer uploads a pack, built before where job is a folder, and sends a request for it.
func (s *Session) offer(ctx context.Context, said io.Writer, job string, req api.JobRequest, send func(api.JobRequest) error) error {
	if err := reachFor(ctx, s.conn, job); err != nil { // before a folder is built
		return err
	}
	path, remove, err := s.Compiler(said).With(req.Params).PackOf(ctx, job, "")
	if err != nil {
		return err
	}
	defer remove()
	if jobfile.IsSQL(job) && s.project == nil { // a project has its own warnings
		d, _ := jobfile.OpenPack(builtin.Connectors(), path) // the cluster reports what is wrong with it
		warnOfGoals(said, d, req.Options.Checkpoint.Interval)
	}
	if req.Pack, err = uploadPack(ctx, s.conn, path); err != nil {
		return err
	}
	req.Restore = WholePath(req.Restore)
	err = send(req)
	if e, ok := errors.AsType[*api.Error](err); ok && req.Pack != "" {
		e.Message = strings.ReplaceAll(e.Message, req.Pack, job) // the cluster knows only its own copy
	}
	return err
}

// uploadPack returns the name of the cluster's copy of a pack.
func uploadPack(ctx context.Context, c *client.Conn, path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	up, err := c.API.UploadPack(ctx, f)
	return up.Pack, err
}

// Preview asks what would become of a job's state with other code.
func (s *Session) Preview(ctx context.Context, said io.Writer, job, code string, req api.JobRequest) (p api.Preview, err error) {
	err = s.offer(ctx, said, code, req, func(req api.JobRequest) (err error) {
		p, err = s.conn.API.PreviewUpgrade(ctx, job, req)
		return err
	})
	return p, err
}

// Upgrade lets a job continue with other code.
func (s *Session) Upgrade(ctx context.Context, said io.Writer, job, code string, req api.JobRequest) (made api.JobRef, err error) {
	err = s.conn.During("upgrading "+job, func() error {
		return s.offer(ctx, said, code, req, func(req api.JobRequest) (err error) {
			made, err = s.conn.API.UpgradeJob(ctx, job, req)
			return err
		})
	})
	return made, err
}

// WholePath returns the path of a file here as it holds in any folder. An object key stays
// one, also in the folder of the checkpoints.
func WholePath(name string) string {
	if _, err := os.Stat(name); err == nil && !strings.HasPrefix(name, "pipelines/") {
		if abs, err := filepath.Abs(name); err == nil {
			return abs
		}
	}
	return name
}

// AwaitRunning waits until a new job runs, and cancels one that fails before.
func AwaitRunning(ctx context.Context, c *client.Conn, id string) (jobmanager.Info, error) {
	return RebuildDriver(c, nil).AwaitRunning(ctx, id)
}
