package minicluster

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// ask is what a user asks the job manager itself for: to dispose of a savepoint, or else
// to submit a job.
type ask struct {
	pipeline dataflow.Pipeline
	dispose  dataflow.Epoch // 0: submit
	restore  string         // the key of a manifest, or ""
	retain   bool           // checkpoints stay when the job is cancelled
	from     dataflow.Epoch // the newest checkpoint, as the job manager saw it
}

// replied sees what a user is told.
func (m *manager) replied(e job.Reply) {
	m.s.asked[e.ID]++
	m.s.tracef("reply %d: %s %d, %v", e.ID, e.Ref.Kind, e.Ref.Epoch, e.Err)
	if o := m.s.check.observer; o != nil {
		if e.Err == nil && e.Ref.Kind == checkpoint.Savepoint {
			o.saved(seenRef{Epoch: uint64(e.Ref.Epoch), Key: e.Ref.Key})
		}
		return
	}
	if m.stops[e.ID] && e.Err == nil && e.Ref.Epoch != 0 {
		m.s.stats.Stops++
		m.s.check.stopped(string(m.job.ID), uint64(e.Ref.Epoch))
	}
}

func (m *manager) ask(a ask) {
	m.s.tracef("user: %+v", a)
	switch {
	case a.dispose != 0:
		m.s.check.disposing(string(a.pipeline), uint64(a.dispose))
		r := m.append(fsm.Command{Drop: &fsm.DropEpochs{Pipeline: a.pipeline, Epochs: []dataflow.Epoch{a.dispose}}})
		m.s.check.disposed(string(a.pipeline), uint64(a.dispose), r.Err)
		if r.Err == nil {
			m.s.stats.Disposed++
		}
	case m.over():
		m.beside = append(m.beside, func() { m.submit(a) })
	}
}

// submit reads what the job is to start from, and then records it: much may happen between.
func (m *manager) submit(a ask) {
	var states []dataflow.StateInfo
	var restore *checkpoint.Ref
	if a.restore != "" {
		man, ref, err := m.objectsOf().LoadPath(m.s.ctx, a.restore)
		if err == nil && man.Pipeline != a.pipeline && ref.Kind != checkpoint.Savepoint && ref.Kind != checkpoint.Suspend {
			err = errNotYours
		}
		if err != nil {
			m.refused(a, err)
			return
		}
		states, restore = man.States, &ref
	} else if rec, err := m.machine.Pipeline(a.pipeline).Start(); err != nil {
		m.refused(a, err)
		return
	} else if rec != nil {
		a.from = rec.Epoch
	}
	m.beside = append(m.beside, func() {
		if !m.over() {
			return
		}
		if m.claim(a.pipeline) != nil { // the store is away, or another one leads
			return
		}
		j := fsm.Job{Pipeline: a.pipeline, Plan: m.s.shape.plan(m.s), Options: m.s.shape.options(), Restore: restore, Request: fmt.Sprint(len(m.log.entries))}
		j.Options.RetainOnCancel = a.retain
		r := m.append(fsm.Command{Submit: &fsm.Submit{Job: j, States: states, From: a.from}})
		if r.Err != nil {
			m.refused(a, r.Err)
			return
		}
		m.begin(m.machine.Job(r.Job))
		m.s.stats.Submits++
		if m.job.Restore != nil {
			m.s.stats.Restores++
		}
		if m.job.Adopt != 0 {
			m.s.stats.Adoptions++
		}
	})
}

func (m *manager) refused(a ask, err error) {
	m.s.stats.Refused++
	m.s.tracef("refused: %v", err)
	if objstore.Retryable(err) || errors.Is(err, objstore.ErrAmbiguous) || m != m.s.jm {
		return // the store is away, or another one leads
	}
	m.s.user.refused = true
	m.s.check.refused(string(a.pipeline), a.restore, uint64(a.from), err.Error())
}
