package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/cmd/weir/topic"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/pack"
)

// namesJobFile reports whether an argument of weir errors is a file, and not a job. A job may have the name of
// another file, such as its own executable.
func namesJobFile(arg string) bool {
	if jobfile.IsFlow(arg) || jobfile.IsSQL(arg) {
		return true
	}
	_, err := source.Compiler{}.Read(context.Background(), arg)
	return err == nil
}

func jobNamed(ctx context.Context, c *client.Conn, name string) (*jobmanager.Info, error) {
	if err := c.Reach(ctx); err != nil {
		return nil, err
	}
	j, err := c.Job(api.WithCredentials(ctx), name) // a replay runs with its parameters
	return &j, err
}

// cancelReplay withdraws the replay of a Go job that no checkpoint contains yet.
func cancelReplay(ctx context.Context, c *client.Conn, args []string) error {
	if len(args) > 1 || namesJobFile(args[0]) {
		return errors.New("--cancel takes only the name of a Go job, and withdraws its whole replay: the replay of a flow is a job that weir cancel ends")
	}
	j, err := jobNamed(ctx, c, args[0])
	if err != nil {
		return err
	}
	_, err = c.API.ReplayLetters(ctx, string(j.ID), jobmanager.ReplayRequest{Follows: j.Replay.Number, Cancel: true})
	return c.Done(err, "the replay is canceled, and its %d dead letters are still pending", j.Replay.Letters)
}

// tableOf opens the table of a sink.
func tableOf(ctx context.Context, c *client.Conn, path string) (*deltalake.Table, error) {
	root := ""
	if !filepath.IsAbs(path) {
		var err error
		if root, err = c.Lake(ctx); err != nil {
			return nil, err
		}
	}
	uri, err := driver.Find(ctx, cloud.Open, path, root)
	if err != nil {
		return nil, err
	}
	return table.Open(ctx, catalog.Reach(root, uri))
}

// A remoteCluster is the deadletter.Cluster of a command.
type remoteCluster struct {
	c           *client.Conn
	stderr      io.Writer
	kafkaConfig string // a file of client properties, or ""
}

func (r remoteCluster) Job(ctx context.Context, name string) (api.JobInfo, error) {
	return r.c.Job(api.WithCredentials(ctx), name) // a replay runs with its parameters and settings
}

func (r remoteCluster) Flow(ctx context.Context, job dataflow.JobID) ([]byte, error) {
	file, err := r.c.API.Flow(ctx, string(job))
	return file.Text, err
}

func (r remoteCluster) Kafka(ctx context.Context, connection, _ string) (*kgo.Client, error) {
	if err := r.c.Reach(ctx); err != nil {
		return nil, err
	}
	k, err := target.Connection(ctx, r.c.API, "kafka", connection)
	if err != nil {
		return nil, err
	}
	properties, err := topic.ReadConfig(r.kafkaConfig)
	if err != nil {
		return nil, err
	}
	cl, err := topic.Connect(ctx, k.Servers, properties)
	if err != nil {
		return nil, fmt.Errorf("no Kafka answers at %s, which the cluster names: %w", k.Servers, err)
	}
	return cl, nil
}

func (r remoteCluster) Table(ctx context.Context, path string) (*deltalake.Table, error) {
	return tableOf(ctx, r.c, path)
}

func (r remoteCluster) Erasures(ctx context.Context) (*erasure.Ledger, error) {
	all, err := r.c.API.Projects(ctx)
	if err != nil || !slices.ContainsFunc(all.Projects, func(p api.Project) bool { return p.Erases }) {
		return nil, err
	}
	root, err := r.c.Lake(ctx)
	if err != nil {
		return nil, err
	}
	lake, err := cloud.Open(ctx, root)
	if err != nil {
		return nil, err
	}
	return erasure.Load(ctx, lake)
}

func (r remoteCluster) RunFlow(ctx context.Context, text []byte, req api.JobRequest) (j api.JobInfo, err error) {
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return j, err
	}
	defer os.RemoveAll(dir)
	replay, err := jobfile.Open(builtin.Connectors(), "replay.yaml", text)
	if err != nil {
		return j, err
	}
	file := filepath.Join(dir, "replay"+pack.Suffix)
	if err := jobfile.Pack(replay, file, ""); err != nil {
		return j, err
	}
	id, err := deploy.New(r.c).Submit(ctx, r.stderr, file, req)
	if err != nil {
		return j, err
	}
	return deploy.AwaitRunning(ctx, r.c, id)
}

func (r remoteCluster) Replay(ctx context.Context, job dataflow.JobID, req api.ReplayRequest) error {
	_, err := r.c.API.ReplayLetters(ctx, string(job), req)
	return err
}

func (r remoteCluster) Checkpoint(ctx context.Context, job dataflow.JobID) error {
	_, err := r.c.API.TakeCheckpoint(ctx, string(job))
	return err
}

func (r remoteCluster) During(what string, work func() error) error { return r.c.During(what, work) }

func (r remoteCluster) Warn(format string, args ...any) { r.c.Progress.Linef(format, args...) }
