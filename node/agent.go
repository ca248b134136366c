package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/busy"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/diagnostics"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/supervisor"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager"
	"github.com/weirstream/weir/taskmanager/attempt"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/process"
)

// An agent runs subtasks, in this process and in worker processes of its own. It is the
// control.Link down to all of them.
type agent struct {
	*process.Workers
	tm                   *taskmanager.Manager
	tasks                *process.Tasks
	cancelFormerDeletion func() bool // what the one before tm left
	formerStateDir       string      // the folder of that
	up                   control.Link

	airflow  *supervisor.Supervisor
	attempts *attemptTracker
	logs     *joblog.Recorder

	mu     sync.Mutex
	ledger attempt.Ledger // guarded by mu
	closed bool           // likewise

	secrets        *secret.Store
	resolver       *secretResolver
	unshareSecrets func() // ends secrets.Share
	taskTokens     *taskTokens
	dir            string // of all that it keeps
}

// startAgent starts one in opts.Dir. node names it in the cluster, in the names of objects
// that it writes too; rows carries the rows of other task managers, nil if there are none.
func startAgent(opts Options, node string, store objstore.Store, jobs *packs.Loader, rows *exchange.Hub, up control.Link) (*agent, error) {
	if opts.command == nil {
		opts.command = jobs.Command
	}
	a := &agent{up: up, attempts: newAttemptTracker(jobs, opts.JobLogs), logs: opts.JobLogs, secrets: opts.Secrets, dir: filepath.Clean(opts.Dir), ledger: attempt.Ledger{Node: node}}
	a.taskTokens = newTaskTokens(opts.ClusterSecrets)
	var err error
	if a.resolver, err = newSecretResolver(opts); err != nil {
		return nil, err
	}
	settings := a.resolver.settings
	opts.Checkpoints = settings[checkpointsSetting]
	if settings["node.dir"], err = filepath.Abs(opts.Dir); err != nil {
		return nil, err
	}
	settings["node.task_user"] = opts.taskUser
	var relayRows func(control.To, *net.UnixConn)
	if rows != nil {
		relayRows = func(to control.To, c *net.UnixConn) { rows.RelayFor(exchange.Key{Job: to.Job, Attempt: to.Attempt}, c) }
	}
	if a.Workers, err = process.New(process.Options{Node: node, Rows: relayRows, Sealed: rows != nil && rows.Sealed(), Dir: filepath.Join(opts.Dir, "workers"), Checkpoints: opts.Checkpoints, Settings: settings,
		StateBudget: opts.StateBudget, Limits: opts.limits, Lease: opts.workerLease, Up: upstreamLink{a}, Command: opts.command, Log: opts.Log}); err != nil {
		return nil, err
	}
	state := filepath.Join(opts.Dir, "state")
	former, cancelDeletion, err := process.SetAside(state)
	if err != nil {
		a.Workers.Close()
		return nil, fmt.Errorf("local state: %w", err)
	}
	a.cancelFormerDeletion, a.formerStateDir = cancelDeletion, former
	connectors := opts.connectors()
	if a.tm, err = taskmanager.New(taskmanager.Options{
		Node: node, Dir: state, Former: []string{former}, Store: store, Up: a.Workers.Up(), Loader: a.attempts, Sources: connectors.SourceDrivers(), Sinks: connectors.SinkDrivers(), Value: connectors.ValueCodec,
		Memory:   jobmem.Limits{Job: opts.limits.Memory, Process: cmp.Or(opts.totalJobMemory, memtune.ForJobs())},
		Settings: settings, StateBudget: opts.StateBudget, BatchRows: opts.batchRows, Exchange: rows, CPUContended: busy.Here().CPUContended, OnHandover: memtune.CollectEarly, AwaitGC: memtune.AwaitGC, Log: opts.Log,
		Stores: builtin.Openers(),
	}); err != nil {
		a.Workers.Close()
		return nil, err
	}
	a.Attach(a.tm)
	a.unshareSecrets = a.secrets.Share()
	lake := settings["lake.root"]
	if err := makeAbsolute(&lake); err != nil { // processes run elsewhere
		return nil, errors.Join(err, a.Close())
	}
	if a.airflow, err = supervisor.New(supervisor.Options{
		Dir: filepath.Join(opts.Dir, "airflow"), Store: store, Secrets: opts.Secrets, User: opts.taskUser,
		Unpack: opts.UnpackAirflow,
	}); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	if a.tasks, err = process.NewTasks(process.TaskOptions{Dir: filepath.Join(opts.Dir, "tasks"), Store: store, Up: upstreamLink{a}, Reveal: opts.Secrets.RevealAll, Hide: opts.Secrets.Hide, Results: opts.Secrets,
		Bundles: bundle.NewCache(filepath.Join(opts.Dir, "bundles"), store), Airflow: a.airflow,
		Env: []string{"WEIR_LAKE=" + lake}, API: a.taskTokens.renewing(opts.taskAPI), User: opts.taskUser, Log: opts.Log}); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Send implements control.Link.
func (a *agent) Send(m control.Message) {
	a.mu.Lock()
	m = a.ledger.Down(m)
	a.mu.Unlock()
	var err error
	switch m := m.(type) {
	case nil:
	case control.FlushLog:
		go a.flushLog(m)
	case control.Deploy:
		a.attempts.deploy(m)
		if m, err = a.resolver.resolve(m); err != nil {
			upstreamLink{a}.Send(control.Failed{To: m.To, Reason: err.Error(), Unfit: true})
			return
		}
		a.Workers.Send(m)
	case control.Prepare:
		a.attempts.prepare(m.Deploy)
		if m.Deploy, err = a.resolver.resolve(m.Deploy); err != nil {
			upstreamLink{a}.Send(control.Prepared{To: m.To, Refused: err.Error(), Unfit: true})
			return
		}
		a.Workers.Send(m)
	case control.RunTask:
		a.taskTokens.register(m)
		a.tasks.Run(m)
	case control.EndTask:
		a.tasks.End(m)
		a.taskTokens.unregister(m.Job)
	default:
		a.Workers.Send(m)
	}
}

// flushLog answers when the lines of a job are in the store.
func (a *agent) flushLog(m control.FlushLog) {
	ctx, cancel := context.WithTimeout(context.Background(), diagnostics.FlushWithin)
	defer cancel()
	answer := control.Diagnosis{To: m.To, ID: m.ID}
	if err := a.logs.Flush(ctx, m.Job, m.Folder); err != nil {
		answer.Error = a.secrets.Hide(err.Error())
	}
	upstreamLink{a}.Send(answer)
}

// upstreamLink is the way to the job manager.
type upstreamLink struct{ a *agent }

func (u upstreamLink) Send(m control.Message) {
	if s, ok := m.(control.Stopped); ok {
		u.a.attempts.remove(s.To)
	}
	m = mapMessageTexts(m, u.a.sanitize)
	u.a.mu.Lock()
	m = u.a.ledger.Up(m)
	u.a.mu.Unlock()
	u.a.up.Send(m)
}

// Running says what runs here, to a job manager that did not deploy it.
func (a *agent) Running() []control.Message {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil
	}
	return a.ledger.Running()
}

// Close stops all attempts and waits for them.
func (a *agent) Close() error {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	if a.tasks != nil {
		a.tasks.Close()
	}
	if a.airflow != nil {
		a.airflow.Close()
	}
	a.Workers.Close()
	a.cancelFormerDeletion()
	defer a.unshareSecrets()
	return a.tm.Close()
}
