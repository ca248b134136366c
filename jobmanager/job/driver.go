package job

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// Options configures a Driver. A zero field means its default.
type Options struct {
	Nodes    []Node // who can run subtasks; required
	Term     dataflow.Term
	KeepJobs int           // how many jobs that are over the log remembers; 0: all
	Lease    time.Duration // objects of given-up epochs live twice as long; 8s
	// DropAtOnce is how many expired epochs are given up together; 16: a log entry for
	// each would be one too many.
	DropAtOnce int
	Jitter     func() float64 // in [0, 1): spreads restarts of many jobs; nil: none
	// Claim is how long a job that was running waits for its nodes to say that they run it
	// still; 0: none outlives its job manager.
	Claim   time.Duration
	StayPut bool // a running job does not spread over nodes that join
	Journal bool // decisions wait for the effect Record; false: the log alone decides
	Times   Times
	// AnySinkLate lets the finished record wait for all sinks that allow it, and not only for views. It is for tests.
	AnySinkLate bool
	// ViewClock replaces the time that the time filters of views see. It is for tests, and may be nil.
	ViewClock func() time.Time
}

// Times are how long a Driver waits for what.
type Times struct {
	Tick         time.Duration // between two ticks at most, while there is something to wait for; 20ms
	Ready        time.Duration // for an attempt to be restored, and half of it for a head start; 2m
	Stopped      time.Duration // for an attempt to stop; 30s
	Repeat       time.Duration // until Cancel or Drain is said again; 2s
	BackoffMin   time.Duration // before the first restart, doubled with each; 1s
	BackoffMax   time.Duration // 1m
	BackoffReset time.Duration // an attempt that ran so long starts the back-off anew; 10m
	Mend         time.Duration // regions that restart may put off a checkpoint; 30s
	Follow       time.Duration // a head start that takes longer to open a checkpoint is given the next one; 100ms
	CatchUp      time.Duration // key groups that moved may put off the first checkpoint; 10s
	Join         time.Duration // after a node has joined, until jobs spread over it; 2s
	Stall        time.Duration // a checkpoint that waits so long for its parts has stalled; StallAfter
	Wary         time.Duration // in its place for a job that has lost one lately; 1m
	Sweep        time.Duration // between two sweeps, at least; 1m
	Tidy         time.Duration // until fewer than DropAtOnce expired epochs are given up; 1h
}

func (o Options) withDefaults() Options {
	o.DropAtOnce = cmp.Or(o.DropAtOnce, 16)
	o.Lease = cmp.Or(o.Lease, 8*time.Second)
	t := &o.Times
	t.Tick = cmp.Or(t.Tick, 20*time.Millisecond)
	t.Ready = cmp.Or(t.Ready, 2*time.Minute)
	t.Stopped = cmp.Or(t.Stopped, 30*time.Second)
	t.Repeat = cmp.Or(t.Repeat, 2*time.Second)
	t.BackoffMin = cmp.Or(t.BackoffMin, time.Second)
	t.BackoffMax = cmp.Or(t.BackoffMax, time.Minute)
	t.BackoffReset = cmp.Or(t.BackoffReset, 10*time.Minute)
	t.Mend = cmp.Or(t.Mend, 30*time.Second)
	t.Follow = cmp.Or(t.Follow, 100*time.Millisecond)
	t.CatchUp = cmp.Or(t.CatchUp, 10*time.Second)
	t.Join = cmp.Or(t.Join, 2*time.Second)
	t.Stall = cmp.Or(t.Stall, StallAfter)
	t.Wary = cmp.Or(t.Wary, time.Minute)
	t.Sweep = cmp.Or(t.Sweep, time.Minute)
	t.Tidy = cmp.Or(t.Tidy, time.Hour)
	return o
}

const (
	tickLeast = time.Millisecond // the shortest time between two ticks
	tickQuiet = time.Second      // the longest of a job that waits for its next epoch alone
	tickIdle  = 10 * time.Second // the same while it skips them
)

// stage is where the driver stands with the current attempt.
type stage int

const (
	idle      stage = iota // no attempt; the next one starts at retryAt
	claiming               // a job manager before this one may have left an attempt running
	recording              // no attempt; the log is being told what comes next
	adopting               // what the job starts from is being copied
	deploying              // Deploy sent, not every node is Ready
	running                // the Coordinator rules
	halting                // Cancel sent, not every node has Stopped
)

func (s stage) String() string {
	return []string{"idle", "claiming", "recording", "adopting", "deploying", "running", "halting"}[s]
}

// A Driver decides for one job. It owns the job's Coordinator.
//
// Invariants:
//   - rows flow only after the log and the journal have the job as running;
//   - sinks commit an epoch only after the log and the journal have it as complete;
//   - at most one attempt runs: the next one is deployed when every node of the last has
//     stopped, or was given up; a head start does not count, for nobody sees what it does;
//   - each question of a user gets at most one Reply, and one that has none when the job
//     is over came too late.
type Driver struct {
	opts    Options
	job     *fsm.Job      // as of the newest answer of the log
	pipe    *fsm.Pipeline // likewise
	coord   *checkpoint.Coordinator
	clock   jobClock
	read    map[dataflow.OperatorID]sourceProgress // of governed sources, at their last reports
	loading firstLoad
	journal journal
	scaling scaling

	now     time.Time // of the step that is being taken
	out     []Effect
	later   []func()           // what the step does at its end
	answers map[int]func(Done) // by the ID of an effect
	lastID  int

	stage   stage
	since   time.Time // of stage
	wake    time.Time
	placed  []Placement     // of the attempt
	ran     Layout          // of the last one that did: its nodes have the files of its state
	heard   map[string]bool // nodes that are ready while deploying, or have stopped while halting
	told    time.Time       // when Cancel or Drain was said last
	again   restartPolicy
	retryAt time.Time
	gather  time.Time   // until then nodes are still coming to a new job manager
	apart   []fsm.Apart // nodes that the job avoids, the newest failure at the end; replaced, never written

	retention retention

	balanceAt time.Time // when it is looked whether nodes that joined are of use; zero: none did
	lostAt    time.Time // when the job lost a node last

	from     *checkpoint.Ref         // what the attempt was restored from
	prepared bool                    // that names output that may be committed
	avoid    map[dataflow.Epoch]bool // corrupt, and allowed to be passed over; replaced, never written
	back     dataflow.Epoch          // the one that takes their place
	vacateAt time.Time               // when the job may be moved away from a node
	stays    string                  // why the last try of that came to nothing
	lost     string                  // the node that ended the last attempt, until another runs
	planned  bool                    // the next attempt was asked for: it is no restart
	coming   bool                    // nothing is known that keeps the job from running soon
	trace    bool                    // the last one failed of the job's own code

	restored dataflow.Epoch  // as the attempt's nodes were told
	regions  control.Regions // of the attempt
	left     []string        // nodes whose subtasks of it others have; replaced, never written

	mend   *mend                                   // nil: no region restarts
	mended map[dataflow.SubtaskID]dataflow.Attempt // the newest number that each was to restart under
	ailing time.Time                               // when the first region failed since the newest checkpoint; zero: none did
	unsure bool                                    // the log may have an epoch of the attempt as complete that the Coordinator gave up

	taken *taken  // what is known of the attempt that is being taken over; nil: none is
	held  []Event // what users asked meanwhile

	requests map[string]func(checkpoint.Ref, string) // epochs that were asked for, by the Coordinator's id
	last     written                                 // the newest while a handover is under way
	next     *handover                               // what is being prepared beside the attempt that runs; nil: nothing
	early    *headStart                              // of that; nil: it has none
	confirms bool                                    // the attempt had one, and is not running yet
	holds    []dataflow.Part                         // by that one, until it is told
	lagging  []string                                // nodes of such a one whose key groups have yet to catch up

	compiled []dataflow.StateInfo // by the nodes that are ready while deploying
	behind   *ending              // what follows when the output of its epoch is committed
	ending   *ending              // what follows when the attempt has stopped
	draining []int                // questions that wait for the job to drain
	stopping bool                 // a user has asked it to stop with a savepoint
	over     bool

	opening    checkpoint.Kind // of the newest epoch
	completing dataflow.Epoch  // the newest one that the log was asked to complete
	cancelling *cancellation   // nil: no cancel waits for the sinks
}

// New returns the Driver of a job that is not over, as the log has it.
func New(opts Options, now time.Time, j *fsm.Job, p *fsm.Pipeline) *Driver {
	d := &Driver{opts: opts.withDefaults(), job: j, pipe: p, coord: checkpoint.NewCoordinator(j.Options.Checkpoint), since: now,
		answers: map[int]func(Done){}, heard: map[string]bool{}, requests: map[string]func(checkpoint.Ref, string){},
		planned: j.Phase != fsm.Restarting || j.Planned} // that a job manager went is no failure of the job
	d.gather, d.coming, d.apart, d.left = now.Add(opts.Claim), true, j.Apart, j.Left
	d.again = newRestartPolicy(j.Options.Restart, d.opts.Times)
	d.now, d.journal.epoch = now, p.Epoch
	d.awaitNodes()
	if (j.Phase == fsm.Running || j.Phase == fsm.Stopping) && opts.Claim > 0 {
		d.stage, d.taken = claiming, new(taken)
	}
	if j.Phase == fsm.Cancelling { // its checkpoints may be given up already: it is not deployed again
		d.ending, d.stage = &ending{phase: fsm.Canceled}, halting
		for _, n := range d.opts.Nodes {
			d.placed = append(d.placed, Placement{Node: n.Name})
		}
	}
	return d
}

// Over reports that the job is, or this driver's part in it. There are no more events.
func (d *Driver) Over() bool { return d.over }

// Attempt returns the newest attempt; messages of others are dropped.
func (d *Driver) Attempt() dataflow.Attempt { return d.job.Attempt }

// Coordinator is for looking at: its events come through the Driver.
func (d *Driver) Coordinator() *checkpoint.Coordinator { return d.coord }

// String says how the driver stands, for people.
func (d *Driver) String() string {
	return fmt.Sprintf("%s since %v, job %s attempt %d, epoch %d pending, %d effects unanswered", d.stage, d.now.Sub(d.since), d.job.Phase, d.job.Attempt, d.coord.Pending(), len(d.answers))
}

// Step advances the job by one event and returns what the caller must do, in order. The
// same history always yields the same effects.
func (d *Driver) Step(now time.Time, ev Event) []Effect {
	d.now, d.out = now, nil
	if d.over {
		return nil
	}
	d.handle(ev)
	d.release()
	for len(d.later) > 0 {
		f := d.later[0]
		d.later = d.later[1:]
		f()
	}
	_, tick := ev.(Tick)
	if !d.over {
		next := now.Add(d.pause())
		if tick || next.Before(d.wake) {
			d.wake = next
			d.do(Wake{next})
		}
	}
	return d.out
}

func (d *Driver) handle(ev Event) {
	switch ev := ev.(type) {
	case Tick:
		d.tick()
	case Message:
		if d.early != nil && ev.Target().Attempt == d.early.deploy.Attempt {
			d.heardEarly(ev.Message)
		} else if m, ok := ev.Message.(control.Running); ok {
			d.claimed(m)
		} else if m, ok := ev.Message.(control.Prepared); ok {
			d.heardPrepared(m)
		} else if to := ev.Target(); to.Attempt == d.job.Attempt && !slices.Contains(d.left, to.Node) { // else of what is over
			d.message(ev.Message)
		}
	case Nodes:
		d.nodes(ev.Nodes)
	case Cancel:
		d.cancel(ev.ID)
	case Stop:
		if ev.Suspend {
			d.restartAll() // the cluster does not wait for a region
		}
		if ev.Suspend || !d.hold(ev) {
			d.stop(ev)
		}
	case Rescale:
		if !d.hold(ev) {
			d.rescale(ev)
		}
	case Upgrade:
		if !d.hold(ev) {
			d.upgrade(ev)
		}
	case Take:
		if d.hold(ev) {
			return
		}
		if d.stage != running {
			d.sayAgain(ev.Kind, func(ref checkpoint.Ref, err error) { d.reply(ev.ID, ref, err) })
			return
		}
		d.request(ev.Kind, false, func(ref checkpoint.Ref, reason string) { d.reply(ev.ID, ref, errorOf(reason)) })
	case InputRead:
		d.inputRead(ev)
	case PutOff:
		d.step(checkpoint.PutOff(ev))
	case Disowned:
		d.disowned(ev.Err)
	case Garbage:
		d.retention.tidyAt = d.now
	case Unverified:
		d.step(checkpoint.DoNotSkip{})
	case Done:
		f := d.answers[ev.ID]
		if f != nil {
			delete(d.answers, ev.ID)
			f(ev)
		}
	default:
		panic(fmt.Sprintf("job: unhandled event %T", ev))
	}
}

func (d *Driver) tick() {
	switch t := &d.opts.Times; d.stage {
	case idle:
		switch {
		case d.next != nil:
			d.tend()
		case d.now.Before(d.retryAt):
		case d.pipe.Adopting(d.job):
			d.adopt()
		default:
			d.deploy()
		}
	case claiming:
		if d.now.Sub(d.since) > d.opts.Claim {
			d.unclaimed()
		}
	case recording, adopting: // as long as it takes
	case deploying:
		if d.now.Sub(d.since) > t.Ready {
			d.failed(control.Failed{Reason: fmt.Sprintf("the task manager was not ready within %v%s", t.Ready, silent(d.placed, d.heard))})
		}
	case running:
		if d.job.Drain && d.now.Sub(d.told) > t.Repeat {
			d.sayDrain()
		}
		d.tendJournal()
		d.step(checkpoint.Tick{})
		if d.cancelling != nil {
			return
		}
		d.tendRetention()
		d.tendMend()
		d.vacate()
		d.rebalance()
		d.tend()
	case halting:
		if d.now.Sub(d.since) > t.Stopped {
			d.note(Error, "attempt did not stop in time", "attempt", d.job.Attempt)
			d.settle()
		} else if d.now.Sub(d.told) > t.Repeat {
			d.sayCancel()
		}
	}
}

// pause returns the time until the next tick: shorter than usual if an epoch is due
// before.
func (d *Driver) pause() time.Duration {
	if d.stage == idle && d.next == nil && !d.now.Before(d.retryAt) {
		return min(tickLeast, d.opts.Times.Tick)
	}
	if d.stage != running {
		return d.opts.Times.Tick
	}
	most := d.opts.Times.Tick
	if d.next == nil && d.behind == nil && d.mend == nil && !d.job.Drain && d.coord.Pending() == 0 && d.coord.Unfinished() == 0 && !d.onDrained() {
		wait := d.coord.Wait(d.now, tickIdle)
		if wait > 2*tickQuiet && d.onlyProbes() {
			// Probes move to the start of a second, where those of several jobs wake the processes once.
			return max(wait, d.now.Add(wait+tickQuiet*9/10).Truncate(tickQuiet).Sub(d.now))
		}
		most = max(most, d.now.Truncate(tickQuiet).Add(tickQuiet).Sub(d.now)) // all jobs at once
	}
	return max(min(tickLeast, d.opts.Times.Tick), d.coord.Wait(d.now, most))
}

// onlyProbes reports whether the job skips its checkpoints, and nothing else needs a tick within seconds.
func (d *Driver) onlyProbes() bool {
	recorded := d.journal.withheld == 0 && d.journal.retries == nil
	return !d.coord.IdleAsOf().IsZero() && recorded && d.balanceAt.IsZero() && d.cancelling == nil
}

// message acts on what a node says of the current attempt.
func (d *Driver) message(m control.Message) {
	switch m := m.(type) {
	case control.Ready:
		if d.stage == deploying && m.Behind && !d.heard[m.Node] {
			d.lagging = append(d.lagging, m.Node)
		}
		if d.stage == deploying {
			d.compiled = mergeSchemas(d.compiled, m.States)
		}
		if d.stage == deploying && d.all(m.To) {
			d.regions = m.Regions
			d.ready(slices.Clone(d.compiled))
		}
	case control.CaughtUp:
		d.caughtUp(m.Node)
	case control.Cut:
		d.pass(m)
	case control.Acked:
		d.pass(control.Cut{Epoch: m.Epoch, Part: m.Part})
		d.step(checkpoint.Acked{Epoch: m.Epoch, Part: m.Part, Allows: m.Allows})
	case control.Probed:
		d.step(checkpoint.Probed(m))
	case control.Declined:
		d.step(checkpoint.Declined{Epoch: m.Epoch, Subtask: m.Subtask, Reason: m.Reason, StillOpen: m.StillOpen})
	case control.Committed:
		d.step(checkpoint.Committed{Epoch: m.Epoch, Sink: m.Sink})
	case control.CommitFailed:
		d.step(checkpoint.CommitFailed{Epoch: m.Epoch, Sink: m.Sink, Tries: m.Tries, Reason: m.Reason})
	case control.Ended:
		if !d.outlived(m.As, m.Subtask) {
			d.step(checkpoint.Ended{Attempt: m.Attempt, Subtask: m.Subtask, Waits: m.Waits})
		}
	case control.Failed:
		switch {
		case m.Gone:
			d.gone(m.Node, m)
		case d.outlived(m.As, m.Region...):
			d.startAgain(m)
		default:
			d.failed(m)
		}
	case control.Halted:
		d.heardMend(m.Node, m.As, stopping)
	case control.Resumed:
		d.heardMend(m.Node, m.As, opening)
	case control.Stopped:
		if d.stage == halting && d.all(m.To) {
			d.settle()
		}
	case control.TablesChanged: // InputRead follows if it matters
	case control.Report:
		d.noteAdvance(m)
		d.noteLoading(m)
		d.autoscale(m)
	default:
		panic(fmt.Sprintf("job: a node sent %T", m))
	}
}

// all notes that a node has answered and reports whether it was the last one to.
func (d *Driver) all(from control.To) bool {
	if d.heard[from.Node] || !runsOn(d.placed, from.Node) {
		return false
	}
	d.heard[from.Node] = true
	return len(d.heard) == len(d.placed)
}

// silent names the nodes that have not answered, behind a colon.
func silent(placed []Placement, heard map[string]bool) (names string) {
	for _, p := range placed {
		if !heard[p.Node] && p.Node != "" {
			names += ", " + p.Node
		}
	}
	return strings.Replace(names, ",", ":", 1)
}

// nodes takes note of who is there. What ran on one that is lost restarts.
func (d *Driver) nodes(now []Node) {
	shut := d.stage == idle && len(d.apart) > 0 && !d.hasRoom()
	joined := len(now) > len(d.opts.Nodes)
	before := d.opts.Nodes
	d.opts.Nodes = now
	d.absolve(before)
	defer d.moved()
	defer d.offered(before)
	if shut && d.hasRoom() { // it has not failed of itself
		d.retryAt = d.now
	}
	if joined && d.stage == idle {
		d.awaitNodes()
	}
	for _, p := range d.placed {
		if slices.ContainsFunc(now, func(n Node) bool { return n.Name == p.Node }) {
			continue
		}
		d.lost, d.lostAt = p.Node, d.now
		lost := fmt.Sprintf("task manager %s is lost", p.Node)
		e := d.ending
		if e != nil && e.phase == fsm.Restarting && e.apart != "" && e.apart == p.Node { // the connection was the first sign of it
			e.reason = lost
		}
		d.gone(p.Node, control.Failed{Reason: lost})
		if d.stage == halting && d.all(control.To{Node: p.Node}) {
			d.settle()
			return
		}
	}
}

func (d *Driver) enter(s stage) {
	d.stage, d.since = s, d.now
	clear(d.heard)
	d.scaling, d.compiled = scaling{}, nil
	d.mend, d.mended, d.unsure, d.journal.retries = nil, nil, false, nil
	d.journal.withheld, d.journal.unproven = 0, false
}

// do adds an effect without an answer.
func (d *Driver) do(e Effect) { d.out = append(d.out, e) }

// ask adds the effect that e returns for an ID; then is called with its answer.
func (d *Driver) ask(e func(id int) Effect, then func(Done)) {
	d.lastID++
	d.answers[d.lastID] = then
	d.do(e(d.lastID))
}

// still returns then for an answer that counts only as long as the attempt and its stage
// are what they are now.
func (d *Driver) still(then func(Done)) func(Done) {
	stage, attempt := d.stage, d.job.Attempt
	return func(a Done) {
		if d.stage == stage && d.job.Attempt == attempt {
			then(a)
		}
	}
}

// append adds an entry to the log; then, which may be nil, sees the state behind it.
func (d *Driver) append(c fsm.Command, then func(Done)) {
	d.ask(func(id int) Effect { return Append{id, c} }, func(a Done) {
		if a.Job != nil { // else it is over, and forgotten already
			d.job = a.Job
		}
		if a.Pipeline != nil {
			d.pipe = a.Pipeline
		}
		if then != nil {
			then(a)
		}
	})
}

// set records a phase.
func (d *Driver) set(p fsm.Phase, reason string, then func(error)) {
	c := &fsm.SetPhase{Job: d.job.ID, Phase: p, Reason: reason, Keep: d.opts.KeepJobs}
	if p == fsm.Restarting {
		c.Planned, c.Apart = d.planned, d.apart
	}
	d.append(fsm.Command{Phase: c}, func(a Done) {
		if a.Err != nil {
			d.note(Error, "phase was not recorded", "phase", p, "err", a.Err)
		}
		if then != nil {
			then(a.Err)
		}
	})
}

func (d *Driver) reply(id int, ref checkpoint.Ref, err error) {
	if id != 0 {
		d.do(Reply{id, ref, err})
	}
}

func (d *Driver) note(l Level, text string, args ...any) { d.do(Note{l, text, args}) }

// tell sends a message to every node of the attempt.
func (d *Driver) tell(m func(to control.To) control.Message) {
	for _, p := range d.placed {
		d.do(Send{m(d.to(p.Node))})
	}
}

// to is what every message to a node begins with.
func (d *Driver) to(node string) control.To {
	return control.To{Job: d.job.ID, Attempt: d.job.Attempt, Node: node}
}

func (d *Driver) sayCancel() {
	d.told = d.now
	final := d.ending != nil && d.ending.phase != fsm.Restarting
	d.tell(func(to control.To) control.Message { return control.Cancel{To: to, Final: final} })
}

func (d *Driver) sayDrain() {
	d.told = d.now
	drain := control.Drain{Epoch: d.pipe.Epoch, Targets: d.Targets()}
	d.tell(func(to control.To) control.Message { drain.To = to; return drain })
}
