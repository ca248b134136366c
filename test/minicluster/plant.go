package minicluster

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// plant takes a cure away from what a driver wants done: nil is nothing.
func (s *sim) plant(m *manager, e job.Effect) job.Effect {
	switch e := e.(type) {
	case job.Send:
		if msg, ok := e.Message.(control.Deploy); ok && s.without == OwnNumbers && msg.Restored != 0 {
			msg.Restored = m.machine.Pipeline(msg.Pipeline).RestoreRef(m.job, nil).Epoch
			return job.Send{Message: msg}
		}
	case job.Append:
		drop := e.Command.Drop
		if drop != nil && s.without == IdleSwept && len(drop.Epochs) < dropAtOnce {
			return nil
		}
		if drop == nil || len(drop.Epochs) == 0 || s.without != ResumedStays && s.without != SavepointsStay {
			return e
		}
		for _, rec := range m.machine.Pipeline(drop.Pipeline).Epochs {
			more := s.without == ResumedStays && drop.All && rec.Kind != checkpoint.Savepoint ||
				s.without == SavepointsStay && !drop.All && rec.Kind == checkpoint.Savepoint && rec.Finished && rec.Epoch < slices.Max(drop.Epochs)
			if more && !slices.Contains(drop.Epochs, rec.Epoch) {
				drop.Epochs = append(drop.Epochs, rec.Epoch)
			}
		}
	}
	return e
}

// plantHeard takes a cure away from what a driver hears.
func (m *manager) plantHeard(ev job.Event) job.Event {
	heard, _ := ev.(job.Message)
	switch msg := heard.Message.(type) {
	case control.Acked:
		if m.s.without == OlderUnprobed {
			msg.Allows |= control.AllowSkip
			return job.Message{Message: msg}
		}
	case control.Probed:
		if m.s.without == FreshAnswers {
			msg.ID = m.idle.probe
			return job.Message{Message: msg}
		}
	}
	return ev
}

// plantApplied tells writers of a finished epoch as soon as the log has it.
func (m *manager) plantApplied(c fsm.Command) {
	if m.s.without != FinishWithheld || c.Finish == nil || !m.coord().Allows().Has(control.AllowLateFinish) {
		return
	}
	for _, p := range m.drv.Placed() {
		to := control.To{Job: m.job.ID, Attempt: m.drv.Attempt(), Node: p.Node}
		m.say(control.Finished{To: to, Epoch: c.Finish.Epoch})
	}
}

// early answers for the log that the last checkpoint of an attempt is complete, and finished,
// whose entries come some time later.
func (m *manager) early(c fsm.Command) bool {
	last := c.Complete != nil && c.Complete.Ref.Kind == checkpoint.OnDemand
	if last || c.Finish != nil && m.machine.Pipeline(c.Finish.Pipeline).Record(c.Finish.Epoch) == nil {
		m.beside = append(m.beside, func() { m.append(c) })
		return true
	}
	return false
}

// plantBefore takes a cure away from what an attempt sees.
func (s *sim) plantBefore(a *attempt, ev *decide.Event) {
	m, ok := (*ev).(decide.Message)
	if !ok {
		return
	}
	switch msg := m.Message.(type) {
	case control.Trigger:
		if s.without == TriggerTellsComplete {
			msg.Complete = 0
			*ev = decide.Message{Message: msg}
		}
	case control.Probe:
		msg.Finished = msg.Finished && s.without != ProbeTellsFinished
		*ev = decide.Message{Message: msg}
	case control.Cut:
		if s.without == MovedWaits { // what is not here yet is left out
			msg.Part.Files = slices.DeleteFunc(msg.Part.Files, func(f dataflow.FileRef) bool { return f.Local == "" && f.Object == "" })
			*ev = decide.Message{Message: msg}
		}
	case control.Start:
		if s.without == StartOnce && a.started {
			a.order(msg)
		}
	}
}

// plantAfter takes a cure away from what an attempt wants done for an event: true leaves
// it out.
func (s *sim) plantAfter(ev decide.Event, e decide.Effect) bool {
	switch e := e.(type) {
	case decide.Order:
		_, start := e.Message.(control.Start)
		m, ok := ev.(decide.Message)
		if !start || !ok {
			return false
		}
		_, trigger := m.Message.(control.Trigger)
		return trigger && s.without == TriggerStarts
	case decide.Send:
		if _, again := ev.(decide.Repeat); !again {
			return false
		}
		switch m := e.Message.(type) {
		case control.Failed:
			return s.without == FailedAgain || s.without == RegionTells && m.Reason == decide.NotRestarted
		case control.Ended:
			return s.without == EndedAgain
		}
	}
	return false
}
