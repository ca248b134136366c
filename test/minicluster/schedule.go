package minicluster

import (
	"fmt"
	"math"
	"runtime/debug"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// kind is what may happen next.
type kind uint8

const (
	doItem kind = iota
	doCredit
	doOrder
	doAnswer
	doWork
	doTurn
	doInbox
	doUpload
	doCommit
	doUp
	doDown
	doJoin
	doManager
	doEntry
	doObject
	doTick
	doGrow
	doClock
	doAbort
	doKillWorker
	doKillManager
	doBreak
	doCut
	doPause
	doDepose
	doSinksDown
	doStoreDown
	doRequest
	doUser // from here on every seed has the same speed
	doBeside
	doDamage
	doRescale
	doDisaster
	kinds
)

type choice struct {
	weight int
	kind   kind
	n      *node
	i      int
	w      *worker
	m      *manager
}

const (
	leaseMax  = 3_000 // µs
	patience  = 40_000
	longPause = 2_000
)

func (s *sim) offer(k kind, weight int, n *node, i int) {
	s.choices = append(s.choices, choice{weight: weight * s.shape.speed[k], kind: k, n: n, i: i})
}

func (s *sim) offerTo(k kind, weight int, w *worker, m *manager) {
	s.choices = append(s.choices, choice{weight: weight * s.shape.speed[k], kind: k, w: w, m: m})
}

// loop lets things happen until the job is over.
func (s *sim) loop() {
	for s.step = 1; s.fail == nil && !s.over(); s.step++ {
		if s.step == s.calm {
			s.faults = false
			clear(s.odds)
			s.downTill, s.storeTill = 0, 0
			s.store.Down(false)
			if s.jm != nil && s.jm.over() {
				s.stats.EndedEarly++
			}
			s.store.Settle()
			s.tracef("faults stop")
		}
		if s.step > s.calm+patience {
			s.violate("the job does not end %d steps after the faults stopped: %s", patience, s.where())
			return
		}
		s.timers()
		s.collect()
		total := 0
		for i := range s.choices {
			total += s.choices[i].weight
		}
		if total == 0 {
			if !s.sleep() {
				s.violate("nothing moves: %s", s.where())
			}
			continue
		}
		k := s.r.IntN(total)
		for i := range s.choices {
			if k -= s.choices[i].weight; k < 0 {
				s.do(s.choices[i])
				break
			}
		}
	}
	if s.fail == nil {
		s.check.end()
	}
}

func (s *sim) over() bool {
	return s.jm != nil && s.jm.over() && !s.faults && (!s.user.on || s.user.content())
}

// collect lists what may happen, in a fixed order.
func (s *sim) collect() {
	s.choices = s.choices[:0]
	for _, w := range s.workers {
		if !w.asleep {
			s.offerWorker(w)
		}
	}
	for _, m := range s.leaders() {
		s.offerManager(m)
	}
	if !s.input.sealed && !s.paused() &&
		(!s.faults || s.shape.hasty || s.r.IntN(12) == 0) { // rows come as long as there are faults
		s.offer(doGrow, 4, nil, 0)
	}
	s.offerFaults()
}

func (s *sim) offerWorker(w *worker) {
	for _, a := range w.attempts {
		for _, n := range a.nodes {
			s.offerNode(n)
		}
		if len(a.inbox) > 0 {
			s.offer(doInbox, 4, a.nodes[0], 0)
		}
		if a.upload != nil {
			s.offer(doUpload, 1, a.nodes[0], 0)
		}
		for i, c := range a.commits {
			if len(c.queue) > 0 && c.retry <= s.now {
				s.offer(doCommit, 2, a.nodes[0], i)
			}
		}
	}
	if w.to == nil {
		if !w.cut && len(s.leadersOf(w)) > 0 {
			s.offerTo(doJoin, 2, w, nil)
		}
		return
	}
	if w.up.ready(false) {
		s.offerTo(doUp, 2, w, nil)
	}
	if w.down.ready(len(w.attempts) == 0) {
		s.offerTo(doDown, 2, w, nil)
	}
}

func (s *sim) offerManager(m *manager) {
	if len(m.inbox) > 0 {
		s.offerTo(doManager, 3, nil, m)
	}
	if len(m.entries) > 0 {
		s.offerTo(doEntry, 2, nil, m)
	}
	if len(m.objects) > 0 {
		s.offerTo(doObject, 2, nil, m)
	}
	if m.tickAt <= s.now {
		s.offerTo(doTick, 1, nil, m)
	}
	if len(m.beside) > 0 {
		s.offerTo(doBeside, 1, nil, m)
	}
}

func (s *sim) offerNode(n *node) {
	if len(n.work) > 0 {
		s.offer(doWork, 2, n, 0)
	}
	if n.m == nil || n.dead {
		return
	}
	for i := range n.in {
		if len(n.in[i].items) > 0 {
			s.offer(doItem, n.speed[i], n, i)
		}
	}
	for i := range n.out {
		if len(n.out[i].credit) > 0 {
			s.offer(doCredit, 2, n, i)
		}
	}
	if len(n.orders) > 0 {
		s.offer(doOrder, 3, n, 0)
	}
	if len(n.answers) > 0 {
		s.offer(doAnswer, 3, n, 0)
	}
	if n.running && (n.ready || n.wakeAt > 0 && n.wakeAt <= s.now) {
		s.offer(doTurn, 6, n, 0)
	}
}

// offerFaults adds what goes wrong, each as often as the seed says.
func (s *sim) offerFaults() {
	if len(s.choices) > 0 && s.r.IntN(50) == 0 {
		s.offer(doClock, 8, nil, 0)
	}
	if !s.faults {
		return
	}
	often := 0
	for i := range s.choices {
		often += s.choices[i].weight
	}
	some := s.workers[s.r.IntN(len(s.workers))]
	now := func(k kind) { s.choices = append(s.choices, choice{weight: often/4 + 1, kind: k, w: some}) }
	if s.jm != nil && s.jm.coord().Pending() != 0 && s.chance(150) {
		now(doAbort)
	}
	if some.p.fuse < 0 && s.chance(s.shape.killWorker) {
		now(doKillWorker)
	}
	if len(some.attempts) > 0 && (s.brittle && s.chance(60) || s.chance(2000)) {
		now(doBreak)
	}
	if s.jm != nil && s.jm.p.fuse < 0 && s.chance(s.shape.killJM) {
		now(doKillManager)
	}
	if some.to != nil && !some.cut && !some.asleep && !s.shape.together {
		if s.chance(max(1, 2*s.shape.killWorker/s.unrest/some.owes())) {
			now(doCut)
		}
		if s.chance(max(1, s.shape.killWorker/s.unrest/some.delicate())) {
			now(doPause)
		}
	}
	if s.jm != nil && !s.shape.together && s.chance(max(1, 2*s.shape.killJM/s.unrest)) {
		now(doDepose)
	}
	if s.jm != nil && s.chance(400) {
		now(doRequest)
	}
	if s.jm != nil && s.shape.restless && s.jm.job.Phase == fsm.Running && s.chance(100) {
		now(doRescale)
	}
	if s.jm != nil && s.damageable() != nil && s.user.r.IntN(400) == 0 {
		now(doDamage)
	}
	if s.check.observer != nil && s.jm != nil && len(s.rivals) < 2 && s.chance(s.disasterEvery()) {
		now(doDisaster)
	}
	if s.user.on && s.jm != nil && s.user.wishes() {
		now(doUser)
	}
	if s.user.on && s.user.r.IntN(300) == 0 {
		now(doSinksDown)
	}
	if s.chance(1500) {
		now(doSinksDown)
	}
	if s.storeTill == 0 && s.chance(2000) {
		now(doStoreDown)
	}
}

// damageable returns the checkpoint that the job would be restored from, if it may be
// damaged: a job without a user must be able to go on.
func (s *sim) damageable() *seenManifest {
	j := s.check.jobs[string(s.jm.job.ID)]
	if j == nil || j.over || j.at == nil || s.damaged[j.at.name()] {
		return nil
	}
	if b := j.before(j.at); !s.user.on && (j.at.output || b == nil || s.damaged[b.name()]) {
		return nil
	}
	return j.at
}

// timers does what the clock alone decides.
func (s *sim) timers() {
	if s.jm == nil && s.jmAt <= s.now {
		s.guard(s.elect)
	}
	s.ring()
	if s.storeTill != 0 && s.storeTill <= s.now {
		s.storeTill = 0
		s.store.Down(false)
	}
	if s.user.on && !s.faults {
		s.user.carryOn()
	}
	for _, a := range s.attempts() {
		if a.repeat <= s.now && !a.w.asleep {
			a.repeat = s.now + reportEvery
			s.guard(func() { a.handle(decide.Repeat{}) })
		}
	}
}

// sleep moves the clock to the next wish; false if there is none.
func (s *sim) sleep() bool {
	at := int64(math.MaxInt64)
	wish := func(t int64) {
		if t > s.now {
			at = min(at, t)
		}
	}
	if s.jm != nil {
		wish(s.jm.tickAt)
	} else {
		wish(s.jmAt)
	}
	for _, m := range slices.Concat(s.former, s.rivals) {
		wish(m.tickAt)
	}
	for _, a := range s.alarms {
		wish(a.at)
	}
	wish(s.storeTill)
	for _, a := range s.attempts() {
		wish(a.repeat)
		for _, c := range a.commits {
			wish(c.retry)
		}
		for _, n := range a.nodes {
			if n.running {
				wish(n.wakeAt)
			}
		}
	}
	if at == math.MaxInt64 {
		return false
	}
	s.now = at
	return true
}

// guard runs a handler of a process and buries the process if it died in it.
func (s *sim) guard(f func()) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case crashed:
			s.died(r.p)
		default:
			s.violate("panic: %v\n%s", r, debug.Stack())
		}
	}()
	f()
}

// died buries a process; the next one takes its place.
func (s *sim) died(p *proc) {
	p.dead = true
	s.tracef("%s is dead", p.name)
	if i := slices.IndexFunc(s.workers, func(w *worker) bool { return w.p == p }); i >= 0 {
		s.workerDied(i)
		return
	}
	if s.jm != nil && p == s.jm.p {
		s.stats.ManagerKills++
		s.jm, s.jmAt = nil, s.now+int64(s.lease())
	}
	s.former = slices.DeleteFunc(s.former, func(m *manager) bool { return m.p == p })
	s.rivals = slices.DeleteFunc(s.rivals, func(m *manager) bool { return m.p == p })
	for _, w := range slices.Clone(s.workers) {
		switch {
		case s.shape.together:
			s.died(w.p)
		case w.to != nil && w.to.p == p && !w.cut && !w.asleep:
			w.left()
		case w.to != nil && w.to.p == p: // it notices in its time
			was := w.breaks
			s.after(s.lease(), func() {
				if w.breaks == was {
					w.left()
				}
			})
		}
	}
}

// workerDied buries a worker; its job manager notices at once or by the lease.
func (s *sim) workerDied(i int) {
	w := s.workers[i]
	s.stats.WorkerKills++
	s.workers[i] = s.newWorker(w.log)
	for _, a := range slices.Clone(w.attempts) {
		a.close()
		s.hungUp(a)
	}
	if m, node := w.to, w.ledger.Node; m != nil {
		s.after(s.lease(), func() { m.lose(node) })
	}
}

// attempts are those of all workers.
func (s *sim) attempts() (all []*attempt) {
	for _, w := range s.workers {
		all = append(all, w.attempts...)
	}
	return all
}

// do lets one thing happen.
func (s *sim) do(c choice) {
	s.guard(func() {
		switch {
		case c.kind < doInbox:
			s.doNode(c)
		case c.kind <= doCommit:
			s.doAttempt(c)
		default:
			s.doOther(c)
		}
	})
	if c.n != nil {
		c.n.check()
	}
}

func (s *sim) doNode(c choice) {
	n := c.n
	n.ready = true
	switch c.kind {
	case doItem:
		p := n.in[c.i]
		it := p.items[0]
		p.items = p.items[1:]
		n.m.Receive(c.i, it)
	case doCredit:
		p := n.out[c.i]
		cr := p.credit[0]
		p.credit = p.credit[1:]
		n.m.Credit(c.i, cr)
	case doOrder:
		f := n.orders[0]
		n.orders = n.orders[1:]
		f()
	case doAnswer:
		f := n.answers[0]
		n.answers = n.answers[1:]
		f()
	case doWork:
		k := s.r.IntN(len(n.work))
		w := n.work[k]
		n.work = slices.Delete(n.work, k, k+1)
		s.tracef("%s: %s", n.id, w.name)
		w.f()
	case doTurn:
		n.turn()
	}
}

func (s *sim) doAttempt(c choice) {
	a := c.n.at
	switch c.kind {
	case doInbox:
		msg := a.inbox[0]
		a.inbox = a.inbox[1:]
		a.handle(msg)
	case doUpload:
		a.w.acts()
		put := a.upload
		a.upload = nil
		put()
	case doCommit:
		a.w.acts()
		a.commits[c.i].step()
	}
}

func (s *sim) doOther(c choice) {
	switch c.kind {
	case doUp:
		if m, ok := c.w.up.next(); ok && !c.w.to.p.dead {
			c.w.to.hear(m.(control.Message))
		}
	case doDown:
		if m, ok := c.w.down.next(); ok && !c.w.cut {
			c.w.receive(m.(control.Message))
		}
	case doJoin:
		s.join(c.w)
	case doManager:
		msg := c.m.inbox[0]
		c.m.inbox = c.m.inbox[1:]
		c.m.handle(msg)
	case doEntry:
		c.m.next(&c.m.entries)
	case doObject:
		c.m.next(&c.m.objects)
	case doBeside:
		f := c.m.beside[0]
		c.m.beside = c.m.beside[1:]
		f()
	case doUser:
		s.user.act()
	case doTick:
		c.m.tick()
	case doGrow:
		s.grow()
	case doClock:
		s.now += int64(s.r.IntN(longPause))
	case doAbort:
		e := s.jm.coord().Pending()
		s.jm.inbox = append(s.jm.inbox, job.Message{Message: control.Declined{To: control.To{Attempt: s.jm.drv.Attempt()}, Epoch: e, Subtask: dataflow.SubtaskID{Chain: "in"}, Reason: "spoiled"}})
		s.tracef("epoch %d is to be aborted", e)
	case doDamage:
		m := s.damageable()
		s.damaged[m.name()] = true
		s.stats.Damaged++
		s.tracef("the state of %s is damaged", m)
		c.w.p.light()
	case doKillWorker:
		c.w.p.light()
	case doBreak:
		s.breakOne(c.w)
	case doKillManager:
		s.jm.p.light()
	case doRequest:
		if s.r.IntN(3) == 0 && !s.user.on { // to go on from there
			s.jm.inbox = append(s.jm.inbox, job.Rescale{ID: s.user.stop(), Plan: s.shape.plan(s)})
		} else {
			s.jm.inbox = append(s.jm.inbox, job.Take{ID: s.user.question(), Kind: checkpoint.Savepoint})
		}
	case doRescale:
		rescale := job.Rescale{ID: s.user.stop(), Plan: s.shape.planOf(s.user.parallelism()), FromLast: s.impatient()}
		s.jm.inbox = append(s.jm.inbox, rescale)
	case doSinksDown:
		s.downTill = s.now + int64(s.long*s.r.IntN(4*leaseMax))
		s.tracef("the sinks do not answer until %d µs", s.downTill-1_000_000)
	case doStoreDown:
		s.storeTill = s.now + int64(s.r.IntN(2*leaseMax))
		s.store.Down(true)
		s.tracef("the object store does not answer until %d µs", s.storeTill-1_000_000)
	case doCut:
		s.cutOff(c.w)
	case doPause:
		s.pause(c.w)
	case doDepose:
		s.depose()
	case doDisaster:
		s.disaster()
	}
}

// where says how everything stands, for a run that does not end.
func (s *sim) where() string {
	out := fmt.Sprintf("now %d, %d alarms", s.now, len(s.alarms))
	if s.paused() {
		out += "; the input waits for the job to settle: " + s.lull.unsettled
	}
	if s.jm != nil {
		out += "\n  " + s.jm.where()
	}
	for _, w := range s.workers {
		out += fmt.Sprintf("\n  %s is %q, joined %v, cut off %v, up %d, down %d", w.p.name, w.ledger.Node, w.to != nil, w.cut, len(w.up.queue), len(w.down.queue))
	}
	for _, a := range s.attempts() {
		out += fmt.Sprintf("\n  %s, attempt %d: started %v, inbox %d", a.w.p.name, a.deploy.Attempt, a.started, len(a.inbox))
		for _, n := range a.nodes {
			out += fmt.Sprintf("\n    %s: running %v ready %v wake %d orders %d answers %d work %d", n.id, n.running, n.ready, n.wakeAt, len(n.orders), len(n.answers), len(n.work))
			if n.m != nil {
				out += fmt.Sprintf(" %+v", n.m.Stats())
			}
		}
	}
	return out
}
