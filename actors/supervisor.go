package actors

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the root of an attempt's tree of actors:
//
//	supervisor           one for each Attempt, which is one failover region on this worker
//	├── subtaskActor     one for each subtask
//	└── committer        one for each sink whose subtask 0 runs here
//
// A child that fails escalates to the supervisor, which stops all children and reports the failure. It never restarts
// or resumes a child, as protoactor's default strategy would: that child would have lost the rows that it held. Only
// the job manager can recover, by restoring the whole region from a checkpoint.
//
// Invariant: at most one failure is reported for each subtask, and none once Halt or Stop has succeeded.

// A supervisor is the parent actor of an attempt's subtasks and committers, and their supervision strategy.
type supervisor struct {
	a       *Attempt
	pid     *actor.PID
	spawned chan struct{} // closed when every child has its PID
	done    chan struct{} // closed when the supervisor and all children have stopped

	// Only the actor uses these.
	subtaskOf map[string]dataflow.SubtaskID // by a child's PID: the subtask that its failure is reported for
	failed    map[dataflow.SubtaskID]bool
}

// externalFailure tells the supervisor of a failure that none of its children has seen, such as a lost connection.
type externalFailure struct {
	subtask dataflow.SubtaskID
	err     error
}

var _ actor.SupervisorStrategy = (*supervisor)(nil)

// spawnSupervisor starts the actors of an attempt, and returns when messages can be sent to all of them.
func spawnSupervisor(a *Attempt) *supervisor {
	s := &supervisor{
		a: a, spawned: make(chan struct{}), done: make(chan struct{}),
		subtaskOf: map[string]dataflow.SubtaskID{}, failed: map[dataflow.SubtaskID]bool{},
	}
	s.pid = a.rt.system.Root.Spawn(propsOf(s))
	<-s.spawned
	return s
}

// propsOf describes an actor that exists already. Its producer runs once, because no actor here is ever restarted.
func propsOf(a actor.Actor, options ...actor.PropsOption) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return a }, options...)
}

// Receive implements actor.Actor.
func (s *supervisor) Receive(c actor.Context) {
	switch msg := c.Message().(type) {
	case *actor.Started:
		for _, sub := range s.a.subtasks {
			sub.pid = c.Spawn(propsOf(sub,
				actor.WithMailbox(func() actor.Mailbox { return sub.mailbox }),
				actor.WithDispatcher(stickyDispatcher{make(chan func()), sub.done})))
			s.subtaskOf[sub.pid.Id] = sub.id
		}
		for _, committer := range s.a.committers {
			committer.pid = c.Spawn(propsOf(committer))
			s.subtaskOf[committer.pid.Id] = committer.subtask.id
		}
		close(s.spawned)
	case externalFailure:
		s.stopRegion(c.(actor.Supervisor), msg.subtask, msg.err)
	case *actor.Stopped:
		close(s.done)
	}
}

// HandleFailure implements actor.SupervisorStrategy.
func (s *supervisor) HandleFailure(
	_ *actor.ActorSystem, parent actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, _ any,
) {
	err, ok := reason.(error)
	if !ok {
		err = fmt.Errorf("panic: %v", reason) // the mailbox of a committer recovered it
	}
	s.stopRegion(parent, s.subtaskOf[child.Id], err)
}

// stopRegion stops all children, and reports the failure of a subtask. Their connectors and stores stay open until
// the attempt is stopped.
func (s *supervisor) stopRegion(parent actor.Supervisor, subtask dataflow.SubtaskID, err error) {
	if s.failed[subtask] || !s.a.beginWork() {
		return
	}
	defer s.a.work.Done()
	s.failed[subtask] = true
	parent.StopChildren(parent.Children()...)
	s.a.opts.Events.Failed(subtask, err, errors.Is(err, spi.ErrStop))
}

// stop stops all actors of the attempt, and waits for them.
func (s *supervisor) stop() {
	s.a.rt.system.Root.Stop(s.pid)
	<-s.done
}

// escalate hands the failure of the current actor to its supervisor, and suspends the actor's mailbox.
func escalate(c actor.Context, err error) { c.(actor.Supervisor).EscalateFailure(err, nil) }

// operatorError names the operator that failed, if it is known.
func operatorError(op dataflow.OperatorID, err error) error {
	if op == "" {
		return err
	}
	return fmt.Errorf("operator %q: %w", op, err)
}
