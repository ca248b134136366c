package minicluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/balance"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/journal"
)

// manager is a job manager process. It carries out what the driver of the newest job
// decides, as jobmanager does, between any other two things that happen.
type manager struct {
	s          *sim
	p          *proc
	log        *raftLog // of its cluster
	journals   *journal.Cluster
	generation int // how many takeovers came before it led
	machine    *fsm.Machine
	read       int // entries of the log that machine has
	members    []member
	there      []job.Node // as the driver knows them
	term       dataflow.Term
	job        *fsm.Job    // the newest one
	drv        *job.Driver // of it; over when the job is
	tickAt     int64
	idle       idleView

	inbox    []any              // job.Event, ask
	entries  []func() job.Event // for the log, one after the other
	objects  []func() job.Event // likewise
	beside   []func()           // beside them
	sweeping bool
	stops    map[int]bool // questions that end an attempt
}

const (
	pipelineName = "sim"
	dropAtOnce   = 4
)

// elect makes a job manager that has read the log the leader, unless it fails to claim the journal.
func (s *sim) elect() {
	s.jmAt = s.now + leaseMax/4
	s.starts++
	m := &manager{s: s, log: s.log, term: dataflow.Term(s.starts), p: &proc{s: s, name: fmt.Sprintf("manager-%d", s.starts), fuse: -1}, machine: fsm.New(), stops: map[int]bool{}}
	m.journals, m.idle.answers = m.newJournals(), map[string]control.Probed{}
	cut := s.r.IntN(len(s.log.entries) + 1)
	for i, b := range s.log.entries {
		if i == cut { // what a snapshot keeps must be everything
			snap, err := m.machine.Snapshot()
			fresh := fsm.New()
			if err = errors.Join(err, fresh.Restore(snap)); err != nil {
				s.violate("log snapshot: %v", err)
			}
			m.machine = fresh
		}
		m.machine.ApplyBytes(b)
	}
	m.read = len(s.log.entries)
	m.append(fsm.Command{Lead: &fsm.Lead{}})
	pipeline := dataflow.Pipeline(pipelineName)
	if jobs := m.machine.Jobs(); len(jobs) > 0 {
		pipeline = jobs[len(jobs)-1].Pipeline
	}
	if s.chance(8) {
		m.p.light()
	}
	if err := m.claim(pipeline); err != nil {
		s.tracef("%s cannot claim the journal: %v", m.p.name, err)
		return
	}
	if len(m.machine.Jobs()) == 0 {
		m.append(fsm.Command{Submit: &fsm.Submit{Job: fsm.Job{Pipeline: pipeline, Plan: s.shape.plan(s), Options: s.shape.options()}}})
	}
	m.begin(m.machine.Newest(pipeline))
	s.jm, m.generation = m, s.stats.Inherited
	s.tracef("%s leads; job %s attempt %d", m.p.name, m.job.Phase, m.job.Attempt)
}

// begin drives another job.
func (m *manager) begin(j *fsm.Job) {
	m.job, m.inbox, m.entries, m.objects = j, nil, nil, nil
	if m.over() {
		return
	}
	if m.s.without == CancelGoesOn && j.Phase == fsm.Cancelling {
		j.Phase = fsm.Restarting
	}
	claim := time.Duration(0)
	if !m.s.shape.together {
		claim = leaseMax * 5 / 4 * time.Microsecond // by then who has not come has stopped
	}
	m.there = m.nodes()
	m.drv = job.New(job.Options{Nodes: m.there, Term: m.term, Claim: claim, Journal: true,
		AnySinkLate: true, KeepJobs: 2, DropAtOnce: dropAtOnce, Lease: time.Duration(max(m.s.shape.lease, 1)) * time.Microsecond, Times: job.Times{
			Tick: 400 * time.Microsecond, Ready: 20 * time.Millisecond, Stopped: 8 * time.Millisecond, Repeat: time.Millisecond,
			BackoffMin: 500 * time.Microsecond, BackoffMax: 4 * time.Millisecond, Sweep: 1, Tidy: 4 * time.Millisecond,
			CatchUp: 3 * time.Millisecond, Join: 500 * time.Microsecond, JoinAfterLoss: 2 * time.Millisecond, Follow: []time.Duration{300 * time.Microsecond, time.Second, time.Second}[m.s.seed%3],
			Stall: 500 * time.Microsecond,
		}}, clock(m.s.now), j, m.machine.Pipeline(j.Pipeline))
	m.tickAt = m.s.now
}

// over tells whether the newest job is.
func (m *manager) over() bool { return m.job.Phase.Terminal() }

func (m *manager) objectsOf() checkpoint.Objects {
	return checkpoint.Objects{Store: disk{m.s.store, m.p}, Journal: journal.Lookup}
}

func clock(us int64) time.Time { return time.UnixMicro(us).UTC() }

// append adds an entry to the log; where an answer is lost it is added again.
func (m *manager) append(c fsm.Command) fsm.Result {
	m.p.touch()
	c.At, c.Term = m.s.now, m.term
	if m.s.without == TermFence && m.s.jm != nil {
		c.Term = m.s.jm.term
	}
	b, err := json.Marshal(c)
	if err != nil {
		panic(err)
	}
	times := 1
	if m.s.chance(30) {
		times = 2
	}
	var r fsm.Result
	for range times {
		m.log.entries = append(m.log.entries, b)
		r = m.catchUp()
		m.s.tracef("log %d: %s => %v", len(m.log.entries), b, r.Err)
		for _, o := range m.s.leaders() {
			o.catchUp()
		}
		if r.Err == nil && m.s.jm != nil && m != m.s.jm && m.log == m.s.log {
			m.s.violate("the log takes what %s proposes, which leads no more", m.p.name)
		}
		m.s.check.entry(b, uint64(r.Epoch), uint64(r.Attempt), string(r.Job), r.Err == nil)
	}
	m.p.touch()
	return r
}

// catchUp applies what is new in the log, of whichever job manager, and returns the last
// answer.
func (m *manager) catchUp() (r fsm.Result) {
	for ; m.read < len(m.log.entries); m.read++ {
		r = m.machine.ApplyBytes(m.log.entries[m.read])
	}
	return r
}

// hear takes a message of a worker.
func (m *manager) hear(msg control.Message) {
	to := msg.Target()
	if p, ok := msg.(control.Probed); ok && !p.Changed {
		m.idle.answers[to.Node] = p
	}
	if m.job.ID == to.Job && m.drv != nil && !m.drv.Over() {
		m.inbox = append(m.inbox, job.Message{Message: msg})
	} else if _, ok := msg.(control.Running); ok {
		j := m.machine.Job(to.Job)
		m.say(control.Cancel{To: to, Final: j == nil || j.Phase.Terminal()})
	}
}

// say sends a message to a worker, in the name of this term.
func (m *manager) say(msg control.Message) {
	msg = control.Readdress(msg, func(to *control.To) { to.Term = m.term })
	for _, x := range m.members {
		if x.node == msg.Target().Node && x.w.to == m && x.w.ledger.Node == x.node {
			x.w.down.send(m.s.carry(msg))
		}
	}
}

// handle lets the driver take an event, or does what a user wants of the job manager.
func (m *manager) handle(msg any) {
	if a, ok := msg.(ask); ok {
		m.ask(a)
		return
	}
	if m.drv == nil || m.drv.Over() {
		return
	}
	if n, ok := msg.(job.Nodes); ok {
		m.there = n.Nodes
	}
	for _, e := range m.drv.Step(clock(m.s.now), m.plantHeard(msg.(job.Event))) {
		m.carry(m.s.plant(m, e))
	}
	m.watchIdle()
	if m.drv.Over() && m.job.Phase == fsm.Suspended {
		m.p.dead = true
		m.p.touch() // the job manager was shut down for it
	}
}

// tick drains the job as its only user, in some runs, when the faults are over.
func (m *manager) tick() {
	m.tickAt = m.s.now + 400 // or when the driver says
	if s := m.s; m == s.jm && s.shape.drain && !s.faults && m.job.Phase == fsm.Running && !m.job.Drain {
		m.handle(job.Stop{ID: s.user.question(), Drain: true})
	}
	if m.s.r.IntN(16) == 0 && len(m.beside) == 0 {
		m.beside = append(m.beside, m.tend)
	}
	m.handle(job.Tick{})
	m.balance()
}

// balance moves the job as the job manager would. Other jobs make one worker seem busy now and then.
func (m *manager) balance() {
	if m.drv == nil || m.drv.Over() || !m.drv.Steady() || len(m.there) < 2 || !m.s.faults {
		return
	}
	s := m.drv.Standing()
	own := balance.Job{Parts: map[string]balance.Part{}, Avoid: s.Avoid, Stays: s.Stays != "" || clock(m.s.now).Before(s.MoveAt)}
	for node, slots := range s.Slots {
		own.Parts[node] = balance.Part{Slots: slots, Load: float64(slots)}
	}
	others := balance.Job{Name: "others", Stays: true}
	if m.s.chance(100) {
		others.Parts = map[string]balance.Part{m.there[m.s.r.IntN(len(m.there))].Name: {Slots: 1, Load: 3}}
	}
	var nodes []balance.Node
	for _, n := range m.there {
		nodes = append(nodes, balance.Node{Name: n.Name, Slots: n.Slots})
	}
	for _, move := range balance.Plan(nodes, []balance.Job{own, others}) {
		m.s.stats.Balanced++
		m.handle(job.Move{Slots: move.Slots()})
	}
}

// next does the first of what waits and tells the driver.
func (m *manager) next(todo *[]func() job.Event) {
	f := (*todo)[0]
	*todo = (*todo)[1:]
	m.inbox = append(m.inbox, f())
}

// coord is for looking at.
func (m *manager) coord() *checkpoint.Coordinator {
	if m.drv == nil {
		return checkpoint.NewCoordinator(checkpoint.Options{})
	}
	return m.drv.Coordinator()
}

// carry begins what the driver wants done.
func (m *manager) carry(e job.Effect) {
	switch e := e.(type) {
	case nil, job.StopAdopt:
	case job.Wake:
		m.tickAt = e.At.UnixMicro()
	case job.Send:
		m.sent(e.Message)
		m.p.touch()
		m.say(e.Message)
		m.p.touch()
	case job.Append:
		m.entries = append(m.entries, func() job.Event { return m.applied(e) })
	case job.Reply:
		m.replied(e)
	case job.Note:
		switch e.Text {
		case "taking over":
			m.s.stats.TakenOver++
		case job.SkipsCheckpoint:
			m.s.stats.Stalled++
		case job.WhileWaiting:
			m.s.stats.Waited++
		}
		m.s.tracef("%s %v", e.Text, e.Args)
	case job.Record:
		m.objects = append(m.objects, func() job.Event { return m.record(e) })
	case job.Sweep:
		if !m.sweeping && e.Pipeline != nil {
			m.sweeping = true
			m.beside = append(m.beside, func() { m.sweep(e) })
		} else {
			m.inbox = append(m.inbox, job.Garbage{})
		}
	default:
		m.objects = append(m.objects, func() job.Event {
			return jobmanager.Carry(m.s.ctx, m.objectsOf(), m.job.Pipeline, e, func(checkpoint.Copying) { m.p.touch() })
		})
	}
}

// sent counts what the driver says and shows it to the checker.
func (m *manager) sent(msg control.Message) {
	if o := m.s.check.observer; o != nil {
		o.sent(m, msg)
	}
	switch msg := msg.(type) {
	case control.Deploy:
		if !slices.ContainsFunc(m.there, func(n job.Node) bool { return n.Name == msg.Node }) {
			m.s.violate("attempt %d is deployed to %s, which is lost", msg.Attempt, msg.Node)
		}
		if msg.Beside == nil && msg.Takes == nil {
			m.s.check.deploy(string(msg.Job), uint64(msg.Attempt), uint64(msg.Restored))
		}
	case control.Probe:
		m.probing(msg)
	case control.Cancel, control.Halt:
		m.idle.resting = false
	case control.Trigger:
		m.idle.resting = false
		m.s.stats.Epochs++
	case control.Abort:
		m.s.stats.Aborted++
	}
}

func (m *manager) applied(e job.Append) job.Event {
	id, c := m.job.ID, e.Command
	if c.Attempt != nil && c.Attempt.Reserved == 0 && m.s.shape.rescale && m.job.Phase != fsm.Running && m.job.Phase != fsm.Initializing && m.s.r.IntN(2) == 0 {
		m.append(fsm.Command{Rescale: &fsm.Rescale{Job: id, Plan: m.s.shape.plan(m.s)}})
	}
	if m.s.without == HandoverWaits && m.early(c) {
		return job.Done{ID: e.ID, Job: m.machine.Job(id), Pipeline: m.machine.Pipeline(m.job.Pipeline)}
	}
	r := m.append(c)
	if r.Err == nil && c.Complete != nil {
		m.s.stats.Completed++
		if l := m.s.lull; l != nil {
			l.manifests[c.Complete.Ref.Epoch] = c.Complete.Ref.Key
		}
	}
	m.plantApplied(c)
	j := m.machine.Job(id)
	if j != nil {
		m.job = j
	}
	return job.Done{ID: e.ID, Err: r.Err, Result: r, Job: j, Pipeline: m.machine.Pipeline(m.job.Pipeline)}
}

// sweep is what jobmanager does beside everything else: much may happen between what it
// reads and what it deletes.
func (m *manager) sweep(e job.Sweep) {
	m.sweeping = false
	m.s.tracef("sweep of %s", e.Pipeline.Name)
	if m.s.swept == nil {
		m.s.swept = map[string]*checkpoint.Manifest{}
	}
	objects := m.objectsOf()
	objects.Decoded = m.s.swept
	gone, err := jobmanager.Sweep(m.s.ctx, objects, e)
	if err != nil {
		m.s.tracef("sweep: %v", err)
		m.inbox = append(m.inbox, job.Garbage{})
		return
	}
	if m.s.stats.Swept += len(gone); len(gone) > 0 {
		m.append(fsm.Command{Forget: &fsm.ForgetEpochs{Pipeline: e.Pipeline.Name, Epochs: gone}})
	}
}

// where says how the manager stands, for a run that does not end.
func (m *manager) where() string {
	return fmt.Sprintf("manager: job %s, inbox %d, entries %d, objects %d, driver %v", m.job.Phase, len(m.inbox), len(m.entries), len(m.objects), m.drv)
}
