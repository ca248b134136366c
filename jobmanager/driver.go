package jobmanager

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/queue"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file has the event loop of one job, comparable to the main thread of Flink's JobMaster. job.Driver is a state
// machine without I/O: it takes an event and returns effects. The driver here feeds it events and carries out the
// effects.
//
//	inbox --> job.Driver.Step --> messages to task managers, replies to users
//	  ^                      +--> logQueue:   appends to the Raft log
//	  |                      +--> storeQueue: manifests, markers and the journal
//	  +------- job.Done ------------+
//
// Invariants:
//   - Only the goroutine of run touches the state machine, and it hands appends and checkpoint I/O to the queues.
//   - Each queue runs its effects one at a time, in order. The two queues do not wait for each other.
//   - An append is retried until the log answers, so the state machine never sees an unknown outcome.

const sweepTimeout = 5 * time.Minute

// A driver carries out what a job.Driver decides.
type driver struct {
	m        *Manager
	id       dataflow.JobID
	pipeline dataflow.Pipeline
	log      *slog.Logger
	inbox    *queue.Queue[any] // job.Event or userRequest
	ctx      context.Context   // ends with the job or with the job manager
	cancel   context.CancelFunc
	done     chan struct{} // closed when run has returned
	removed  chan struct{} // closed after done, when another driver may be started for the job

	// The blocking effects. Each queue has one goroutine.
	logQueue, storeQueue *queue.Queue[func()]

	sources knownSources

	// The remaining fields belong to the goroutine of run. Others may read them once done is closed. The exceptions are
	// status, which has its own lock, and sweeping.
	*job.Driver
	replies  map[int]chan userReply // by the id of a pending userRequest
	lastID   int
	status   *statusView
	chain    chainHook
	rounds   roundsHook
	sweeping atomic.Bool
	stopCopy context.CancelFunc // cancels the copy of a savepoint
}

// A userRequest becomes an event once it has an id. It gets one reply, unless the driver exits first.
type userRequest struct {
	event func(id int) job.Event
	reply chan userReply
}

type userReply struct {
	ref checkpoint.Ref
	err error
}

func newDriver(m *Manager, j *fsm.Job) *driver {
	// claim is how long a running job waits for its task managers to reconnect to a new leader.
	claim := time.Duration(0)
	if m.opts.Outlived {
		claim = m.opts.Lease + time.Second // by then, a task manager that has not reconnected has stopped its subtasks
	}
	opts := job.Options{
		Nodes: m.Nodes(), Term: m.term, KeepJobs: m.opts.KeepJobs, Lease: m.opts.Lease, Claim: claim,
		StayPut: m.opts.StayPut, Journal: true, Jitter: m.random.next, ViewClock: m.opts.ViewClock,
		OnNode: m.isOnNode, WritesOnNode: m.writesOnNode,
	}
	d := &driver{
		m: m, id: j.ID, pipeline: j.Pipeline, log: m.opts.Log.With("job", j.ID, "pipeline", j.Pipeline),
		inbox: queue.New[any](), logQueue: queue.New[func()](), storeQueue: queue.New[func()](),
		done: make(chan struct{}), removed: make(chan struct{}),
		replies: map[int]chan userReply{}, status: new(statusView), stopCopy: func() {},
		Driver: job.New(opts, m.opts.Clock.Now(), j, m.machine.pipeline(j.Pipeline)),
	}
	d.ctx, d.cancel = context.WithCancel(d.countRequests(context.Background()))
	d.rounds = roundsHook{diamonds: &m.diamonds, d: d}
	d.chain = chainHook{d: d, read: map[dataflow.OperatorID]int64{}}
	return d
}

// run is the event loop. It returns when the job has ended or is suspended, or when the job manager closes.
func (d *driver) run() {
	defer close(d.done)
	defer d.rounds.afterStep(nil, nil)
	defer func() { d.chain.afterStep(nil, d.m.opts.Clock.Now()) }()
	queueDone := make(chan struct{}, 2)
	for _, q := range []*queue.Queue[func()]{d.logQueue, d.storeQueue} {
		go func() {
			q.Each(d.ctx, func(f func()) { f() })
			queueDone <- struct{}{}
		}()
	}
	defer func() { d.cancel(); <-queueDone; <-queueDone }()
	tick := d.m.opts.Clock.NewTimer(0)
	defer tick.Stop()
	var sharesAt time.Time
	for !d.Over() {
		ran := d.Runs()
		var events []any
		select {
		case <-d.inbox.Ready():
			events = d.inbox.Take()
		case <-tick.C():
			events = []any{job.Tick{}}
		case <-d.ctx.Done():
			return
		}
		for _, ev := range events {
			if q, ok := ev.(userRequest); ok {
				d.lastID++
				d.replies[d.lastID] = q.reply
				ev = q.event(d.lastID)
			}
			d.step(ev.(job.Event), tick)
		}
		now := d.m.opts.Clock.Now()
		if ran != d.Runs() || now.Sub(sharesAt) > sharesMaxAge || slices.ContainsFunc(events, mayMoveSubtasks) {
			d.status.setShares(d.Shares(), d.Standing()) // the cost grows with the cluster, so not for each event
			sharesAt = now
		}
	}
}

// sharesMaxAge is how long job.Shares, which explains the job's share of each task manager, may be out of date.
const sharesMaxAge = 5 * time.Second

// mayMoveSubtasks is false for the frequent events that cannot change where a job runs.
func mayMoveSubtasks(ev any) bool {
	switch ev.(type) {
	case job.Tick, job.Done:
		return false
	}
	msg, _ := ev.(job.Message)
	switch msg.Message.(type) {
	case control.Acked, control.Committed, control.Probed, control.Report:
		return false
	}
	return true
}

// step passes one event to the state machine, starts the resulting effects, and updates the job's status.
func (d *driver) step(ev job.Event, tick interface{ Reset(time.Duration) bool }) {
	if d.rounds.isStaleRequest(ev) {
		return
	}
	now, attempt := d.m.opts.Clock.Now(), d.Attempt()
	if msg, ok := ev.(job.Message); ok && msg.Target().Attempt == attempt {
		d.status.handleMessage(msg.Message, now)
		if r, ok := msg.Message.(control.Report); ok {
			d.status.updateConditions(d.Graph(), r.Node, now)
		}
	}
	if u, ok := ev.(job.Upgrade); ok && !u.Trial {
		d.status.forgetNotes()
	}
	if done, ok := ev.(job.Done); ok && done.Job != nil && done.Job.Phase == fsm.Running {
		d.status.noteRunning(done.Job.Attempt, now)
	}
	for _, e := range d.rounds.afterStep(ev, d.Step(now, ev)) {
		switch e := e.(type) {
		case job.Wake:
			tick.Reset(e.At.Sub(now))
		case job.Send:
			d.status.noteDeploy(e.Message, now)
			d.m.sendToNode(d.m.withPackPath(d.m.Records().attach(d.ctx, d.id, d.pipeline, e.Message)))
		case job.Append:
			d.logQueue.Put(func() { d.append(e) })
		case job.Reply:
			d.replies[e.ID] <- userReply{e.Ref, e.Err}
			delete(d.replies, e.ID)
		case job.Note:
			// The levels of slog are 4 apart.
			d.log.Log(d.ctx, slog.Level(4*e.Level), e.Text, e.Args...)
			if e.Text == job.FromCheckpoint {
				d.status.addNote(fmt.Sprintf("after attempt %d: %s: %s", attempt, e.Text, e.Args[1]))
			}
		case job.StopAdopt:
			d.stopCopy()
		case job.Sweep:
			d.sweep(e)
		case job.Record:
			d.storeQueue.Put(func() {
				d.inbox.Put(job.Done{ID: e.ID, Err: d.m.journals.Pipeline(d.pipeline).Record(d.ctx)})
			})
		default:
			d.enqueueStoreEffect(e)
		}
	}
	if d.Attempt() != attempt {
		d.status.resetAttempt()
		d.sources.add(d.Graph())
	}
	d.status.copyFromDriver(d.Driver, now)
	d.status.setPlacement(d.Placed(), d.Stays())
	d.chain.afterStep(ev, now)
}

// enqueueStoreEffect queues an effect that reads or writes objects. Its result comes back as a job.Done.
func (d *driver) enqueueStoreEffect(e job.Effect) {
	ctx, cancel := context.WithCancel(d.ctx)
	a, copies := e.(job.Adopt)
	if copies {
		d.stopCopy = cancel
	}
	d.storeQueue.Put(func() {
		defer cancel()
		var progress func(checkpoint.Copying)
		if copies {
			progress = d.copyProgress(a)
			defer d.status.setCopyProgress("")
		}
		d.inbox.Put(Carry(ctx, d.m.objects(), d.pipeline, e, progress))
	})
}

// sweep deletes the objects of discarded checkpoints. It has a goroutine of its own, because it may take long and
// checkpoints must not wait for it. It outlives the job, but not the job manager. job.Garbage asks for a later retry.
func (d *driver) sweep(e job.Sweep) {
	if e.Pipeline == nil {
		return
	}
	if !d.sweeping.CompareAndSwap(false, true) {
		d.inbox.Put(job.Garbage{})
		return
	}
	d.m.wg.Go(func() {
		defer d.sweeping.Store(false)
		ctx, cancel := context.WithTimeout(d.countRequests(d.m.ctx), sweepTimeout)
		defer cancel()
		objects := d.m.objects()
		objects.Decoded = map[string]*checkpoint.Manifest{} // collects the kept manifests
		gone, err := Sweep(ctx, objects, e)
		if err == nil {
			d.releaseRemoved(ctx, e.Pipeline, objects.Decoded)
		}
		if err == nil && len(gone) > 0 {
			err = d.m.append(ctx, fsm.Command{Forget: &fsm.ForgetEpochs{Pipeline: e.Pipeline.Name, Epochs: gone}}).Err
		}
		if err != nil && d.m.ctx.Err() == nil {
			d.inbox.Put(job.Garbage{})
			d.log.Warn("sweep of given-up epochs failed, it is tried again", "err", err)
		}
	})
}

// append appends a command to the Raft log, and sends the result and the new state to the inbox.
func (d *driver) append(e job.Append) {
	complete := e.Command.Complete
	if complete != nil {
		failpoint.Hit(failpoint.RaftBefore, failpoint.Int("epoch", int64(complete.Ref.Epoch)))
	}
	r := d.m.append(d.ctx, e.Command)
	if d.ctx.Err() != nil {
		return // the job manager is closing, and the next leader reads the outcome from the log
	}
	if complete != nil && r.Err == nil {
		failpoint.Hit(failpoint.RaftAfter, failpoint.Int("epoch", int64(complete.Ref.Epoch)))
		d.m.Records().retireSkips(d.id, d.pipeline, complete.Ref)
	}
	d.inbox.Put(job.Done{ID: e.ID, Err: r.Err, Result: r, Job: d.m.machine.job(d.id), Pipeline: d.m.machine.pipeline(d.pipeline)})
}

// awaitDriver is like Manager.driver, but waits for the driver of a job that was just submitted. Users can see such a
// job in the log a moment before its driver starts.
func (m *Manager) awaitDriver(ctx context.Context, id dataflow.JobID) (*driver, error) {
	for {
		j := m.machine.job(id)
		if d, err := m.driver(id); err == nil || j == nil || j.Phase != fsm.Created || m.ctx.Err() != nil {
			return d, err
		}
		if err := clock.Sleep(ctx, m.opts.Clock, time.Millisecond); err != nil {
			return nil, err
		}
	}
}
