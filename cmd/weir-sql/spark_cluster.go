package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect"
	"github.com/weirstream/weir/sql/connect/lifecycle"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/taskmanager/pack"
)

// sparkCluster returns the cluster that runs streams. A private server reaches it with the command's own credential.
func sparkCluster(cmd *cobra.Command, o sql.Options, private bool) connect.Cluster {
	t := target.Find(cmd, ".")
	newClient := sync.OnceValues(func() (*api.Client, error) {
		if err := t.Err(); err != nil {
			return nil, err
		}
		if private {
			return t.UserClient(0)
		}
		return t.Client(api.Options{})
	})
	return func(token func() string) (connect.ClusterClient, error) {
		client, err := newClient()
		if private {
			return streamCluster{o, func() *api.Client { return client }}, err
		}
		return streamCluster{o, func() *api.Client { return client.WithToken(token()) }}, err
	}
}

// A streamCluster implements connect.ClusterClient.
type streamCluster struct {
	sql    sql.Options
	client func() *api.Client
}

func (c streamCluster) Me(ctx context.Context) (catalog.Person, error) {
	me, err := c.client().Me(ctx, api.MeParams{})
	return catalog.Person{Name: me.Name, ID: me.ID}, clusterError(err)
}

func (c streamCluster) Submit(ctx context.Context, script string, r api.JobRequest) (string, error) {
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "job"+pack.Suffix)
	if err := c.pack(ctx, r.Name, script, path); err != nil {
		return "", err
	}
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	uploaded, err := c.client().UploadPack(ctx, file)
	if err != nil {
		return "", clusterError(err)
	}
	r.Pack = uploaded.Pack
	made, err := c.client().RunJob(ctx, r)
	if errors.Is(err, api.Refused) && r.MustResume { // its cure names flags that a script does not have
		return "", fmt.Errorf("the stream cannot continue: %s. If a change of the query is the cause, undo it or choose a "+
			"new checkpointLocation", strings.ReplaceAll(err.Error(), ": --allow-non-restored-state accepts that", ""))
	}
	return string(made.Job), clusterError(err)
}

func (c streamCluster) pack(ctx context.Context, name, script, to string) error {
	o := sqljob.Options{Connectors: connectors()}
	o.Lake = func(context.Context) (string, error) { return c.sql.Lake, nil }
	if project := c.sql.Functions; project != nil {
		o.Library = &udf.Library{Requirements: project.Requirements}
	}
	job, err := sqljob.Compile(ctx, name+".sql", []byte(script), o)
	if err == nil {
		err = jobfile.Pack(job, to, "")
	}
	faults, ok := errors.AsType[flowjob.Faults](err)
	if !ok {
		return err
	}
	var texts []string // without positions, because the script has not seen the SQL
	for _, f := range faults {
		texts = append(texts, f.Text)
	}
	return wire.Analysisf("", "%s", strings.Join(texts, "; "))
}

func (c streamCluster) Job(ctx context.Context, job string) (api.JobInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	j, err := c.client().Job(ctx, job)
	return j.JobInfo, clusterError(err)
}

func (c streamCluster) Checkpoint(ctx context.Context, job string) (dataflow.Epoch, error) {
	taken, err := c.client().TakeCheckpoint(ctx, job)
	return taken.Epoch, clusterError(err)
}

func (c streamCluster) RenewLease(ctx context.Context, job string, deferCheckpoints bool) error {
	_, err := c.client().RenewLease(ctx, job, api.LeaseRenewal{DeferCheckpoints: deferCheckpoints})
	return clusterError(err)
}

func (c streamCluster) ChangeLease(ctx context.Context, job string, action api.LeaseAction) error {
	_, err := c.client().ChangeLease(ctx, job, api.LeaseChange{Action: action})
	return clusterError(err)
}

// clusterError gives an error of the API, or nil, its meaning for a stream.
func clusterError(err error) error {
	var kind error
	switch {
	case errors.Is(err, api.NotFound):
		kind = lifecycle.ErrNotFound
	case errors.Is(err, api.Conflict), errors.Is(err, api.Timeout):
		kind = lifecycle.ErrConflict
	case errors.Is(err, api.Unavailable), errors.Is(err, api.Unreachable), errors.Is(err, api.NoResponse),
		errors.Is(err, context.DeadlineExceeded):
		kind = lifecycle.ErrUnavailable
	case errors.Is(err, api.Forbidden):
		return wire.Errorf(wire.SparkException, "INSUFFICIENT_PERMISSIONS", "%v", err)
	default:
		return err
	}
	return fmt.Errorf("%w: %w", kind, err)
}
