package local

import (
	"context"

	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/taskmanager/pack/goplugin"
)

// These names were released here, so they stay. Their documentation is in packages node and memtune.

type (
	// ByteSize is memtune.ByteSize.
	ByteSize = memtune.ByteSize
	// JobManager is node.JobManager.
	JobManager = node.JobManager
	// JobManagerOptions is node.JobManagerOptions.
	JobManagerOptions = node.JobManagerOptions
	// TaskManagerOptions is node.TaskManagerOptions.
	TaskManagerOptions = node.TaskManagerOptions
)

// UploadPattern is node.UploadPattern.
const UploadPattern = node.UploadPattern

// StartJobManager is node.StartJobManager.
func StartJobManager(ctx context.Context, o JobManagerOptions) (*JobManager, error) {
	enableOptionalParts(&o.UnpackAirflow)
	return node.StartJobManager(ctx, o)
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
