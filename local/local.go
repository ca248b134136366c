package local

import (
	"context"

	_ "github.com/weirstream/weir/flow/nifi"              // registers an optional part
	_ "github.com/weirstream/weir/internal/objstore/hdfs" // registers an optional part
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule/airflow/sdk"
	"github.com/weirstream/weir/taskmanager/pack/goplugin"
)

type (
	// Options configures a Cluster. Only Dir is required.
	Options = node.Options
	// Build is a job's build function.
	Build = node.Build
	// A RunRequest asks a Cluster for a job.
	RunRequest = node.RunRequest
)

// Start starts a cluster and resumes the jobs that had not ended.
func Start(ctx context.Context, opts Options) (*Cluster, error) {
	enableOptionalParts(&opts.UnpackAirflow)
	c, err := node.Start(ctx, opts)
	if err != nil {
		return nil, err
	}
	return newCluster(c), nil
}

// enableOptionalParts gives a node the parts that package node does not import: Go plugins and Airflow's SDK.
func enableOptionalParts(unpackAirflow *func(dir string) error) {
	goplugin.Enable()
	if *unpackAirflow == nil {
		*unpackAirflow = sdk.Unpack
	}
}
