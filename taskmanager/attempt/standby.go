package attempt

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// An attempt with a head start is deployed beside the one that it takes over from. Each of its
// subtasks runs as soon as the parts of the last barrier that it needs can be had here, whatever
// others wait for. Until a second Deploy confirms it no sink is open, and it may be cancelled
// without a trace.

// standby is what is known of the parts until the attempt is confirmed.
type standby struct {
	plan, formerPlan *dataflow.Plan
	waiting          []dataflow.SubtaskID // may run ahead, and do not yet
	status           control.Running
	baseParts        []dataflow.Part // of the checkpoint that its stores have, or are brought on to
	finalEpoch       dataflow.Epoch  // the last one of the attempt before; 0: no part of it has come
	finalParts       []dataflow.Part

	successors []control.Heir
	passed     []control.Cut        // that say no more than that
	awaiting   []dataflow.SubtaskID // were opened for these
}

// handleStandbyReady lets the job manager know that rows may come, and which subtasks run as soon as they can.
func (m *Machine) handleStandbyReady(ev Poised) {
	sb := m.standby
	if sb != nil {
		sb.waiting, sb.status.Poised = ev.Eager, true
		m.send(sb.status)
	}
}

// advanceStandby brings a head start on to a later checkpoint. A Deploy that finds it busy comes again.
func (m *Machine) advanceStandby(d control.Deploy) {
	sb := m.standby
	if sb == nil || !sb.status.Poised || sb.finalEpoch != 0 || d.Beside.Epoch <= sb.status.Holds {
		return
	}
	d, ok := d.Whole(sb.baseParts)
	if !ok {
		m.fail(control.Failed{Reason: otherCheckpoint})
		return
	}
	sb.baseParts, sb.waiting, sb.status.Poised, sb.status.Holds = d.Parts, nil, false, d.Beside.Epoch
	m.emit(Follow{d.Parts})
}

const otherCheckpoint = "its head start was from another checkpoint"

// sendFinalSnapshot passes a part of the last epoch on towards the next attempt.
func (m *Machine) sendFinalSnapshot(e dataflow.Epoch, p dataflow.Part) {
	p.Commits = nil
	cut := control.Cut{To: m.to, Epoch: e, Part: p}
	if e == m.finalTrigger.Epoch && m.finalTrigger.Since != 0 {
		cut = cut.Since(m.finalTrigger.Since)
	}
	m.send(cut)
}

// handleFinalSnapshot files a part, and lets run whom it was the last one for.
func (m *Machine) handleFinalSnapshot(msg control.Cut) {
	sb := m.standby
	if sb == nil || sb.finalEpoch != 0 && sb.finalEpoch != msg.Epoch {
		return
	}
	part, ok := msg.Whole(sb.baseParts)
	if !ok {
		return // the Deploy that confirms has it
	}
	sb.finalEpoch = msg.Epoch
	i := slices.IndexFunc(sb.finalParts, func(p dataflow.Part) bool { return p.Subtask == part.Subtask })
	if msg.Passed {
		m.recordBarrierPassed(msg)
	} else if i < 0 {
		sb.finalParts = append(sb.finalParts, part)
	} else if !allReadable(part.Files) { // what was said before is no worse
		return
	} else {
		sb.finalParts[i] = part
	}
	m.openAwaitingSubtasks()
	sb.waiting = slices.DeleteFunc(sb.waiting, func(s dataflow.SubtaskID) bool {
		if !sb.canRestore(s) {
			return false
		}
		m.emit(RunAhead{s, sb.finalEpoch, slices.Clone(sb.finalParts)})
		return true
	})
}

// canRestore reports whether all is here that s would take from the whole checkpoint: what each former
// subtask of its operators left, and the files of its key groups.
func (sb *standby) canRestore(s dataflow.SubtaskID) bool {
	return sb.hasAllPartsFor(s, sb.finalParts) && allReadable(checkpoint.Files(sb.finalParts, sb.plan, s))
}

// hasAllPartsFor reports whether parts have one of each former subtask of the operators of s.
func (sb *standby) hasAllPartsFor(s dataflow.SubtaskID, parts []dataflow.Part) bool {
	mine := sb.plan.Chain(s.Chain).Operators
	mine = slices.Concat(mine, sb.plan.Graph.Operator(mine[0]).AlignWith) // it needs their positions too
	for _, was := range sb.formerPlan.Subtasks() {
		shares := slices.ContainsFunc(sb.formerPlan.Chain(was.Chain).Operators, func(op dataflow.OperatorID) bool { return slices.Contains(mine, op) })
		if shares && !hasPart(parts, was) {
			return false
		}
	}
	return true
}

func hasPart(parts []dataflow.Part, s dataflow.SubtaskID) bool {
	return slices.ContainsFunc(parts, func(p dataflow.Part) bool { return p.Subtask == s })
}

// allReadable reports whether files are within reach: on this disk, or in the checkpoint store.
func allReadable(files []dataflow.FileRef) bool {
	return !slices.ContainsFunc(files, func(f dataflow.FileRef) bool { return f.Local == "" && f.Object == "" })
}

// confirmStandby makes it an attempt like any other. Parts of another epoch than it ran ahead with would
// be a fault of the job manager's, which is not made worse.
func (m *Machine) confirmStandby(d control.Deploy) {
	sb := m.standby
	if sb == nil { // doubled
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
