package job

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file takes the savepoints and checkpoints that users request. For a running job the checkpoint coordinator does
// that. An idle job, which waits for slots or for its restart, has no subtask that could take one. But its state has
// not changed since its newest checkpoint, so the savepoint is a new epoch whose manifest lists the same files.
//
// Invariant: such a copy has no commit handles. Uncommitted output stays with the epoch that prepared it, and the copy
// is recorded as finished only if there is none.

// WhileWaiting is the text of the Note that an idle job is changed, or a savepoint is taken of it.
const WhileWaiting = "done while the job waits"

type savepoints struct {
	*env
	attempt interface {
		attemptView
		enter(stage)
		becomeIdle()
	}
	request func(kind checkpoint.Kind, last bool, then func(checkpoint.Ref, string)) // an epoch of a running attempt
	journal *journal
	placer  *placer
	restore *restorePoints
}

func (s *savepoints) take(ev Take) {
	if !s.attempt.isIn(running) {
		s.repeatNewest(ev.Kind, func(ref checkpoint.Ref, err error) { s.reply(ev.ID, ref, err) })
		return
	}
	s.request(ev.Kind, false, func(ref checkpoint.Ref, failure string) { s.reply(ev.ID, ref, errorOf(failure)) })
}

func errorOf(failure string) error {
	if failure == "" {
		return nil
	}
	return errors.New(failure)
}

// howToRun tells users what makes an idle job run.
func (s *savepoints) howToRun() string {
	if _, err := s.placer.place(s.job); err == nil {
		return "wait until it has restarted"
	}
	if !slices.ContainsFunc(s.opts.Nodes, takesSubtasks) {
		return "add task managers"
	}
	return fmt.Sprintf("add task managers, or let it run with fewer subtasks (weir rescale %s -p N)", s.job.Pipeline)
}

// repeatNewest makes an epoch of the given kind with the state of the newest checkpoint, for a job that does not run.
func (s *savepoints) repeatNewest(kind checkpoint.Kind, then func(checkpoint.Ref, error)) {
	last, from := s.pipe.Latest(), s.restore.newest()
	why := ""
	switch {
	case !s.attempt.isIn(idle):
		why = "and copies what it starts from: ask again when it runs"
	case s.restore.hasFallenBack():
		why = "and its newest checkpoint is damaged: " + s.howToRun()
	case last == nil || from == nil || *from != last.Ref:
		why = "and has no checkpoint yet: weir cancel ends it and loses nothing"
	case last.Kind == checkpoint.Final:
		why = "and all its input has ended: " + s.howToRun() + ", and it finishes"
	}
	if why != "" {
		then(checkpoint.Ref{}, fmt.Errorf("job %s does not run, %s", s.job.ID, why))
		return
	}
	s.log(Info, WhileWaiting, "what", kind, "of", last.Epoch)
	s.attempt.enter(recording) // no attempt may start meanwhile
	s.copyEpoch(last, kind, func(ref checkpoint.Ref, err error) {
		then(ref, err)
		s.attempt.becomeIdle()
	})
}

// copyEpoch takes a new epoch through the steps of any other, but with the parts of last: open, publish, complete and,
// if no output is uncommitted, finish.
func (s *savepoints) copyEpoch(last *fsm.EpochRecord, kind checkpoint.Kind, done func(checkpoint.Ref, error)) {
	onSuccess := func(then func(Done)) func(Done) {
		return func(a Done) {
			if a.Err != nil {
				done(checkpoint.Ref{}, fmt.Errorf("no %s was taken, the job waits on: %w", kind, a.Err))
				return
			}
			then(a)
		}
	}
	committed := len(s.pipe.Uncommitted(s.job, nil)) == 0
	finish := func(ref checkpoint.Ref) {
		persist := func() { s.journal.persist(BeforeReply, func(err error) { done(ref, err) }) }
		if !committed {
			persist()
			return
		}
		s.propose(fsm.Command{Finish: &fsm.FinishEpoch{Pipeline: s.pipe.Name, Epoch: ref.Epoch}}, onSuccess(func(Done) {
			writeMarker(s.env, ref, true, persist)
		}))
	}
	complete := func(ref checkpoint.Ref) {
		c := &fsm.CompleteEpoch{
			Job: s.job.ID, Attempt: s.job.Attempt, Ref: ref, Bytes: last.Bytes, Repeats: s.job.Replay != nil,
		}
		s.propose(fsm.Command{Complete: c}, onSuccess(func(Done) {
			writeMarker(s.env, ref, false, func() { finish(ref) })
		}))
	}
	s.loadManifest(last.Ref, onSuccess(func(a Done) {
		m := *a.Manifest
		s.propose(fsm.Command{Open: &fsm.OpenEpoch{Job: s.job.ID, Attempt: s.job.Attempt}}, onSuccess(func(a Done) {
			m.Job, m.Attempt, m.Term, m.Epoch = s.job.ID, s.pipe.Attempt, s.opts.Term, a.Result.Epoch
			m.Kind, m.TimeMicros, m.Origin = kind, s.now.UnixMicro(), nil
			m.Parts = slices.Clone(m.Parts)
			for i := range m.Parts {
				m.Parts[i].Commits = nil
			}
			s.call(func(id int) Effect { return Publish{id, &m} }, onSuccess(func(a Done) { complete(a.Ref) }))
		}))
	}))
}
