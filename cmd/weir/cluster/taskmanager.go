package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench/remote"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/schedule/airflow/sdk"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/web/sqlproc"
)

func taskManagerCommand() *cobra.Command {
	o := node.TaskManagerOptions{Health: new(health.Status), UnpackAirflow: sdk.Unpack, Jobs: map[string]node.Build{remote.Pack: remote.Build}}
	var keys cluster.KeyFiles
	var secrets, probes string
	var members []string
	var leaveWithin time.Duration
	budget, memory := memtune.ByteSize(512<<20), memtune.ByteSize(0)
	cmd := &cobra.Command{
		Use: "taskmanager", Short: "Run a task manager, which executes jobs and DAG tasks", Args: cobra.NoArgs,
		Long: `Joins a cluster and runs the subtasks and DAG tasks that the job manager assigns to it. If the job
manager is lost, the work continues for 8 seconds by default, and a job manager that is back by then
takes it over.

On SIGTERM or Ctrl-C the task manager first hands its jobs over to the other task managers. A second
signal exits immediately. Jobs that still ran here then restart elsewhere from their last
checkpoint.`,
		Example: `  weir taskmanager --job-manager 127.0.0.1:6123 --slots 4
  weir taskmanager --config taskmanager.yaml`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := memtune.CheckJobLimits(memory, o.JobCPUs); err != nil {
				return err
			}
			if leaveWithin < 0 {
				return fmt.Errorf("--leave-within %v: want 0s or more", leaveWithin)
			}
			stopProbes, err := serveProbes(probes, o.Health)
			if err != nil {
				return err
			}
			defer stopProbes()
			if o.Apart, err = process.PluginCommand(); err != nil {
				return err
			}
			if o.Build, err = selfSum(); err != nil {
				return err
			}
			o.JobManager, o.Version = strings.Join(members, ","), process.Version()
			if o.Keys, err = cluster.LoadKeys(keys); err != nil {
				return err
			}
			unlock, err := daemon.LockDir("dir", o.Dir)
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, unlock()) }()
			o.StateBudget, o.JobMemory = int64(budget), int64(memory)
			memtune.TuneMemory(o.StateBudget)
			o.Secrets = secret.New(secrets)
			o.Log = slog.New(o.Secrets.Handler(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
			o.JobLogs = joblog.NewRecorder(clock.Wall(), o.Secrets.HideLine)
			o.Log = o.JobLogs.Logger(o.Log)
			slog.SetDefault(o.Log) // for the code of jobs
			told, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			ctx, end := afterGrace(told, leaveWithin)
			defer end(nil)
			o.Queries = map[offload.Program]offload.Command{
				offload.Statement: sqlproc.Command,
				offload.Follow:    func() ([]string, error) { return process.Isolated, nil },
			}
			o.Leave = told.Done()
			return node.RunTaskManager(ctx, o)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&members, "job-manager", []string{"127.0.0.1:6123"}, "comma-separated addresses of cluster members: the --task-managers address of a job manager, or the --rows address of a task manager")
	f.StringVar(&o.Name, "name", "", "name of this node in the cluster (default: tm- followed by the process id)")
	f.StringVar(&o.Dir, "dir", "./weir-taskmanager", "folder for packs and local state; no other process may use it")
	f.IntVar(&o.Slots, "slots", 6, "number of task slots; a slot runs one subtask of each operator")
	f.StringSliceVar(&o.Labels, "label", nil, "ingress or ingress=HOST:PORT makes this node accept webhooks for flows with nodes: ingress, even while they are not running")
	f.StringVar(&o.Rows, "rows", "127.0.0.1:0", "address for data exchange with other task managers; local ones use a Unix socket unless this is tcp:HOST:PORT, and unix:PATH opens no port")
	f.StringVar(&o.Advertise, "advertise", "", "HOST or HOST:PORT by which other task managers reach --rows (default: the listen address, or the host name)")
	f.StringVar(&o.TaskUser, "task-user", "", "operating system user that runs the processes of DAG tasks (default: the user of this process)")
	f.Var(&budget, "state-budget", "memory for keyed state")
	f.Var(&memory, "job-memory", "memory limit of each job on this node, at least 128MiB; beyond it a Go job is "+
		"restarted, and an SQL job or a flow spills and logs a warning (default: only the node's memory)")
	f.IntVar(&o.JobCPUs, "job-cpus", 0, "number of processors that each Go job may use at a time (default: all)")
	f.DurationVar(&leaveWithin, "leave-within", 90*time.Second, "grace period for handing jobs over at shutdown; with 0s they restart elsewhere")
	addHealth(f, &probes)
	cli.AddSecrets(f, &secrets)
	daemon.AddKeys(f, &keys)
	cli.ByFile(cmd)
	return cmd
}

// afterGrace returns a context that ends so long after another has, or at the next signal.
func afterGrace(told context.Context, grace time.Duration) (context.Context, context.CancelCauseFunc) {
	ctx, end := context.WithCancelCause(context.WithoutCancel(told))
	context.AfterFunc(told, func() {
		late, cancel := context.WithTimeoutCause(ctx, grace, fmt.Errorf("--leave-within %v is over", grace))
		defer cancel()
		_ = clock.Sleep(late, clock.Wall(), daemon.SignalEcho) // if it is cut short, so is the rest
		again, stop := cli.UntilEnd(late)
		defer stop()
		<-again.Done()
		end(context.Cause(again))
	})
	return ctx, end
}

// selfSum tells this binary from any other: a plugin loads in the one it was built for.
var selfSum = sync.OnceValues(func() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	sum, err := pack.SumOfProgram(self)
	if err != nil {
		return "", err
	}
	return sum[:12], nil
})
