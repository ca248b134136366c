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
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/peer"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// TaskManagerOptions configures a task manager in a process of its own. JobManager and
// Dir are required.
type TaskManagerOptions struct {
	JobManager  string           // host:port of any member of the cluster, as Options.TaskManagers or Rows says; more behind commas
	Name        string           // of this one, unique in the cluster; the process id
	Dir         string           // for packs and local state
	Slots       int              // 6
	StateBudget int64            // 512 MiB
	JobMemory   int64            // bytes that the process of a job may have; no limit
	JobCPUs     int              // processors that it may use at a time; all
	Rows        string           // where it takes the rows of others, as --rows says; a free port of 127.0.0.1
	Advertise   string           // host or host:port by which they reach that; as it listens
	Keys        *cluster.Keys    // of the cluster; nil: it has none
	Build       string           // checksum of this binary
	Version     string           // of this binary, for people
	Jobs        map[string]Build // jobs linked into this process, by name
	Apart       []string         // as in Options; with it each plugin has a process of its own
	TaskUser    string           // of the machine, as whom the processes of scheduled tasks run; this process's own
	Log         *slog.Logger     // discards
	Secrets     *secret.Store    // as in Options
	JobLogs     *joblog.Recorder // likewise
	Labels      []string         // ingress, or ingress=HOST:PORT: takes webhooks also of jobs that do not run

	// Leave is closed when it is to hand its jobs over to other task managers, and end; nil: never. Its job managers
	// must serve the REST API.
	Leave <-chan struct{}

	UnpackAirflow func(dir string) error // as in Options

	Health *health.Status // follows the readiness of this task manager; may be nil

	command   func(pack string) ([]string, error) // as in Options
	protocols control.Versions                    // likewise

	totalJobMemory int64 // replaces memtune.ForJobs in tests
}

// RunTaskManager runs subtasks for a job manager until ctx is done, or it has left. When the job
// manager is gone it stops them and waits for the next one.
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
	var in ingressRole
	defer in.close()
	rows, err := exchange.Listen(exchange.Options{Name: o.name(), Listen: o.Rows, Advertise: o.Advertise, Keys: o.Keys, Log: o.Log})
	if err != nil {
		return err
	}
	known := strings.Split(o.JobManager, ",")
	var directory addressDirectory
	gossiper, err := gossip.Start(gossip.Options{Port: rows.Port(), Keys: o.Keys, Seeds: func() []string { return slices.Concat(known, directory.addresses()) }, Load: machineLoad})
	if err != nil {
		return errors.Join(err, rows.Close())
	}
	ctx, end := context.WithCancel(ctx)
	var m *remote.Membership
	var current atomic.Pointer[agent]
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
			s.Mark = cmp.Or(mark, s.Mark)
			j, err := o.startSession(ctx, node, s, rows, m, peer.Gateway(api))
			if err != nil {
				return nil, err
			}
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
		return taskManagerView{joined: current.Load() != nil, connected: m.Leader() != "", ingress: ingress, listening: in.listening.Load()}.readiness()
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

func (o TaskManagerOptions) dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := cluster.DialAs(ctx, o.Keys, o.name(), address, controlKind)
	if isRefused(err) {
		return nil, &remote.RefusedError{Reason: err.Error()}
	}
	return c, err
}

// startSession starts what runs subtasks for a cluster.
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
	own[flow.UserSetting] = o.TaskUser
	limits := process.Limits{Memory: o.JobMemory, CPUs: o.JobCPUs}
	jobs := &packs.Loader{Linked: o.Jobs, Dir: o.Dir, Code: pack.Loader{
		Dir: filepath.Join(o.Dir, "plugins"), Apart: o.Apart, Alone: true, Text: jobfile.Loader(builtin.Connectors(), own),
	}}
	jobs.FetchFrom(ctx, store)
	a, err := startAgent(Options{Dir: o.Dir, Checkpoints: s.Checkpoints, Settings: s.Settings, StateBudget: cmp.Or(o.StateBudget, 512<<20), Log: o.Log, JobLogs: o.JobLogs, Secrets: o.Secrets, ClusterSecrets: o.Keys.Secrets, command: o.command, taskAPI: taskAPI, taskUser: o.TaskUser,
		totalJobMemory: o.totalJobMemory, limits: limits, workerLease: s.Lease, UnpackAirflow: o.UnpackAirflow}, node, store, jobs, rows, up)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	pruning := background.Every(packs.PruneEvery, func(context.Context, int) { // the store has a copy of each pack
		if err := jobs.Prune(a.attempts.packsInUse(), clock.Wall().Now()); err != nil {
			o.Log.Warn("unused packs were not removed", "err", err)
		}
	})
	return &session{a, store, o.Log, pruning, o.JobLogs.Start(joblog.Destination{Store: store, Node: o.name()})}, nil
}

// session is the agent of a task manager.
type session struct {
	*agent
	store objstore.Store
	log   *slog.Logger

	stopPruning, stopRecording func()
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
