package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/gossip"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/disk"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/applies"
	"github.com/weirstream/weir/node/audits"
	"github.com/weirstream/weir/node/cleanup"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/diagnostics"
	"github.com/weirstream/weir/node/erasures"
	"github.com/weirstream/weir/node/monitor"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/protocol"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/node/savepoints"
	"github.com/weirstream/weir/project/erase/search"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file has the options of a node, and Cluster, which holds the components of the leading job manager for one Raft
// term. A Cluster is comparable to Flink's Dispatcher and ResourceManager together. leader.go builds the components,
// and submission.go handles requests for jobs.
//
// Start runs a whole cluster in one process, like Flink's MiniCluster. With several job managers, jobmanager.go creates
// a new Cluster after each election. Closing a Cluster never cancels a job: the next leader resumes it.

// Options configures a Cluster. A zero field means its default, which the comments give after a semicolon.
type Options struct {
	Dir          string            // for the Raft log, packs and local state; required
	Checkpoints  string            // folder or URL; Dir/checkpoints
	Lake         string            // folder or URL of tables; Dir/lake
	Slots        int               // of this process; 6. Negative means none
	StateBudget  int64             // bytes for all keyed state, also in workers; DefaultStateBudget
	KeepJobs     int               // how many ended jobs are remembered; 50. Negative means all
	KeepDropped  time.Duration     // how long the files of dropped tables are retained; 30 days
	KeepRuns     time.Duration     // how long ended DAG runs stay in the run history; 90 days
	KeepRunBytes int64             // the size limit of the run history with its logs; 10 GiB
	Settings     map[string]string // named connections
	Jobs         map[string]Build  // jobs linked into this process, by name
	Connectors   *spec.Registry    // for jobs that run in this process; the built-in ones
	// Apart is the command that calls RunPlugin(FILE, ARGUMENTS) in a separate process. It runs the plugins that this
	// process cannot open together with others. It may be nil.
	Apart []string
	Log   *slog.Logger
	// Signers are the trusted public keys, as weir key new prints them. One of them must have signed a pack. Without
	// any, every pack may run.
	Signers []string
	Secrets *secret.Store // resolves secret:NAME and env:NAME in parameters and settings; reads /run/secrets

	JobLogs *joblog.Recorder // the recorder that Log already writes to; a new one that wraps Log

	Secret string // the cluster secret. If it is empty, users are not authenticated
	// ClusterSecrets returns the secrets that are accepted in place of Secret while it is rotated. The first is the one
	// to use. It is nil if Secret never changes.
	ClusterSecrets func() []string

	CheckpointInterval time.Duration // for jobs that set none; 10s

	// TaskManagers is the address at which task managers of other processes join (see RunTaskManager). If it is empty,
	// none can join.
	TaskManagers string
	Lease        time.Duration // a task manager that is silent for this long is lost, and stops its subtasks; 8s
	StayPut      bool          // do not move running jobs to balance the task managers
	Build        string        // checksum of this binary
	// ViewClock replaces the time that the time filters of views see. It is for tests, and may be nil.
	ViewClock func() time.Time
	Version   string // the version of this binary, for display

	// UnpackAirflow is Unpack of the optional package schedule/airflow/sdk, without which tasks that need Airflow's SDK
	// fail. The command weir and package local set it.
	UnpackAirflow func(dir string) error

	// Held reports whether a job that was live when the last cluster in Dir stopped must wait for Jobs.Continue or for
	// a newer pack. If it is nil, all jobs resume at once.
	Held func(dataflow.Pipeline) bool

	command     func(pack string) ([]string, error) // replaces packs.Loader.Command in tests
	batchRows   int                                 // replaces the default of taskmanager.Options in tests
	protocols   control.Versions                    // replaces control.Speaks in tests
	limits      process.Limits                      // the memory and CPUs that one job may use
	workerLease time.Duration                       // the lease of worker processes; 0 on a job manager
	taskUser    string                              // see TaskManagerOptions.TaskUser
	disks       *disk.Watcher                       // of this node
	taskAPI     http.Handler                        // serves the REST requests of DAG tasks

	totalJobMemory int64 // replaces memtune.ForJobs in tests

	queryCommands map[offload.Program]offload.Command // see TaskManagerOptions.Queries
}

// Build is a job's build function.
type Build = packs.Build

const (
	// MaxPackBytes is the largest pack that can be uploaded.
	MaxPackBytes = 1 << 30
	// UploadPattern is the name, as for os.CreateTemp, of uploaded packs in Options.Dir/packs that have not run yet.
	UploadPattern = packs.UploadPattern
)

// A Cluster is the leader of a cluster for one term. With Start, that is a whole cluster in one process.
type Cluster struct {
	Jobs  *jobmanager.Manager
	Audit *audit.Log // the audit log of the lake

	Access         *access.Guard
	Applies        *applies.Coordinator
	Diagnostics    *diagnostics.Service
	Offload        *offload.Router
	ProjectService *projects.Service
	Queries        *queries.Planner
	Rebuilds       *queries.Rebuilds
	Savepoints     *savepoints.Service
	Scheduler      *Scheduler

	opts       Options
	ownedLog   *cluster.Log    // the Raft log if Close must close it; nil under a JobManager
	ownedDisks *disk.Watcher   // likewise
	port       *cluster.Port   // nil under a JobManager, and if no task manager may join
	raft       *cluster.Log    // the Raft log, whoever owns it
	gossip     *gossip.Gossip  // nil unless under a JobManager
	agent      *agent          // nil if no subtasks run here
	rows       *exchange.Hub   // the network exchange; nil unless subtasks run both here and elsewhere
	members    *remote.Members // the task managers; nil if none may join
	store      objstore.Store  // the checkpoint store
	tokens     *token.Book
	book       *book.Book                   // the replicated state of DAGs and their runs
	api        atomic.Pointer[http.Handler] // the REST API for DAG tasks; nil until Serve is called

	versions protocol.Gate
	packs    *packs.Library
	datasets *datasets.Resolver
	settings *projects.Settings
	history  *archive.Archive  // the DAG runs that have been moved out of book
	backups  *recovery.Backups // of tokens, DAGs and ended jobs
	monitor  *monitor.Monitor
	erasures *erasures.Coordinator
	audits   *audits.Auditor
	cleanup  *cleanup.Collector
	systems  systemChecker
	indexes  lazyIndexes

	otherSearchers func() []search.Searcher // nil unless under a JobManager

	// These end the background work. A rebuild may be waiting for a handover, so it ends after the job manager.
	stopBeforeJobs, stopAfterJobs []func()
	stopRecording                 func() // stops the recording of job logs; nil if that has not begun
}

// Start starts a cluster with a single job manager, and resumes the jobs that had not ended.
func Start(ctx context.Context, opts Options) (c *Cluster, err error) {
	if opts, err = opts.withDefaults(); err != nil {
		return nil, err
	}
	opts.disks = watchDisks(opts.Log, opts.Dir)
	c = newCluster(opts)
	c.ownedDisks = opts.disks
	started := c // "return nil, err" overwrites c before the deferred Close
	defer func() {
		if err != nil {
			err = errors.Join(err, started.Close())
		}
	}()
	if opts.TaskManagers != "" {
		if c.port, err = cluster.OpenPort(cluster.PortOptions{Flag: "task-managers", Listen: opts.TaskManagers, Log: opts.Log}); err != nil {
			return nil, err
		}
	}
	replicated := newRaftState(supportedProtocols(opts.protocols).Most)
	if c.ownedLog, err = cluster.OpenLog(ctx, cluster.LogOptions{Dir: filepath.Join(opts.Dir, "raft"), Logger: opts.Log}, replicated.machines); err != nil {
		return nil, err
	}
	if err := c.buildLeader(ctx, replicated, c.ownedLog, nil); err != nil {
		return nil, err
	}
	c.Jobs.Resume()
	c.startScheduling()
	if c.port != nil {
		go acceptTaskManagers(c.port, func(conn net.Conn) { c.members.Take(conn) })
		go c.serveRemoteTasks()
	}
	return c, nil
}

// withDefaults validates the options, fills in the defaults and creates the data folder.
func (o Options) withDefaults() (_ Options, err error) {
	if o.Dir == "" {
		return o, errors.New("Options.Dir is empty")
	}
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return o, err
	}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return o, err
	}
	if o.KeepRuns < 0 || o.KeepRunBytes < 0 {
		return o, errors.New("Options.KeepRuns and KeepRunBytes cannot be negative")
	}
	for _, key := range o.Signers {
		if err := pack.CheckKeyName(key); err != nil {
			return o, fmt.Errorf("signers: %w", err)
		}
	}
	if err := access.CheckSettings(o.Settings); err != nil {
		return o, err
	}
	o.Checkpoints = cmp.Or(o.Checkpoints, filepath.Join(o.Dir, "checkpoints"))
	o.Lake = cmp.Or(o.Lake, filepath.Join(o.Dir, "lake"))
	o.Slots = cmp.Or(o.Slots, 6)
	o.Lease = cmp.Or(o.Lease, remote.DefaultLease)
	o.StateBudget = cmp.Or(o.StateBudget, int64(memtune.DefaultStateBudget()))
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.Secrets == nil {
		o.Secrets = secret.New("")
		o.Log = slog.New(o.Secrets.Handler(o.Log.Handler()))
	}
	o.JobLogs, o.Log = withJobLogs(o.JobLogs, o.Log, o.Secrets)
	settings := map[string]string{"lake.root": o.Lake}
	maps.Copy(settings, o.Settings)
	o.Settings = settings
	// Only o.Lake gets the values of secrets. The setting is sent to other nodes, so it keeps the references.
	if o.Lake, err = o.Secrets.Reveal(o.Lake); err != nil {
		return o, fmt.Errorf("lake: %w", err)
	}
	return o, nil
}

// connectors returns Connectors, or else the built-in ones.
func (o Options) connectors() *spec.Registry {
	if o.Connectors != nil {
		return o.Connectors
	}
	return builtin.Connectors()
}

// newCluster returns a Cluster that can only load packs. buildLeader adds the other components.
func newCluster(opts Options) *Cluster {
	distributed := opts.TaskManagers != ""
	loader := &packs.Loader{Linked: opts.Jobs, Dir: opts.Dir, Code: pack.Loader{
		Dir: opts.pluginDir(), Apart: opts.Apart,
		Alone: distributed, // the job manager of a distributed cluster runs users' code only in other processes
		Text:  jobfile.Loader(opts.connectors(), flowSettings(opts.Secrets, opts.Settings)),
	}}
	return &Cluster{opts: opts, packs: &packs.Library{Loader: loader, Distributed: distributed}}
}

func (o *Options) pluginDir() string { return filepath.Join(o.Dir, "plugins") }

// Close stops everything without ending jobs. As after a crash, the next Start resumes them from their last complete
// checkpoint. Close also works on a Cluster whose start has failed halfway.
func (c *Cluster) Close() error {
	if c.Applies != nil { // first, so that no step fails because the cluster stops
		c.Applies.Stop()
	}
	errs := []error{c.indexes.close()}
	if c.backups != nil {
		c.backups.Close()
	}
	if c.Scheduler != nil && c.Schedules() != nil {
		c.Schedules().Close()
	}
	if c.audits != nil {
		c.audits.Close()
	}
	if c.monitor != nil {
		c.monitor.Close()
	}
	for _, stop := range c.stopBeforeJobs {
		stop()
	}
	if c.Jobs != nil {
		c.Jobs.Close()
	}
	for _, stop := range c.stopAfterJobs {
		stop()
	}
	if c.members != nil {
		c.members.Close()
	}
	if c.port != nil {
		errs = append(errs, c.port.Close())
	}
	if c.agent != nil {
		errs = append(errs, c.agent.Close())
	}
	// The recording ends after the subtasks, which still log, and before the store, to which it writes.
	if c.stopRecording != nil {
		c.stopRecording()
	}
	if c.rows != nil {
		errs = append(errs, c.rows.Close())
	}
	if c.ownedDisks != nil {
		c.ownedDisks.Close()
	}
	if c.ownedLog != nil {
		errs = append(errs, c.ownedLog.Close())
	}
	if c.store != nil {
		errs = append(errs, c.store.Close())
	}
	c.Audit.Close()
	return errors.Join(errs...)
}

// Settings returns the named connections and the location of the lake. References to secrets are not resolved.
func (c *Cluster) Settings() map[string]string { return c.opts.Settings }

// Lake returns the location of the tables. It may contain the values of secrets, so it must not be displayed.
func (c *Cluster) Lake() (string, error) { return c.opts.Secrets.Reveal(c.opts.Settings["lake.root"]) }

// Schedules returns the runner of DAGs. It is nil until the job manager leads.
func (c *Cluster) Schedules() *runner.Runner { return c.Scheduler.runner.Load() }

// Book returns the replicated state of DAGs and their runs.
func (c *Cluster) Book() *book.Book { return c.book }

// Suspend stops every job with a checkpoint, from which the next Start resumes it. That checkpoint is subject to
// retention, unlike a savepoint. The next Start also continues the applies.
func (c *Cluster) Suspend(ctx context.Context) error {
	c.Applies.Stop()
	return c.Jobs.Suspend(ctx)
}

// Wait polls the jobs at an interval until all have ended. It passes each result to seen, which may be nil.
func (c *Cluster) Wait(ctx context.Context, every time.Duration, seen func([]jobmanager.Info)) error {
	t := time.NewTicker(every)
	defer t.Stop()
	for {
		infos := c.Jobs.Jobs()
		if seen != nil {
			seen(infos)
		}
		live := false
		for _, i := range infos {
			live = live || !i.Phase.Terminal()
		}
		if !live {
			return nil
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Secrets returns the store that resolves references to secrets, and hides their values again.
func (c *Cluster) Secrets() *secret.Store { return c.opts.Secrets }

// Log returns the log of this process.
func (c *Cluster) Log() *slog.Logger { return c.opts.Log }

// RequiresSignatures reports whether the cluster runs only signed packs.
func (c *Cluster) RequiresSignatures() bool { return len(c.opts.Signers) > 0 }

// sortDir returns the folder for the rows of tables while they are sorted.
func (o *Options) sortDir() string { return filepath.Join(o.Dir, "sort") }

// State returns the reader of the keyed state in the checkpoints of the cluster's jobs.
func (c *Cluster) State() savepoints.StateTables { return c.Savepoints.Tables() }

// withJobLogs returns the recorder of job logs and a logger that writes to it. It creates one if none is given.
func withJobLogs(given *joblog.Recorder, log *slog.Logger, secrets *secret.Store) (*joblog.Recorder, *slog.Logger) {
	if given != nil {
		return given, log
	}
	r := joblog.NewRecorder(clock.Wall(), secrets.HideLine)
	return r, r.Logger(log)
}
