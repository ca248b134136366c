package jobmanager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/balance"
	"github.com/weirstream/weir/jobmanager/chain"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/stream/spi"
)

// This file defines Manager, the job manager while it leads. A Manager is created for one Raft term, and is closed when
// that leadership ends. It starts one driver (driver.go) for each live job, routes the messages of task managers and
// the requests of users to those drivers, and appends commands to the Raft log.
//
// Invariants:
//   - Every command and every message to a task manager carries the Manager's term, so a former leader is fenced.
//   - A job has at most one driver at a time.
//   - A command is appended only if all job managers are new enough to apply it.
//   - Closing a Manager changes no job. The next leader continues from the log.

// A Log is the replicated log as the job manager needs it; cluster.Log is one.
type Log interface {
	// Append returns the state machine's result once the entry is durable and applied. After an error, the entry may
	// still be applied, and the caller may append it again.
	Append(entry []byte) (any, error)
	Term() uint64
}

// Options configures a Manager. A zero field means its default. A default that is not zero ends the field's comment.
type Options struct {
	Store   objstore.Store // the checkpoint store; required
	Slots   int            // of the only task manager, until SetNodes is called; 6
	Lease   time.Duration  // of task managers; objects of discarded epochs are kept for twice as long; 8s
	StayPut bool           // running jobs are not moved to balance the task managers
	// ViewClock replaces the time that the time filters of views see. It is for tests, and may be nil.
	ViewClock func() time.Time
	// KeepJobs is how many ended jobs are remembered; negative: all; 50.
	KeepJobs int
	// Outlived says that task managers keep running for one lease after they have lost their job manager. A new leader
	// then takes their jobs over without a restart.
	Outlived bool
	// Pack returns the present path of a pack, which is a job's packaged code, because its folder may have moved since
	// the submission. nil leaves paths unchanged.
	Pack func(path string) string
	// Held reports whether Resume leaves the live job of a pipeline suspended, until Continue or a
	// submission that replaces it; nil: none.
	Held func(dataflow.Pipeline) bool
	// Release is called with a job whose Graph has sources that nothing can resume any more, after a cancel or an
	// upgrade. It may be nil.
	Release func(context.Context, *fsm.Job)
	// Runtime lets users skip and replay records; nil: they cannot.
	Runtime Runtime
	// Sinks has the built-in drivers by kind. It may be nil.
	Sinks map[string]spi.SinkDriver
	// Views lets the jobs of a diamond checkpoint in rounds; nil: they do not.
	Views Views
	// Loads returns the gossiped job.Node.Load of nodes, by address. It may be nil.
	Loads func() map[string]float64
	// Sick returns the job.Node.Sick of the nodes that have one, by address. It may be nil. Whoever sees its result
	// change calls NotifyNodesChanged.
	Sick func() map[string]string
	// Level returns the newest protocol version that all job managers support. It is nil if there is only one.
	Level func() int
	// Erases reports whether the lake may have erasures of personal data. Deployments wait for it. It may be nil.
	Erases func(context.Context) bool
	// Alias returns the new name of a renamed pipeline, or "". It must not block, and may be nil.
	Alias func(pipeline string) string
	Clock clock.Clock  // the wall clock
	Log   *slog.Logger // discards

	// Waits reports whether the suspended job of a pipeline waits for an upgrade, also under a new leader. It may be nil.
	Waits func(context.Context, dataflow.Pipeline) bool
}

// A Manager is the job manager while it is the Raft leader. The zero value is not usable.
type Manager struct {
	packCache atomic.Pointer[map[checkpoint.Ref]string] // the pack of each checkpoint, as NamedPacks saw last

	opts        Options
	term        dataflow.Term // the one in which it was elected
	machine     *Replica
	log         Log
	link        control.Link    // to the task managers
	ctx         context.Context // ends at Close
	cancel      context.CancelFunc
	random      lockedRand
	leads       atomic.Bool
	leaderSince time.Duration              // monotonic; valid once leads is true
	members     atomic.Pointer[[]job.Node] // the task managers; nil: one with Options.Slots
	journals    *journal.Cluster
	chains      chainBoard
	diamonds    diamonds
	mover       mover
	notifyMu    sync.Mutex // serializes NotifyNodesChanged
	drainMu     sync.Mutex // serializes changes to the list of drained nodes

	mu struct {
		sync.Mutex
		drivers map[dataflow.JobID]*driver
		views   map[dataflow.JobID]*statusView // of running drivers, and of remembered jobs
		leases  map[dataflow.JobID]clock.Timer // each fires when the lease of a live job expires
		refused []Refusal
		closed  bool
	}
	wg sync.WaitGroup
}

// New returns a Manager that appends to log, reads replica, and reaches the task managers through down. It runs no job
// until Resume is called.
func New(opts Options, replica *Replica, log Log, down control.Link) (*Manager, error) {
	if opts.Store == nil || replica == nil || log == nil || down == nil {
		return nil, errors.New("jobmanager: Store, replica, log and down link are required")
	}
	opts.Slots = cmp.Or(opts.Slots, 6)
	opts.Lease = cmp.Or(opts.Lease, 8*time.Second)
	opts.KeepJobs = max(0, cmp.Or(opts.KeepJobs, 50)) // in the log, 0 means all
	opts.Clock = cmp.Or(opts.Clock, clock.Wall())
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	now := uint64(opts.Clock.Now().UnixNano())
	m := &Manager{opts: opts, term: dataflow.Term(log.Term()), machine: replica, log: log, link: down}
	m.random.r = rand.New(rand.NewPCG(now, log.Term()))
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.journals = m.newJournals()
	m.chains.Board = chain.NewBoard()
	m.diamonds = diamonds{m: m, leaderSince: m.opts.Clock.Now(), running: map[dataflow.JobID]*driver{}}
	m.mu.drivers, m.mu.views = map[dataflow.JobID]*driver{}, map[dataflow.JobID]*statusView{}
	m.mover.m, m.mover.moving = m, map[dataflow.JobID]balance.Scheduled{}
	m.mu.leases = map[dataflow.JobID]clock.Timer{}
	return m, nil
}

// A lockedRand is a random number generator that is safe for concurrent use.
type lockedRand struct {
	mu sync.Mutex
	r  *rand.Rand // guarded by mu
}

// next returns a number in [0, 1), for the jitter of retries.
func (j *lockedRand) next() float64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.r.Float64()
}

// nextID returns a number that identifies a request.
func (j *lockedRand) nextID() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.r.Uint64()
}

// objects returns the means to read and write checkpoints.
func (m *Manager) objects() checkpoint.Objects {
	return checkpoint.Objects{Store: m.opts.Store, Clock: m.opts.Clock, Jitter: m.random.next, Journal: journal.Lookup}
}

// Send receives a message from a task manager, and passes it to the driver of its job. It implements control.Link.
func (m *Manager) Send(msg control.Message) {
	to := msg.Target()
	m.mu.Lock()
	d := m.mu.drivers[to.Job]
	m.mu.Unlock()
	if d != nil {
		if r, ok := msg.(control.Report); ok {
			d.status.requests.add(r, m.opts.Clock.Now())
		}
		d.inbox.Put(job.Message{Message: msg})
	} else if _, ok := msg.(control.Running); ok {
		// The node still runs an attempt of a job that has no driver here, so it must stop that.
		j := m.machine.job(to.Job)
		m.sendToNode(control.Cancel{To: to, Final: j == nil || j.Phase.Terminal()})
	}
}

// sendToNode sends a message to a task manager, with this leader's term as the fencing token.
func (m *Manager) sendToNode(msg control.Message) {
	m.link.Send(control.Readdress(msg, func(to *control.To) { to.Term = m.term }))
}

// withPackPath returns a message with the present path of its pack.
func (m *Manager) withPackPath(msg control.Message) control.Message {
	if m.opts.Pack == nil {
		return msg
	}
	switch d := msg.(type) {
	case control.Deploy:
		d.Pack = m.opts.Pack(d.Pack)
		return d
	case control.Prepare:
		d.Pack = m.opts.Pack(d.Pack)
		return d
	}
	return msg
}

// Term returns the Raft term in which this job manager was elected.
func (m *Manager) Term() dataflow.Term { return m.term }

// Leads reports whether Resume has succeeded.
func (m *Manager) Leads() bool { return m.leads.Load() }

// Resume takes up the leadership. It first appends a command that fences all former leaders, and waits until the log
// accepts it. It then starts a driver for every live job.
func (m *Manager) Resume() {
	r := m.append(m.ctx, fsm.Command{Lead: &fsm.Lead{}})
	if r.Err != nil {
		if m.ctx.Err() == nil {
			m.opts.Log.Error("this job manager does not lead", "term", m.term, "err", r.Err)
		}
		return
	}
	m.resumeAll()
	m.leaderSince = m.opts.Clock.Monotonic()
	m.leads.Store(true)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.members.Load() != nil && !m.opts.StayPut && !m.mu.closed { // without members there is only one task manager
		m.wg.Go(func() { m.mover.run(m.ctx) })
	}
}

// startDriver starts the driver of a job, unless it has one. When the driver exits, the statuses of jobs that the log
// has forgotten are dropped.
func (m *Manager) startDriver(j *fsm.Job) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed || m.mu.drivers[j.ID] != nil {
		return
	}
	m.watchLease(j)
	d := newDriver(m, j)
	v := m.mu.views[j.ID]
	if v != nil { // it continues the status of the job's previous driver
		d.status = v
	}
	m.mu.drivers[j.ID], m.mu.views[j.ID] = d, d.status
	m.wg.Go(func() {
		defer close(d.removed)
		d.run()
		d.status.markEnded()
		if m.ctx.Err() != nil { // all drivers are exiting, and each would list all jobs for nothing
			m.mu.Lock()
			defer m.mu.Unlock()
			delete(m.mu.drivers, j.ID)
			return
		}
		remembered, names := map[dataflow.JobID]bool{}, map[dataflow.Pipeline]bool{}
		for _, j := range m.machine.jobs() {
			remembered[j.ID], names[j.Pipeline] = true, true
		}
		m.chains.keep(names)
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.mu.drivers, j.ID)
		maps.DeleteFunc(m.mu.views, func(id dataflow.JobID, _ *statusView) bool {
			return !remembered[id] && m.mu.drivers[id] == nil
		})
	})
}

// append appends a command to the Raft log, and returns its result. It retries until the log answers or ctx ends, so
// the command may be applied more than once.
func (m *Manager) append(ctx context.Context, c fsm.Command) fsm.Result {
	c.At, c.Term = m.opts.Clock.Now().UnixMicro(), m.term
	if err := m.checkLevel(c); err != nil {
		return fsm.Result{Err: err}
	}
	entry, err := json.Marshal(c)
	if err != nil {
		return fsm.Result{Err: fmt.Errorf("jobmanager: command: %w", err)}
	}
	for {
		ans, err := m.log.Append(entry)
		if err == nil {
			return ans.(fsm.Result)
		}
		if serr := clock.Sleep(ctx, m.opts.Clock, 100*time.Millisecond); serr != nil {
			return fsm.Result{Err: errors.Join(serr, err)}
		}
	}
}

// ErrNoJob reports a job that does not exist or has ended.
var ErrNoJob = errors.New("jobmanager: no such live job: weir list shows them")

// An endedJobError is the ErrNoJob of a job that has ended or is suspended, and is still remembered.
type endedJobError struct{ job *fsm.Job }

func (e *endedJobError) Error() string {
	if e.job.Phase == fsm.Suspended && e.job.Access.Denied != "" {
		return fmt.Sprintf("%s of pipeline %q is suspended: %s", e.job.ID, e.job.Pipeline, e.job.Access.Denied)
	}
	if e.job.Phase == fsm.Suspended {
		return fmt.Sprintf("%s of pipeline %q rests: it goes on when weir is started with it", e.job.ID, e.job.Pipeline)
	}
	return fmt.Sprintf("%s of pipeline %q is over: %s at %s", e.job.ID, e.job.Pipeline, e.job.Phase, time.UnixMicro(e.job.Changed).UTC().Format(time.RFC3339))
}

func (e *endedJobError) Is(target error) bool { return target == ErrNoJob }

// noJob returns the ErrNoJob for a job without a driver.
func (m *Manager) noJob(id dataflow.JobID) error {
	j := m.machine.job(id)
	if j != nil && (j.Phase.Terminal() || j.Phase == fsm.Suspended) {
		return &endedJobError{j}
	}
	return fmt.Errorf("job %q: %w", id, ErrNoJob)
}

func (m *Manager) driver(id dataflow.JobID) (*driver, error) {
	m.mu.Lock()
	d := m.mu.drivers[id]
	m.mu.Unlock()
	if d == nil {
		return nil, m.noJob(id)
	}
	return d, nil
}

// Cancel stops a job without a savepoint. The pipeline's next job resumes from its last checkpoint (job/cancel.go).
func (m *Manager) Cancel(ctx context.Context, id dataflow.JobID) error {
	m.wakeIfAwaiting(id)
	_, err := m.askDriver(ctx, id, func(id int) job.Event { return job.Cancel{ID: id} })
	if err == nil {
		m.releaseEnded(ctx, id)
	}
	return err
}

// Stop ends a job with a savepoint, and returns that. With drain, its sources end first, all windows and timers fire,
// and the job finishes.
func (m *Manager) Stop(ctx context.Context, id dataflow.JobID, drain bool) (checkpoint.Ref, error) {
	if drain {
		m.wakeIfAwaiting(id)
	} else if ref, ended, err := m.finishIfAwaiting(ctx, id); ended {
		return ref, err
	}
	// A source in rounds ends at its last target version, so it must first catch up with its inputs.
	if drain && m.diamonds.governs(id) {
		j := m.machine.job(id)
		if j != nil && j.Phase == fsm.Running {
			m.diamonds.readStoredViews(ctx) // an input may have been drained just now
			if _, err := m.diamonds.catchUp(ctx, id); err != nil {
				return checkpoint.Ref{}, fmt.Errorf("the checkpoint before the drain has failed: %w", err)
			}
		}
	}
	return m.askDriver(ctx, id, func(id int) job.Event { return job.Stop{ID: id, Drain: drain} })
}

// Checkpoint takes a checkpoint now, or a savepoint that retention never touches.
func (m *Manager) Checkpoint(ctx context.Context, id dataflow.JobID, savepoint bool) (checkpoint.Ref, error) {
	if savepoint {
		return m.takeCheckpoint(ctx, id, checkpoint.Savepoint)
	}
	if m.diamonds.governs(id) {
		return m.diamonds.catchUp(ctx, id)
	}
	return m.takeCheckpoint(ctx, id, checkpoint.OnDemand)
}

func (m *Manager) takeCheckpoint(ctx context.Context, id dataflow.JobID, kind checkpoint.Kind) (checkpoint.Ref, error) {
	return m.askDriver(ctx, id, func(id int) job.Event { return job.Take{ID: id, Kind: kind} })
}

// Dispose deletes a savepoint of a pipeline, or the checkpoint that a suspension has left.
func (m *Manager) Dispose(ctx context.Context, p dataflow.Pipeline, e dataflow.Epoch) error {
	if m.machine.pipeline(p) != nil {
		if err := m.journals.Pipeline(p).Claim(ctx); err != nil {
			return err
		}
	}
	pl := m.machine.pipeline(p)
	if pl == nil {
		return notFound("there is no pipeline %q", p)
	}
	for _, rec := range pl.Epochs {
		if rec.Epoch != e {
			continue
		}
		if pl.Pinned(e) {
			return fmt.Errorf("epoch %d of pipeline %q has the state of lost history, and is pinned for a week", e, p)
		}
		if rec.Kind != checkpoint.Savepoint && rec.Kind != checkpoint.Suspend {
			return fmt.Errorf("epoch %d of pipeline %q is a %s, not a savepoint: retention takes care of it", e, p, rec.Kind)
		}
		defer m.notifyDriver(p, job.Garbage{})
		defer m.writeJournal(ctx, p)
		return m.append(ctx, fsm.Command{Drop: &fsm.DropEpochs{Pipeline: p, Epochs: []dataflow.Epoch{e}}}).Err
	}
	return notFound("pipeline %q has no savepoint %d", p, e)
}

// askDriver sends a user's request to the driver of a job, and waits for the reply.
func (m *Manager) askDriver(
	ctx context.Context, id dataflow.JobID, event func(id int) job.Event,
) (checkpoint.Ref, error) {
	d, err := m.awaitDriver(ctx, id)
	if err != nil {
		return checkpoint.Ref{}, err
	}
	reply := make(chan userReply, 1)
	d.inbox.Put(userRequest{event, reply})
	select {
	case a := <-reply:
		return a.ref, a.err
	case <-d.done:
		// The driver may have replied just before it exited.
		select {
		case a := <-reply:
			return a.ref, a.err
		default:
			if !d.Over() {
				return checkpoint.Ref{}, fmt.Errorf("job %s: %w", id, ErrNotLeading)
			}
			return checkpoint.Ref{}, m.noJob(id)
		}
	case <-ctx.Done():
		return checkpoint.Ref{}, ctx.Err()
	}
}

// Suspend suspends all jobs, for an orderly shutdown. Each takes a checkpoint if it can, and stays live, so that the
// next Manager resumes it from there. Retention discards that checkpoint once the job has newer ones.
func (m *Manager) Suspend(ctx context.Context) error {
	m.mu.Lock()
	var ids []dataflow.JobID
	for id := range m.mu.drivers {
		ids = append(ids, id)
	}
	m.mu.Unlock()
	errs := make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() {
			_, errs[i] = m.askDriver(ctx, id, func(id int) job.Event { return job.Stop{ID: id, Suspend: true} })
			if errors.Is(errs[i], ErrNoJob) {
				errs[i] = nil
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Close stops the drivers without changing their jobs. A later Manager resumes them.
func (m *Manager) Close() {
	m.cancel()
	m.mu.Lock()
	m.mu.closed = true
	for _, d := range m.mu.drivers {
		d.cancel()
	}
	m.mu.Unlock()
	m.wg.Wait()
}
