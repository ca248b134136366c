package node

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/applies"
	"github.com/weirstream/weir/node/audits"
	"github.com/weirstream/weir/node/cleanup"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/diagnostics"
	"github.com/weirstream/weir/node/erasures"
	"github.com/weirstream/weir/node/monitor"
	"github.com/weirstream/weir/node/offload"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/protocol"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/node/replication"
	"github.com/weirstream/weir/node/savepoints"
	"github.com/weirstream/weir/project/erase/search"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// This file builds a Cluster when its job manager is elected. It creates the components of a leader for that one Raft
// term, and connects them to each other and to the task managers. No component knows the Cluster. Each gets only the
// small interfaces and the functions that it declares.
//
// The components are built in the order in which they depend on each other. The erasure coordinator comes late, and
// earlier components reach it through closures. That is safe because no request is served, and the job manager decides
// nothing, before buildLeader has returned.

// buildLeader creates the components for the term in which this node was elected. They decide nothing before
// Jobs.Resume. others returns the addresses of the other job managers, and is nil in a cluster that cannot have any.
func (c *Cluster) buildLeader(ctx context.Context, replicated *raftState, log *cluster.Log, others func() []string) (err error) {
	opts := c.opts
	c.tokens, c.book, c.raft = replicated.tokens, replicated.schedules, log
	c.versions = protocol.Gate{Level: replicated.level.Now, Members: c.memberList, Patience: 3 * announceInterval}
	// No other job manager can read this log, so the newest protocol level is usable at once.
	if others == nil {
		c.versions.Level = replicated.level.Known
	}
	if err := c.openStores(ctx); err != nil {
		return err
	}
	// The job manager and the task managers each need a link to the other, so both are connected later.
	up, down := new(lateLink), new(lateLink)
	distributed := opts.TaskManagers != ""
	if !distributed || opts.Slots > 0 {
		if distributed {
			if c.rows, err = exchange.Listen(exchange.Options{Log: opts.Log}); err != nil {
				return err
			}
			c.rows.SetHeartbeatTimeout(opts.Lease / 2)
		}
		opts.taskAPI = http.HandlerFunc(c.serveTaskRequest)
		if c.agent, err = startAgent(opts, "", c.store, c.packs.Loader, c.rows, up); err != nil {
			return err
		}
	}
	c.Jobs, err = jobmanager.New(jobmanager.Options{
		Store: c.store, Slots: opts.Slots, KeepJobs: opts.KeepJobs, Held: opts.Held, Lease: opts.Lease,
		StayPut: opts.StayPut, Log: opts.Log, Outlived: distributed, ViewClock: opts.ViewClock,
		Release: c.datasets.ReleaseInputs, Pack: c.packs.Relocate, Loads: c.loads, Level: c.versions.Level,
		Runtime: jobRuntime{c.datasets, c.packs}, Views: lakeViews{c.datasets}, Sick: diskView{c}.sick,
		Sinks: c.datasets.Connectors().SinkDrivers(), Erases: c.settings.Store.MayErase, Alias: c.settings.Store.AliasOf,
		Waits: func(ctx context.Context, p dataflow.Pipeline) bool { return c.erasures.KeepsSuspended(ctx, p) },
	}, replicated.jobs, log, down)
	if err != nil {
		return err
	}
	c.buildOperations(down)
	up.connect(routeUpstream(c.Jobs, c.Diagnostics, c.Scheduler, c.audits))
	var tms control.Link = c.agent
	if distributed {
		if err := c.openMembers(ctx, up, markerKeyOf(log), others); err != nil {
			return err
		}
		tms = c.members
	}
	// openMembers has made the folders in c.opts absolute, and what follows needs them so.
	identity := replication.NewIdentity(log.Self().Cluster, c.opts.Checkpoints)
	down.connect(func(m control.Message) { tms.Send(identity.AddTo(c.Diagnostics.AddLogFolder(m))) })
	c.buildJobServices()
	c.cleanup = newCollector(c)

	// Leftovers of earlier runs only waste disk space, so a failure to delete them is not fatal.
	if err := c.cleanup.PruneAtStart(); err != nil {
		opts.Log.Warn("packs that no job names stay", "error", err)
	}
	if err := os.RemoveAll(opts.sortDir()); err != nil {
		opts.Log.Warn("temporary files of an earlier run stay", "error", err)
	}
	index.RemoveAbandoned(opts.Dir)
	slots := replication.Options{Jobs: c.Jobs, Datasets: c.datasets, Identity: identity, Released: c.Queries.Released}
	c.stopAfterJobs = []func(){c.Rebuilds.Start(), replication.ReleaseSlots(slots), c.erasures.Wait, c.Applies.Wait}
	c.stopBeforeJobs = []func(){c.cleanup.Start(), diskView{c}.follow(),
		webhookPublisher{c.Jobs, c.opts}.start(!distributed)}
	return nil
}

// openStores opens the checkpoint store, and builds the components that need no job manager.
func (c *Cluster) openStores(ctx context.Context) error {
	opts := c.opts
	lake, _ := c.Lake() // a secret that has gone since the start must not keep this node from leading
	c.Audit = audit.New(cmp.Or(lake, opts.Lake), clock.Wall(), opts.Log)
	c.settings = &projects.Settings{
		Cluster: opts.Settings, Secrets: opts.Secrets, SignedOnly: c.RequiresSignatures(), Log: opts.Log,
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
	c.store = taggingStore{store}
	c.packs.Store = c.store
	c.settings.Store = projects.NewStore(projects.Options{
		Objects: c.store, Leads: c.raft.Verify, Clock: clock.Wall(), Log: opts.Log,
	})
	c.history = archive.New(archive.Options{
		Store: c.store, Age: opts.KeepRuns, Bytes: opts.KeepRunBytes, Delete: leaderStore(c).DeleteAsLeader, Log: opts.Log,
	})
	return nil
}

// buildOperations builds the components that must exist before a task manager can send anything, and their
// dependencies.
func (c *Cluster) buildOperations(down control.Link) {
	opts, name := c.opts, "local"
	var members func() []remote.Member
	if opts.TaskManagers != "" {
		name, members = "jobmanager/"+c.raft.Self().Node, c.memberList
	}
	checkpoints, _ := opts.Secrets.Reveal(opts.Checkpoints) // that succeeded when the store was opened
	c.Access = access.NewGuard(access.Options{
		Lake: opts.Lake, Files: access.NewFileRules(opts.Settings, opts.Dir, opts.Secrets.Dir(), checkpoints),
		Settings: opts.Settings, Connectors: opts.connectors, Secrets: opts.Secrets, Log: opts.Log,
		Jobs: c.Jobs, Plans: packPlans{c.packs, opts.connectors}, DAGs: c.book, Submitter: c.submitterOf,
	})
	c.monitor = monitor.New(monitor.Options{
		Jobs: c.Jobs, Book: c.book, Settings: c.settings, Store: c.store,
		Lake: opts.Lake, Connectors: opts.connectors(), Leads: c.raft.Verify, Log: opts.Log,
		PublicReason: jobAccess{c}.publicReason,
		Audits: func(ctx context.Context, p *api.Project) map[api.Dataset]*api.ViewAudit {
			return c.audits.Audits(ctx, p)
		},
	})
	c.Diagnostics = diagnostics.New(diagnostics.Options{
		Node: name, Jobs: c.Jobs, TaskManagers: down, Members: members,
		Store: c.store, Logs: opts.JobLogs, Secrets: opts.Secrets,
	})
	c.Offload = &offload.Router{
		Members: func() []remote.Member { return workingMembers(c) }, Ask: c.Diagnostics.Ask,
		Lake: opts.Settings["lake.root"], Secrets: opts.Secrets, Log: opts.Log,
	}
	c.stopRecording = c.Diagnostics.Record()
	c.Scheduler = &Scheduler{
		opts: opts, book: c.book, store: c.store, packs: c.packs, settings: c.settings, versions: c.versions,
		access: c.Access, jobs: c.Jobs, members: members, down: down,
	}
	c.backups, c.audits = newBackups(c), audits.New(auditOptions(c))
	c.monitor.AddFindings(c.audits.Findings)
}

// buildJobServices builds the components that plan, check and change jobs.
func (c *Cluster) buildJobServices() {
	opts := c.opts
	c.Savepoints = savepoints.New(savepoints.Options{
		Checkpoints: opts.Checkpoints, Lake: opts.Lake, SortDir: opts.sortDir(), SignedOnly: c.RequiresSignatures(),
		Stores: builtin.Openers(), Secrets: opts.Secrets, Jobs: c.Jobs, Access: c.Access,
	})
	c.ProjectService = projects.NewService(projects.ServiceOptions{
		Settings: c.settings, Cluster: opts.Settings, Signers: opts.Signers,
		Jobs: c.Jobs, Access: c.Access, SameTable: c.datasets.SameTable,
		WhileNoErasure: func(ctx context.Context, project string, f func() error) error {
			return c.erasures.WhileIdle(ctx, project, f)
		},
	})
	c.Applies = applies.New(applies.Options{
		Cluster: c.raft.Self().Cluster, Objects: c.store, Records: c.Projects(), Leads: c.raft.Verify,
		Connectors: opts.connectors(), Log: opts.Log,
	})
	c.Queries = queries.NewPlanner(queries.Options{
		Jobs: c.Jobs, Packs: c.packs, Datasets: c.datasets, Secrets: opts.Secrets, Log: opts.Log,
		CheckpointInterval: opts.CheckpointInterval, CheckConnectors: c.checkConnectors, MayTouch: c.Access.MayTouch,
		StartOf: c.Savepoints.StartOf, WhileChanging: c.ProjectService.WhileChanging,
		NewSubmission: func(ctx context.Context, r jobmanager.Request, old *fsm.Job) (jobmanager.Submission, error) {
			return c.buildSubmission(ctx, RunRequest(r), old)
		},
	})
	c.Rebuilds = queries.NewRebuilds(c.Queries, func(ctx context.Context, p dataflow.Pipeline) error {
		return c.erasures.CheckFree(ctx, p)
	})
	c.systems = systemChecker{c.Jobs, c.Queries, c.datasets, c.agent == nil}
	c.erasures = erasures.New(erasureOptions(c))
}

func erasureOptions(c *Cluster) erasures.Options {
	o := erasures.Options{
		Jobs: c.Jobs, Projects: c.Projects(), Rebuilds: c.Rebuilds, DAGs: c.book, Packs: c.packs, Datasets: c.datasets,
		Secrets: c.opts.Secrets, Log: c.opts.Log,
		Store: c.store, Checkpoints: c.opts.Checkpoints, HasLake: c.opts.Settings["lake.root"] != "",
		Distributed: c.members != nil, SortDir: c.opts.sortDir(),
		SetPlan: c.Queries.SetPlan, JobLog: c.Diagnostics.JobLog, Outside: c.Overview().Outside,
		ForgetApplyErrors: c.Projects().Deployments.ForgetErrors,
		Here:              c.opts.searchNode(), Searchers: func() []search.Searcher { return searchers(c) },
	}
	if c.agent != nil {
		o.FormerState = c.agent.formerStateDir
	}
	return o
}

// leaderStore returns the checkpoint store for deletions, which first verify that this job manager still leads.
func leaderStore(c *Cluster) cleanup.Store {
	return cleanup.Store{Store: c.store, Leads: c.raft.Verify, Lease: c.opts.Lease}
}

func newCollector(c *Cluster) *cleanup.Collector {
	collector := &cleanup.Collector{
		Jobs: c.Jobs, DAGs: c.book, History: c.history, Packs: c.packs, Store: leaderStore(c), Log: c.opts.Log,
		Lake: c.opts.Lake, KeepDropped: c.opts.KeepDropped, OtherSchedules: c.backups.OtherSchedules,
		Anchors: cleanup.Anchors{
			Jobs: c.Jobs, Store: leaderStore(c), Lake: c.opts.Lake, Log: c.opts.Log, MayWrite: c.Access.MayWriteFolder,
			DeleteCheckpoints: func(ctx context.Context, p dataflow.Pipeline) error {
				_, _, err := c.Jobs.Rewriter(p).DeleteBefore(ctx, math.MaxInt64)
				return err
			},
		},
	}
	if c.agent != nil {
		collector.Running = c.agent.attempts.packsInUse
	}
	return collector
}

func newBackups(c *Cluster) *recovery.Backups {
	return recovery.NewBackups(recovery.Options{
		State: recovery.NewState(c.tokens, c.book), Raft: c.raft, Journals: c.Jobs.Journals(), History: c.history,
		Lease: c.opts.Lease, Log: c.opts.Log,
		Restored: func() {
			r := c.Schedules()
			if r != nil {
				r.Wake()
			}
		},
	})
}

// startScheduling starts the DAG runner and the other background work that requires an established leader.
func (c *Cluster) startScheduling() {
	c.backups.Start()
	c.monitor.Start()
	users := c.Tokens(c.opts.Secret)
	r := runner.Start(runner.Options{
		Book: c.book, Nodes: c.Scheduler.taskNodes, Tasks: taskLink{c.Scheduler}, Look: sensors{c.opts.Lake, c.settings},
		Jobs: scheduledJobs{
			jobs: c.Jobs, packs: c.packs, settings: c.settings, log: c.opts.Log,
			idle: newIdleDetector(), submitter: c.submitterOf, buildSubmission: c.buildSubmission,
		},
		// The task manager inside an earlier leader has stopped with that leader's term.
		Dead: func(node string) bool { return strings.HasPrefix(node, localNodePrefix) },
		Tell: c.monitor.AlertOfDAG, May: submitterCheck(users), Pass: taskTokenIssuer(users),
		Signers: c.opts.Signers, Lease: c.opts.Lease, Log: c.opts.Log,
		Archive: c.history,
		Append: func(entry []byte) (any, error) {
			if err := c.backups.Open(); err != nil {
				return nil, err
			}
			return c.raft.Append(cluster.Entry(book.Machine, entry))
		},
		Changed: c.backups.SchedulesChanged,
	})
	c.Scheduler.runner.Store(r)
	c.erasures.Start()
	c.stopBeforeJobs = append(c.stopBeforeJobs, jobAccess{c}.watch())
	c.audits.Start()
}

// routeUpstream returns a function that routes each message of a task manager to the component that it is for.
func routeUpstream(jobs control.Link, d *diagnostics.Service, s *Scheduler, a *audits.Auditor) func(control.Message) {
	return func(m control.Message) {
		switch m := m.(type) {
		case control.Diagnosis:
			d.Deliver(m)
		case control.TaskEnded:
			r := s.runner.Load()
			if !a.Ended(m) && r != nil {
				r.Said(string(m.Job), runner.Ended{Exit: m.Exit, Reason: m.Reason, Answer: m.Answer})
			}
		default:
			jobs.Send(m)
		}
	}
}

// A lateLink is a control.Link whose receiver is created after its sender. It drops messages until connect is called.
type lateLink struct {
	to atomic.Pointer[func(control.Message)]
}

func (l *lateLink) connect(receive func(control.Message)) { l.to.Store(&receive) }

func (l *lateLink) Send(m control.Message) {
	receive := l.to.Load()
	if receive != nil {
		(*receive)(m)
	}
}
