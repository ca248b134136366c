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
	"github.com/weirstream/weir/jobmanager/chain"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/journal"
)

// A Log is the replicated log as the job manager needs it; cluster.Log is one.
type Log interface {
	// Append returns the machine's answer when the entry is durable and applied. After
	// an error the entry may be applied still; it may be appended again.
	Append(entry []byte) (any, error)
	Term() uint64
}

// Options configures a Manager. A zero field means its default; those without
// one are required.
type Options struct {
	Store   objstore.Store // checkpoints; required
	Slots   int            // of the task manager behind Down; 6
	Lease   time.Duration  // objects of given-up epochs live twice as long; 8s
	StayPut bool           // running jobs do not spread over task managers that join
	// ViewClock replaces the time that the time filters of views see. It is for tests, and may be nil.
	ViewClock func() time.Time
	// KeepJobs is how many jobs that are over are remembered, the newest; 50; negative: all.
	KeepJobs int
	// Outlived says that task managers go on for a lease when their job manager is gone: jobs
	// that they run are taken over as they are.
	Outlived bool
	// Pack returns where a pack lies now that was kept under a path: the folder may have
	// moved since. nil: there.
	Pack func(path string) string
	// Held reports whether Resume leaves the live job of a pipeline suspended, until Continue or a
	// submission that replaces it; nil: none.
	Held func(dataflow.Pipeline) bool
	// Release is called with a job whose Graph has sources that nothing can resume any more, after a cancel or an
	// upgrade. It may be nil.
	Release func(context.Context, *fsm.Job)
	// Runtime lets users skip and replay records; nil: they cannot.
	Runtime Runtime
	// Views lets the jobs of a diamond checkpoint in rounds; nil: they do not.
	Views Views
	// Loads returns what nodes are said to have as job.Node.Load, by address; nil: nobody says.
	Loads func() map[string]float64
	// Level returns the newest version whose entries all job managers know; nil: there is one.
	Level func() int
	// Erases reports whether the lake may have erasures; nil: it has none. A job waits for it when it deploys subtasks.
	Erases func(context.Context) bool
	// Alias returns the new name of a renamed pipeline, or "". It must not block, and may be nil.
	Alias func(pipeline string) string
	Clock clock.Clock  // the wall clock
	Log   *slog.Logger // discards

	// Waits reports whether the suspended job of a pipeline waits for an upgrade, also under a new leader. It may be nil.
	Waits func(context.Context, dataflow.Pipeline) bool
}

// A Manager is a job manager that leads. The zero value is not usable.
type Manager struct {
	packCache atomic.Pointer[map[checkpoint.Ref]string] // the packs of the checkpoints that NamedPacks saw last

	opts        Options
	term        dataflow.Term // in which it was elected
	machine     *Replica
	log         Log
	link        control.Link
	ctx         context.Context // done when it is closed
	cancel      context.CancelFunc
	random      lockedRand
	leads       atomic.Bool
	leaderSince time.Duration              // monotonic: when it took the office; read behind leads
	members     atomic.Pointer[[]job.Node] // nil: Options.Slots
	journals    *journal.Cluster
	chains      chainBoard
	diamonds    diamonds
	drainMu     sync.Mutex // held by who changes which of them are drained

	mu struct {
		sync.Mutex
		drivers map[dataflow.JobID]*driver
		views   map[dataflow.JobID]*statusView // of drivers, and of jobs that are over and remembered
		leases  map[dataflow.JobID]clock.Timer // each fires when the lease of a live job expires
		refused []Refusal
		closed  bool
	}
	wg sync.WaitGroup
}

// A Replica is the state machine behind a lock: Raft applies, everyone reads.
// It implements cluster.Applier.
type Replica struct {
	mu sync.Mutex
	m  *fsm.Machine

	revision atomic.Uint64 // counts entries and snapshots
	revised  chan struct{} // closed at the next revision; nil while nobody waits for it
}

// bumpRevision starts the next revision. r.mu is held.
func (r *Replica) bumpRevision() {
	r.revision.Add(1)
	if r.revised != nil {
		close(r.revised)
		r.revised = nil
	}
}

// NewReplica returns an empty Replica.
func NewReplica() *Replica { return &Replica{m: fsm.New()} }

// Apply applies one entry; the answer is an fsm.Result, or an error for one that is not known.
func (r *Replica) Apply(entry []byte) any {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bumpRevision()
	answer := r.m.ApplyBytes(entry)
	if errors.Is(answer.Err, fsm.ErrUnknown) {
		return answer.Err
	}
	return answer
}

// Snapshot returns the encoded state.
func (r *Replica) Snapshot() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.m.Snapshot()
}

// Restore replaces the state.
func (r *Replica) Restore(b []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bumpRevision()
	return r.m.Restore(b)
}

// read returns what look finds in the state as it is now.
func read[T any](r *Replica, look func(*fsm.Machine) T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return look(r.m)
}

func (r *Replica) jobs() []*fsm.Job  { return read(r, (*fsm.Machine).Jobs) }
func (r *Replica) drained() []string { return read(r, (*fsm.Machine).Drained) }

func (r *Replica) job(id dataflow.JobID) *fsm.Job {
	return read(r, func(m *fsm.Machine) *fsm.Job { return m.Job(id) })
}

func (r *Replica) pipeline(p dataflow.Pipeline) *fsm.Pipeline {
	return read(r, func(m *fsm.Machine) *fsm.Pipeline { return m.Pipeline(p) })
}

// New returns a Manager that leads by log over the machine of replica. Jobs that
// were live resume when Resume is called.
func New(opts Options, replica *Replica, log Log, down control.Link) (*Manager, error) {
	if opts.Store == nil || replica == nil || log == nil || down == nil {
		return nil, errors.New("jobmanager: Store, replica, log and down link are required")
	}
	opts.Slots = cmp.Or(opts.Slots, 6)
	opts.Lease = cmp.Or(opts.Lease, 8*time.Second)
	opts.KeepJobs = max(0, cmp.Or(opts.KeepJobs, 50)) // to the log, 0 is all
	opts.Clock = cmp.Or(opts.Clock, clock.Wall())
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	now := uint64(opts.Clock.Now().UnixNano())
	m := &Manager{opts: opts, random: lockedRand{r: rand.New(rand.NewPCG(now, log.Term()))}, term: dataflow.Term(log.Term()), machine: replica, log: log, link: down}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.journals = m.newJournals()
	m.chains.Board = chain.NewBoard()
	m.diamonds = diamonds{m: m, leaderSince: m.opts.Clock.Now(), running: map[dataflow.JobID]*driver{}}
	m.mu.drivers, m.mu.views = map[dataflow.JobID]*driver{}, map[dataflow.JobID]*statusView{}
	m.mu.leases = map[dataflow.JobID]clock.Timer{}
	return m, nil
}

// lockedRand spreads pauses.
type lockedRand struct {
	mu sync.Mutex
	r  *rand.Rand // guarded by mu
}

func (j *lockedRand) next() float64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.r.Float64()
}

// nextID returns what no other submission is called.
func (j *lockedRand) nextID() uint64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.r.Uint64()
}

// objects is how checkpoints are read and written.
func (m *Manager) objects() checkpoint.Objects {
	return checkpoint.Objects{Store: m.opts.Store, Clock: m.opts.Clock, Jitter: m.random.next, Journal: journal.Lookup}
}

// Send takes a message from a task manager.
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
		j := m.machine.job(to.Job)
		m.sendToNode(control.Cancel{To: to, Final: j == nil || j.Phase.Terminal()})
	}
}

// sendToNode sends a message to a task manager, in the name of this term.
func (m *Manager) sendToNode(msg control.Message) {
	m.link.Send(control.Readdress(msg, func(to *control.To) { to.Term = m.term }))
}

// withPackPath returns a message with the place where its pack lies now.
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

// Term returns the one in which this job manager was elected.
func (m *Manager) Term() dataflow.Term { return m.term }

// Leads reports whether Resume has taken the office.
func (m *Manager) Leads() bool { return m.leads.Load() }

// Resume takes the office, so that former leaders can decide nothing more, and starts
// a driver for every job that is not over. It waits until the log takes entries.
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
}

func (m *Manager) startDriver(j *fsm.Job) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed || m.mu.drivers[j.ID] != nil {
		return
	}
	m.watchLease(j)
	d := newDriver(m, j)
	v := m.mu.views[j.ID]
	if v != nil { // of the driver before
		d.status = v
	}
	m.mu.drivers[j.ID], m.mu.views[j.ID] = d, d.status
	m.wg.Go(func() {
		defer close(d.removed)
		d.run()
		d.status.markEnded()
		if m.ctx.Err() != nil { // all drivers end, and each would list all jobs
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
		maps.DeleteFunc(m.mu.views, func(id dataflow.JobID, _ *statusView) bool { return !remembered[id] && m.mu.drivers[id] == nil })
	})
}

// append applies a command, trying again while the log is without a leader.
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

// ErrNoJob reports a job that is not there, or is over.
var ErrNoJob = errors.New("jobmanager: no such live job: weir list shows them")

// An endedJobError is the ErrNoJob of a job that is remembered.
type endedJobError struct{ job *fsm.Job }

func (e *endedJobError) Error() string {
	if e.job.Phase == fsm.Suspended {
		return fmt.Sprintf("%s of pipeline %q rests: it goes on when weir is started with it", e.job.ID, e.job.Pipeline)
	}
	return fmt.Sprintf("%s of pipeline %q is over: %s at %s", e.job.ID, e.job.Pipeline, e.job.Phase, time.UnixMicro(e.job.Changed).UTC().Format(time.RFC3339))
}

func (e *endedJobError) Is(target error) bool { return target == ErrNoJob }

// noJob returns the ErrNoJob of a job that nothing drives.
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

// Cancel stops a job at once. Its own checkpoints are dropped unless it retains them;
// those of earlier jobs of its pipeline, which it may have resumed, stay.
func (m *Manager) Cancel(ctx context.Context, id dataflow.JobID) error {
	m.wakeIfAwaiting(id)
	_, err := m.askDriver(ctx, id, func(id int) job.Event { return job.Cancel{ID: id} })
	if err == nil {
		m.releaseCanceled(ctx, id)
	}
	return err
}

// Stop ends a job with a savepoint and returns where it lies. With drain its
// sources end first, all windows and timers fire, and the job finishes.
func (m *Manager) Stop(ctx context.Context, id dataflow.JobID, drain bool) (checkpoint.Ref, error) {
	if drain {
		m.wakeIfAwaiting(id)
	} else if ref, ended, err := m.finishIfAwaiting(ctx, id); ended {
		return ref, err
	}
	if drain && m.diamonds.governs(id) { // its sources end at their last targets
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

// Dispose deletes a savepoint of a pipeline, or what a shutdown left of it.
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

func (m *Manager) askDriver(ctx context.Context, id dataflow.JobID, event func(id int) job.Event) (checkpoint.Ref, error) {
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

// Suspend ends every job with a checkpoint of its own kind where it can be taken, without
// ending it for the user: it resumes there with the next Manager. It is the orderly
// shutdown. Retention takes care of that checkpoint once the job has newer ones.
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

// Close stops the drivers without touching their jobs: a later Manager resumes
// them from their last complete epoch.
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
