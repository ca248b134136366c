// Package attempt decides what a task manager does for the subtasks of one attempt: when they start, which checkpoint
// files are uploaded, and what is reported to the job manager.
//
// A Machine is a deterministic state machine without I/O or a clock. Step takes an event and returns the effects that
// the caller must carry out. The real task manager and the simulated cluster both run it.
//
// Concurrency: a Machine, a Roster and a Ledger are each confined to one goroutine or lock.
//
// Durability: none; an attempt does not survive its process.
package attempt

import (
	"fmt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file has the Machine, its events and effects, and the normal life of an attempt: restore, start, checkpoints,
// failure and cancellation. An attempt is one execution of a job, an epoch is the id of a checkpoint, and a part is one
// subtask's contribution to it. A checkpoint looks like this:
//
//	event                       effect
//	Message{Trigger}            Order{Trigger}: the subtasks take their snapshots
//	Acked, from every subtask   Upload: their new files become one object
//	Uploaded                    Send{Acked} for each part, or Send{Declined} if the upload failed
//
// Messages to and from the job manager may be lost or duplicated. The Machine therefore ignores duplicates, infers a
// lost Start or Complete from the next Trigger, and repeats what the job manager would otherwise wait for forever.
//
// Invariants:
//   - Subtasks start only when all are restored, and only once. A second start of a sink's writers would abort what
//     they have written.
//   - Only the first failure of the attempt, or of a region, is reported. Later ones are its consequences.
//   - A part is acknowledged only when all files that it names are in the object store.
//
// region.go adds region failover, and standby.go and successor.go add handovers.

// An Event is an input of the Machine.
type Event interface{ event() }

// The events.
type (
	// Message is a message of the job manager. In a control.Cut, the caller sets Local for the files on this disk.
	Message struct{ control.Message }
	// Ready says that a subtask is restored.
	Ready struct{ Subtask dataflow.SubtaskID }
	// Poised says that a standby attempt is ready for rows. It comes after the first restore and after each Follow.
	// Eager lists the subtasks that may run before the previous attempt has ended.
	Poised struct{ Eager []dataflow.SubtaskID }
	// Cut brings a subtask's final snapshot in a handover. It comes before Acked, so that the next attempt need not
	// wait for the upload.
	Cut struct {
		Epoch dataflow.Epoch
		Part  dataflow.Part
	}
	// Passed says that the final barrier of a handover with successors has passed a subtask. It comes before Cut, and
	// its Part has no files yet. Speed is the rows per second that the subtask could process.
	Passed struct {
		Epoch dataflow.Epoch
		Part  dataflow.Part
		Speed float64
	}
	// CaughtUp says that a subtask opened by Await has processed the rows that waited for its state.
	CaughtUp struct{ Subtask dataflow.SubtaskID }
	// Acked brings the part that a subtask gives to an epoch. Its files are local.
	Acked struct {
		Epoch  dataflow.Epoch
		Part   dataflow.Part
		Allows control.Allowance
	}
	// Uploaded answers Upload.
	Uploaded struct {
		*checkpoint.Upload
		Err error
	}
	// Ended says that a subtask has processed the end of its inputs. With Waits, its sinks still need a checkpoint.
	Ended struct {
		Subtask dataflow.SubtaskID
		Waits   bool
	}
	// Failed says that a subtask cannot continue. The Machine fills in To and As.
	Failed struct{ control.Failed }
	// Committed says that a sink has committed an epoch. The Machine fills in To.
	Committed struct{ control.Committed }
	// Halted answers Halt. It comes after all other events of the halted subtasks.
	Halted struct{ As dataflow.Attempt }
	// Repeat is a periodic tick, at which messages that must not be lost are sent again.
	Repeat struct{}
)

func (Message) event()   {}
func (Ready) event()     {}
func (Poised) event()    {}
func (Cut) event()       {}
func (Passed) event()    {}
func (CaughtUp) event()  {}
func (Acked) event()     {}
func (Uploaded) event()  {}
func (Ended) event()     {}
func (Failed) event()    {}
func (Committed) event() {}
func (Halted) event()    {}
func (Repeat) event()    {}

// An Effect is what the caller of Step must do, in order.
type Effect interface{ effect() }

// The effects.
type (
	// Send sends a message to the job manager.
	Send struct{ Message control.Message }
	// Order passes a Start, Probe, Trigger, Abort, Complete, Commit, Finished, Drain or Notice on to the
	// subtasks.
	Order struct{ Message control.Message }
	// Follow advances the stores of a standby attempt to a later checkpoint; Poised answers.
	Follow struct{ Parts []dataflow.Part }
	// Await opens a keyed subtask of a standby attempt before its store is available, and lets it run.
	Await struct {
		Subtask dataflow.SubtaskID
		Epoch   dataflow.Epoch
		Parts   []dataflow.Part
		Speed   float64             // rows per second of the slowest old subtask of its chain
		Of      *dataflow.SubtaskID // the old subtask whose in-memory state it takes over; may be nil
	}
	// StartStandby opens a subtask of a standby attempt without its sinks, and lets it run. If Await has opened the
	// subtask already, StartStandby gives it its store.
	StartStandby struct {
		Subtask dataflow.SubtaskID
		Epoch   dataflow.Epoch
		Parts   []dataflow.Part
	}
	// Confirm promotes a standby attempt and opens the rest of it; Ready of each subtask answers.
	Confirm struct{ control.Deploy }
	// Own sets the list of this node's subtasks. The new ones stay closed until a Resume.
	Own struct{ Subtasks []dataflow.SubtaskID }
	// Halt closes the subtasks of some regions; Halted answers.
	Halt struct {
		As       dataflow.Attempt
		Subtasks []dataflow.SubtaskID
	}
	// Resume restores halted subtasks; Ready of each answers. A Start with the same As then starts only them.
	Resume struct {
		control.Resume
		Subtasks []dataflow.SubtaskID
	}
	// Upload writes files to the checkpoint store; Uploaded answers. Only one runs at a time.
	Upload struct{ *checkpoint.Upload }
	// Place tells the state stores in which object, and at which offset, their uploaded files are.
	Place struct{ *checkpoint.Upload }
	// Stop ends the attempt. Final means that no attempt of the job follows on this node.
	Stop struct{ Final bool }
)

func (Send) effect()         {}
func (Order) effect()        {}
func (Follow) effect()       {}
func (Await) effect()        {}
func (StartStandby) effect() {}
func (Confirm) effect()      {}
func (Own) effect()          {}
func (Halt) effect()         {}
func (Resume) effect()       {}
func (Upload) effect()       {}
func (Place) effect()        {}
func (Stop) effect()         {}

// A Machine decides for the subtasks of one Deploy. The caller sets the exported fields, which are copied into the
// Ready message.
type Machine struct {
	// States has the ids and schemas of the states as this version of the job compiled them.
	States []dataflow.StateInfo
	// Notes has the remarks of connectors about their restore.
	Notes []string
	// Regions has the failover regions of the plan, if there are several.
	Regions control.Regions

	to           control.To
	subtasks     []dataflow.SubtaskID
	gatherer     *checkpoint.Gatherer
	ready        map[dataflow.SubtaskID]bool
	started      bool
	failed       bool
	standby      *standby             // nil unless this is a standby attempt that is not confirmed yet
	finalTrigger control.Trigger      // of the checkpoint at which this attempt hands over to the next
	catchingUp   []dataflow.SubtaskID // subtasks whose rows still wait for the state of moved key groups
	earlyEnds    []Ended              // held back until the start, because the job manager would ignore them
	repeated     []control.Message    // Failed and Ended, which are sent again at each Repeat
	forbidden    control.Allowance    // checkpoint shortcuts that some local subtask does not allow
	probing      probeRound
	effects      []Effect
	regionFailover
}

// New returns the Machine for a Deploy that has reached the named node. A Deploy with Takes joins a running attempt:
// the Machine then starts without subtasks, and the caller must pass the Deploy as the first Message.
func New(d control.Deploy, node string) *Machine {
	m := &Machine{to: d.To, subtasks: d.Subtasks, ready: map[dataflow.SubtaskID]bool{}}
	m.gatherer = checkpoint.NewGatherer(len(d.Subtasks), func(e dataflow.Epoch) string {
		return checkpoint.DataKey(d.Pipeline, e, d.Attempt, node)
	})
	if d.Takes != nil {
		m.subtasks, m.started = nil, true
	}
	if d.Beside != nil {
		m.standby = &standby{plan: &d.Plan, formerPlan: &d.Beside.Plan, baseParts: d.Parts, successors: d.Beside.Heirs,
			status: control.Running{To: d.To, Subtasks: d.Subtasks, Holds: d.Beside.Epoch}}
	}
	return m
}

// Ahead reports whether this is a standby attempt that is not confirmed yet.
func (m *Machine) Ahead() bool { return m.standby != nil }

// Step advances the attempt by one event and returns what the caller must do, in order.
func (m *Machine) Step(ev Event) []Effect {
	m.effects = nil
	switch ev := ev.(type) {
	case Message:
		m.handleMessage(ev.Message)
	case Ready:
		if m.halt.As != 0 { // the attempt has started, so this is a restarted subtask
			m.handleRegionReady(ev.Subtask)
			break
		}
		m.ready[ev.Subtask] = true
		if len(m.ready) == len(m.subtasks) {
			m.send(control.Ready{To: m.to, States: m.States, Notes: m.Notes, Regions: m.Regions, Moves: true,
				Behind: len(m.catchingUp) > 0})
		}
	case Poised:
		m.handleStandbyReady(ev)
	case Cut:
		m.sendFinalSnapshot(ev.Epoch, ev.Part)
	case Passed:
		m.send(control.Cut{To: m.to, Epoch: ev.Epoch, Part: ev.Part, Passed: true, Speed: ev.Speed})
	case CaughtUp:
		m.handleCaughtUp(ev.Subtask)
	case Probed:
		m.handleProbed(ev)
	case Acked:
		m.forbidden |= ^ev.Allows
		m.startUpload(m.gatherer.Add(ev.Epoch, ev.Part))
	case Uploaded:
		m.handleUploaded(ev)
	case Ended:
		m.handleEnded(ev)
	case Failed:
		m.fail(ev.Failed)
	case Committed:
		m.reportCommit(ev.Committed)
	case Halted:
		m.handleRegionHalted(ev.As)
	case Repeat:
		// A new job manager that does not know the standby attempt learns of it this way, and cancels it.
		if m.standby != nil && m.standby.status.Poised {
			m.send(m.standby.status)
		}
		for _, msg := range m.repeated {
			m.send(msg)
		}
		for _, f := range m.failures {
			m.send(f.Failed)
		}
	default:
		panic(fmt.Sprintf("attempt: unhandled event %T", ev))
	}
	return m.effects
}

func (m *Machine) handleMessage(msg control.Message) {
	switch msg := msg.(type) {
	case control.Start:
		m.start()
		m.startRegion(msg.As)
		if msg.Sample != nil {
			m.order(msg)
		}
	case control.Trigger:
		m.start() // a Trigger implies Start, which may have been lost
		m.gatherer.Begin(msg.Epoch, msg.Complete)
		if msg.Last {
			m.finalTrigger = msg
		}
		if msg.Complete != 0 { // the Complete message may have been lost as well
			m.order(control.Complete{To: m.to, Epoch: msg.Complete})
		}
		m.order(msg)
	case control.Probe:
		m.handleProbe(msg)
	case control.Abort:
		m.gatherer.Abort(msg.Epoch)
		m.order(msg)
	case control.Complete:
		m.gatherer.Complete(msg.Epoch)
		m.order(msg)
	case control.Commit:
		m.handleCommit(msg)
	case control.Finished, control.Drain, control.Notice:
		m.order(msg)
	case control.Cancel:
		m.emit(Stop{msg.Final})
	case control.Halt:
		m.haltRegion(msg)
	case control.Resume:
		m.resumeRegion(msg)
	case control.Cut:
		m.handleFinalSnapshot(msg)
	case control.Deploy:
		switch {
		case m.failed:
		case msg.Confirms:
			m.confirmStandby(msg)
		case msg.Beside != nil:
			m.advanceStandby(msg)
		case msg.Takes != nil:
			m.takeOverSubtasks(msg)
		}
	default:
		panic(fmt.Sprintf("attempt: the job manager sent %T", msg))
	}
}

// start starts the subtasks if all are restored and they have not started yet.
func (m *Machine) start() {
	if !m.started && len(m.ready) == len(m.subtasks) {
		m.started = true
		m.order(control.Start{To: m.to})
		for _, ev := range m.earlyEnds {
			m.handleEnded(ev)
		}
	}
}

// handleEnded reports the end of a subtask's input, unless the subtask is being restarted.
func (m *Machine) handleEnded(ev Ended) {
	msg := control.Ended{To: m.to, Subtask: ev.Subtask, Waits: ev.Waits, As: m.restartNumbers[ev.Subtask]}
	switch {
	case m.isHalted(ev.Subtask):
	case !m.started:
		m.earlyEnds = append(m.earlyEnds, ev)
	case ev.Waits:
		m.send(msg) // not repeated: if it is lost, the next checkpoint only comes later
	default:
		m.sendRepeatedly(msg)
	}
}

// fail reports the first failure. Before the start, even a failure of one region fails the whole attempt.
func (m *Machine) fail(msg control.Failed) {
	if len(msg.Region) > 0 && m.started {
		m.failRegion(msg)
	} else if !m.failed {
		m.failed, msg.To, msg.Region = true, m.to, nil
		m.sendRepeatedly(msg)
	}
}

// startUpload begins an upload, if there is one.
func (m *Machine) startUpload(up *checkpoint.Upload) {
	if up != nil {
		m.emit(Upload{up})
	}
}

// handleUploaded acknowledges or declines the parts of a finished upload, unless its epoch was aborted.
func (m *Machine) handleUploaded(ev Uploaded) {
	if ev.Err == nil {
		m.emit(Place{ev.Upload})
	}
	current, next := m.gatherer.Done(ev.Upload, ev.Err != nil)
	m.startUpload(next)
	for _, part := range ev.Parts {
		// In a handover, the final snapshot is sent again with its files' locations, so that other nodes can download
		// them. The acknowledgement has the same information, but reaches the standby attempt later.
		if current && ev.Err == nil && ev.Epoch == m.finalTrigger.Epoch && m.finalTrigger.Since != 0 &&
			part.NewBytes > 0 {
			m.sendFinalSnapshot(ev.Epoch, part)
		}
	}
	for _, part := range ev.Parts {
		switch {
		case !current:
		case ev.Err != nil:
			m.send(control.Declined{To: m.to, Epoch: ev.Epoch, Subtask: part.Subtask, Reason: ev.Err.Error()})
		default:
			m.send(control.Acked{To: m.to, Epoch: ev.Epoch, Part: part, Allows: ^m.forbidden})
		}
	}
}

// sendRepeatedly sends a message now and at every Repeat, until the attempt ends.
func (m *Machine) sendRepeatedly(msg control.Message) {
	m.repeated = append(m.repeated, msg)
	m.send(msg)
}

func (m *Machine) emit(e Effect)             { m.effects = append(m.effects, e) }
func (m *Machine) send(msg control.Message)  { m.emit(Send{msg}) }
func (m *Machine) order(msg control.Message) { m.emit(Order{msg}) }
