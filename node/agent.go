package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/busy"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/disk"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/diagnostics"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/supervisor"
	"github.com/weirstream/weir/project/erase/search"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager"
	"github.com/weirstream/weir/taskmanager/attempt"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file has the agent, the part of a node that executes what the job manager deploys. It corresponds to Flink's
// TaskExecutor. A task manager process has one, and so does a job manager with slots of its own.
//
//	job manager <-> agent <-> the taskmanager.Manager in this process
//	                      <-> worker processes, for jobs that need a process of their own
//	                      <-> the processes of DAG tasks and of users' queries
//
// Every control message passes through the agent, which keeps three invariants:
//   - A message from the leader of an outdated term is dropped (fencing).
//   - References to secrets are resolved here, so the job manager does not have to send their values.
//   - The values of secrets are removed from the reasons, reports and samples that go to the job manager.

// An agent runs subtasks in this process and in its worker processes. It is the control.Link to all of them.
type agent struct {
	*process.Workers
	tm                   *taskmanager.Manager
	tasks                *process.Tasks
	cancelFormerDeletion func() bool  // stops the timer that deletes formerStateDir
	formerStateDir       string       // the local state of the previous task manager, whose files may be reused
	up                   control.Link // to the job manager

	airflow  *supervisor.Supervisor
	attempts *attemptTracker
	logs     *joblog.Recorder

	queries *offload.Server

	searcher     search.Func
	searches     context.Context // ends when the agent is closed
	stopSearches func()

	mu     sync.Mutex
	ledger attempt.Ledger // guarded by mu
	closed bool           // guarded by mu

	secrets        *secret.Store
	resolver       *secretResolver
	unshareSecrets func() // undoes secrets.Share
	taskTokens     *taskTokens
	dir            string // the data folder of the node
	disks          *disk.Watcher
}

// startAgent starts an agent in opts.Dir. node is its name in the cluster, which is also part of the names of the
// objects that it writes. rows is the network exchange with other task managers, or nil if there are none.
func startAgent(opts Options, node string, store objstore.Store, jobs *packs.Loader, rows *exchange.Hub, up control.Link) (*agent, error) {
	if opts.command == nil {
		opts.command = jobs.Command
	}
	a := &agent{up: up, attempts: newAttemptTracker(jobs, opts.JobLogs), logs: opts.JobLogs, secrets: opts.Secrets, dir: filepath.Clean(opts.Dir), ledger: attempt.Ledger{Node: node}}
	a.taskTokens, a.disks = newTaskTokens(opts.ClusterSecrets), opts.disks
	a.queries = &offload.Server{
		Commands: opts.queryCommands, Secrets: opts.Secrets, OpenLake: urlstore.Open, Up: upstreamLink{a},
	}
	a.searcher = opts.searchNode().Do
	a.searches, a.stopSearches = context.WithCancel(context.Background())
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
	// Worker processes exchange rows with other nodes through this node's hub.
	var relayRows func(control.To, *net.UnixConn)
	if rows != nil {
		relayRows = func(to control.To, c *net.UnixConn) {
			rows.RelayFor(exchange.Key{Job: to.Job, Attempt: to.Attempt}, c)
		}
	}
	if a.Workers, err = process.New(process.Options{Node: node, Rows: relayRows, Sealed: rows != nil && rows.Sealed(), Dir: filepath.Join(opts.Dir, "workers"), Checkpoints: opts.Checkpoints, Settings: settings,
		StateBudget: opts.StateBudget, Limits: opts.limits, Lease: opts.workerLease, Up: upstreamLink{a}, Command: opts.command, Log: opts.Log}); err != nil {
		return nil, err
	}
	state := filepath.Join(opts.Dir, "state")
	// A new task manager wipes its state folder, so the old one is moved away first.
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
	// The processes of tasks have other working directories.
	if err := makeAbsolute(&lake); err != nil {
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

// Send implements control.Link. It receives the messages of the job manager.
func (a *agent) Send(m control.Message) {
	a.mu.Lock()
	m = a.ledger.Down(m)
	a.mu.Unlock()
	var err error
	switch m := m.(type) {
	case nil: // the ledger has dropped a message of an outdated term
	case control.FlushLog:
		go a.flushLog(m)
	case control.Search:
		go a.search(m)
	case control.Query:
		a.queries.Handle(m)
	case control.Deploy:
		a.attempts.deploy(m)
		if m, err = a.resolver.resolve(m); err != nil {
			// Unfit means that the failure is specific to this node. Another one may have the secret.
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

// flushLog uploads the buffered log lines of a job to the checkpoint store, and then replies.
func (a *agent) flushLog(m control.FlushLog) {
	ctx, cancel := context.WithTimeout(context.Background(), diagnostics.FlushWithin)
	defer cancel()
	answer := control.Diagnosis{To: m.To, ID: m.ID}
	if err := a.logs.Flush(ctx, m.Job, m.Folder); err != nil {
		answer.Error = a.secrets.Hide(err.Error())
	}
	upstreamLink{a}.Send(answer)
}

// search looks for the people of an erasure, and then replies.
func (a *agent) search(m control.Search) {
	ctx, cancel := context.WithTimeout(a.searches, diagnostics.SearchWithin)
	defer cancel()
	answer := control.Diagnosis{To: m.To, ID: m.ID}
	var request model.SearchRequest
	var result model.SearchResult
	err := json.Unmarshal(m.Request, &request)
	if err == nil && request.Root == model.NodeRoot {
		// These copies only speed up a restore, and may be from before the erasure.
		a.tm.DropLeftovers()
		err = os.RemoveAll(a.formerStateDir)
	}
	if err == nil {
		result, err = a.searcher(ctx, request)
	}
	if err == nil {
		answer.Searched, err = json.Marshal(result)
	}
	if err != nil {
		answer.Error = err.Error()
	}
	upstreamLink{a}.Send(answer)
}

// upstreamLink carries messages from the subtasks and tasks of an agent to the job manager.
type upstreamLink struct{ a *agent }

func (u upstreamLink) Send(m control.Message) {
	failure := ""
	switch m := m.(type) {
	case control.Stopped:
		u.a.attempts.remove(m.To)
	case control.Declined:
		failure = m.Reason
	case control.Failed:
		failure = m.Reason
	}
	if u.a.isOwnDiskFull(failure) {
		u.a.disks.Failed(u.a.dir, syscall.ENOSPC)
	}
	m = mapMessageTexts(m, u.a.sanitize)
	u.a.mu.Lock()
	m = u.a.ledger.Up(m)
	u.a.mu.Unlock()
	u.a.up.Send(m)
}

// Running returns the messages that describe the attempts on this node, so that a new leader can adopt them.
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
	a.stopSearches()
	a.queries.CancelAll()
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
