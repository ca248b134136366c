package local

import (
	"context"
	"net/http"
	"sync"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/taskmanager/pack/goplugin"
)

// These names were released here, so they stay. Their documentation is in packages node and memtune.

type (
	// ByteSize is memtune.ByteSize.
	ByteSize = memtune.ByteSize
	// TaskManagerOptions is node.TaskManagerOptions.
	TaskManagerOptions = node.TaskManagerOptions
)

// JobManagerOptions is node.JobManagerOptions with the Cluster of this package.
type JobManagerOptions struct {
	Options
	Advertise       string
	Join            []string
	Keys            *cluster.Keys
	SettingsVersion uint
	API             func(*Cluster) http.Handler
}

// JobManager is node.JobManager with the Cluster of this package.
type JobManager struct {
	*jobManager

	mu   sync.Mutex
	last *Cluster // of the newest term that was asked for
}

type jobManager = node.JobManager

// Leads returns the cluster while this job manager leads it, and otherwise nil.
func (j *JobManager) Leads() *Cluster { return j.clusterOf(j.jobManager.Leads()) }

// clusterOf returns the same Cluster throughout a term, so that callers can compare it.
func (j *JobManager) clusterOf(c *node.Cluster) *Cluster {
	if c == nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.last == nil || j.last.leader != c {
		j.last = newCluster(c)
	}
	return j.last
}

// UploadPattern is node.UploadPattern.
const UploadPattern = node.UploadPattern

// StartJobManager is node.StartJobManager.
func StartJobManager(ctx context.Context, o JobManagerOptions) (*JobManager, error) {
	enableOptionalParts(&o.UnpackAirflow)
	j := new(JobManager)
	started, err := node.StartJobManager(ctx, node.JobManagerOptions{
		Options: o.Options, Advertise: o.Advertise, Join: o.Join, Keys: o.Keys, SettingsVersion: o.SettingsVersion,
		API: func(c *node.Cluster) http.Handler { return o.API(j.clusterOf(c)) },
	})
	if err != nil {
		return nil, err
	}
	j.jobManager = started
	return j, nil
}

// RecoverJobManager is node.RecoverJobManager.
func RecoverJobManager(dir string) error { return node.RecoverJobManager(dir) }

// RunTaskManager is node.RunTaskManager.
func RunTaskManager(ctx context.Context, o TaskManagerOptions) error {
	enableOptionalParts(&o.UnpackAirflow)
	return node.RunTaskManager(ctx, o)
}

// RunPlugin is node.RunPlugin.
func RunPlugin(file string, args []string) error {
	goplugin.Enable()
	return node.RunPlugin(file, args)
}

// RunJob is node.RunJob.
func RunJob(build Build, args []string) error { return node.RunJob(build, args) }

// DefaultStateBudget is memtune.DefaultStateBudget.
func DefaultStateBudget() ByteSize { return memtune.DefaultStateBudget() }

// CheckStateBudget is memtune.CheckStateBudget.
func CheckStateBudget(b ByteSize) error { return memtune.CheckStateBudget(b) }

// SmallStateBudget is memtune.SmallStateBudget.
func SmallStateBudget(b ByteSize, parallelism int) string {
	return memtune.SmallStateBudget(b, parallelism)
}

// CheckJobLimits is memtune.CheckJobLimits.
func CheckJobLimits(memory ByteSize, cpus int) error { return memtune.CheckJobLimits(memory, cpus) }

// TuneMemory is memtune.TuneMemory.
func TuneMemory(stateBudget int64) { memtune.TuneMemory(stateBudget) }

// TuneSmall is memtune.TuneSmall.
func TuneSmall() { memtune.TuneSmall() }

// ForgetProgram is memtune.ForgetProgram.
func ForgetProgram() error { return memtune.ForgetProgram() }
