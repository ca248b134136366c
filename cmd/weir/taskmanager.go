package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/local"
)

func taskManagerCommand() *cobra.Command {
	o := local.TaskManagerOptions{}
	var keys cluster.KeyFiles
	var secrets string
	var members []string
	var leaveWithin time.Duration
	budget, memory := local.ByteSize(512<<20), local.ByteSize(0)
	cmd := &cobra.Command{
		Use: "taskmanager", Short: "Run jobs for a job manager", Args: cobra.NoArgs,
		Long: `Taskmanager joins a job manager and runs what it is given. When the job manager is gone
that goes on for 8 s: one that is back by then takes it over.

At SIGTERM or Ctrl-C it hands its jobs over to the other task managers first; a second one ends it
at once. What ran here when it ends goes on elsewhere, from its last checkpoint.`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := local.CheckJobLimits(memory, o.JobCPUs); err != nil {
				return err
			}
			if leaveWithin < 0 {
				return fmt.Errorf("--leave-within %v: want 0s or more", leaveWithin)
			}
			if o.Apart, err = runPlugin(); err != nil {
				return err
			}
			if o.Build, err = selfSum(); err != nil {
				return err
			}
			o.JobManager, o.Version = strings.Join(members, ","), version()
			if o.Keys, err = cluster.LoadKeys(keys); err != nil {
				return err
			}
			unlock, err := lockDir("dir", o.Dir)
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, unlock()) }()
			o.StateBudget, o.JobMemory = int64(budget), int64(memory)
			local.TuneMemory(o.StateBudget)
			o.Secrets = secret.New(secrets)
			o.Log = slog.New(o.Secrets.Handler(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
			slog.SetDefault(o.Log) // for the code of jobs
			told, stop := untilEnd(cmd.Context())
			defer stop()
			ctx, end := afterGrace(told, leaveWithin)
			defer end(nil)
			o.Leave = told.Done()
			return local.RunTaskManager(ctx, o)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&members, "job-manager", []string{"127.0.0.1:6123"}, "address of any member of the cluster: where a job manager takes task managers, or --rows of another task manager; more behind commas")
	f.StringVar(&o.Name, "name", "", "name in the cluster (default tm- and the process id)")
	f.StringVar(&o.Dir, "dir", "./weir-taskmanager", "folder for packs and local state, its own alone")
	f.IntVar(&o.Slots, "slots", 6, "subtasks of each operator that it takes")
	f.StringSliceVar(&o.Labels, "label", nil, "ingress, or ingress=HOST:PORT: it takes webhooks of flows with nodes: ingress, also while they do not run")
	f.StringVar(&o.Rows, "rows", "127.0.0.1:0", "address where it takes rows of other task managers; those of this machine take a unix socket instead, unless it is tcp:HOST:PORT; unix:PATH has no port")
	f.StringVar(&o.Advertise, "advertise", "", "HOST or HOST:PORT by which other task managers reach --rows (default: as it listens, or the host's name)")
	f.StringVar(&o.TaskUser, "task-user", "", "user of this machine as whom the processes of DAGs run (default: as this one)")
	f.Var(&budget, "state-budget", "memory for keyed state")
	f.Var(&memory, "job-memory", "memory that each job written in Go may have in its process here, 128MiB at least; one that takes more is restarted (default: no limit)")
	f.IntVar(&o.JobCPUs, "job-cpus", 0, "processors that each such job may use at a time (default: all)")
	f.DurationVar(&leaveWithin, "leave-within", 90*time.Second, "how long its jobs may take to leave it when it is told to end; 0s: they restart elsewhere")
	addSecrets(f, &secrets)
	addKeys(f, &keys)
	cli.ByFile(cmd)
	return cmd
}

// afterGrace returns a context that ends so long after another has, or at the next signal.
func afterGrace(told context.Context, grace time.Duration) (context.Context, context.CancelCauseFunc) {
	ctx, end := context.WithCancelCause(context.WithoutCancel(told))
	context.AfterFunc(told, func() {
		late, cancel := context.WithTimeoutCause(ctx, grace, fmt.Errorf("--leave-within %v is over", grace))
		defer cancel()
		_ = clock.Sleep(late, clock.Wall(), echo) // if it is cut short, so is the rest
		again, stop := untilEnd(late)
		defer stop()
		<-again.Done()
		end(context.Cause(again))
	})
	return ctx, end
}

// selfSum tells this binary from any other: a plugin loads in the one it was built for.
func selfSum() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	f, err := os.Open(self)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil))[:12], nil
}
