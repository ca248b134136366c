package taskmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/queue"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// This file runs the subtasks of one attempt in this process. An attempt is one execution of a job, from a start or
// restart to the next. All decisions are made by a state machine without I/O (package taskmanager/attempt, imported as
// decide). The code here feeds it events and carries out its effects:
//
//	job manager's messages --+                              +--> messages to the job manager
//	subtasks' callbacks -----+--> inbox --> Machine.Step ---+--> orders to subtasks (start, barrier, commit)
//	finished uploads --------+                              +--> uploads, region failover, handover steps
//
// Invariants:
//   - Only the attempt's goroutine calls the machine, and it carries out the effects in order. Other goroutines put
//     events into the inbox.
//   - Stopping has two phases. After endProcessing the attempt no longer touches external systems, so the next attempt
//     may start. close then closes the stores, which is slower and does not delay the restart.

const (
	reportEvery = time.Second      // also how often messages that must not be lost are repeated
	stopTimeout = 20 * time.Second // how long a job's code may take to return
)

// An attempt runs the subtasks of one Deploy. Its goroutine owns it.
type attempt struct {
	m      *Manager
	deploy control.Deploy
	log    *slog.Logger
	inbox  *queue.Queue[decide.Event]
	ctx    context.Context
	cancel context.CancelFunc
	memory *jobmem.Account

	requests objstore.Counter // to object stores, since the last report

	topology *subtask.Topology // of deploy.Plan

	inheritedDirs []string // store folders of earlier attempts, to link files from; written with m.mu held
	keyed         int64    // its contribution to m.keyed
	standby       standbyStores
	linger        lingerPolicy
	prefetch      *prefetch     // files that were downloaded before the Deploy; may be nil
	final         bool          // no attempt of the job follows here, so its local state may be deleted
	ended         chan struct{} // closed after endProcessing
	closed        chan struct{} // closed after its stores are
	predecessor   *attempt      // in a handover, the old attempt if it runs in this process; nil once this one is ready

	*decide.Machine
	live     actors.Group // empty if it could not be opened
	regions  regions
	states   *stateTable
	wires    []*wire // to other task managers
	uploader *uploader
	stopped  bool
	drain    drain
	tables   *tablewatch.Client
	notes    struct {
		sync.Mutex
		all []string
	}
	lastTimes map[dataflow.SubtaskID]timeSample // at the last report
	pace      reportPace
}

func newAttempt(m *Manager, d control.Deploy) *attempt {
	a := &attempt{m: m, deploy: d, ended: make(chan struct{}), closed: make(chan struct{}),
		inbox: queue.New[decide.Event](), Machine: decide.New(d, m.opts.Node),
		lastTimes: map[dataflow.SubtaskID]timeSample{},
		log:       m.opts.Log.With("job", d.Job, "attempt", d.Attempt)}
	a.topology = subtask.NewTopology(&d.Plan)
	a.ctx, a.cancel = context.WithCancel(objstore.WithCounter(context.Background(), &a.requests))
	a.tables = m.tables.NewClient()
	a.tables.SetTargets(0, d.Targets)
	a.openAccount()
	a.uploader = newUploader(a)
	a.regions.restartNumbers, a.regions.local = map[dataflow.SubtaskID]dataflow.Attempt{}, d.Subtasks
	return a
}

// run is the attempt's event loop, from the Deploy to the Cancel. Another attempt may start when it returns.
func (a *attempt) run() {
	// After a failure the loop still runs, to repeat the failure until the job manager cancels the attempt.
	if err := a.open(); err != nil {
		a.step(classifyFailure(dataflow.SubtaskID{}, err, errors.As(err, new(*RefusedError))))
	}
	tick := a.m.opts.Clock.NewTimer(reportEvery)
	defer tick.Stop()
	for !a.stopped {
		select {
		case <-a.inbox.Ready():
			for _, ev := range a.inbox.Take() {
				if !a.stopped {
					a.step(ev)
				}
			}
		case <-a.tables.Urgent():
			a.sendTables()
		case <-tick.C():
			a.report()
			a.step(decide.Repeat{})
			// InStep aligns the process's timers. It waits at least half the interval, so rates stay meaningful.
			tick.Reset(clock.InStep(a.m.opts.Clock, reportEvery))
		}
	}
	a.report() // the final metrics, which are shown for a job that has ended
	a.endProcessing()
}

// open loads the job's code and starts to restore its subtasks. Each of them reports Ready or Failed later.
func (a *attempt) open() error {
	d := a.deploy
	job, err := a.m.opts.Loader.Load(d.Pack, d.Params)
	if err != nil {
		return &loadError{err}
	}
	if job, err = forStates(job, d.States); err != nil {
		return &loadError{err}
	}
	if a.states, err = compileStates(job, d.States); err != nil {
		return err
	}
	a.States = a.states.infos
	a.states.groupByChain(a.topology.PlanIndex)
	settings := control.MergeSettings(a.m.opts.Settings, d.Settings)
	sources, sinks, err := a.m.connectors(job, &d.Plan.Graph, settings)
	if err != nil {
		return err
	}
	opts := actors.Options{
		Job: job, Plan: &d.Plan, Pipeline: d.Pipeline, Attempt: d.Attempt, Events: events{a},
		LastEpoch: d.LastEpoch, Abandoned: d.Abandoned, Periodic: d.Periodic, OpenStore: a.openStore, State: a.states.lookup,
		PlainSources: sources,
		Sources:      a.drain.sources(sources), Sinks: sinks, Value: a.valueCodec, Settings: settings,
		MemoryBudget: a.cacheBudget(), Memory: a.memory,
		BatchRows: a.m.opts.BatchRows, Log: a.log, Note: a.addNote, Trace: d.Trace, Ahead: d.Beside != nil,
		Tables:       a.tables,
		Requests:     &a.requests,
		StartClock:   d.Clock,
		ShouldLinger: func() bool { return a.linger.shouldLinger(&a.m.opts) },
		CPUContended: func() bool { return a.linger.cpuContended(&a.m.opts) },
	}
	opts.Topology = a.topology
	opts.Skips, opts.Letters, opts.Overrides = d.Records.Skips, d.Records.Letters, d.Records.Overrides
	opts.SourceContext = a.m.sourceContext(d.Records)
	if d.Restored != 0 {
		opts.Restored = &actors.Restored{Epoch: d.Restored, Parts: d.Parts}
	}
	opts.Rows = func(edge int) (frame.Codec, error) {
		return newRowsCodec(job, &d.Plan.Graph, edge, channelsOf(&d.Plan, edge))
	}
	a.regions.all, a.regions.opts = regionsOf(&d.Plan, sources, sinks), opts
	if len(a.regions.all) > 1 {
		a.Regions = a.regions.all
	}
	// The node joins a running attempt in place of a lost worker. Its subtasks are opened by the region failover that
	// this Deploy starts.
	if d.Takes != nil {
		a.step(decide.Message{Message: d})
		return nil
	}
	if err := a.openSubtasks(opts, 0, d.Subtasks, d.Peers); err != nil {
		return err
	}
	if opts.Ahead {
		a.startStandby(sources)
	}
	return nil
}

// addNote records a connector's remark about its restore, for the Ready message. Duplicates are dropped, because
// several subtasks may make the same remark.
func (a *attempt) addNote(op dataflow.OperatorID, text string) {
	a.notes.Lock()
	defer a.notes.Unlock()
	text = string(op) + ": " + text
	if !slices.Contains(a.notes.all, text) {
		a.notes.all = append(a.notes.all, text)
	}
}

// stopSubtasks stops all subtasks. stop is Halt, which ends their external I/O, or Stop, which also closes their
// stores.
func (a *attempt) stopSubtasks(stop func(*actors.Attempt, context.Context) error) {
	if err := stopAll(a.live.All(), stop); err != nil {
		a.log.Error("attempt did not stop cleanly", "err", err)
	}
}

// endProcessing ends all activity that other nodes and external systems can observe. The stores normally close later.
// After a job's last attempt they close now, because a job with the same folder may start next.
func (a *attempt) endProcessing() {
	for _, w := range a.wires {
		w.Close()
	}
	a.uploader.close()
	if a.final {
		a.close()
	} else {
		a.stopSubtasks((*actors.Attempt).Halt)
	}
}

// close closes the stores and deletes the local files that no later attempt can use.
func (a *attempt) close() {
	defer close(a.closed)
	defer a.cancel()
	a.stopSubtasks((*actors.Attempt).Stop)
	if err := a.memory.Close(); err != nil {
		a.log.Warn("spilled files were not removed", "err", err)
	}
	if err := a.standby.close(); err != nil {
		a.log.Warn("state that no subtask took was not closed", "err", err)
	}
	a.dropPrefetch()
	// A standby attempt that was never promoted leaves nothing behind.
	if a.Ahead() {
		a.removeDir(a.m.localDir(a.deploy))
	}
	for _, store := range a.inheritedDirs { // each is inside the folder of its attempt
		a.removeDir(filepath.Dir(store))
	}
	if a.final {
		a.cancelStandbys()
		a.removeDir(filepath.Dir(a.m.localDir(a.deploy))) // the job's folder
	}
}

func (a *attempt) dropPrefetch() {
	if a.prefetch != nil {
		a.prefetch.drop()
	}
}

func (a *attempt) removeDir(dir string) {
	if err := a.m.opts.FS.RemoveAll(dir); err != nil {
		a.log.Warn("local state was not removed", "err", err)
	}
}

// reusableDirs returns the store folders that a later attempt may link files from.
func (a *attempt) reusableDirs() []string {
	if a.final || a.Ahead() {
		return nil
	}
	return a.storeDirs("")
}

// storeDirs returns the store folders of one operator chain, or of all if chain is empty. Any goroutine may call it.
func (a *attempt) storeDirs(chain dataflow.OperatorID) (dirs []string) {
	for _, s := range a.regions.localSubtasks() {
		if (chain == "" || s.Chain == chain) && a.topology.Groups(s).Len() > 0 {
			dirs = append(dirs, a.storeDir(s))
		}
	}
	return dirs
}

// step passes an event to the state machine and carries out the resulting effects.
func (a *attempt) step(ev decide.Event) {
	a.pace.observe(ev)
	if m, ok := ev.(decide.Message); ok {
		// The machine does no I/O, so the files of a final snapshot are looked up on the disk for it.
		if cut, ok := m.Message.(control.Cut); ok {
			ev = decide.Message{Message: a.withLocalFiles(cut)}
		}
	}
	switch ev := ev.(type) {
	case decide.Acked:
		if failpoint.SpoilOf(int64(ev.Epoch)) == failpoint.DeclineEarly {
			a.send(control.Declined{To: a.deploy.To, Epoch: ev.Epoch, Subtask: ev.Part.Subtask, Reason: failpoint.EnvSpoil})
			return
		}
	case decide.Committed:
		a.sendTables() // first, so that the job manager can tell which checkpoint a version belongs to
	case decide.Ready:
		a.notes.Lock()
		a.Notes = slices.Clone(a.notes.all)
		a.notes.Unlock()
	case decide.Failed:
		a.log.Error("subtask failed", "subtask", ev.Subtask.String(), "err", ev.Reason)
	}
	effects := a.Step(ev)
	for i, e := range effects {
		switch e := e.(type) {
		case decide.Send:
			// A fault test may withhold the last acknowledgement of an upload, after the others went out.
			if i < len(effects)-1 || !a.injectAckFault(e.Message) {
				a.send(e.Message)
			}
			a.removeLinkSources(e.Message)
		case decide.Order:
			a.forwardToSubtasks(e.Message)
		case decide.Own:
			a.setSubtasks(e.Subtasks)
		case decide.Halt:
			a.haltRegion(e)
		case decide.Resume:
			a.resumeRegion(e)
		case decide.Follow:
			a.catchUp(e.Parts)
			for _, w := range a.wires {
				w.Connect() // the standby attempt has been ready once on every node, so all its processes exist
			}
		case decide.Await:
			a.openAwaitingState(e)
		case decide.StartStandby:
			a.log.Info("a subtask runs ahead", "subtask", e.Subtask.String(), "epoch", e.Epoch)
			a.linger.openWindow(&a.m.opts)
			a.live.Of(e.Subtask).StartStandby(e.Subtask, actors.Restored{Epoch: e.Epoch, Parts: e.Parts})
		case decide.Confirm:
			a.promoteStandby(e.Deploy)
		case decide.Upload:
			a.uploader.start(e.Upload)
		case decide.Place:
			e.Each(a.states.markUploaded)
		case decide.Stop:
			a.stopped, a.final = true, e.Final
		default:
			panic(fmt.Sprintf("taskmanager: unhandled effect %T", e))
		}
	}
}

// removeLinkSources deletes the folders that files were linked from, once the sent message shows that all stores are
// open.
func (a *attempt) removeLinkSources(sent control.Message) {
	switch sent.(type) {
	case control.Ready:
		a.dropPrefetch()
		a.removePredecessorDir()
	case control.Resumed:
		for _, dir := range a.regions.retiredDirs(true) {
			a.removeDir(dir)
		}
	}
}

// forwardToSubtasks passes a message of the job manager on to the subtasks.
func (a *attempt) forwardToSubtasks(m control.Message) {
	if d, ok := m.(control.Drain); ok {
		if d.Targets != nil { // otherwise those of the Deploy still apply
			a.tables.SetTargets(d.Epoch, d.Targets)
		}
		a.drain.start()
		return
	}
	if n, ok := m.(control.Notice); ok {
		a.tables.Notice(n)
		return
	}
	if t, ok := m.(control.Trigger); ok {
		a.tables.SetTargets(t.Epoch, t.Targets)
		// While a standby attempt follows the checkpoints, the stores postpone compaction. Each checkpoint then only
		// adds files, and the standby can extend its stores instead of restoring them again.
		for _, st := range a.states.openStores() {
			st.Hold(t.Followed)
		}
		if t.Followed {
			a.linger.openWindow(&a.m.opts)
		}
	}
	for _, live := range a.live.Live() {
		forwardToRegion(live, m)
	}
}

// forwardToRegion passes a message on to the local subtasks of one failover region.
func forwardToRegion(live *actors.Attempt, m control.Message) {
	switch m := m.(type) {
	case control.Start:
		s := m.Sample
		// A Start with a Sample only asks for example rows. One with As is for the regions that were restarted under
		// that number.
		if s != nil {
			live.Sample(s.ID, s.Operator, s.Port)
		} else if m.As == 0 || m.As == live.Number() {
			live.Start()
		}
	case control.Trigger:
		live.OrderClock(m.Epoch, m.Clock)
		live.Flush(m.Epoch, spi.Flush(m.Flush))
		// Subtasks must know before the barrier that it is the final one of a handover. With Moves they also pass their
		// in-memory state on to their successors.
		if m.Moves {
			live.Move(m.Epoch)
		} else if m.Last {
			live.Leave(m.Epoch)
		}
		live.Trigger(m.Epoch)
	case control.Probe:
		live.Probe(m)
	case control.Abort:
		live.Abort(m.Epoch)
	case control.Complete:
		live.Complete(m.Epoch)
	case control.Commit:
		live.Commit(m.Epoch, map[dataflow.OperatorID][]dataflow.CommitHandle{m.Sink: m.Handles})
	case control.Finished:
		live.Finished(m.Epoch)
	default:
		panic(fmt.Sprintf("taskmanager: unhandled order %T", m))
	}
}

// injectAckFault reports whether a fault test replaces or drops this checkpoint acknowledgement.
func (a *attempt) injectAckFault(m control.Message) bool {
	ack, ok := m.(control.Acked)
	if !ok {
		return false
	}
	switch failpoint.SpoilOf(int64(ack.Epoch)) {
	case failpoint.DeclineLate:
		a.send(control.Declined{To: a.deploy.To, Epoch: ack.Epoch, Subtask: ack.Part.Subtask, Reason: failpoint.EnvSpoil})
		return true
	case failpoint.LoseAck:
		return true
	}
	return false
}

// classifyFailure turns an error into a failure event, with the facts from which the job manager chooses how to
// recover. stop means that no restart can cure it.
func classifyFailure(s dataflow.SubtaskID, err error, stop bool) decide.Failed {
	f := control.Failed{Subtask: s, Reason: err.Error(), Stop: stop, Code: actors.IsUserCodeError(err), Moved: errors.Is(err, actors.ErrMoved)}
	if corrupt, ok := errors.AsType[*state.CorruptError](err); ok {
		f.Stop, f.Corrupt = true, cmp.Or(corrupt.Object, corrupt.Local)
	}
	if exceeded, ok := errors.AsType[*jobmem.ExceededError](err); ok {
		f.Stop = exceeded.Permanent
	}
	var lost *exchange.LostError
	if errors.As(err, &lost) {
		f.Apart = lost.There.Node // the node that could not be reached
	}
	f.Unfit = isNodeFault(err)
	return decide.Failed{Failed: f}
}

// isNodeFault reports whether an error is specific to this node, so that the job may succeed on another one.
func isNodeFault(err error) bool {
	return errors.As(err, new(*loadError)) || errors.Is(err, syscall.ENOSPC)
}

func (a *attempt) send(m control.Message) { a.m.opts.Up.Send(m) }

// valueCodec makes the codec of a connector's format. An error is permanent, since a restart would repeat it.
func (a *attempt) valueCodec(op dataflow.Operator, elem reflect.Type) (spi.Codec, error) {
	c, err := a.m.opts.Value(op, elem)
	if err != nil {
		return nil, &RefusedError{fmt.Errorf("operator %q: %w", op.Name, err)}
	}
	return c, nil
}

// events receives the callbacks of subtasks, on their goroutines. It puts them into the attempt's inbox, or sends them
// straight to the job manager where their order does not matter.
type events struct{ a *attempt }

func (e events) Ready(s dataflow.SubtaskID) { e.a.inbox.Put(decide.Ready{Subtask: s}) }

func (e events) Acked(
	_ dataflow.SubtaskID, epoch dataflow.Epoch, part dataflow.Part, _ []dataflow.FileRef, allows control.Allowance,
) {
	d := &e.a.deploy
	if failpoint.Armed() {
		failpoint.Record(map[string]any{"job": d.Job, "epoch": epoch, "attempt": d.Attempt, "node": e.a.m.opts.Node, "pid": os.Getpid(), "subtask": part.Subtask, "groups": part.Groups})
	}
	e.a.inbox.Put(decide.Acked{Epoch: epoch, Part: part, Allows: allows})
}

func (e events) Probed(s dataflow.SubtaskID, id control.ProbeID, changed bool) {
	e.a.inbox.Put(decide.Probed{Subtask: s, ID: id, Changed: changed})
}

func (e events) Cut(epoch dataflow.Epoch, part dataflow.Part) {
	e.a.inbox.Put(decide.Cut{Epoch: epoch, Part: part})
}

func (e events) Passed(epoch dataflow.Epoch, part dataflow.Part, speed float64) {
	e.a.inbox.Put(decide.Passed{Epoch: epoch, Part: part, Speed: speed})
}

func (e events) CaughtUp(s dataflow.SubtaskID) { e.a.inbox.Put(decide.CaughtUp{Subtask: s}) }

func (e events) Declined(s dataflow.SubtaskID, epoch dataflow.Epoch, err error) {
	stillOpen := errors.Is(err, dataflow.ErrStillOpen)
	e.a.send(control.Declined{To: e.a.deploy.To, Epoch: epoch, Subtask: s, Reason: err.Error(), StillOpen: stillOpen})
}

func (e events) Committed(sink dataflow.OperatorID, epoch dataflow.Epoch, result string, bypassed int) {
	e.a.inbox.Put(decide.Committed{Committed: control.Committed{Epoch: epoch, Sink: sink, Result: result, Bypassed: bypassed}})
}

func (e events) CommitRetry(sink dataflow.OperatorID, epoch dataflow.Epoch, tries int, err error) {
	e.a.send(control.CommitFailed{To: e.a.deploy.To, Epoch: epoch, Sink: sink, Tries: tries, Reason: err.Error()})
}

func (e events) Failed(s dataflow.SubtaskID, err error, stop bool) {
	e.a.inbox.Put(e.a.withRegion(classifyFailure(s, err, stop)))
}

func (e events) Ended(s dataflow.SubtaskID, waits bool) {
	e.a.inbox.Put(decide.Ended{Subtask: s, Waits: waits})
}

// A loadError means that the job's code could not be loaded on this node.
type loadError struct{ err error }

func (e *loadError) Error() string { return "load job: " + e.err.Error() }

func (e *loadError) Unwrap() error { return e.err }

// A RefusedError is a fault of the job itself: it would fail the same way at
// every restart.
type RefusedError struct{ Err error }

// Error returns the fault.
func (e *RefusedError) Error() string { return e.Err.Error() }

// Unwrap returns the fault.
func (e *RefusedError) Unwrap() error { return e.Err }
