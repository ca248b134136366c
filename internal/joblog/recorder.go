package joblog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

const (
	// maxPending is how many bytes of a job's lines wait in memory. Beyond it the oldest are dropped, so that the
	// stack of a crash survives the flood before it.
	maxPending = 1 << 20

	flushSoon    = time.Second     // after output of a program, or a warning
	flushLater   = 5 * time.Second // after other lines
	flushRoutine = 5 * time.Minute // after dataflow.CheckpointComplete
	flushTimeout = 30 * time.Second
	stopTimeout  = 2 * time.Second
	forgetAfter  = 10 * time.Minute // a job that does not run here, after its last line
)

// A Job is what a Recorder must know of one. A zero field is unknown.
type Job struct {
	Folder   string // see Folder
	Pipeline dataflow.Pipeline
	Attempt  dataflow.Attempt // of lines that name none
}

// A Destination says where a Recorder writes.
type Destination struct {
	Store objstore.Store
	Node  string // the name of this process in the logs
	// Locate finds a job whose folder the Recorder was not told. It may be nil.
	Locate func(dataflow.JobID) Job
}

// A Recorder buffers the lines of one process by job, and writes them to the store. It records between Start and stop.
type Recorder struct {
	clock clock.Clock
	hide  func(string) string
	echo  echoLimit

	mu      sync.Mutex
	session *session // nil: stopped
}

// A session is the time from one Start to its stop.
type session struct {
	Destination
	ctx     context.Context
	flushes sync.WaitGroup
	jobs    map[dataflow.JobID]*buffer // guarded by Recorder.mu
}

// A buffer has the lines of one job that are not in the store yet.
type buffer struct {
	id dataflow.JobID

	// Recorder.mu guards these.
	Job
	running   bool // on this node
	inProcess bool // its Go code runs in this process
	pending   []entry
	bytes     int       // of pending
	dropped   int       // lines before pending
	last      time.Time // of the newest line
	used      time.Duration
	timer     clock.Timer   // of the next flush; nil: none is due
	due       time.Duration // when it fires

	turn   chan struct{} // full during a flush
	writer *writer       // guarded by turn
}

// NewRecorder returns a stopped Recorder. hide removes secrets from a line.
func NewRecorder(c clock.Clock, hide func(string) string) *Recorder {
	return &Recorder{clock: c, hide: hide}
}

// Start begins to record. stop writes what is pending, and returns when the store is no longer used.
func (r *Recorder) Start(to Destination) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	s := &session{Destination: to, ctx: ctx, jobs: map[dataflow.JobID]*buffer{}}
	r.mu.Lock()
	r.session = s
	r.mu.Unlock()
	return sync.OnceFunc(func() {
		defer cancel()
		defer r.clock.AfterFunc(stopTimeout, cancel).Stop()
		r.mu.Lock()
		if r.session == s {
			r.session = nil
		}
		for _, b := range s.jobs {
			s.flushes.Go(func() { _ = r.flush(ctx, s, b) }) // there is no later time to try
		}
		r.mu.Unlock()
		s.flushes.Wait()
	})
}

// update calls f with the buffer of a job, unless the Recorder is stopped.
func (r *Recorder) update(id dataflow.JobID, f func(*buffer)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.session; s != nil {
		f(r.buffer(s, id))
	}
}

// buffer returns that of a job, which may be new. r.mu is held.
func (r *Recorder) buffer(s *session, id dataflow.JobID) *buffer {
	now, b := r.clock.Monotonic(), s.jobs[id]
	if b == nil {
		maps.DeleteFunc(s.jobs, func(_ dataflow.JobID, b *buffer) bool {
			return !b.running && b.timer == nil && now-b.used > forgetAfter
		})
		b = &buffer{id: id, turn: make(chan struct{}, 1)}
		s.jobs[id] = b
	}
	b.used = now
	return b
}

func (b *buffer) learn(j Job) {
	b.Job = Job{cmp.Or(j.Folder, b.Folder), cmp.Or(j.Pipeline, b.Pipeline), max(j.Attempt, b.Attempt)}
}

// Describe says what is known of a job.
func (r *Recorder) Describe(id dataflow.JobID, j Job) { r.update(id, func(b *buffer) { b.learn(j) }) }

// Running says whether a job runs on this node.
func (r *Recorder) Running(id dataflow.JobID, is bool) {
	r.update(id, func(b *buffer) { b.running = is })
}

// InProcess says whether the Go code of a job runs in this process, where its lines do not name the job.
func (r *Recorder) InProcess(id dataflow.JobID, is bool) {
	r.update(id, func(b *buffer) { b.inProcess = is })
}

// Printed records a line that this process has printed, for each Go job that runs in it.
func (r *Recorder) Printed(source, line string) {
	r.add(subject{}, entry{at: r.clock.Now(), source: source, text: line})
}

func (r *Recorder) add(about subject, e entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.session
	if s == nil {
		return
	}
	if about.job != "" {
		r.push(s, r.buffer(s, about.job), e)
		return
	}
	named := false
	for _, b := range s.jobs {
		if b.running && about.pipeline != "" && b.Pipeline == about.pipeline {
			named = true
			r.push(s, b, e)
		}
	}
	for _, b := range s.jobs {
		if b.running && !named && (b.inProcess || about.pipeline != "") { // a flow under another name gives its own
			r.push(s, b, e)
		}
	}
}

// push adds a line to a buffer. r.mu is held.
func (r *Recorder) push(s *session, b *buffer, e entry) {
	if e.at = e.at.Round(0); e.at.Before(b.last) { // sorting by time must keep the order of one process
		e.at = b.last
	}
	e.attempt = cmp.Or(e.attempt, b.Attempt)
	b.pending, b.bytes, b.last = append(b.pending, e), b.bytes+e.cost(), e.at
	for b.bytes > maxPending && len(b.pending) > 1 {
		b.bytes -= b.pending[0].cost()
		b.pending[0] = entry{}
		b.pending, b.dropped = b.pending[1:], b.dropped+1
	}
	switch {
	case e.source != "" || e.level >= slog.LevelWarn:
		r.schedule(s, b, flushSoon)
	case e.routine && b.bytes < maxPending/2:
		r.schedule(s, b, flushRoutine)
	default:
		r.schedule(s, b, flushLater)
	}
}

// schedule makes sure that a buffer is flushed within some time. r.mu is held.
func (r *Recorder) schedule(s *session, b *buffer, within time.Duration) {
	due := r.clock.Monotonic() + within
	if b.timer != nil && (b.due <= due || !b.timer.Stop()) {
		return
	}
	b.due = due
	b.timer = r.clock.AfterFunc(within, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.session == s {
			s.flushes.Go(func() { r.flushInBackground(s, b) })
		}
	})
}

// flushInBackground runs when the timer of a buffer has fired. No other timer is set until it returns.
func (r *Recorder) flushInBackground(s *session, b *buffer) {
	err := r.flush(s.ctx, s, b)
	r.mu.Lock()
	defer r.mu.Unlock()
	b.timer = nil
	switch {
	case errors.Is(err, errNoFolder):
	case err != nil:
		r.schedule(s, b, flushLater)
	case len(b.pending) > 0:
		r.schedule(s, b, flushSoon)
	}
}

// errNoFolder reports that the lines of a job stay in memory, because no job manager has said where its log is.
var errNoFolder = errors.New("joblog: the folder of the job's log is not known")

// Flush returns when the lines that were logged about a job are in the store, in the given folder.
func (r *Recorder) Flush(ctx context.Context, id dataflow.JobID, folder string) error {
	r.mu.Lock()
	s := r.session
	if s == nil || s.jobs[id] == nil {
		r.mu.Unlock()
		return nil
	}
	b := s.jobs[id]
	b.learn(Job{Folder: folder})
	s.flushes.Add(1)
	r.mu.Unlock()
	defer s.flushes.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	err := r.flush(ctx, s, b)
	if err != nil {
		r.update(id, func(b *buffer) { r.schedule(s, b, flushLater) })
	}
	return err
}

func (r *Recorder) flush(ctx context.Context, s *session, b *buffer) error {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	job := r.locate(s, b)
	if job.Folder == "" {
		return errNoFolder
	}
	if b.writer == nil || b.writer.folder != job.Folder {
		b.writer = newWriter(s.Store, job.Folder, s.Node)
	}
	if err := b.writer.sync(ctx); err != nil { // while the store fails, lines stay in pending, which is bounded
		return err
	}
	for _, e := range r.take(b) {
		e.attempt = cmp.Or(e.attempt, job.Attempt)
		b.writer.enter(e.attempt)
		b.writer.append(e.format(s.Node, r.hide))
	}
	return b.writer.sync(ctx)
}

// locate returns what is known of the job of a buffer.
func (r *Recorder) locate(s *session, b *buffer) Job {
	r.mu.Lock()
	job := b.Job
	r.mu.Unlock()
	if s.Locate == nil || job.Folder != "" && job.Attempt != 0 {
		return job
	}
	job = s.Locate(b.id) // without the lock, because it may wait for somebody who logs
	r.mu.Lock()
	defer r.mu.Unlock()
	b.learn(job)
	return b.Job
}

// take empties a buffer. If lines were dropped, the first entry counts them.
func (r *Recorder) take(b *buffer) []entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := b.pending
	if b.dropped > 0 {
		text := fmt.Sprintf(`msg="lines were dropped, because they came faster than they could be stored" dropped=%d`, b.dropped)
		all = append([]entry{{at: all[0].at, level: slog.LevelWarn, attempt: all[0].attempt, text: text}}, all...)
	}
	b.pending, b.bytes, b.dropped = nil, 0, 0
	return all
}
