// Package attempt decides what a task manager does for the subtasks of one attempt: when
// they start, which files of an epoch are uploaded, and what the job manager is told,
// and told again.
//
// A Machine is a state machine without I/O, clock or chance: Step takes what happened and
// returns what the caller must do. The task manager carries that out over the actors and
// the object store, the simulated cluster over its own.
//
// Concurrency: a Machine and a Roster are confined to one goroutine or lock.
//
// Durability: none; an attempt does not survive its process.
package attempt

import (
	"fmt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// An Event is what happened to the attempt.
type Event interface{ event() }

// The events.
type (
	// Message is what the job manager says. Files of a Cut have Local where this disk has them.
	Message struct{ control.Message }
	// Ready says that a subtask is restored.
	Ready struct{ Subtask dataflow.SubtaskID }
	// Poised says that an attempt with a head start is ready for rows, at first and for each Follow. Eager
	// are those of its subtasks that need not wait until the attempt before is over.
	Poised struct{ Eager []dataflow.SubtaskID }
	// Cut brings what a subtask leaves to the next attempt, before Acked.
	Cut struct {
		Epoch dataflow.Epoch
		Part  dataflow.Part
	}
	// Passed says, before that, that the barrier at which key groups move has passed a subtask.
	Passed struct {
		Epoch dataflow.Epoch
		Part  dataflow.Part
		Speed float64
	}
	// CaughtUp answers Await.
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
	// Ended says that a subtask has processed the end of its inputs, or that only its sinks
	// wait for an epoch still.
	Ended struct {
		Subtask dataflow.SubtaskID
		Waits   bool
	}
	// Failed says that a subtask cannot go on. To and As are the Machine's to fill in.
	Failed struct{ control.Failed }
	// Committed says that a sink has. To is the Machine's to fill in.
	Committed struct{ control.Committed }
	// Halted answers Halt, behind all that its subtasks have said.
	Halted struct{ As dataflow.Attempt }
	// Repeat comes now and then: what must not be lost is said again.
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
	// Send tells the job manager.
	Send struct{ Message control.Message }
	// Order passes a Start, Probe, Trigger, Abort, Complete, Commit, Finished, Drain or Notice on to the
	// subtasks.
	Order struct{ Message control.Message }
	// Follow brings the stores of a head start on to a later checkpoint; Poised answers.
	Follow struct{ Parts []dataflow.Part }
	// Await opens a keyed subtask of a head start without its store, and lets it run.
	Await struct {
		Subtask dataflow.SubtaskID
		Epoch   dataflow.Epoch
		Parts   []dataflow.Part
		Speed   float64             // the most of those before it
		Of      *dataflow.SubtaskID // whose heir it is; nil: nobody's
	}
	// RunAhead opens a subtask of a head start, without sinks, and lets it run; or the store of one that awaits it.
	RunAhead struct {
		Subtask dataflow.SubtaskID
		Epoch   dataflow.Epoch
		Parts   []dataflow.Part
	}
	// Confirm opens what is left of a head start; Ready of each subtask answers.
	Confirm struct{ control.Deploy }
	// Own says which subtasks are here from now on. The new ones are closed until a Resume.
	Own struct{ Subtasks []dataflow.SubtaskID }
	// Halt closes some subtasks; Halted answers.
	Halt struct {
		As       dataflow.Attempt
		Subtasks []dataflow.SubtaskID
	}
	// Resume opens them again; Ready of each answers. A Start with their number is for them alone.
	Resume struct {
		control.Resume
		Subtasks []dataflow.SubtaskID
	}
	// Upload puts files; Uploaded answers. There is one at a time.
	Upload struct{ *checkpoint.Upload }
	// Place tells the stores where files of theirs lie now.
	Place struct{ *checkpoint.Upload }
	// Stop ends everything. Final: no attempt of the job follows here.
	Stop struct{ Final bool }
)

func (Send) effect()     {}
func (Order) effect()    {}
func (Follow) effect()   {}
func (Await) effect()    {}
func (RunAhead) effect() {}
func (Confirm) effect()  {}
func (Own) effect()      {}
func (Halt) effect()     {}
func (Resume) effect()   {}
func (Upload) effect()   {}
func (Place) effect()    {}
func (Stop) effect()     {}

// A Machine decides for the subtasks of one Deploy.
//
// Invariants:
//   - the subtasks start once, for a second Start of a sink's writers would abort what
//     the first one's have written, and never before all are ready;
//   - of the failures only the first is told, of each region: it is the cause, the rest are its echo;
//   - an ack goes out when all files that it names lie in the object store.
type Machine struct {
	// States are what Ready says: the numbers and schemas as this job version has them.
	States []dataflow.StateInfo
	// Notes too: what connectors found when they were restored.
	Notes []string
	// Regions too: those of the plan.
	Regions control.Regions

	to           control.To
	subtasks     []dataflow.SubtaskID
	gatherer     *checkpoint.Gatherer
	ready        map[dataflow.SubtaskID]bool
	started      bool
	failed       bool
	standby      *standby             // nil: it has none, or is confirmed
	finalTrigger control.Trigger      // that another attempt goes on behind
	catchingUp   []dataflow.SubtaskID // have rows that waited for their key groups
	earlyEnds    []Ended              // came before the start, when the job manager would not have heard them
	repeated     []control.Message    // Failed and Ended: one may be lost
	forbidden    control.Allowance    // what some subtask here does not allow
	probing      probeRound
	effects      []Effect
	regionFailover
}

// New returns the Machine of a Deploy that has reached the node of that name. One with Takes opens no subtask, and
// is its first Message.
func New(d control.Deploy, node string) *Machine {
	m := &Machine{to: d.To, subtasks: d.Subtasks, ready: map[dataflow.SubtaskID]bool{}, gatherer: checkpoint.NewGatherer(len(d.Subtasks), func(e dataflow.Epoch) string {
		return checkpoint.DataKey(d.Pipeline, e, d.Attempt, node)
	})}
	if d.Takes != nil {
		m.subtasks, m.started = nil, true
	}
	if d.Beside != nil {
		m.standby = &standby{plan: &d.Plan, formerPlan: &d.Beside.Plan, baseParts: d.Parts, successors: d.Beside.Heirs, status: control.Running{To: d.To, Subtasks: d.Subtasks, Holds: d.Beside.Epoch, Keeps: true}}
	}
	return m
}

// Ahead reports whether the attempt has a head start that is not confirmed.
func (m *Machine) Ahead() bool { return m.standby != nil }

// Step advances the attempt by one event and returns what the caller must do, in order.
func (m *Machine) Step(ev Event) []Effect {
	m.effects = nil
	switch ev := ev.(type) {
	case Message:
		m.handleMessage(ev.Message)
	case Ready:
		if m.halt.As != 0 {
			m.handleRegionReady(ev.Subtask)
			break
		}
		m.ready[ev.Subtask] = true
		if len(m.ready) == len(m.subtasks) {
			m.send(control.Ready{To: m.to, States: m.States, Notes: m.Notes, Regions: m.Regions, Moves: true, Behind: len(m.catchingUp) > 0})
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
		if m.standby != nil && m.standby.status.Poised { // also to a job manager that knows nothing of it, and ends it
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
		m.start() // no epoch is opened before Start, which may have been lost
		m.gatherer.Begin(msg.Epoch, msg.Complete)
		if msg.Last {
			m.finalTrigger = msg
		}
		if msg.Complete != 0 { // the word of that may have been lost as well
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

func (m *Machine) start() {
	if !m.started && len(m.ready) == len(m.subtasks) {
		m.started = true
		m.order(control.Start{To: m.to})
		for _, ev := range m.earlyEnds {
			m.handleEnded(ev)
		}
	}
}

func (m *Machine) handleEnded(ev Ended) {
	msg := control.Ended{To: m.to, Subtask: ev.Subtask, Waits: ev.Waits, As: m.restartNumbers[ev.Subtask]}
	switch {
	case m.isHalted(ev.Subtask):
	case !m.started:
		m.earlyEnds = append(m.earlyEnds, ev)
	case ev.Waits:
		m.send(msg) // the next epoch comes without it, only later
	default:
		m.sendRepeatedly(msg)
	}
}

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

// handleUploaded acks the parts of a finished upload, unless its epoch was given up.
func (m *Machine) handleUploaded(ev Uploaded) {
	if ev.Err == nil {
		m.emit(Place{ev.Upload})
	}
	current, next := m.gatherer.Done(ev.Upload, ev.Err != nil)
	m.startUpload(next)
	for _, part := range ev.Parts {
		if current && ev.Err == nil && ev.Epoch == m.finalTrigger.Epoch && m.finalTrigger.Since != 0 && part.NewBytes > 0 { // an ack takes longer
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

// sendRepeatedly says what is said again until the attempt ends.
func (m *Machine) sendRepeatedly(msg control.Message) {
	m.repeated = append(m.repeated, msg)
	m.send(msg)
}

func (m *Machine) emit(e Effect)             { m.effects = append(m.effects, e) }
func (m *Machine) send(msg control.Message)  { m.emit(Send{msg}) }
func (m *Machine) order(msg control.Message) { m.emit(Order{msg}) }
