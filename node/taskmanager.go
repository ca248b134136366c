package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/gossip"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/disk"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/peer"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file runs a task manager process, like Flink's TaskManagerRunner. The process finds the leader through the
// configured addresses, gossip and the checkpoint store, registers, and receives the cluster's configuration. It then
// starts a session, whose agent (agent.go) runs the subtasks.
//
// A session starts only if the node sees the cluster's checkpoint store. It survives a change of leader within the
// lease. When the lease expires, the session ends and its subtasks stop, because the leader may restart them elsewhere.
// The network exchange, gossip and the ingress role belong to the process and outlive sessions.

// TaskManagerOptions configures a task manager in a process of its own. JobManager and Dir are required. The comments
// give defaults after a semicolon.
type TaskManagerOptions struct {
	JobManager  string           // host:port of any job manager or task manager; several are separated by commas
	Name        string           // unique in the cluster; derived from the process id
	Dir         string           // for packs and local state
	Slots       int              // how many slots it offers; 6
	StateBudget int64            // bytes for all keyed state; 512 MiB
	JobMemory   int64            // bytes that one job may use; no limit
	JobCPUs     int              // processors that one job may use at a time; all
	Rows        string           // the listen address of the network exchange (--rows); a free port of 127.0.0.1
	Advertise   string           // the host or host:port by which others reach Rows; the listen address
	Keys        *cluster.Keys    // the cluster's keys; none
	Build       string           // checksum of this binary
	Version     string           // the version of this binary, for display
	Jobs        map[string]Build // jobs linked into this process, by name
	Apart       []string         // as in Options. If it is set, each plugin has a process of its own
	TaskUser    string           // the operating system user who runs DAG tasks; that of this process
	Log         *slog.Logger     // by default, the log is discarded
	Secrets     *secret.Store    // as in Options
	JobLogs     *joblog.Recorder // as in Options
	Labels      []string         // ingress or ingress=HOST:PORT accepts webhooks, also for jobs that do not run

	// Closing Leave makes the task manager hand its jobs over to others and then stop. That requires job managers that
	// serve the REST API. Leave may be nil.
	Leave <-chan struct{}

	// Queries has the programs for the queries of the console and REST. Without one, other nodes run those.
	Queries map[offload.Program]offload.Command

	UnpackAirflow func(dir string) error // as in Options

	Health *health.Status // follows the readiness of this task manager; may be nil

	command   func(pack string) ([]string, error) // as in Options
	disks     *disk.Watcher                       // as in Options
	protocols control.Versions                    // as in Options

	totalJobMemory int64 // replaces memtune.ForJobs in tests
}

// RunTaskManager runs subtasks until ctx is done or the task manager has left (see Leave). If the cluster has no leader
// for a whole lease, it stops the subtasks and waits for the next leader.
func RunTaskManager(ctx context.Context, o TaskManagerOptions) error {
	if o.JobManager == "" || o.Dir == "" {
		return errors.New("a task manager needs the address of its job manager, and a folder")
	}
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Secrets == nil {
		o.Secrets = secret.New("")
		o.Log = slog.New(o.Secrets.Handler(o.Log.Handler()))
	}
	o.JobLogs, o.Log = withJobLogs(o.JobLogs, o.Log, o.Secrets)
	ingress, _, err := parseIngressLabel(o.Labels)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	o.disks = watchDisks(o.Log, o.Dir)
	defer o.disks.Close()
	var in ingressRole
	defer in.close()
	rows, err := exchange.Listen(exchange.Options{Name: o.name(), Listen: o.Rows, Advertise: o.Advertise, Keys: o.Keys, Log: o.Log})
	if err != nil {
		return err
	}
	known := strings.Split(o.JobManager, ",")
	var directory addressDirectory
	gossiper, err := gossip.Start(gossip.Options{Port: rows.Port(), Keys: o.Keys,
		Seeds: func() []string { return slices.Concat(known, directory.addresses()) },
		Load:  machineLoad, Disks: o.disks})
	if err != nil {
		return errors.Join(err, rows.Close())
	}
	ctx, end := context.WithCancel(ctx)
	var m *remote.Membership
	var current atomic.Pointer[agent] // the agent of the newest session
	api := o.apiTransport(func() string { return m.Leader() }, gossiper.JobManagers, known)
	m = remote.NewMembership(remote.JoinOptions{
		JobManagers: known, Discover: func() []string { return slices.Concat(gossiper.JobManagers(), directory.addresses()) }, Log: o.Log,
		Dial:   o.dial,
		Member: remote.Member{Name: o.name(), Slots: cmp.Or(o.Slots, 6), Rows: rows.Address(), Build: o.Build, Version: o.Version, Speaks: supportedProtocols(o.protocols)},
		Begin: func(node string, config []byte, mark string) (remote.Worker, error) {
			var s sharedConfig
			if err := json.Unmarshal(config, &s); err != nil {
				return nil, fmt.Errorf("the job manager's configuration: %w", err)
			}
			s.Mark = mark
			j, err := o.startSession(ctx, node, s, rows, m, peer.Gateway(api))
			if err != nil {
				return nil, err
			}
			// The cluster's id, which the address directory needs, is the end of the marker's key.
			if id, ok := strings.CutPrefix(s.Mark, markerKey+"-"); ok {
				directory.setLocation(o.Secrets, s.Checkpoints, id)
			}
			in.start(&o, s.Settings)
			current.Store(j.agent)
			return j, nil
		},
	})
	status := cmp.Or(o.Health, new(health.Status))
	status.Follow(func() health.State {
		return taskManagerView{
			joined: current.Load() != nil, connected: m.Leader() != "", ingress: ingress,
			listening: in.listening.Load(), sick: o.disks.Report().Sick != "",
		}.readiness()
	})
	var running sync.WaitGroup
	running.Go(func() { directory.watch(ctx, m.Leader) })
	running.Go(func() {
		defer end()
		err = m.Run(ctx)
	})
	select {
	case <-o.Leave:
		status.Stop()
		o.drain(ctx, current.Load(), api)
	case <-ctx.Done():
	}
	end()
	running.Wait()
	return errors.Join(err, gossiper.Close(), rows.Close())
}

func (o TaskManagerOptions) name() string { return cmp.Or(o.Name, fmt.Sprint("tm-", os.Getpid())) }

// dial opens a control connection to a job manager.
func (o TaskManagerOptions) dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := cluster.DialAs(ctx, o.Keys, o.name(), address, controlKind)
	if isRefused(err) {
		return nil, &remote.RefusedError{Reason: err.Error()}
	}
	return c, err
}

// startSession opens the checkpoint store and starts the agent, with the configuration that the leader has sent.
func (o TaskManagerOptions) startSession(ctx context.Context, node string, s sharedConfig, rows *exchange.Hub, up control.Link, taskAPI http.Handler) (*session, error) {
	store, err := openStore(ctx, o.Secrets, s.Checkpoints)
	if err != nil {
		return nil, fmt.Errorf("the cluster's checkpoints: %w", err)
	}
	if err := checkMarker(ctx, store, s.Mark, "task manager", s.Checkpoints); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	rows.SetHeartbeatTimeout(s.Lease / 2)
	own := flowSettings(o.Secrets, s.Settings)
	own[flowjob.UserSetting] = o.TaskUser
	limits := process.Limits{Memory: o.JobMemory, CPUs: o.JobCPUs}
	jobs := &packs.Loader{Linked: o.Jobs, Dir: o.Dir, Code: pack.Loader{
		Dir: filepath.Join(o.Dir, "plugins"), Apart: o.Apart, Alone: true, Text: jobfile.Loader(builtin.Connectors(), own),
	}}
	jobs.FetchFrom(ctx, store)
	a, err := startAgent(Options{
		Dir: o.Dir, Checkpoints: s.Checkpoints, Settings: s.Settings,
		StateBudget: cmp.Or(o.StateBudget, 512<<20), Log: o.Log, JobLogs: o.JobLogs, Secrets: o.Secrets,
		ClusterSecrets: o.Keys.Secrets, command: o.command, taskAPI: taskAPI, taskUser: o.TaskUser,
		totalJobMemory: o.totalJobMemory, limits: limits, workerLease: s.Lease, UnpackAirflow: o.UnpackAirflow,
		disks:         o.disks,
		queryCommands: o.Queries,
	}, node, store, jobs, rows, up)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	// A pack that is deleted here can be fetched again from the checkpoint store.
	pruning := background.Every(packs.PruneEvery, func(context.Context, int) {
		if err := jobs.Prune(a.attempts.packsInUse(), clock.Wall().Now()); err != nil {
			o.Log.Warn("unused packs were not removed", "err", err)
		}
	})
	return &session{a, store, o.Log, pruning, o.JobLogs.Start(joblog.Destination{Store: store, Node: o.name()})}, nil
}

// A session is the agent of a task manager that has joined a cluster, with the resources that end together with it.
type session struct {
	*agent
	store objstore.Store
	log   *slog.Logger

	stopPruning, stopRecording func()
}

// Running implements remote.Worker. It is called for each new leader, which knows nothing of the queries.
func (j session) Running() []control.Message {
	j.queries.CancelAll()
	return j.agent.Running()
}

// End implements remote.Worker.
func (j session) End() {
	j.stopPruning()
	err := j.agent.Close()
	j.stopRecording()
	if err = errors.Join(err, j.store.Close()); err != nil {
		j.log.Warn("subtasks did not stop cleanly", "err", err)
	}
}
