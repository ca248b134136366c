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

// This file is the part of the failover machine (failover.go) that restarts one failover region while the rest of the
// attempt keeps running, like Flink's RestartPipelinedRegionFailoverStrategy. A region is a set of subtasks that are
// connected by rows or by a connector. The node that reports a failure names the region. It restarts from the newest
// checkpoint, on the same nodes unless one of them is lost (relocation.go), through the steps of regionStep.
//
// The Raft log reserves an attempt number for each region failover. The restarted subtasks use it for their channels
// and connectors, which fences their predecessors, and it tells their messages from stale ones.
//
// Invariants:
//   - no checkpoint is opened during a region failover, and the region restores only once it is certain which
//     checkpoint is the newest;
//   - it is only a shortcut. If anything else goes wrong meanwhile, it escalates to a restart of the whole job.

// A regionStep is a state of a region failover. The steps are taken in this order.
type regionStep int

const (
	regionAwaitingEpoch  regionStep = iota // an epoch that has all its parts is being completed
	regionReserving                        // the Raft log reserves the number; after that the newest epoch is certain
	regionHalting                          // Halt was sent, and not all nodes have answered
	regionBackingOff                       // until retryAt
	regionLoading                          // the manifest is being read
	regionResuming                         // Resume was sent, and not all nodes have answered
	regionAwaitingCommit                   // the coordinator sends Start when the checkpoint's output is committed
)

// A regionFailover is the restart of one or more regions.
type regionFailover struct {
	subtasks []dataflow.SubtaskID
	number   dataflow.Attempt // under which they restart
	reasons  []string         // of the failures, without duplicates
	counted  bool             // the Raft log has counted it as a restart
	retryAt  time.Time

	step     regionStep
	since    time.Time // when Halt or Resume was first sent
	sentAt   time.Time // and when it was last sent
	awaiting []string  // the nodes that have not answered it
	resume   control.Resume

	receivers   []string // the nodes that get relocated subtasks, and may not know of them yet
	unreachable []string // the nodes to which a connection broke
}

func (r *regionFailover) reason() string { return strings.Join(r.reasons, "; ") }

func (r *regionFailover) includes(s dataflow.SubtaskID) bool { return slices.Contains(r.subtasks, s) }

// isCounted reports whether the Raft log has counted the restart, or is about to.
func (r *regionFailover) isCounted() bool { return r.counted || r.step == regionReserving }

// isActive reports whether a region failover is in progress.
func (f *failover) isActive() bool { return f.region != nil }

// canJoin reports whether a failure would become part of the failover in progress, which has reopened nothing yet.
func (f *failover) canJoin() bool { return f.region != nil && f.region.step < regionResuming }

// isStale reports whether all subtasks that reported under a number have been given a newer one since.
func (f *failover) isStale(number dataflow.Attempt, subtasks ...dataflow.SubtaskID) bool {
	isCurrent := func(s dataflow.SubtaskID) bool { return f.restartedAs[s] <= number }
	return len(subtasks) > 0 && !slices.ContainsFunc(subtasks, isCurrent)
}

// canFailOverRegion reports whether the region of a failure can restart alone.
func (f *failover) canFailOverRegion(m control.Failed) bool {
	ending := f.handover.isActive() || f.stopper.awaitsCommit() || f.stopper.isDraining() || f.job.Drain
	return f.attempt.isIn(running) && len(m.Region) > 0 && !m.Stop && !ending && !f.checkpoints.isInDoubt() &&
		f.checkpoints.coordinator().Steady() && f.sameBuild(f.attempt.current().placed)
}

// regionRestartsInTime reports whether the next checkpoint would come soon enough. Until then the other regions hold
// their output back, in transactions that a broker aborts after a while.
func (f *failover) regionRestartsInTime() bool {
	f.recordUptime()
	backoff, limit := f.policy.backoff, f.opts.Times.Mend
	return backoff <= limit &&
		(f.failingSince.IsZero() || f.now.Sub(f.failingSince)+backoff <= limit+f.job.Options.Checkpoint.Interval)
}

func (f *failover) onCheckpointComplete() {
	if f.region == nil {
		f.failingSince = time.Time{}
	}
}

// describe says which subtasks restart and why, or returns "".
func (f *failover) describe() string {
	r := f.region
	if r == nil {
		return ""
	}
	text := fmt.Sprintf("%d of %d subtasks restart: %s", len(r.subtasks), len(f.job.Plan.Subtasks()), r.reason())
	if r.step == regionBackingOff && r.retryAt.Sub(f.now) > 2*time.Second {
		text += "; by its restart strategy at " + formatTime(r.retryAt)
	}
	return text
}

// failOverRegion begins to restart the region of m. A failover in progress starts over together with it, under a new
// number. moved may be nil.
func (f *failover) failOverRegion(m control.Failed, reason string, moved *relocation) {
	previous := f.region
	r := &regionFailover{subtasks: slices.Clone(m.Region), number: f.nextAttempt(), reasons: []string{reason}}
	if f.canJoin() { // both count as one restart, with one backoff
		r.reasons, r.counted = previous.reasons, previous.isCounted()
		r.retryAt, r.unreachable = previous.retryAt, previous.unreachable
		if moved != nil && !slices.Contains(r.reasons, reason) {
			r.reasons = append(r.reasons, reason)
		}
	} else {
		r.retryAt = f.now.Add(f.nextBackoff())
	}
	if m.Apart != "" {
		r.unreachable = append(r.unreachable, m.Apart)
	}
	if f.failingSince.IsZero() {
		f.failingSince = f.now
	}
	if previous != nil {
		// The previous number may not have reached the Raft log yet.
		r.number, r.receivers = max(r.number, previous.number+1), previous.receivers
		r.subtasks = append(slices.DeleteFunc(r.subtasks, previous.includes), previous.subtasks...)
	}
	if moved != nil {
		r.receivers = append(r.receivers, moved.receivers...)
	}
	f.attempt.onRegionFailover(moved)
	f.region = r
	if f.restartedAs == nil {
		f.restartedAs = map[dataflow.SubtaskID]dataflow.Attempt{}
	}
	for _, s := range r.subtasks {
		f.restartedAs[s] = r.number
	}
	f.checkpoints.step(checkpoint.Hold{Subtasks: r.subtasks, Reason: reason})
	f.advance()
}

// advance takes the step of the region failover that is due, if there is one.
func (f *failover) advance() {
	r, t := f.region, &f.opts.Times
	switch {
	case r == nil:
	case f.checkpoints.isInDoubt(): // the region could restore another epoch than the rest has as its newest
		f.escalate("")
	case r.step == regionAwaitingEpoch && f.checkpoints.coordinator().Pending() == 0:
		f.reserveNumber()
	case r.step == regionBackingOff && !f.now.Before(r.retryAt):
		f.restoreRegion()
	case r.step == regionHalting && f.now.Sub(r.since) > t.Stopped,
		r.step == regionResuming && f.now.Sub(r.since) > t.Ready:
		reason := fmt.Sprintf("subtasks that were to restart did not answer in time on %q", r.awaiting)
		f.fail(control.Failed{Reason: reason})
	case (r.step == regionHalting || r.step == regionResuming) && f.now.Sub(r.sentAt) > t.Repeat:
		f.sendRegionStep()
	}
}

// reserveNumber has the Raft log count the restart and reserve its number, and then halts the region.
func (f *failover) reserveNumber() {
	r := f.region
	r.step = regionReserving
	c := &fsm.Reserve{Job: f.job.ID, Attempt: r.number, Left: f.attempt.current().evicted}
	if !r.counted {
		c.Failed = f.describe()
	}
	f.propose(fsm.Command{Reserve: c}, func(a Done) {
		r.counted = true
		if a.Err != nil && f.attempt.isIn(running) && f.region != nil {
			f.attempt.end(outcome{phase: fsm.Restarting, reason: r.reason()})
		} else if f.region == r {
			f.journal.persistWithRetry(BeforeDeploy, func() {
				if f.region == r {
					f.log(Info, "restarting a region",
						"attempt", f.job.Attempt, "as", r.number, "subtasks", len(r.subtasks))
					f.beginRegionStep(regionHalting)
				}
			})
		}
	})
}

// restoreRegion reads the newest checkpoint, and tells the nodes to resume the subtasks from it.
func (f *failover) restoreRegion() {
	r := f.region
	r.step = regionLoading
	resume := func(from *checkpoint.Manifest) {
		peers := peersOf(f.attempt.current().placed)
		r.resume = control.Resume{As: r.number, LastEpoch: f.pipe.Epoch, Trace: f.wantsTrace(), Peers: peers}
		r.resume.Restored, r.resume.Parts = f.restore.contentOf(from)
		f.beginRegionStep(regionResuming)
	}
	ref := f.restore.newest()
	if ref == nil {
		resume(nil)
		return
	}
	f.loadManifest(*ref, func(a Done) {
		switch {
		case f.region != r:
		case a.Err != nil || r.splitsEndedSource(&f.job.Plan, a.Manifest):
			f.escalate("")
		default:
			resume(a.Manifest)
		}
	})
}

// splitsEndedSource reports whether only some subtasks restart of a source that has ended. Such a source is restored
// without readers, and its first subtask then keeps the positions of all. So it can only restart as a whole.
func (r *regionFailover) splitsEndedSource(plan *dataflow.Plan, from *checkpoint.Manifest) bool {
	return slices.ContainsFunc(plan.Chains, func(c dataflow.Chain) bool {
		restarting := 0
		for _, s := range r.subtasks {
			if s.Chain == c.ID {
				restarting++
			}
		}
		hasState := func(p dataflow.Part) bool { _, ok := p.Operators[c.ID]; return ok }
		stillReads := func(p dataflow.Part) bool { return hasState(p) && !p.Finished }
		return restarting > 0 && restarting < c.Parallelism && plan.Graph.Operator(c.ID).Kind == dataflow.KindSource &&
			slices.ContainsFunc(from.Parts, hasState) && !slices.ContainsFunc(from.Parts, stillReads)
	})
}

// beginRegionStep begins a step that every node with subtasks of the region has to answer.
func (f *failover) beginRegionStep(step regionStep) {
	r := f.region
	r.step, r.since, r.awaiting = step, f.now, nil
	for _, p := range f.attempt.current().placed {
		if slices.ContainsFunc(p.Subtasks, r.includes) {
			r.awaiting = append(r.awaiting, p.Node)
		}
	}
	f.sendRegionStep()
}

// sendRegionStep sends Halt or Resume to the nodes that have not answered it.
func (f *failover) sendRegionStep() {
	r := f.region
	r.sentAt = f.now
	for _, node := range r.awaiting {
		halt := control.Halt{To: f.address(node), As: r.number, Subtasks: r.subtasks}
		switch {
		case r.step == regionResuming:
			r.resume.To = halt.To
			f.emit(Send{r.resume})
		case slices.Contains(r.receivers, node):
			f.emit(Send{f.attempt.relocationDeploy(halt)})
		default:
			f.emit(Send{halt})
		}
	}
}

// onRegionAnswer handles a node's report that it has completed a step.
func (f *failover) onRegionAnswer(node string, number dataflow.Attempt, step regionStep) {
	r := f.region
	if r == nil || r.number != number || r.step != step {
		return
	}
	isNode := func(n string) bool { return n == node }
	r.receivers, r.awaiting = slices.DeleteFunc(r.receivers, isNode), slices.DeleteFunc(r.awaiting, isNode)
	if len(r.awaiting) > 0 {
		return
	}
	r.step++
	if r.step == regionAwaitingCommit {
		f.checkpoints.step(checkpoint.Restored{})
	}
	f.advance()
}

// finishRegionFailover is called when Start is sent. It returns the number of the failover that this ends, or 0.
func (f *failover) finishRegionFailover() (number dataflow.Attempt) {
	if f.region != nil {
		number, f.region = f.region.number, nil
	}
	return number
}

// repeatStart answers a node that has missed a Start, and so still reports restarted subtasks as failed.
func (f *failover) repeatStart(m control.Failed) {
	number := m.As + 1
	wasRestarted := func(s dataflow.SubtaskID) bool { return f.restartedAs[s] == number }
	if (f.region == nil || f.region.number != number) && slices.ContainsFunc(m.Region, wasRestarted) {
		f.emit(Send{control.Start{To: f.address(m.Node), As: number}})
	}
}

// escalate replaces the region failover, if there is one, with a restart of the whole job. Both count as one restart.
// reason may be "".
func (f *failover) escalate(reason string) {
	r := f.region
	if r == nil {
		return
	}
	if !r.isCounted() { // the Raft log does not have the region's reason yet
		reason = cmp.Or(reason, r.reason())
	}
	f.attempt.endEscalated(reason, r.isCounted())
}
