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
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/cleanup"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/diagnostics"
	"github.com/weirstream/weir/node/erasures"
	"github.com/weirstream/weir/node/monitor"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/protocol"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/node/savepoints"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file has the options of a node, and Cluster, which holds the parts of a leader. Start runs a whole cluster in
// one process. leader.go builds the parts, and submission.go has the requests for jobs.

// Options configures a Cluster. A zero field means its default.
type Options struct {
	Dir          string            // for the Raft log, packs and local state; required
	Checkpoints  string            // folder or URL; Dir/checkpoints
	Lake         string            // folder or URL of tables; Dir/lake
	Slots        int               // 6; negative: none here, for task managers that join
	StateBudget  int64             // bytes for all keyed subtasks, also those in worker processes of static packs; DefaultStateBudget
	KeepJobs     int               // jobs that are over to remember, the newest; 50; negative: all
	KeepDropped  time.Duration     // after which files of tables that were dropped are deleted; 30 days
	KeepRuns     time.Duration     // for which ended runs of DAGs stay in the run history; 90 days
	KeepRunBytes int64             // of the run history with its logs; 10 GiB
	Settings     map[string]string // named connections
	Jobs         map[string]Build  // jobs linked into this process, by name
	Connectors   *spec.Registry    // of jobs that run in this process; Weir's own
	Apart        []string          // command that runs RunPlugin(FILE, ARGUMENTS), for plugins that this process cannot open beside others; may be nil
	Log          *slog.Logger
	Signers      []string      // keys, as weir key new prints them, one of which must have signed a pack; none: any pack runs
	Secrets      *secret.Store // what parameters and settings name as secret:NAME and env:NAME; files of /run/secrets

	JobLogs *joblog.Recorder // that Log already writes to; nil: one is put in front of Log

	Secret string // of the cluster, whose users have tokens; "": nobody is asked who he is
	// ClusterSecrets returns the secrets that are accepted in place of Secret while it is rotated. The first is the one
	// to use. It is nil if Secret never changes.
	ClusterSecrets func() []string

	CheckpointInterval time.Duration // of jobs that do not say; 10s

	// TaskManagers is the address where task managers of other processes join
	// (RunTaskManager); empty: none do.
	TaskManagers string
	Lease        time.Duration // after which one that is silent is lost, and stops what it runs; 8s
	StayPut      bool          // running jobs do not spread over those that join
	Build        string        // checksum of this binary
	// ViewClock replaces the time that the time filters of views see. It is for tests, and may be nil.
	ViewClock func() time.Time
	Version   string // of this binary, for people

	// UnpackAirflow is Unpack of the optional package schedule/airflow/sdk, without which tasks that need Airflow's SDK
	// fail. The command weir and package local set it.
	UnpackAirflow func(dir string) error

	// Held reports whether the job of a pipeline, which the last cluster in Dir left live, waits for
	// Jobs.Continue or for a newer pack; nil: all go on at once.
	Held func(dataflow.Pipeline) bool

	command     func(pack string) ([]string, error) // of a job's process, for tests; the pack says
	batchRows   int                                 // for tests; 0: as taskmanager.Options has it
	protocols   control.Versions                    // for tests; 0: as control.Speaks has it
	limits      process.Limits                      // likewise
	workerLease time.Duration                       // of a task manager's workers; 0: they need none beside their job manager
	taskUser    string                              // as TaskManagerOptions has it
	taskAPI     http.Handler                        // answers the processes of tasks

	totalJobMemory int64 // replaces memtune.ForJobs in tests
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
	Audit *audit.Log // of the lake

	Access         *access.Guard
	Diagnostics    *diagnostics.Service
	ProjectService *projects.Service
	Queries        *queries.Planner
	Rebuilds       *queries.Rebuilds
	Savepoints     *savepoints.Service
	Scheduler      *Scheduler

	opts     Options
	ownedLog *cluster.Log    // nil if it is not this one's to close
	port     *cluster.Port   // likewise
	raft     *cluster.Log    // the Raft log, whoever closes it
	gossip   *gossip.Gossip  // nil if there is none
	agent    *agent          // nil if no subtasks run here
	rows     *exchange.Hub   // nil if they do, but none elsewhere
	members  *remote.Members // nil if nobody may join
	store    objstore.Store
	tokens   *token.Book
	book     *book.Book
	api      atomic.Pointer[http.Handler] // for tasks; nil: they cannot ask

	versions protocol.Gate
	packs    *packs.Library
	datasets *datasets.Resolver
	settings *projects.Settings
	history  *archive.Archive  // of the runs that have left book
	backups  *recovery.Backups // of tokens, DAGs and ended jobs
	monitor  *monitor.Monitor
	erasures *erasures.Coordinator
	cleanup  *cleanup.Collector
	systems  systemChecker
	indexes  lazyIndexes

	// These end the background work. A rebuild may be waiting for a handover, so it ends after the job manager.
	stopBeforeJobs, stopAfterJobs []func()
	stopRecording                 func() // of job logs; nil if that has not begun
}

// Start brings a cluster up and resumes the jobs that were not over.
func Start(ctx context.Context, opts Options) (c *Cluster, err error) {
	if opts, err = opts.withDefaults(); err != nil {
		return nil, err
	}
	c = newCluster(opts)
	started := c // what a return of nil does not forget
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

// withDefaults fills in what is not given and makes the folder.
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
	if err := cmp.Or(o.checkDAGSignatures(), access.CheckSettings(o.Settings)); err != nil {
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
	if o.Lake, err = o.Secrets.Reveal(o.Lake); err != nil { // others are told the setting, which keeps the names
		return o, fmt.Errorf("lake: %w", err)
	}
	return o, nil
}

// connectors returns Connectors, or else Weir's own.
func (o Options) connectors() *spec.Registry {
	if o.Connectors != nil {
		return o.Connectors
	}
	return builtin.Connectors()
}

func newCluster(opts Options) *Cluster {
	distributed := opts.TaskManagers != ""
	loader := &packs.Loader{Linked: opts.Jobs, Dir: opts.Dir, Code: pack.Loader{
		Dir: opts.pluginDir(), Apart: opts.Apart,
		Alone: distributed, // the job manager of a cluster leaves users' code to other processes
		Text:  jobfile.Loader(opts.connectors(), flowSettings(opts.Secrets, opts.Settings)),
	}}
	return &Cluster{opts: opts, packs: &packs.Library{Loader: loader, Distributed: distributed}}
}

func (o *Options) pluginDir() string { return filepath.Join(o.Dir, "plugins") }

// Close stops everything without ending jobs: as after a kill, the next Start
// resumes them from their last complete epoch.
func (c *Cluster) Close() error {
	errs := []error{c.indexes.close()}
	if c.backups != nil {
		c.backups.Close()
	}
	if c.Scheduler != nil && c.Schedules() != nil {
		c.Schedules().Close()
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
	if c.stopRecording != nil {
		c.stopRecording()
	}
	if c.rows != nil {
		errs = append(errs, c.rows.Close())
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

// Settings are the named connections and where the lake is; secrets have their names.
func (c *Cluster) Settings() map[string]string { return c.opts.Settings }

// Lake returns where the tables are, with the values of secrets: it is to be opened, not shown.
func (c *Cluster) Lake() (string, error) { return c.opts.Secrets.Reveal(c.opts.Settings["lake.root"]) }

// Schedules returns what runs DAGs while this job manager leads; nil before Resume.
func (c *Cluster) Schedules() *runner.Runner { return c.Scheduler.runner.Load() }

// Book returns what is known of DAGs.
func (c *Cluster) Book() *book.Book { return c.book }

// Suspend stops every job with a checkpoint, from which the next Start resumes it;
// retention gives it up when the job has newer ones.
func (c *Cluster) Suspend(ctx context.Context) error { return c.Jobs.Suspend(ctx) }

// Wait waits until no job is live, and returns their last infos.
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

// sortDir holds the rows of tables while they are sorted.
func (o *Options) sortDir() string { return filepath.Join(o.Dir, "sort") }

// State returns what reads the keyed state in the checkpoints of the cluster's jobs.
func (c *Cluster) State() savepoints.StateTables { return c.Savepoints.Tables() }

// withJobLogs returns the recorder of job logs and a logger that writes to it. It makes one if none is given.
func withJobLogs(given *joblog.Recorder, log *slog.Logger, secrets *secret.Store) (*joblog.Recorder, *slog.Logger) {
	if given != nil {
		return given, log
	}
	r := joblog.NewRecorder(clock.Wall(), secrets.HideLine)
	return r, r.Logger(log)
}
