package minicluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// worker is a process that runs attempts, as taskmanager.Manager does.
type worker struct {
	s        *sim
	p        *proc
	log      *raftLog // of its cluster
	roster   decide.Roster
	ledger   decide.Ledger
	slots    int
	attempts []*attempt
	begun    []control.To      // of all its life
	files    map[string][]byte // its local disk

	to       *manager      // that it has joined; nil: it looks for one
	term     dataflow.Term // of that, or of the last one
	up, down link          // between them
	until    int64         // when its lease is over at the latest, while it has joined none
	breaks   int           // times that to changed
	closed   bool          // its job manager has given it up: it hears so when it can
	cut      bool          // no message comes or goes
	asleep   bool
	older    bool // it knows no probes
}

func (s *sim) newWorker(log *raftLog) *worker {
	s.starts++
	name := fmt.Sprintf("worker-%d", s.starts)
	return &worker{s: s, log: log, older: s.older > 0 && s.starts%s.older == 0,
		p: &proc{s: s, name: name, fuse: -1}, slots: s.shape.slots, files: map[string][]byte{}, up: link{s: s, name: name + " up"}, down: link{s: s, name: name + " down"}}
}

func (w *worker) disk() disk { return disk{w.s.store, w.p} }

// receive hands a message of the job manager to the attempt it is for.
func (w *worker) receive(m control.Message) {
	if m = w.ledger.Down(m); m == nil {
		return
	}
	to := m.Target()
	if _, ok := m.(control.Prepare); ok {
		answer := control.Prepared{To: to, Ahead: !w.s.shape.plain, Moves: w.s.seed%8 != 0}
		if w.s.faults && w.s.user.r.IntN(16) == 0 {
			answer.Refused = "the code does not load"
		}
		w.send(answer)
		return
	}
	if w.s.without == LateDeploy && len(w.attempts) == 0 {
		w.roster = decide.Roster{}
	}
	switch verdict, before := w.roster.Judge(m); verdict {
	case decide.Begin:
		for _, to := range before {
			w.attempt(to).close()
		}
		begun := to
		if begun.Attempt = m.(control.Deploy).Number(); slices.Contains(w.begun, begun) {
			w.s.violate("%s begins attempt %d of %s again", w.p.name, to.Attempt, to.Job)
		}
		w.begun = append(w.begun, begun)
		w.attempts = append(w.attempts, newAttempt(w, m.(control.Deploy)))
	case decide.Missed:
		w.send(control.Failed{To: to, Reason: decide.NotAhead})
	case decide.Deliver, decide.Confirms:
		for _, to := range before {
			w.attempt(to).close()
		}
		a := w.attempt(to)
		a.inbox = append(a.inbox, decide.Message{Message: m})
	case decide.Gone:
		w.send(control.Stopped{To: to})
	case decide.Drop:
	}
}

func (w *worker) attempt(to control.To) *attempt {
	return w.attempts[slices.IndexFunc(w.attempts, func(a *attempt) bool { return a.deploy.To == to })]
}

func (w *worker) send(m control.Message) {
	w.p.touch()
	if m = w.ledger.Up(m); w.to != nil && !w.cut {
		w.up.send(w.s.carry(m))
	}
	w.p.touch()
}

// attempt runs the subtasks of one Deploy and carries out what its machine decides, as
// taskmanager's does.
type attempt struct {
	*decide.Machine
	s       *sim
	w       *worker
	deploy  control.Deploy
	inbox   []decide.Event
	nodes   []*node
	commits []*commits
	upload  func() // under way
	repeat  int64  // when what must not be lost is said again
	closed  bool
	started bool

	states   []stateCodec // of the kernel
	draining bool
	batch    int
	window   channel.Window
	budget   int64
}

func newAttempt(w *worker, d control.Deploy) *attempt {
	s := w.s
	same := rand.New(rand.NewPCG(s.seed, uint64(d.Attempt))) // on all workers
	a := &attempt{s: s, w: w, deploy: d, Machine: decide.New(d, w.ledger.Node), repeat: s.now + reportEvery, batch: 1 + s.r.IntN(12), budget: 1 << 20,
		window: channel.Window{Rows: int64(1 + same.IntN(24)), Bytes: int64(50 + same.IntN(2000))}}
	if s.r.IntN(3) == 0 {
		a.budget = int64(slotBytes * (2 + s.r.IntN(12)))
	}
	if s.shape.job != nil {
		var err error
		if a.states, err = compileStates(s.shape.job, d.States); err != nil {
			s.violate("states: %v", err)
		}
		for _, c := range a.states {
			a.States = append(a.States, c.info)
		}
		if a.budget < 1<<20 {
			a.budget = int64(1024 * (1 + s.r.IntN(16)))
		}
	}
	if all := a.regions(); len(all) > 1 {
		a.Regions = all
	}
	if d.Takes != nil {
		a.inbox = append(a.inbox, decide.Message{Message: d})
		a.started = true
		a.own(decide.Own{Subtasks: d.Subtasks})
		s.tracef("%s joins attempt %d", w.p.name, d.Attempt)
		return a
	}
	for _, id := range d.Subtasks {
		a.nodes = append(a.nodes, &node{s: s, at: a, id: id, as: d.Attempt})
	}
	for _, n := range a.nodes {
		n.connect()
	}
	if d.Beside != nil {
		a.poise()
	} else {
		a.confirm(d)
	}
	s.tracef("%s begins attempt %d from epoch %d", w.p.name, d.Attempt, d.Restored)
	return a
}

// close drops everything; what was asked of the outside is not taken back.
func (a *attempt) close() {
	if a.closed {
		return
	}
	a.closed = true
	a.s.input.readers = slices.DeleteFunc(a.s.input.readers, func(r *reader) bool { return r.n.at == a })
	a.w.attempts = slices.DeleteFunc(a.w.attempts, func(o *attempt) bool { return o == a })
	a.w.roster.Over(a.deploy.To)
	a.s.tracef("%s ended attempt %d", a.w.p.name, a.deploy.Attempt)
}

func (a *attempt) each(f func(n *node)) {
	for _, n := range a.nodes {
		n.order(func() { f(n) })
	}
}

// handle lets the machine take an event and carries out what it wants done.
func (a *attempt) handle(ev decide.Event) {
	a.found(&ev)
	a.s.plantBefore(a, &ev)
	for _, e := range a.Step(ev) {
		if a.s.plantAfter(ev, e) {
			continue
		}
		switch e := e.(type) {
		case decide.Send:
			a.w.send(e.Message)
		case decide.Order:
			a.order(e.Message)
		case decide.Follow:
			a.s.stats.Followed++
			a.poise()
		case decide.Await:
			a.await(e)
		case decide.StartStandby:
			a.runAhead(e)
		case decide.Confirm:
			a.s.stats.HeadStarts++
			a.confirm(e.Deploy)
		case decide.Own:
			a.own(e)
		case decide.Halt:
			a.halt(e)
		case decide.Resume:
			a.resume(e)
		case decide.Upload:
			a.upload = func() { a.put(e.Upload) }
		case decide.Place:
			e.Each(func(local string, p checkpoint.Place) {
				for _, n := range a.nodes {
					if n.store != nil {
						n.store.uploaded(local, p)
					}
				}
			})
		case decide.Stop:
			a.close()
			a.w.send(control.Stopped{To: a.deploy.To})
		}
	}
}

// order passes a message of the job manager on to the subtasks.
func (a *attempt) order(m control.Message) {
	switch m := m.(type) {
	case control.Start:
		if m.As != 0 {
			a.startRegion(m)
			return
		}
		if a.started {
			a.s.violate("the subtasks of attempt %d start twice: their sinks fence what they prepared", a.deploy.Attempt)
		}
		a.s.check.starting(string(a.deploy.Job), uint64(a.deploy.Attempt), uint64(a.deploy.Restored))
		a.started = true
		a.each(func(n *node) { n.start() })
	case control.Trigger:
		if m.Moves {
			a.each(func(n *node) { n.m.Move(m.Epoch) })
		} else if m.Last {
			a.each(func(n *node) { n.m.Leave(m.Epoch) })
		}
		a.each(func(n *node) { n.m.Trigger(m.Epoch) })
	case control.Probe:
		if a.w.older {
			a.s.violate("%s is of an older release, and gets a probe", a.w.p.name)
		}
		a.each(func(n *node) { n.m.Probe(m.ID, m.Finished) })
	case control.Abort:
		a.each(func(n *node) { n.m.Abort(m.Epoch) })
	case control.Complete:
		a.each(func(n *node) { n.m.Complete(m.Epoch) })
	case control.Commit:
		for _, c := range a.commits {
			if c.sink == m.Sink {
				c.submit(m.Epoch, m.Handles)
			}
		}
	case control.Finished:
		a.each(func(n *node) { n.m.Finished(m.Epoch) })
	case control.Drain:
		a.draining = true
		a.s.input.wake()
	}
}

// put uploads the files of an epoch.
func (a *attempt) put(up *checkpoint.Upload) {
	var err error
	if len(up.Paths) > 0 {
		var body []byte
		for _, path := range up.Paths {
			body = append(body, a.w.files[path]...)
		}
		for range 5 {
			if err = objstore.PutBytes(a.s.ctx, a.w.disk(), up.Key, body); err == nil || !objstore.Retryable(err) && !errors.Is(err, objstore.ErrAmbiguous) {
				break
			}
		}
	}
	a.inbox = append(a.inbox, decide.Uploaded{Upload: up, Err: err})
}

func (a *attempt) declined(e dataflow.Epoch, s dataflow.SubtaskID, err error) {
	stillOpen := errors.Is(err, dataflow.ErrStillOpen)
	a.w.send(control.Declined{To: a.deploy.To, Epoch: e, Subtask: s, Reason: err.Error(), StillOpen: stillOpen})
}

func (a *attempt) fail(s dataflow.SubtaskID, err error) {
	a.s.tracef("%s failed: %v", s, err)
	failed := control.Failed{Subtask: s, Reason: err.Error(), Stop: errors.Is(err, spi.ErrStop), Moved: errors.Is(err, subtask.ErrMoved)}
	if corrupt, ok := errors.AsType[corruptError](err); ok {
		failed.Stop, failed.Corrupt = true, string(corrupt)
	}
	lost, hungUp := errors.AsType[hungUpError](err)
	if hungUp && a.Regions != nil {
		failed.Apart = string(lost)
	}
	if failed.Local() && (!hungUp || a.Regions != nil) {
		failed.Region = a.regionOf(s)
	}
	a.inbox = append(a.inbox, decide.Failed{Failed: failed})
}

const reportEvery = 5_000 // µs

// committer is a spi.Committer cut into calls to the outside.
type committer interface {
	check(restored dataflow.Epoch) error
	step(e dataflow.Epoch, handles []dataflow.CommitHandle) (done bool, err error)
}

// commits runs the committer of one sink, one epoch at a time, as actors does.
type commits struct {
	at    *attempt
	with  *node
	sink  dataflow.OperatorID
	c     committer
	queue []queued
	last  dataflow.Epoch
	retry int64
}

type queued struct {
	epoch   dataflow.Epoch
	handles []dataflow.CommitHandle
}

func (c *commits) submit(e dataflow.Epoch, handles []dataflow.CommitHandle) {
	handles = slices.SortedFunc(slices.Values(handles), compareHandles)
	if e <= c.last {
		c.answer(e)
		return
	}
	if slices.ContainsFunc(c.queue, func(q queued) bool { return q.epoch == e }) {
		return
	}
	c.queue = append(c.queue, queued{e, handles})
}

func (c *commits) answer(e dataflow.Epoch) {
	c.at.inbox = append(c.at.inbox, decide.Committed{Committed: control.Committed{Epoch: e, Sink: c.sink}})
}

// step makes one call.
func (c *commits) step() {
	if c.at.s.downTill > c.at.s.now {
		c.retry = c.at.s.now + 1000
		return
	}
	c.at.w.p.touch()
	q := c.queue[0]
	done, err := c.c.step(q.epoch, q.handles)
	c.at.w.p.touch()
	switch {
	case errors.Is(err, spi.ErrStop):
		c.queue = nil
		c.at.fail(dataflow.SubtaskID{Chain: c.sink}, fmt.Errorf("commit of epoch %d: %w", q.epoch, err))
	case err != nil:
		c.at.s.tracef("commit of epoch %d to %s: %v", q.epoch, c.sink, err)
		c.retry = c.at.s.now + 1000
	case done:
		c.queue = c.queue[1:]
		c.last = q.epoch
		c.answer(q.epoch)
	}
}
