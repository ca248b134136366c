package maintenance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
)

const (
	// Done is the result of a task that has nothing left to do until it is scheduled again.
	Done time.Duration = -1
	// Blocked is the pause of a task that waits for a reader of the table.
	Blocked = time.Hour
	// OrphanAge is how much older than the last committed file a file must be to be deleted, if no log names it.
	OrphanAge = 7 * 24 * time.Hour

	proofLasts = time.Minute     // an idle job reads its journal as often
	closeGrace = 5 * time.Second // for the tasks with FinishOnClose
	slotRetry  = 200 * time.Millisecond
)

// ErrNeedsCheckpoint suspends the task that returns it until the job has completed a checkpoint.
var ErrNeedsCheckpoint = errors.New("maintenance: the job has to prove that it owns its pipeline")

// A Scheduler runs the tasks of one committer or reader.
type Scheduler struct {
	clock clock.Clock
	log   *slog.Logger
	store string // that the tasks use

	ctx, graceCtx       context.Context // graceCtx ends up to closeGrace later
	cancel, cancelGrace context.CancelFunc
	running             sync.WaitGroup

	mu       sync.Mutex // guards the rest, and the state of the tasks
	tasks    []*Task
	provedAt time.Time // wall time, which also passes while the machine is suspended
	closed   bool
}

// NewScheduler returns a scheduler for tables in the store of a location. Its tasks get the values of ctx. A nil clock
// is the wall clock.
func NewScheduler(ctx context.Context, location string, c clock.Clock, log *slog.Logger) *Scheduler {
	if c == nil {
		c = clock.Wall()
	}
	s := &Scheduler{clock: c, log: log, store: storeOf(location)}
	s.graceCtx, s.cancelGrace = context.WithCancel(context.WithoutCancel(ctx))
	s.ctx, s.cancel = context.WithCancel(s.graceCtx)
	return s
}

// Work describes a task.
type Work struct {
	Name, Table string // for the log
	// Run does a bounded amount of work, and returns the time until its next run, or Done. After an error it is retried
	// with back-off, unless the table was replaced or cannot be written.
	Run func(ctx context.Context) (again time.Duration, err error)

	Spacing time.Duration // the least time from the end of a run to one that Schedule asks for
	// Rest marks a compaction, which pauses for so many times as long as its run took.
	Rest int
	// FinishOnClose lets a run that is due or under way go on briefly in Close. Short jobs would never get it otherwise.
	FinishOnClose bool
}

// A Task is Work that belongs to a Scheduler.
type Task struct {
	work Work
	s    *Scheduler
	turn *semaphore.Weighted // held during a run

	timer                      clock.Timer
	pending, active, suspended bool
	due, earliest              time.Duration // monotonic
	failures                   int
}

// Add returns a task that is not scheduled yet.
func (s *Scheduler) Add(w Work) *Task {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &Task{work: w, s: s, turn: semaphore.NewWeighted(1), earliest: s.clock.Monotonic()}
	s.tasks = append(s.tasks, t)
	return t
}

// Proved notes that the job has just completed a checkpoint, which only the owner of its pipeline can do. A commit is
// no such proof, because it may have been queued or retried since before a takeover.
func (s *Scheduler) Proved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.provedAt = s.clock.Now().Round(0)
	for _, t := range s.tasks {
		if t.suspended {
			t.suspended = false
			t.runAt(s.clock.Monotonic())
		}
	}
}

// CheckOwner returns ErrNeedsCheckpoint unless Proved was called within the last minute.
func (s *Scheduler) CheckOwner() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clock.Now().Sub(s.provedAt) > proofLasts {
		return ErrNeedsCheckpoint
	}
	return nil
}

// NeedsCheckpoint reports whether a task waits for Proved.
func (s *Scheduler) NeedsCheckpoint() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.tasks {
		if t.suspended {
			return true
		}
	}
	return false
}

// Close ends all tasks and waits for them.
func (s *Scheduler) Close() {
	s.mu.Lock()
	tasks := s.tasks
	s.tasks, s.closed = nil, true
	for _, t := range tasks {
		if t.timer != nil {
			t.timer.Stop()
		}
	}
	s.mu.Unlock()
	s.cancel()
	defer s.cancelGrace()
	defer s.clock.AfterFunc(closeGrace, s.cancelGrace).Stop()
	s.running.Wait()
	for _, t := range tasks {
		if t.work.FinishOnClose && t.isDue() {
			t.RunNow(s.graceCtx)
		}
	}
}

// Schedule makes the task run after d at the latest, as far as its pauses allow.
func (t *Task) Schedule(d time.Duration) {
	t.s.mu.Lock()
	defer t.s.mu.Unlock()
	t.runAt(max(t.s.clock.Monotonic()+d, t.earliest))
}

// runAt brings the next run forward to a monotonic time. The mutex is held.
func (t *Task) runAt(at time.Duration) {
	if !t.pending || at < t.due {
		t.pending, t.due = true, at
	}
	switch wait := t.due - t.s.clock.Monotonic(); {
	case t.active || t.suspended || t.s.closed:
	case t.timer == nil:
		t.timer = t.s.clock.AfterFunc(wait, t.fire)
	default:
		t.timer.Reset(wait)
	}
}

func (t *Task) isDue() bool {
	t.s.mu.Lock()
	defer t.s.mu.Unlock()
	return t.pending && t.due <= t.s.clock.Monotonic()
}

// fire runs the task on the goroutine of its timer.
func (t *Task) fire() {
	s, slots, ctx := t.s, otherSlots, t.s.ctx
	if t.work.Rest > 0 {
		slots = compactionSlots
	}
	if t.work.FinishOnClose {
		ctx = s.graceCtx
	}
	s.mu.Lock()
	start := t.pending && !t.active && !s.closed
	if start && !slots.tryAcquire(s.store) {
		t.timer.Reset(slotRetry)
		start = false
	}
	if start {
		t.active = true
		s.running.Add(1)
	}
	s.mu.Unlock()
	if start {
		defer s.running.Done()
		defer slots.release(s.store)
		t.RunNow(ctx)
	}
}

// RunNow runs the task on the caller's goroutine, after a run that is under way.
func (t *Task) RunNow(ctx context.Context) {
	if t.turn.Acquire(ctx, 1) != nil {
		return
	}
	defer t.turn.Release(1)
	s := t.s
	s.mu.Lock()
	t.pending, t.suspended, t.active = false, false, true
	s.mu.Unlock()
	began := s.clock.Monotonic()
	again, err := t.call(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Monotonic()
	pause := time.Duration(t.work.Rest) * (now - began)
	t.active = false
	switch {
	case err == nil:
		t.failures = 0
	case errors.Is(err, ErrNeedsCheckpoint):
		t.suspended = true
		return
	case ctx.Err() != nil, errors.As(err, new(*deltalake.ReplacedError)): // the next commit reports a replaced table
		again = Done
	case errors.As(err, new(*deltalake.UnsupportedError)):
		s.log.Info("table maintenance is not possible", "task", t.work.Name, "table", t.work.Table, "reason", err)
		again, pause = Done, 24*time.Hour
	default:
		t.failures++
		s.log.Warn("table maintenance failed and will be retried", "task", t.work.Name, "table", t.work.Table, "error", err)
		again, pause = 0, max(pause, retry.Policy{First: time.Second, Max: time.Hour}.Pause(t.failures))
	}
	t.earliest = now + max(pause, t.work.Spacing)
	if t.pending { // it was scheduled during the run
		t.due = max(t.due, t.earliest)
		t.runAt(t.due)
	}
	if again >= 0 {
		t.runAt(now + max(pause, again))
	}
}

// call keeps a panic from ending the other jobs of the process.
func (t *Task) call(ctx context.Context) (again time.Duration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return t.work.Run(ctx)
}
