package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule/book"
)

const (
	watchInterval = 500 * time.Millisecond
	keptChanges   = 4096 // at least
)

// A changeFeed finds changes by comparing the cluster's state with what it saw last, so the engine neither knows of it
// nor waits for it. One watcher does that while any stream is open. A stream is only a position in the recent changes,
// and one that falls behind them is told to reload.
//
// An id is FEED-NUMBER. Each leader has a new feed, so an id of another feed means that the leader has changed.
type changeFeed struct {
	name   string
	leader func() string
	survey func(*changeFeed) // calls see for everything that exists, with mu held

	transitions atomic.Int64 // how many changes of jobs and runs there were

	mu      sync.Mutex // guards all below; it is never held while a client is written to
	streams int
	stop    context.CancelFunc // of the watcher
	round   int                // of surveys
	seen    map[subject]*sighting
	recent  []api.Change  // its elements are never changed
	newest  int           // the number of the last one of recent
	more    chan struct{} // closed when there are newer ones
}

// A subject is something that changes.
type subject struct {
	kind   api.ChangeKind
	within string // the DAG of a run
	name   string
}

// A sighting is what the feed saw last of a subject.
type sighting struct {
	change api.Change
	round  int
	stamp  [2]int64              // of a run: it differs when the run has begun or ended again
	tasks  map[string]api.Change // of a run
}

func newChangeFeed(leader func() string, survey func(*changeFeed)) *changeFeed {
	return &changeFeed{name: rand.Text()[:10], leader: leader, survey: survey, seen: map[subject]*sighting{}, more: make(chan struct{})}
}

// watch keeps the feed up to date until release is called. What has changed while nobody watched is found at once.
func (f *changeFeed) watch() (release func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.streams++; f.streams == 1 {
		f.look()
		ctx, stop := context.WithCancel(context.Background())
		f.stop = stop
		go func() {
			for clock.Rest(ctx, watchInterval) == nil {
				f.mu.Lock()
				f.look()
				f.mu.Unlock()
			}
		}()
	}
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.streams--; f.streams == 0 {
			f.stop()
		}
	}
}

// look adds what has changed since the last look. f.mu is held.
func (f *changeFeed) look() {
	before := f.newest
	f.round++
	f.survey(f)
	for what, s := range f.seen {
		if s.round == f.round {
			continue
		}
		if delete(f.seen, what); what.kind != api.CheckpointComplete {
			s.change.State = api.Removed
			f.add(s.change)
		}
	}
	if f.newest > before {
		close(f.more)
		f.more = make(chan struct{})
	}
}

func (f *changeFeed) add(c api.Change) {
	if f.round == 1 { // every stream begins with a reload that covers it
		return
	}
	if len(f.recent) >= 2*keptChanges {
		f.recent = slices.Clone(f.recent[keptChanges:])
	}
	if c.Kind == api.JobChanged || c.Kind == api.RunChanged {
		f.transitions.Add(1)
	}
	f.newest++
	c.ID = f.id(f.newest)
	f.recent = append(f.recent, c)
}

func (f *changeFeed) id(number int) string { return f.name + "-" + strconv.Itoa(number) }

// see notes the present state of a subject, and adds it as a change if it is new.
func (f *changeFeed) see(within, name string, now api.Change, stamp [2]int64) (s *sighting, changed bool) {
	what := subject{now.Kind, within, name}
	if s = f.seen[what]; s == nil {
		s = new(sighting)
		f.seen[what] = s
	}
	if changed = s.change != now || s.stamp != stamp; changed {
		f.add(now)
	}
	s.change, s.stamp, s.round = now, stamp, f.round
	return s, changed
}

// after returns the events that follow an id, and a channel that is closed when there are more.
func (f *changeFeed) after(id string) (events []api.Change, more <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	feed, number, _ := strings.Cut(id, "-")
	if n, err := strconv.Atoi(number); feed == f.name && err == nil && n <= f.newest && n >= f.newest-len(f.recent) {
		return f.recent[len(f.recent)-(f.newest-n):], f.more
	}
	if id != "" && feed != f.name { // its id has no number, so a client that gets only this event is still told to reload
		events = append(events, api.Change{ID: f.name, Kind: api.LeaderChanged, Node: f.leader()})
	}
	return append(events, api.Change{ID: f.id(f.newest), Kind: api.Reload}), f.more
}

func (s *server) leaderAddress() string {
	if s.JobManager == nil {
		return onlyNode
	}
	return s.JobManager.Address()
}

// survey shows a feed the jobs, task managers, projects and runs of the cluster.
func (s *server) survey(f *changeFeed) {
	var noStamp [2]int64
	for _, j := range s.jobs.Statuses() {
		f.see("", string(j.ID), api.Change{Kind: api.JobChanged, Job: j.ID, Pipeline: j.Pipeline, Attempt: j.Attempt, State: string(j.Phase)}, noStamp)
		if j.Checkpoint != 0 {
			f.see("", string(j.ID), api.Change{Kind: api.CheckpointComplete, Job: j.ID, Pipeline: j.Pipeline, Epoch: j.Checkpoint}, noStamp)
		}
	}
	for _, t := range s.taskManagers() {
		state := "ready"
		if t.Silent {
			state = "silent"
		} else if t.Drained {
			state = "drained"
		}
		f.see("", t.ID, api.Change{Kind: api.TaskManagerChanged, Node: t.ID, State: state}, noStamp)
	}
	projects := s.cluster.Projects()
	f.see("", "", api.Change{Kind: api.ProjectChanged}, [2]int64{projects.Written()})
	f.see("", "", api.Change{Kind: api.DeploymentChanged}, [2]int64{projects.Deployments.Written()})
	s.cluster.Book().Look(func(state *book.State) {
		for _, run := range state.Runs {
			f.seeRun(run)
		}
	})
}

// seeRun is see for a run and its tasks. It skips the tasks of a run that had ended at the last look already.
func (f *changeFeed) seeRun(run *book.Run) {
	s, changed := f.see(run.DAG, run.ID, api.Change{Kind: api.RunChanged, DAG: run.DAG, Run: run.ID, State: string(run.Phase)}, [2]int64{cmp.Or(run.Instance, run.Began), run.Ended})
	if !changed && run.Phase != book.Running {
		return
	}
	if s.tasks == nil {
		s.tasks = map[string]api.Change{}
	}
	for name, t := range run.Tasks {
		if now := (api.Change{Kind: api.TaskChanged, DAG: run.DAG, Run: run.ID, Task: name, Try: t.Try, State: string(t.Phase)}); s.tasks[name] != now {
			s.tasks[name] = now
			f.add(now)
		}
	}
	if run.Phase != book.Running {
		s.tasks = nil // ended runs are many
	}
}
