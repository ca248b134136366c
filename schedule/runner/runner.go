package runner

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
)

// Options configures a Runner. All are required but Changed, Dead, May, Pass, Clock, Lease and Log.
type Options struct {
	Book    *book.Book
	Archive *archive.Archive                // takes the runs that leave the Book
	Append  func(entry []byte) (any, error) // to the log, for the Book
	// Changed is called after each entry. With lasting, the entry did more than track the progress of
	// runs, and nothing follows from it before Changed returns.
	Changed func(lasting bool)
	Nodes   func() []Node                      // where processes can run now
	Dead    func(node string) bool             // of one that is gone: nothing runs there, without waiting for Lease; nil: nobody knows
	May     func(by string) error              // why nothing more runs for who submitted a DAG; nil: all may
	Pass    func(by string, of book.Of) string // with which a try asks the cluster, as he may; "": it needs none
	Tasks   Tasks
	Jobs    Jobs
	Look    Look
	Tell    func(context.Context, book.News, schedule.Alerts) error // people
	Lease   time.Duration                                           // after which a node that is gone has stopped its processes; 8s
	Clock   clock.Clock                                             // the wall clock
	Log     *slog.Logger                                            // discards

	Signers []string // keys, one of which must have signed a DAG whose processes are to begin; none: any DAG runs
}

// A Node is a task manager.
type Node struct {
	Name   string
	Places int // for processes at a time; 0: what runs there ends, and no more begins
}

// A Process is one try of a task.
type Process struct {
	Key     string // no other has it, ever
	Command []string
	Env     map[string]string // values may name secrets
	Files   map[string]string // as schedule.DAG has them, kept
	Results json.RawMessage   // of the tasks before
	Timeout time.Duration     // 0: none
	Log     string            // folder of the store for what it prints
	Bundle  string            // as schedule.DAG has it
	Try     json.RawMessage   // the schedule.Try of a process with schedule.SDKCommand
}

// Tasks are the processes on task managers. A message may be lost, as control's are.
type Tasks interface {
	Run(node string, p Process)    // does nothing if it was there already
	Forget(node string, p Process) // and kill it, if it runs
}

// Ended is how a process ended.
type Ended struct {
	Exit   int
	Reason string          // why it never began, or was killed; its last words
	Answer json.RawMessage // what it wrote
}

// Jobs are those of the cluster.
type Jobs interface {
	// Submit submits a job for somebody once, however often it is called with the same mark.
	Submit(ctx context.Context, by, mark, name string, j schedule.Job) error
	// State tells how the job of a mark is: over, and why if it failed.
	// One that is not endless ends when it has read what there is.
	State(ctx context.Context, mark string, endless bool) (over bool, err error)
	Cancel(ctx context.Context, mark string)
}

// Look tells of things that runs and tasks wait for.
type Look interface {
	// Table returns the newest version of a table and its time, -1 if there is no table.
	Table(ctx context.Context, name string) (version int64, at time.Time, err error)
	// File returns the newest times of the files that match a pattern. They are zero if there is none.
	File(ctx context.Context, pattern string) (FileTimes, error)
	// Topic returns where a topic of a DAG ends: a number that grows with its records.
	Topic(ctx context.Context, dag, name string) (int64, error)
}

// FileTimes are the times of a file. One that was moved into its folder may have been modified long before it arrived.
type FileTimes struct{ Modified, Arrived time.Time }

// A Runner runs. Close it.
type Runner struct {
	opts   Options
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	wake   chan struct{}
	since  time.Duration // monotonic: when it began

	mu    sync.Mutex
	ends  []book.End // that are to be written down
	tries map[string]*try
	gone  map[string]time.Duration // monotonic: when a node was missed first
	busy  map[string]bool          // what is looked at, or told, beside the loop
	times map[string]schedule.Times
	said  map[string]string         // the last reason of what cannot be read
	read  map[archive.Ref]*book.Run // see archivedRun
}

// A try is one that runs, as this job manager knows it.
type try struct {
	of      book.Of
	node    string
	process Process
	sent    time.Duration // monotonic
}

// Start starts a Runner.
func Start(o Options) *Runner {
	o.Lease = cmp.Or(o.Lease, 8*time.Second)
	o.Clock = cmp.Or(o.Clock, clock.Wall())
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	r := &Runner{opts: o, wake: make(chan struct{}, 1), since: o.Clock.Monotonic(), tries: map[string]*try{}, gone: map[string]time.Duration{}, busy: map[string]bool{}, times: map[string]schedule.Times{}, said: map[string]string{}, read: map[archive.Ref]*book.Run{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.wg.Go(r.loop)
	r.wg.Go(r.archiveLoop)
	return r
}

// Close stops it. What runs goes on, for the next one.
func (r *Runner) Close() {
	r.cancel()
	r.wg.Wait()
}

// Archive returns the history of the runs that have left the book.
func (r *Runner) Archive() *archive.Archive { return r.opts.Archive }

// Wake makes it look now.
func (r *Runner) Wake() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// longest is how long it sleeps at most: nobody tells it of news from other job managers.
const longest = 5 * time.Second

func (r *Runner) loop() {
	timer := r.opts.Clock.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.wake:
		case <-timer.C():
		}
		next := r.step(r.opts.Clock.Now())
		timer.Reset(max(time.Millisecond, min(next, longest)))
	}
}

// step does what is to be done now, and returns when to look again.
func (r *Runner) step(now time.Time) time.Duration {
	if err := r.upgrade(nil); err != nil {
		r.warnOnce("schedules wait for the log", "upgrade", err)
		return time.Second
	}
	s := &step{r: r, now: now, next: longest, nodes: r.nodes()}
	r.mu.Lock()
	ends := r.ends
	r.ends = nil
	r.mu.Unlock()
	for _, e := range ends {
		s.do = append(s.do, book.Command{End: &e})
	}
	if len(s.do) == 0 {
		r.opts.Book.Look(s.plan)
	}
	s.effects()
	if len(s.do) == 0 {
		return s.next
	}
	answers, err := r.append(s.do)
	if err != nil {
		if r.ctx.Err() == nil {
			r.opts.Log.Warn("schedules wait for the log", "err", err)
		}
		r.mu.Lock()
		r.ends = append(ends, r.ends...)
		r.mu.Unlock()
		return time.Second
	}
	for i, c := range s.do {
		no, refused := answers[i].(book.Refusal)
		if refused {
			r.opts.Log.Debug("schedules", "refused", no)
		}
		if c.End != nil {
			r.ended(c.End.Of)
		}
	}
	return 0 // what became ready begins at once
}

func (r *Runner) append(do []book.Command) (book.Answer, error) {
	entry, err := json.Marshal(book.Entry{At: r.opts.Clock.Now().UnixMicro(), Do: do})
	if err != nil {
		return nil, fmt.Errorf("schedules: %w", err)
	}
	answer, err := r.opts.Append(entry)
	if err != nil {
		return nil, err
	}
	if r.opts.Changed != nil {
		r.opts.Changed(slices.ContainsFunc(do, func(c book.Command) bool {
			return c.Start == nil && c.End == nil && c.Release == nil && c.Pass == nil && c.Late == nil && c.Told == nil && c.Archived == nil && c.Stopped == nil
		}))
	}
	if a, ok := answer.(book.Answer); ok {
		return a, nil
	}
	return nil, fmt.Errorf("schedules: the log answered %v", answer)
}

// Do writes a command of a user down, and returns its answer.
func (r *Runner) Do(c book.Command) (any, error) {
	a, err := r.DoAll([]book.Command{c})
	if err != nil {
		return nil, err
	}
	return a[0], nil
}

// DoAll is Do for several commands at once. The error is the first refusal; the others are done.
func (r *Runner) DoAll(all []book.Command) (book.Answer, error) {
	if err := r.upgrade(all); err != nil {
		return nil, err
	}
	a, err := r.append(all)
	if err != nil {
		return nil, fmt.Errorf("it is not known whether this was done: ask again: %w", err)
	}
	r.Wake()
	for _, x := range a {
		if no, ok := x.(book.Refusal); ok {
			return a, no
		}
	}
	return a, nil
}

// may returns why the tasks of a DAG are not to begin.
func (r *Runner) may(d *book.DAG) error {
	if r.opts.May == nil || d == nil {
		return nil
	}
	return r.opts.May(d.By)
}

// nodes returns where processes can run, and remembers who is missed.
func (r *Runner) nodes() map[string]Node {
	out := map[string]Node{}
	for _, n := range r.opts.Nodes() {
		out[n.Name] = n
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for node := range r.gone {
		if _, back := out[node]; back {
			delete(r.gone, node)
		}
	}
	return out
}

// lost tells whether a node has been gone for so long that nothing runs there.
func (r *Runner) lost(node string) bool {
	if r.opts.Dead != nil && r.opts.Dead(node) {
		return true
	}
	now := r.opts.Clock.Monotonic()
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, missed := r.gone[node]; !missed {
		r.gone[node] = now
	}
	return now-r.gone[node] > r.opts.Lease+time.Second
}

// Key names a try of a task among all that there ever were.
func Key(of book.Of, again int) string {
	key := book.Unique(of.Run, of.Instance) + "/" + of.Task
	if of.Item > 0 {
		key += fmt.Sprintf(".%d", of.Item)
	}
	key += fmt.Sprintf("/%d", of.Try)
	if again > 0 {
		key += fmt.Sprintf(".%d", again)
	}
	return key
}

// Said takes the end of a process from its node.
func (r *Runner) Said(key string, e Ended) {
	r.mu.Lock()
	t := r.tries[key]
	r.mu.Unlock()
	if t == nil {
		return // it is asked again when the book is read
	}
	r.end(r.outcome(t, e))
}

func (r *Runner) end(e book.End) {
	r.mu.Lock()
	if !slices.ContainsFunc(r.ends, func(x book.End) bool { return x.Of == e.Of }) {
		r.ends = append(r.ends, e)
	}
	r.mu.Unlock()
	r.Wake()
}

// ended forgets a try whose end is in the book.
func (r *Runner) ended(of book.Of) {
	var over []*try
	r.mu.Lock()
	for key, t := range r.tries {
		if t.of == of {
			over = append(over, t)
			delete(r.tries, key)
		}
	}
	r.mu.Unlock()
	for _, t := range over {
		r.opts.Tasks.Forget(t.node, t.process)
	}
}

// retryAt returns when a task that fails now may begin again.
func (r *Runner) retryAt(of book.Of) (at int64) {
	r.opts.Book.Look(func(s *book.State) {
		run := s.Runs[of.Run]
		if run == nil {
			return
		}
		def, t := s.Task(run, of.Task), run.Tasks[of.Task]
		if def == nil {
			return // the run was replaced
		}
		if of.Item > 0 && of.Item <= len(t.Items) {
			t = t.Items[of.Item-1]
		}
		delay := cmp.Or(def.Delay, 10*time.Second)
		if failures := def.Retries - t.Spare; failures > 0 && (def.MaxDelay > 0 || def.Backoff > 0) {
			limit := max(cmp.Or(def.MaxDelay, 24*time.Hour), def.Delay)
			if grown := float64(delay) * math.Pow(cmp.Or(def.Backoff, 2), float64(failures)); grown < float64(limit) {
				delay = time.Duration(grown)
			} else {
				delay = limit
			}
		}
		at = r.opts.Clock.Now().Add(delay).UnixMicro()
	})
	return at
}

// DAGOf returns the name of the DAG in a Key, which is also the mark of a task's job.
func DAGOf(key string) string {
	dag, _, _ := strings.Cut(key, "/")
	return dag
}
