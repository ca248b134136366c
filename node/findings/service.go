// Package findings watches the data of the jobs of projects on the leader. It feeds what the jobs count to the rules of
// package health, and describes the signals of those as findings. docs/guides/watch.md is the manual.
//
//	windows.go   attributes the counts of operators to datasets
//	describe.go  makes findings, and names what is not checked
//	store.go     keeps baselines, open signals and history for the next leader
//
// No row passes through this package. A finding has a query for samples instead, which runs with the rights of whoever
// wants to see them.
//
// Concurrency: a Service may be used from any goroutine. Durability: the objects described below. A leader that is
// killed loses the counts of at most saveEvery.
//
// # Stored format
//
// The leading job manager keeps what it has learned for findings in the checkpoint store, in one object for each job of
// a project:
//
//	health/v1/JOB.json.gz
//
// v1 is the version of this format, and objects of other versions are neither read nor replaced. JOB is escaped as a
// segment of a URL's path.
//
//   - Written: Within seconds after a finding begins, ends or is accepted. Also every 10 minutes if the job has had
//     rows, and when the leader shuts down.
//   - Read: Once by each leader. A damaged object is skipped with a warning.
//   - Deleted: When its job leaves the project.
//
// Nothing else refers to these objects. Without one, the job learns its baselines again, and forgets what was accepted.
//
// # Content
//
// An object is JSON, compressed with gzip. It has counts, and the names of columns, expectations and top-level fields.
// It has no values.
//
//   - began: When the job had its first rows.
//   - applies: The revision and the time at of the project's last 20 records.
//   - watches: A *watch* for each dataset that the job reads or writes, by its id.
//   - shares: By KIND/NAME: the means base, run and recent, the evidence of the run, its time since, and whether it is
//     open.
//   - shares: Also first and owed, which are rows that are not judged yet, and history, which has pairs of an hour and
//     its bad rows.
//   - partitions: By number: the means base, longest and run, and of the present silence since, missed, open and
//     accepted.
//   - sampled: The mean that is the baseline of a new field.
//   - pace: The time of the last window, and in gaps the mean of the logarithms of the seconds between windows.
//   - volume: hours has each hour of four weeks with its rows and checkpoints, and whether it was partial or odd. run
//     has the unusual ones.
//
// A *mean* sums weighted windows, each of which has the counts of one checkpoint. It has their number windows, their
// weight, and in bad the sum of each weight times its share. of and high have the weight of all windows and of the high
// ones, for those with under 4 rows, under 16 rows, and more. An hour is a number of hours since 1970.
package findings

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/health"
	"github.com/weirstream/weir/project/lineage"
)

const (
	// syncEvery is how often the Service looks whether the jobs run. After twice that time it has not been running itself.
	syncEvery   = time.Minute
	keptApplies = 20
)

// Jobs is what a Service needs of the job manager.
type Jobs interface {
	Job(name string) (jobmanager.Info, error)
	TakeWindows() []jobmanager.Window
}

// Options configures a Service. All fields are required.
type Options struct {
	Jobs     Jobs
	Projects func(context.Context) ([]*api.Project, error)
	Outline  func(context.Context, *jobmanager.Info) *steps.Outline
	Objects  objstore.Store
	Leads    func() error // fails if another job manager may lead by now
	Clock    clock.Clock
	Log      *slog.Logger
}

// A Service has the watches of a cluster, for one term of its leader.
type Service struct {
	opts Options

	storing sync.Mutex // held while the store is used, before mu

	mu       sync.Mutex      // guards all below; it is not held during I/O
	jobs     map[string]*job // by name; nil until the store has been read
	removed  []string        // jobs whose objects are to be deleted
	projects []*api.Project  // as of synced
	graph    *lineage.Graph  // of projects
	synced   time.Time
}

// A job has the watches of the datasets that one job reads and writes.
type job struct {
	Watches map[string]*health.Watch `json:"watches"`           // by the id of the dataset
	Applies []apply                  `json:"applies,omitempty"` // of its project, oldest first
	Began   time.Time                `json:"began"`             // when it had its first rows

	outline  *steps.Outline // nil until the job has been looked at
	changed  bool           // since it was saved
	saved    time.Time
	openKept string // the signals that were open when it was saved
}

type apply struct {
	Revision int64     `json:"revision"`
	At       time.Time `json:"at"`
}

// New returns a Service. It does nothing before Save has read the store.
func New(o Options) *Service { return &Service{opts: o} }

// Step takes the windows that jobs have ended. One goroutine calls it about once a second.
func (s *Service) Step(ctx context.Context) {
	projects, err := s.opts.Projects(ctx)
	now := s.opts.Clock.Now().UTC()
	s.mu.Lock()
	loaded, due := s.jobs != nil, !slices.Equal(projects, s.projects) || now.Sub(s.synced) >= syncEvery
	s.mu.Unlock()
	if err != nil || !loaded { // the windows wait, and grow
		return
	}
	if due {
		s.sync(ctx, projects, now)
	}
	for _, w := range s.opts.Jobs.TakeWindows() {
		info, err := s.opts.Jobs.Job(string(w.Job))
		if err == nil && ownerOf(projects, string(info.Pipeline)) != nil {
			s.add(&info, s.opts.Outline(ctx, &info), w, now)
		}
	}
}

func jobsOf(p *api.Project) (names []string) {
	for _, r := range p.Resources {
		if r.Kind == api.JobResource {
			names = append(names, r.Name)
		}
	}
	return names
}

func ownerOf(projects []*api.Project, name string) *api.Project {
	for _, p := range projects {
		if slices.ContainsFunc(p.Resources, func(r api.Resource) bool { return r.Kind == api.JobResource && r.Name == name }) {
			return p
		}
	}
	return nil
}

// sync follows the projects, and tells the watches whether their jobs have been running.
func (s *Service) sync(ctx context.Context, projects []*api.Project, now time.Time) {
	var resources []api.Resource
	for _, p := range projects {
		resources = append(resources, p.Resources...)
	}
	s.mu.Lock()
	if s.graph == nil || !slices.Equal(projects, s.projects) {
		s.projects, s.graph = projects, lineage.NewGraph(resources)
	}
	names, paused := slices.Collect(maps.Keys(s.jobs)), now.Sub(s.synced) > 2*syncEvery
	s.synced = now
	s.mu.Unlock()
	for _, name := range names {
		info, err := s.opts.Jobs.Job(name)
		owner := ownerOf(projects, name)
		var outline *steps.Outline
		if err == nil && owner != nil {
			outline = s.opts.Outline(ctx, &info)
		}
		s.mu.Lock()
		if owner == nil {
			delete(s.jobs, name)
			s.removed = append(s.removed, name)
		} else {
			s.jobs[name].follow(owner, outline)
			s.jobs[name].pass(now, err == nil && !paused && info.Phase == fsm.Running && info.HeldUp() == "")
		}
		s.mu.Unlock()
	}
}

// follow notes the last apply, and forgets what the job no longer has. outline may be nil.
func (j *job) follow(p *api.Project, outline *steps.Outline) {
	last := len(j.Applies) - 1
	if last < 0 || j.Applies[last].Revision != p.Revision {
		j.Applies = append(j.Applies[max(0, last+2-keptApplies):], apply{p.Revision, p.At})
	}
	if outline == nil || outline == j.outline || !outline.Complete() {
		return
	}
	j.outline = outline
	used := map[string]bool{}
	for _, datasets := range outline.Datasets {
		for _, d := range datasets {
			used[d.String()] = true
		}
	}
	maps.DeleteFunc(j.Watches, func(id string, _ *health.Watch) bool { return !used[id] })
	for id, w := range j.Watches {
		w.Keep(health.Expectation, func(name string) bool { return j.expectation(id, name).Name != "" })
	}
}

func (j *job) expectation(dataset, name string) steps.Expectation {
	if j.outline != nil {
		for _, e := range j.outline.Expectations {
			if e.Name == name && e.Dataset.String() == dataset {
				return e
			}
		}
	}
	return steps.Expectation{}
}

func (j *job) pass(now time.Time, running bool) {
	for _, w := range j.Watches {
		if running {
			w.Advance(now)
		} else {
			w.Interrupt(now)
		}
	}
}

func (s *Service) add(info *jobmanager.Info, outline *steps.Outline, counted jobmanager.Window, now time.Time) {
	if !outline.Complete() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name, windows := string(info.Pipeline), windowsOf(&info.Plan.Graph, outline, counted, s.graph)
	if len(windows) == 0 {
		return
	}
	j := s.jobs[name]
	if j == nil {
		j = &job{Watches: map[string]*health.Watch{}, Began: now, saved: now}
		s.jobs[name] = j
	}
	j.outline, j.changed = outline, true
	for d, window := range windows {
		w := cmp.Or(j.Watches[d.String()], new(health.Watch))
		j.Watches[d.String()] = w
		w.Add(now, *window)
		// Each written row has all columns, so one that is not counted has been dropped.
		if window.Rows > 0 {
			w.Keep(health.Nulls, func(name string) bool { _, ok := window.Shares[health.Nulls.Of(name)]; return ok })
		}
	}
}

// watchOf returns the watch of a dataset that has the most checks, or nil. That of an archive sees no fields, and that of
// a reader no nulls. s.mu is held.
func (s *Service) watchOf(d api.Dataset) (best *health.Watch) {
	if s.graph == nil {
		return nil
	}
	for _, user := range slices.Concat(s.graph.Writers(d), s.graph.Readers(d)) {
		j := s.jobs[user.Resource.Name]
		if j == nil || user.Resource.Kind != api.JobResource {
			continue
		}
		if w := j.Watches[d.String()]; best == nil || w != nil && len(w.Shares) > len(best.Shares) {
			best = w
		}
	}
	return best
}

// Accept makes an open finding of a project the new normal, and stores that.
func (s *Service) Accept(ctx context.Context, p *api.Project, id string) error {
	s.mu.Lock()
	all := s.merged(p)
	i := slices.IndexFunc(all, func(signals []health.Signal) bool {
		kind, _ := signals[0].Check.Split()
		return p.Name+"/"+string(kind)+"/"+idOf(signals[0]) == id
	})
	if i >= 0 {
		for _, signal := range all[i] {
			s.jobs[signal.Job].Watches[signal.Dataset].Accept(signal.Check)
		}
	}
	s.mu.Unlock()
	if i < 0 {
		return api.Errorf(api.NotFound, "the project %s has no finding %q that can be accepted: weir status lists them",
			p.Name, id)
	}
	return s.Save(ctx)
}

// History returns the hourly counts of a dataset.
func (s *Service) History(d api.Dataset) api.DatasetCounts {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := api.DatasetCounts{Times: []int64{}, Rows: []*int64{}}
	w := s.watchOf(d)
	if w == nil {
		return h
	}
	hours, counts := w.History()
	for _, hour := range hours {
		h.Times = append(h.Times, hour.Unix())
	}
	for _, check := range slices.Sorted(maps.Keys(counts)) {
		switch kind, name := check.Split(); kind {
		case health.Volume:
			h.Rows = counts[check]
		case health.Nulls:
			h.Nulls = append(h.Nulls, api.CountSeries{Name: name, Values: counts[check]})
		default:
			h.Violations = append(h.Violations, api.CountSeries{Name: name, Values: counts[check]})
		}
	}
	return h
}

// open returns a text that changes when a signal of the job begins or ends.
func (j *job) open() string {
	var all []string
	for id, w := range j.Watches {
		for _, signal := range w.Signals() {
			all = append(all, id+"/"+string(signal.Check))
		}
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}
