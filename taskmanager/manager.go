package taskmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// This file has the Manager, the counterpart of Flink's TaskExecutor. It routes the job manager's messages to attempts,
// starts and ends attempts, and divides the memory for keyed state among them. An attempt is one execution of a job,
// from a start or restart to the next.
//
// Invariants:
//   - A new attempt starts only after the older attempts of its job in this process have stopped reading and writing
//     external systems. Two at once would fence each other's sink transactions. The exception is a standby attempt
//     (standby.go), which runs beside its predecessor but opens no sink until that has ended. Code that has not
//     returned after stopTimeout is not waited for.
//   - Send never waits for an attempt. It only puts the message into the attempt's inbox.
//   - Local state is a cache. The next attempt of a job hard-links files from the folders of the previous one, like
//     Flink's local recovery, and downloads what is missing.

// A Loader opens the code of a job.
type Loader interface {
	// Load returns the job in the pack, built with params. It may be called often
	// with the same pack.
	Load(pack string, params map[string]string) (spi.Job, error)
}

// Options configures a Manager. A field's comment ends with its default, or says that it is required.
type Options struct {
	Node   string         // "worker-1"
	Dir    string         // for local state; required, wiped at start
	Former []string       // the Dir of earlier processes, whose state files may be linked
	FS     state.FS       // the file system of Dir; the disk
	Store  objstore.Store // checkpoints; required
	Up     control.Link   // to the job manager; required
	Loader Loader         // required
	// Value makes the codec of a connector's format for a source's or sink's rows;
	// required.
	Value    func(op dataflow.Operator, elem reflect.Type) (spi.Codec, error)
	Sources  map[string]spi.SourceDriver
	Sinks    map[string]spi.SinkDriver
	Settings map[string]string // named connections, lake root
	// StateBudget is the memory in bytes for all keyed state in this process; 512 MiB. Three quarters are for the
	// caches of decoded values, divided among the keyed subtasks of all jobs. An eighth is for Pebble's block cache,
	// and the rest is for filters. SetStateBudget may lower it.
	StateBudget int64
	BatchRows   int // rows in a full batch; 1024
	// Memory limits the jobs that run in this process; no limits.
	Memory jobmem.Limits
	// Exchange carries rows to and from other task managers. It is nil if this one runs all subtasks.
	Exchange *exchange.Hub
	// CPUContended reports whether threads are now waiting for a processor. It is consulted only around a handover
	// (linger.go). If it is nil, there is never contention.
	CPUContended func() bool
	// OnHandover is notified that a handover is near, so that CPU time will be scarce for the given duration. It must
	// not block, and may be nil.
	OnHandover func(time.Duration)
	// AwaitGC is called before a standby attempt reports that it is ready for rows. It returns when the process has no
	// background work, such as a garbage collection, that would delay the first rows. It may be nil.
	AwaitGC func(context.Context)
	Clock   clock.Clock  // the wall clock
	Log     *slog.Logger // discards
	// Stores open the lake to read its list of erased people (erasures.go). Without them the lake must be a local
	// folder.
	Stores objstore.Openers
}

func (o *Options) validate() error {
	var errs []error
	need := func(missing bool, what string) {
		if missing {
			errs = append(errs, fmt.Errorf("%s is missing", what))
		}
	}
	need(o.Dir == "", "Dir")
	need(o.Store == nil, "Store")
	need(o.Up == nil, "Up")
	need(o.Loader == nil, "Loader")
	need(o.Value == nil, "Value")
	if o.StateBudget < 0 {
		errs = append(errs, fmt.Errorf("StateBudget %d is negative", o.StateBudget))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("taskmanager: options: %w", err)
	}
	return nil
}

// A Manager is the task manager of one process.
type Manager struct {
	opts   Options
	rt     *actors.Runtime
	shared *state.Shared
	memory *jobmem.Pool
	tables *tablewatch.Watcher

	mu struct {
		sync.Mutex
		roster   decide.Roster
		attempts map[control.To]*attempt
		// unclosed has the running attempts, and those that have ended but are still closing their stores.
		unclosed map[*attempt]bool
		// formerDirs has the store folders of ended attempts, from which the job's next attempt may link files.
		formerDirs    map[dataflow.JobID][]string
		expiries      map[dataflow.JobID]clock.Timer // see leftover.go
		prefetches    map[dataflow.JobID]*prefetch   // see prepare.go
		prefetchCount int                            // only grows, so that each prefetch gets a folder of its own
		closed        bool
	}
	wg sync.WaitGroup // attempts' goroutines

	budget atomic.Int64 // bytes: Options.StateBudget, or the last value of SetStateBudget
	keyed  atomic.Int64 // keyed subtasks of all attempts
}

// New returns a Manager without attempts.
func New(opts Options) (*Manager, error) {
	if err := opts.validate(); err != nil {
		return nil, err
	}
	opts.Node = cmp.Or(opts.Node, "worker-1")
	opts.StateBudget = cmp.Or(opts.StateBudget, 512<<20)
	opts.Clock = cmp.Or(opts.Clock, clock.Wall())
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	opts.FS = cmp.Or(opts.FS, state.Disk())
	if err := opts.FS.RemoveAll(opts.Dir); err != nil {
		return nil, fmt.Errorf("taskmanager: wipe local state: %w", err)
	}
	if err := opts.FS.MkdirAll(opts.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("taskmanager: local state folder: %w", err)
	}
	shared, err := state.NewShared(state.SharedOptions{CacheBytes: blockCache(opts.StateBudget)})
	if err != nil {
		return nil, err
	}
	m := &Manager{opts: opts, shared: shared, rt: actors.New(actors.RuntimeOptions{Clock: opts.Clock, Log: opts.Log})}
	m.tables = tablewatch.New(opts.Clock)
	m.memory = newPool(&opts)
	m.budget.Store(opts.StateBudget)
	m.mu.attempts, m.mu.formerDirs = map[control.To]*attempt{}, map[dataflow.JobID][]string{}
	m.mu.prefetches = map[dataflow.JobID]*prefetch{}
	m.mu.expiries = map[dataflow.JobID]clock.Timer{}
	m.mu.unclosed = map[*attempt]bool{}
	return m, nil
}

// Send routes a message of the job manager to the attempt that it addresses. If that attempt is not here, a Cancel is
// answered with Stopped, a Deploy that continues a standby attempt with Failed, and other messages are dropped.
func (m *Manager) Send(msg control.Message) {
	to := msg.Target()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return
	}
	if p, ok := msg.(control.Prepare); ok {
		pre := m.ensurePrefetch(p.Job)
		m.wg.Go(func() { m.prepare(p, pre) })
		return
	}
	switch verdict, before := m.mu.roster.Judge(msg); verdict {
	case decide.Begin:
		m.deploy(msg.(control.Deploy), before)
	case decide.Confirms:
		m.forwardConfirmation(msg.(control.Deploy), before)
	case decide.Missed:
		// The answer is sent on another goroutine, because Send must not block and m.mu is held.
		go m.opts.Up.Send(control.Failed{To: to, Reason: decide.NotAhead})
	case decide.Deliver:
		m.mu.attempts[to].inbox.Put(decide.Message{Message: msg})
	case decide.Gone:
		go m.opts.Up.Send(control.Stopped{To: to})
	case decide.Drop:
	}
}

// deploy cancels the former attempts and starts a new one once they have ended. m.mu is held.
func (m *Manager) deploy(d control.Deploy, former []control.To) {
	before := m.cancelAttempts(former)
	a := newAttempt(m, d)
	a.prefetch = m.takePrefetch(d.Job)
	for to, b := range m.mu.attempts {
		if d.Beside != nil && to.Job == d.Job && to.Attempt == d.Beside.Attempt {
			a.predecessor = b
		}
	}
	m.mu.attempts[d.To], m.mu.unclosed[a] = a, true
	m.wg.Go(func() {
		for _, b := range before {
			<-b.ended
		}
		// A standby attempt inherits later, when it is promoted, because its predecessor still runs.
		if d.Beside == nil {
			a.inheritResources()
		}
		a.run()
		m.keyed.Add(-a.keyed)
		m.mu.Lock()
		delete(m.mu.attempts, d.To)
		m.mu.roster.Over(d.To)
		reusable := a.reusableDirs()
		if len(reusable) > 0 {
			m.mu.formerDirs[d.Job] = reusable
		}
		if !a.final {
			m.expireLater(d.Job)
		}
		m.mu.Unlock()
		// The next attempt may start from here on, while this one closes its stores.
		close(a.ended)
		m.opts.Up.Send(control.Stopped{To: d.To})
		if !a.final {
			a.close()
		}
		m.mu.Lock()
		delete(m.mu.unclosed, a)
		m.mu.Unlock()
	})
}

// cancelAttempts asks attempts to stop and returns them, so that the caller can wait for them. m.mu is held.
func (m *Manager) cancelAttempts(all []control.To) (ending []*attempt) {
	for _, to := range all {
		m.mu.attempts[to].inbox.Put(decide.Message{Message: control.Cancel{To: to}})
		ending = append(ending, m.mu.attempts[to])
	}
	return ending
}

// inheritResources gives an attempt the store folders of the job's previous attempt, and counts its keyed subtasks in
// the division of the state budget.
func (a *attempt) inheritResources() {
	a.keyed = int64(a.deploy.Keyed())
	a.m.keyed.Add(a.keyed)
	a.m.mu.Lock()
	defer a.m.mu.Unlock()
	a.inheritedDirs = a.m.mu.formerDirs[a.deploy.Job]
	delete(a.m.mu.formerDirs, a.deploy.Job)
}

// Close stops every attempt and waits for them. Options.Dir stays.
func (m *Manager) Close() error {
	m.mu.Lock()
	m.mu.closed = true
	for to, a := range m.mu.attempts {
		a.inbox.Put(decide.Message{Message: control.Cancel{To: to}})
	}
	for _, timer := range m.mu.expiries {
		timer.Stop()
	}
	for job := range m.mu.prefetches {
		m.wg.Go(m.takePrefetch(job).drop)
	}
	m.mu.Unlock()
	m.wg.Wait()
	err := m.rt.Close()
	m.shared.Close()
	return err
}

// localDir returns the folder that holds the state stores of an attempt.
func (m *Manager) localDir(d control.Deploy) string {
	return filepath.Join(m.opts.Dir, string(d.Job), fmt.Sprintf("%d", d.Attempt))
}

// SetStateBudget sets the memory for keyed state, for running and future attempts. A node calls it to divide
// Options.StateBudget among its processes.
func (m *Manager) SetStateBudget(bytes int64) {
	m.budget.Store(bytes)
	m.shared.SetCacheBytes(blockCache(bytes))
}

// minTypedCache is the smallest cache of decoded values. With less, a keyed subtask would write to and load from its
// store every few rows.
const minTypedCache = 1 << 20

// typedCache returns how many bytes each keyed subtask may now use for its cache of decoded values. Three quarters of
// the budget are divided equally among the keyed subtasks of all jobs.
func (m *Manager) typedCache() int64 {
	return max(min(m.budget.Load(), m.memory.Room())/4*3/max(m.keyed.Load(), 1), minTypedCache)
}

var errNoStates = errors.New("taskmanager: operator has no such state")
