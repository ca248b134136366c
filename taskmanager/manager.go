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

// A Loader opens the code of a job.
type Loader interface {
	// Load returns the job in the pack, built with params. It may be called often
	// with the same pack.
	Load(pack string, params map[string]string) (spi.Job, error)
}

// Options configures a Manager. A zero field means its default; those without
// one are required.
type Options struct {
	Node   string         // "worker-1"
	Dir    string         // for local state; required, wiped at start
	Former []string       // such folders of processes before this one, whose files it may link
	FS     state.FS       // where Dir lies; the disk
	Store  objstore.Store // checkpoints; required
	Up     control.Link   // to the job manager; required
	Loader Loader         // required
	// Value makes the codec of a connector's format for a source's or sink's rows;
	// required.
	Value    func(op dataflow.Operator, elem reflect.Type) (spi.Codec, error)
	Sources  map[string]spi.SourceDriver
	Sinks    map[string]spi.SinkDriver
	Settings map[string]string // named connections, lake root
	// StateBudget is the memory in bytes for keyed state of the whole worker: three
	// quarters for typed caches, split over the keyed subtasks of all jobs, an eighth
	// for Pebble's blocks, the rest for filters; 512 MiB. SetStateBudget may lower it.
	StateBudget int64
	BatchRows   int // at which a batch is full; 1024
	// Memory limits the jobs that run in this process; no limits.
	Memory jobmem.Limits
	// Exchange carries rows to and from other task managers; nil where this one runs all
	// subtasks.
	Exchange *exchange.Hub
	// Crowded tells whether threads wait for a processor now. Around a handover what can wait does so then. They never do.
	Crowded func() bool
	// Scarce is told that it is such a time, for so long from now. It must not block.
	Scarce func(time.Duration)
	// Calm is called before a head start says that it is ready for rows. It returns when the process has nothing else on its hands.
	Calm  func(context.Context)
	Clock clock.Clock  // the wall clock
	Log   *slog.Logger // discards
	// Stores open the lake, for its erasures. Without them it must be a local folder.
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

// A Manager is one node's agent.
type Manager struct {
	opts   Options
	rt     *actors.Runtime
	shared *state.Shared
	memory *jobmem.Pool
	tables *tablewatch.Watcher

	mu struct {
		sync.Mutex
		roster        decide.Roster
		attempts      map[control.To]*attempt
		unclosed      map[*attempt]bool              // those, and the ones that are over but still close their stores
		formerDirs    map[dataflow.JobID][]string    // store folders of attempts that are over, whose files the next one may link
		expiries      map[dataflow.JobID]clock.Timer // that remove the folder of a job for which no attempt comes
		prefetches    map[dataflow.JobID]*prefetch
		prefetchCount int // ever
		closed        bool
	}
	wg sync.WaitGroup // attempts' goroutines

	budget atomic.Int64 // bytes: Options.StateBudget, or what SetStateBudget said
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

// Send hands a message of the job manager to the attempt it is for. Messages of
// attempts that are not here are answered as lost.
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
		go m.opts.Up.Send(control.Failed{To: to, Reason: decide.NotAhead})
	case decide.Deliver:
		m.mu.attempts[to].inbox.Put(decide.Message{Message: msg})
	case decide.Gone:
		go m.opts.Up.Send(control.Stopped{To: to})
	case decide.Drop:
	}
}

// deploy begins an attempt when those before it, which it ends, are over: two at a
// time would fence each other's transactions. m.mu is held.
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

// cancelAttempts ends attempts and returns them. m.mu is held.
func (m *Manager) cancelAttempts(all []control.To) (ending []*attempt) {
	for _, to := range all {
		m.mu.attempts[to].inbox.Put(decide.Message{Message: control.Cancel{To: to}})
		ending = append(ending, m.mu.attempts[to])
	}
	return ending
}

// inheritResources gives an attempt the folders of those before it, and its share of the memory.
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

// localDir is where an attempt keeps its rows.
func (m *Manager) localDir(d control.Deploy) string {
	return filepath.Join(m.opts.Dir, string(d.Job), fmt.Sprintf("%d", d.Attempt))
}

// SetStateBudget makes the budget a share of Options.StateBudget, for the attempts
// that run and for those to come.
func (m *Manager) SetStateBudget(bytes int64) {
	m.budget.Store(bytes)
	m.shared.SetCacheBytes(blockCache(bytes))
}

// minTypedCache is the typed cache without which a keyed subtask would write and load for
// every few rows.
const minTypedCache = 1 << 20

// typedCache is how many bytes the typed cache of each keyed subtask may hold now:
// three quarters of the budget are divided over all that run here, of whatever job.
func (m *Manager) typedCache() int64 {
	return max(min(m.budget.Load(), m.memory.Room())/4*3/max(m.keyed.Load(), 1), minTypedCache)
}

var errNoStates = errors.New("taskmanager: operator has no such state")
