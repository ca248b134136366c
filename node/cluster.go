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
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/datasets"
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
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/taskmanager/exchange"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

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

	command   func(pack string) ([]string, error) // of a job's process, for tests; the pack says
	batchRows int                                 // for tests; 0: as taskmanager.Options has it
	speaks    control.Versions                    // for tests; 0: as control.Speaks has it
	limits    process.Limits                      // likewise
	leased    time.Duration                       // of a task manager's workers; 0: they need none beside their job manager
	taskUser  string                              // as TaskManagerOptions has it
	asked     http.Handler                        // answers the processes of tasks

	allJobs int64 // replaces memtune.ForJobs in tests
}

// Build is a job's build function.
type Build = packs.Build

const (
	// MaxPackBytes is the largest pack that can be uploaded.
	MaxPackBytes = 1 << 30
	// UploadPattern is the name, as for os.CreateTemp, of uploaded packs in Options.Dir/packs that have not run yet.
	UploadPattern = packs.UploadPattern
)

// A Cluster is a running one-process cluster.
type Cluster struct {
	Jobs  *jobmanager.Manager
	Audit *audit.Log // of the lake

	Access         *access.Guard
	ProjectService *projects.Service
	Queries        *queries.Planner
	Rebuilds       *queries.Rebuilds
	Savepoints     *savepoints.Service

	opts     Options
	log      *cluster.Log  // nil if it is not this one's to close
	port     *cluster.Port // likewise
	store    objstore.Store
	agent    *agent          // nil if no subtasks run here
	rows     *exchange.Hub   // nil if they do, but none elsewhere
	members  *remote.Members // nil if nobody may join
	packs    *packs.Library
	tokens   *token.Book
	decides  *cluster.Log // log, whosever it is
	versions protocol.Gate
	datasets *datasets.Resolver
	down     control.Link // to all task managers
	book     *book.Book
	history  *archive.Archive              // of the runs that have left book
	runner   atomic.Pointer[runner.Runner] // of DAGs; nil before Resume
	backups  *recovery.Backups             // of tokens, DAGs and ended jobs
	idle     idleness                      // of the jobs of tasks
	gossip   *gossip.Gossip                // nil: there is none
	api      atomic.Pointer[http.Handler]  // for tasks; nil: they cannot ask
	tidying  func()                        // ends what tidies; nil: nothing does

	settings     *projects.Settings
	monitor      *monitor.Monitor
	stopRebuilds func()
	erasures     *erasures.Coordinator
	indexes      lazyIndexes
	stopSlots    func() // it is set together with stopRebuilds
	diagnostics  *diagnostics
	recording    func() // ends the recording of job logs; nil: it has not begun
}

// link is a control.Link whose far end is known later than its near end.
type link struct{ to atomic.Pointer[control.Link] }

func (l *link) Send(m control.Message) {
	p := l.to.Load()
	if p != nil {
		(*p).Send(m)
	}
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
	decided := newState(speaks(opts.speaks).Most)
	if c.log, err = cluster.OpenLog(ctx, cluster.LogOptions{Dir: filepath.Join(opts.Dir, "raft"), Logger: opts.Log}, decided.machines); err != nil {
		return nil, err
	}
	if err := c.lead(ctx, decided, c.log, nil); err != nil {
		return nil, err
	}
	c.Jobs.Resume()
	c.schedule()
	if c.port != nil {
		go welcome(c.port, func(conn net.Conn) { c.members.Take(conn) })
		go c.answerTasks()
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
	o.JobLogs, o.Log = recorded(o.JobLogs, o.Log, o.Secrets)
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
		Dir: opts.plugins(), Apart: opts.Apart,
		Alone: distributed, // the job manager of a cluster leaves users' code to other processes
		Text:  jobfile.Loader(opts.connectors(), flowSettings(opts.Secrets, opts.Settings)),
	}}
	return &Cluster{idle: idleness{rows: map[dataflow.JobID]int64{}, since: map[dataflow.JobID]time.Duration{}}, opts: opts, packs: &packs.Library{Loader: loader, Distributed: distributed}}
}

func (o *Options) plugins() string { return filepath.Join(o.Dir, "plugins") }

// lead makes the job manager of the term in which this node was elected. It decides
// nothing before Jobs.Resume. others returns where all job managers are, nil if there is one.
func (c *Cluster) lead(ctx context.Context, decided *state, log *cluster.Log, others func() []string) (err error) {
	opts := c.opts
	c.tokens, c.book, c.decides = decided.tokens, decided.schedules, log
	lake, _ := c.Lake() // a secret that has gone since the start must not keep this node from leading
	c.Audit = audit.New(cmp.Or(lake, opts.Lake), clock.Wall(), opts.Log)
	c.settings = &projects.Settings{
		Cluster: opts.Settings, Secrets: opts.Secrets, SignedOnly: len(opts.Signers) > 0, Log: opts.Log,
	}
	if _, err := c.settings.Channels(nil); err != nil {
		return err
	}
	c.datasets = &datasets.Resolver{
		Root: datasets.Lake(opts.Lake), Lake: c.Lake, Connectors: opts.connectors, Revealed: c.settings.Revealed,
		Secrets: opts.Secrets, Log: opts.Log,
	}
	store, err := openStore(ctx, opts.Secrets, opts.Checkpoints)
	if err != nil {
		return err
	}
	c.store = ownStore{store}
	c.packs.Store = c.store
	c.settings.Store = projects.NewStore(projects.Options{
		Objects: c.store, Leads: log.Verify, Clock: clock.Wall(), Log: opts.Log,
	})
	up, down := new(link), new(link)
	joined := opts.TaskManagers != ""
	if !joined || opts.Slots > 0 {
		if joined {
			if c.rows, err = exchange.Listen(exchange.Options{Log: opts.Log}); err != nil {
				return err
			}
			c.rows.SetSilence(opts.Lease / 2)
		}
		opts.asked = http.HandlerFunc(c.asked)
		if c.agent, err = startAgent(opts, "", c.store, c.packs.Loader, c.rows, up); err != nil {
			return err
		}
	}
	c.history = archive.New(archive.Options{Store: c.store, Age: opts.KeepRuns, Bytes: opts.KeepRunBytes, Delete: c.unshare, Log: opts.Log})
	c.down = down
	c.versions = protocol.Gate{Level: decided.level.Now, Members: c.memberList, Patience: 3 * announceEvery}
	if others == nil {
		c.versions.Level = decided.level.Known
	}
	if c.Jobs, err = jobmanager.New(jobmanager.Options{Store: c.store, Slots: opts.Slots, KeepJobs: opts.KeepJobs, Held: opts.Held, Release: c.datasets.ReleaseInputs, Lease: opts.Lease, StayPut: opts.StayPut, Pack: c.packs.Relocate, Log: opts.Log, Outlived: joined, Loads: c.loads, Runtime: jobRuntime{c.datasets, c.packs, c.versions}, Level: c.versions.Level,
		Views:     lakeViews{c.datasets},
		Waits:     func(ctx context.Context, p dataflow.Pipeline) bool { return c.erasures.KeepsSuspended(ctx, p) },
		Erases:    c.settings.Store.MayErase,
		Alias:     c.settings.Store.AliasOf,
		ViewClock: opts.ViewClock}, decided.jobs, log, down); err != nil {
		return err
	}
	c.monitor = monitor.New(monitor.Options{
		Jobs: c.Jobs, Book: c.book, Settings: c.settings, Store: c.store,
		Lake: opts.Lake, Connectors: opts.connectors(), Leads: log.Verify, Log: opts.Log,
	})
	c.diagnostics = newDiagnostics(c, log.Self().Node)
	c.recording = c.diagnostics.record()
	jm := c.diagnostics.up(splitLink{c.Jobs, c.runner.Load})
	up.to.Store(&jm)
	c.backups = newBackups(c)
	checkpoints, _ := opts.Secrets.Reveal(opts.Checkpoints) // that succeeded when the store was opened
	c.Access = access.NewGuard(access.Options{
		Lake: opts.Lake, Files: access.NewFileRules(opts.Settings, opts.Dir, opts.Secrets.Dir(), checkpoints),
		Settings: opts.Settings, Connectors: opts.connectors, Secrets: opts.Secrets, Log: opts.Log,
		Jobs: c.Jobs, Plans: packPlans{c.packs, opts.connectors}, DAGs: c.book, Submitter: c.submitterOf,
	})
	var tms control.Link = c.agent
	if joined {
		if err := c.openMembers(ctx, up, markOf(log), others); err != nil {
			return err
		}
		tms = c.members
	}
	tms = c.diagnostics.down(c.withIdentity(tms))
	down.to.Store(&tms)
	c.Savepoints = savepoints.New(savepoints.Options{
		Checkpoints: c.opts.Checkpoints, Lake: opts.Lake, SortDir: opts.sortDir(), SignedOnly: c.RequiresSignatures(),
		Stores: builtin.Openers(), Secrets: opts.Secrets, Jobs: c.Jobs, Access: c.Access,
	})
	c.ProjectService = projects.NewService(projects.ServiceOptions{
		Settings: c.settings, Cluster: c.opts.Settings, Signers: opts.Signers, Versions: c.versions,
		Jobs: c.Jobs, Access: c.Access, SameTable: c.datasets.SameTable,
		WhileNoErasure: func(ctx context.Context, project string, f func() error) error {
			return c.erasures.WhileIdle(ctx, project, f)
		},
	})
	c.Queries = queries.NewPlanner(queries.Options{
		Jobs: c.Jobs, Packs: c.packs, Datasets: c.datasets, Versions: c.versions, Secrets: opts.Secrets, Log: opts.Log,
		CheckpointInterval: opts.CheckpointInterval, CheckConnectors: c.check, MayTouch: c.Access.MayTouch,
		StartOf: c.Savepoints.StartOf, WhileChanging: c.ProjectService.WhileChanging,
		NewSubmission: func(ctx context.Context, r jobmanager.Request, old *fsm.Job) (jobmanager.Submission, error) {
			return c.submission(ctx, RunRequest(r), old)
		},
	})
	c.Rebuilds = queries.NewRebuilds(c.Queries, func(ctx context.Context, p dataflow.Pipeline) error {
		return c.erasures.CheckFree(ctx, p)
	})
	c.erasures = erasures.New(c.erasureOptions())
	named := c.Jobs.Packs()
	maps.Copy(named, scheduledPacks(c.book))
	if err := packs.PruneAtStart(opts.Dir, named); err != nil {
		opts.Log.Warn("packs that no job names stay", "error", err)
	}
	if err := os.RemoveAll(opts.sortDir()); err != nil {
		opts.Log.Warn("temporary files of an earlier run stay", "error", err)
	}
	index.RemoveAbandoned(opts.Dir)
	c.stopRebuilds = c.Rebuilds.Start()
	c.stopSlots = c.releaseSlots()
	tidying, doors := c.keepTidy(), c.keepDoors(!joined)
	c.tidying = func() { tidying(); doors() }
	return nil
}

// Close stops everything without ending jobs: as after a kill, the next Start
// resumes them from their last complete epoch.
func (c *Cluster) Close() error {
	errs := []error{c.indexes.close()}
	if c.backups != nil {
		c.backups.Close()
	}
	r := c.runner.Load()
	if r != nil {
		r.Close()
	}
	if c.monitor != nil {
		c.monitor.Close()
	}
	if c.tidying != nil {
		c.tidying()
	}
	if c.Jobs != nil {
		c.Jobs.Close()
	}
	if c.stopRebuilds != nil { // after the job manager, for whose handover it may be waiting
		c.stopRebuilds()
		c.stopSlots()
		c.erasures.Wait()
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
	if c.recording != nil {
		c.recording()
	}
	if c.rows != nil {
		errs = append(errs, c.rows.Close())
	}
	if c.log != nil {
		errs = append(errs, c.log.Close())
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

// Suspend stops every job with a checkpoint, from which the next Start resumes it;
// retention gives it up when the job has newer ones.
func (c *Cluster) Suspend(ctx context.Context) error { return c.Jobs.Suspend(ctx) }

// A RunRequest asks for a job.
type RunRequest jobmanager.Request

// Run submits a job. The pack is copied, so its file may go. Unless the request is Fresh, the job keeps
// the parameters that the last job of its pipeline was given.
func (c *Cluster) Run(ctx context.Context, r RunRequest) (dataflow.JobID, error) {
	return c.run(ctx, r, nil)
}

// run submits a job, in place of old where that is given.
func (c *Cluster) run(ctx context.Context, r RunRequest, old *fsm.Job) (_ dataflow.JobID, err error) {
	planning := c.lockFor(r)
	if planning != nil {
		planning.Lock()
		defer planning.Unlock()
	}
	if old != nil {
		release, err := c.Queries.HoldCarrying(ctx, old.Pipeline)
		defer release()
		if err != nil {
			return "", err
		}
	}
	var s jobmanager.Submission
	if old == nil {
		s, err = c.firstSubmission(ctx, r)
	} else {
		s, err = c.submission(ctx, r, old)
	}
	if err == nil {
		err = c.erasures.CheckFree(context.WithoutCancel(ctx), s.Pipeline) // ctx limits only the wait for slots
	}
	if err == nil {
		err = c.Queries.KeepReplacing(ctx, &s, r.Restore)
	}
	if err == nil {
		err = c.Queries.History.CheckOnlyCopies(ctx, &s)
	}
	if err == nil {
		err = c.Queries.History.Pin(ctx, &s)
	}
	if err != nil {
		return "", err
	}
	c.versions.DropLayouts(ctx, &s.Graph)
	defer c.packs.BlockCleanup()()
	if s.PackHash != "" {
		if err := c.packs.Publish(ctx, s.Pack); err != nil {
			return "", err
		}
	}
	var id dataflow.JobID
	err = c.ProjectService.WhileChanging(ctx, queries.ChangedAtOnce(&s), func() (err error) {
		id, err = c.submit(ctx, r, s)
		return err
	})
	if err == nil && r.Anchor != "" {
		if err := (anchors{c}).note(ctx, s.Pipeline, r.Anchor); err != nil {
			c.opts.Log.Warn("the job's checkpoints may outlive its anchor", "job", id, "err", err)
		}
	}
	return id, err
}

// Preview says what would become of the state of a job, named by its id or pipeline, if it
// went on with the pack of a request. It starts nothing. If the request has the same name, the pipeline needs neither
// a job nor a checkpoint.
func (c *Cluster) Preview(ctx context.Context, r RunRequest, against string) (*jobmanager.Preview, error) {
	old, err := c.Jobs.Job(against)
	named := r.Name == against
	if err != nil && named {
		old.Pipeline = dataflow.Pipeline(against)
	} else if err != nil {
		return nil, err
	}
	_, external := c.Savepoints.RestoreKey(r.Restore)
	if external || len(r.State) > 0 {
		return nil, errors.New("a plan compares only with the cluster's own checkpoints: leave out the savepoint and the tables")
	}
	r.Name = string(old.Pipeline)
	why := c.Queries.WhyStateless(old.Pipeline)
	if named && why != "" && !r.Fresh && r.Restore == "" {
		return c.Queries.PreviewFreshStart(ctx, jobmanager.Request(r), why)
	}
	s, err := c.plannedSubmission(ctx, r)
	if err != nil && (s.Nodes != nil || s.Changes != nil) {
		return &jobmanager.Preview{
			Job: old.ID, Refused: err.Error(), Changes: s.Changes, Nodes: s.Nodes, Readers: s.Readers,
		}, nil
	}
	defer c.packs.BlockCleanup()()
	if err == nil && s.PackHash != "" {
		err = c.packs.Share(ctx, s.Pack)
	}
	if err != nil {
		return nil, err
	}
	s.Unprobed = c.Queries.OperatorsOf(&s.Graph, r.Pending)
	return c.Queries.PreviewUpgrade(ctx, s, old.ID)
}

// check asks the drivers whether they take the connectors of a submission, in a job with a
// checkpoint every so often.
func (c *Cluster) check(s *jobmanager.Submission, every time.Duration, bounded bool) error {
	drivers := jobfile.DriversOf(c.opts.connectors())
	settings, err := c.settings.Revealed(s.Settings)
	if err != nil {
		return err
	}
	var errs []error
	for _, op := range s.Graph.Operators {
		if op.Connector == nil {
			continue
		}
		if !op.Connector.Own { // a connector of the job is asked by the worker that loads the job
			d := jobfile.Deployment{Settings: settings, CheckpointInterval: every, Bounded: bounded}
			if err := drivers.Admit(op, d); err != nil {
				errs = append(errs, fmt.Errorf("operator %q: %w", op.Name, err))
			}
		}
		op.Connector.AwaitedBy = "" // the log does not need it, and an older job manager would not know it
	}
	return c.opts.Secrets.HideError(errors.Join(errs...))
}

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

func (c *Cluster) erasureOptions() erasures.Options {
	o := erasures.Options{
		Jobs: c.Jobs, Projects: c.Projects(), Rebuilds: c.Rebuilds, DAGs: c.book, Packs: c.packs, Datasets: c.datasets,
		Versions: c.versions, Secrets: c.opts.Secrets, Log: c.opts.Log,
		Store: c.store, Checkpoints: c.opts.Checkpoints, HasLake: c.opts.Settings["lake.root"] != "",
		Distributed: c.members != nil, SortDir: c.opts.sortDir(),
		SetPlan: c.Queries.SetPlan, JobLog: c.JobLog, Outside: c.Overview().Outside,
		ForgetApplyErrors: c.Projects().Deployments.ForgetErrors,
	}
	if c.agent != nil {
		o.FormerState = c.agent.former
	}
	return o
}
