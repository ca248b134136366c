package attempt

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file decides for a standby attempt. In a handover (a rescale, an upgrade or a drain), the new attempt is
// deployed beside the running one and keeps its state stores close to that one's checkpoints. The messages call this a
// head start.
//
//	Deploy{Beside}    restore a recent checkpoint, then report Running{Poised}: ready for rows
//	Deploy{Beside}    the same again for each later checkpoint
//	Cut               the final snapshot of one old subtask; open the new subtasks that have all they need
//	Deploy{Confirms}  the final checkpoint is committed; become a normal attempt
//
// Each subtask starts as soon as its own state is readable, without waiting for the others or for the checkpoint to
// complete. That keeps the pause short.
//
// Invariants:
//   - No sink is open before the confirmation, so the standby attempt can be cancelled without a visible effect.
//   - All final snapshots that it uses belong to one epoch (checkpoint id). If the confirmation names another one, the
//     attempt fails instead of continuing from the wrong state.

// standby is the Machine's state until the attempt is confirmed.
type standby struct {
	plan, formerPlan *dataflow.Plan
	waiting          []dataflow.SubtaskID // may run before the confirmation, and have not got their state yet
	status           control.Running      // repeated to the job manager while the attempt is ready
	baseParts        []dataflow.Part      // of the checkpoint that the stores have, or are being advanced to
	finalEpoch       dataflow.Epoch       // the old attempt's last epoch; 0 until its first snapshot arrives
	finalParts       []dataflow.Part

	successors []control.Heir
	passed     []control.Cut        // old subtasks that the final barrier has passed; see successor.go
	awaiting   []dataflow.SubtaskID // opened before their state files arrived
}

// handleStandbyReady tells the job manager that the handover may proceed, and records which subtasks may run early.
func (m *Machine) handleStandbyReady(ev Poised) {
	sb := m.standby
	if sb != nil {
		sb.waiting, sb.status.Poised = ev.Eager, true
		m.send(sb.status)
	}
}

// advanceStandby moves the stores on to a later checkpoint. It ignores the Deploy while the stores are busy, since the
// job manager repeats it, and once the final snapshots have begun to arrive.
func (m *Machine) advanceStandby(d control.Deploy) {
	sb := m.standby
	if sb == nil || !sb.status.Poised || sb.finalEpoch != 0 || d.Beside.Epoch <= sb.status.Holds {
		return
	}
	d, ok := d.Whole(sb.baseParts) // adds the files that the message omits because the stores have them
	if !ok {
		m.fail(control.Failed{Reason: otherCheckpoint})
		return
	}
	sb.baseParts, sb.waiting, sb.status.Poised, sb.status.Holds = d.Parts, nil, false, d.Beside.Epoch
	m.emit(Follow{d.Parts})
}

const otherCheckpoint = "its head start was from another checkpoint"

// sendFinalSnapshot runs in the old attempt. It sends a subtask's final snapshot to the job manager, which forwards it
// to the standby attempt. Rows wait for this message, so it omits the sinks' prepared commits and the files that the
// standby attempt already has.
func (m *Machine) sendFinalSnapshot(e dataflow.Epoch, p dataflow.Part) {
	p.Commits = nil
	cut := control.Cut{To: m.to, Epoch: e, Part: p}
	if e == m.finalTrigger.Epoch && m.finalTrigger.Since != 0 {
		cut = cut.Since(m.finalTrigger.Since)
	}
	m.send(cut)
}

// handleFinalSnapshot records the final snapshot of an old subtask, and starts the subtasks that now have all their
// state. A snapshot may come twice: before and after its files are uploaded.
func (m *Machine) handleFinalSnapshot(msg control.Cut) {
	sb := m.standby
	if sb == nil || sb.finalEpoch != 0 && sb.finalEpoch != msg.Epoch {
		return
	}
	part, ok := msg.Whole(sb.baseParts)
	if !ok {
		return // the confirming Deploy brings this part too
	}
	sb.finalEpoch = msg.Epoch
	i := slices.IndexFunc(sb.finalParts, func(p dataflow.Part) bool { return p.Subtask == part.Subtask })
	if msg.Passed {
		m.recordBarrierPassed(msg)
	} else if i < 0 {
		sb.finalParts = append(sb.finalParts, part)
	} else if !allReadable(part.Files) { // the earlier copy is at least as useful
		return
	} else {
		sb.finalParts[i] = part
	}
	m.openAwaitingSubtasks()
	sb.waiting = slices.DeleteFunc(sb.waiting, func(s dataflow.SubtaskID) bool {
		if !sb.canRestore(s) {
			return false
		}
		m.emit(StartStandby{s, sb.finalEpoch, slices.Clone(sb.finalParts)})
		return true
	})
}

// canRestore reports whether s has all that it would take from the complete checkpoint: the snapshot of every old
// subtask of its operators, and readable files for its key groups.
func (sb *standby) canRestore(s dataflow.SubtaskID) bool {
	return sb.hasAllPartsFor(s, sb.finalParts) && allReadable(checkpoint.Files(sb.finalParts, sb.plan, s))
}

// hasAllPartsFor reports whether parts has one of every old subtask that ran an operator of s, or one that
// shares state with it.
func (sb *standby) hasAllPartsFor(s dataflow.SubtaskID, parts []dataflow.Part) bool {
	mine := sb.plan.Chain(s.Chain).Operators
	// A source also needs the positions of the sources that it is aligned with.
	mine = slices.Concat(mine, sb.plan.Graph.Operator(mine[0]).AlignWith)
	states := map[string]bool{}
	for _, op := range sb.plan.Chain(s.Chain).Operators {
		states[sb.plan.Graph.Operator(op).Shares] = true
	}
	delete(states, "")
	for _, was := range sb.formerPlan.Subtasks() {
		shares := slices.ContainsFunc(sb.formerPlan.Chain(was.Chain).Operators, func(op dataflow.OperatorID) bool {
			return slices.Contains(mine, op) || states[sb.formerPlan.Graph.Operator(op).Shares]
		})
		if shares && !hasPart(parts, was) {
			return false
		}
	}
	return true
}

func hasPart(parts []dataflow.Part, s dataflow.SubtaskID) bool {
	return slices.ContainsFunc(parts, func(p dataflow.Part) bool { return p.Subtask == s })
}

// allReadable reports whether each file is on this disk or in the checkpoint store.
func allReadable(files []dataflow.FileRef) bool {
	return !slices.ContainsFunc(files, func(f dataflow.FileRef) bool { return f.Local == "" && f.Object == "" })
}

// confirmStandby turns the standby attempt into a normal one. It fails the attempt if the confirmed checkpoint is not
// the one that its subtasks ran from, which would be a bug of the job manager.
func (m *Machine) confirmStandby(d control.Deploy) {
	sb := m.standby
	if sb == nil { // a duplicate
		return
	}
	d, ok := d.Whole(sb.baseParts)
	if !ok || sb.finalEpoch != 0 && sb.finalEpoch != d.Restored {
		m.fail(control.Failed{Reason: otherCheckpoint})
		return
	}
	m.standby = nil
	m.emit(Confirm{d})
}
