package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/busy"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/taskmanager"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file is the entry point of a process that contains the code of a single job. A node starts such a process with
// one of three commands: to describe the job's graph, to check that the job can restore some state, or to run its
// subtasks as a worker. A worker has a task manager of its own, which its node's agent controls. This keeps the job's
// code, its crashes and its memory out of the node's process.

// RunPlugin opens the job in a Go plugin and executes the node's command in args. The process then behaves like the
// executable of a statically linked pack.
func RunPlugin(file string, args []string) error {
	job, err := pack.OpenPlugin(file)
	if err != nil {
		return err
	}
	return runJob(job, args)
}

// RunJob is RunPlugin for a job that is linked into this process.
func RunJob(build Build, args []string) error {
	return runJob(jobOf(build), args)
}

// AnswerWeir executes the command that a node passes to the process of a job, and reports whether args were such a
// command.
func AnswerWeir(build Build, args []string) (asked bool, err error) {
	return handleJobCommand(jobOf(build), args)
}

func jobOf(build Build) func(map[string]string) (spi.Job, error) {
	return func(params map[string]string) (spi.Job, error) { return stream.Build(params, build) }
}

func runJob(job func(map[string]string) (spi.Job, error), args []string) error {
	asked, err := handleJobCommand(job, args)
	if !asked {
		return fmt.Errorf("%q is no question to a job", args)
	}
	return err
}

// handleJobCommand implements AnswerWeir.
func handleJobCommand(job func(map[string]string) (spi.Job, error), args []string) (asked bool, err error) {
	if len(args) == 0 {
		return false, nil
	}
	switch args[0] {
	case pack.InspectArg:
		if len(args) != 3 {
			return true, fmt.Errorf("%s wants FILE PARAMS", pack.InspectArg)
		}
		return true, pack.InspectJob(job, args[1], args[2])
	case pack.CheckArg:
		if len(args) != 2 {
			return true, fmt.Errorf("%s wants PARAMS", pack.CheckArg)
		}
		return true, pack.CheckJob(job, args[1], os.Stdin)
	case process.Arg:
		return true, process.Serve(func(c process.Config, rows *net.UnixConn, up control.Link) (process.Agent, error) {
			return startWorker(job, c, rows, up)
		})
	}
	return false, nil
}

// startWorker starts the task manager of a worker process.
func startWorker(job func(map[string]string) (spi.Job, error), c process.Config, rows *net.UnixConn, up control.Link) (process.Agent, error) {
	// A worker that is started in advance learns its share of the state budget only when its first rows flow. Until
	// then the configured budget applies.
	memtune.TuneWorker(c.StateBudget, c.Memory)
	secrets := secret.New(c.Settings[secretsSetting])
	secrets.Share() // for the life of the process
	secrets.Adopt(c.Settings)
	store, err := builtin.Openers().Open(context.Background(), c.Checkpoints)
	if err != nil {
		return nil, err
	}
	a := workerAgent{store: store, secrets: secrets, memory: c.Memory}
	log := slog.New(secrets.Handler(slog.NewTextHandler(os.Stderr, nil)))
	if rows != nil {
		a.rows = exchange.Through(rows, c.Direct || c.Sealed, log)
	}
	if a.Manager, err = taskmanager.New(taskmanager.Options{
		Node: c.Node, Dir: c.Dir, Former: c.Former, Store: store, Up: redactingLink{up}, Loader: singleJobLoader(job), Sources: builtin.Sources(), Sinks: builtin.Sinks(), Value: builtin.ValueCodec,
		Settings: c.Settings, StateBudget: c.StateBudget, Exchange: a.rows, CPUContended: busy.Here().CPUContended, OnHandover: memtune.CollectEarly, AwaitGC: memtune.AwaitGC, Log: log,
		Stores: builtin.Openers(),
	}); err != nil {
		return nil, errors.Join(err, a.closeResources())
	}
	return a, nil
}

// A workerAgent is the task manager of a worker process, together with the resources that it owns.
type workerAgent struct {
	*taskmanager.Manager
	store   io.Closer
	secrets *secret.Store
	memory  int64         // see process.Config.Memory
	rows    *exchange.Hub // nil if the job runs on this node alone
}

// Send passes a message to the task manager. It registers the secrets of a deployment first, so that they are known
// before any subtask starts.
func (a workerAgent) Send(m control.Message) {
	if d, ok := m.(control.Deploy); ok {
		a.secrets.Adopt(d.Settings)
	}
	a.Manager.Send(m)
}

// SetStateBudget also tunes Go's garbage collector for the new budget.
func (a workerAgent) SetStateBudget(bytes int64) {
	memtune.TuneWorker(bytes, a.memory)
	a.Manager.SetStateBudget(bytes)
}

func (a workerAgent) Close() error { return errors.Join(a.Manager.Close(), a.closeResources()) }

func (a workerAgent) closeResources() error {
	if a.rows == nil {
		return a.store.Close()
	}
	return errors.Join(a.rows.Close(), a.store.Close())
}

// singleJobLoader is the loader of a program that holds one job.
type singleJobLoader func(map[string]string) (spi.Job, error)

func (f singleJobLoader) Load(_ string, params map[string]string) (spi.Job, error) { return f(params) }
