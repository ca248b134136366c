package jobmanager

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file gives other components read access to the checkpoints that the cluster keeps, for example to export a
// savepoint or to query state. It finds a checkpoint, pins one against retention, and waits for one to be committed.
//
// The Raft log decides which checkpoints exist: one that it does not list as kept is not found, even if its objects are
// still in the store.

// ErrNotLeading reports that the job manager stopped leading in the middle of a request. The request may be sent
// again to the next leader.
var ErrNotLeading = errors.New("this job manager no longer leads: send the request again")

// WhileLeading calls f with a context that also ends when the job manager stops leading.
func (m *Manager) WhileLeading(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	err := f(ctx)
	if err != nil && m.ctx.Err() != nil {
		return ErrNotLeading
	}
	return err
}

// Source opens a checkpoint or savepoint that the cluster keeps for a pipeline. Epoch 0 means the newest.
func (m *Manager) Source(ctx context.Context, name dataflow.Pipeline, e dataflow.Epoch) (*checkpoint.Source, error) {
	p := m.machine.pipeline(name)
	if p == nil {
		return nil, notFound("there is no job or pipeline %q: run weir list to see the jobs of this cluster", name)
	}
	var kept []string
	for _, rec := range p.Epochs {
		kept = append(kept, fmt.Sprint(rec.Epoch))
	}
	if len(kept) == 0 {
		return nil, notFound("pipeline %q has no checkpoint: weir checkpoint takes one of a running job", name)
	}
	rec := p.Record(e)
	if e == 0 {
		rec = p.Latest()
	}
	if rec == nil {
		return nil, notFound("pipeline %q has no checkpoint or savepoint %d: it keeps %s", name, e, strings.Join(kept, ", "))
	}
	manifest, err := m.objects().Load(ctx, rec.Ref)
	if err != nil {
		return nil, err
	}
	return &checkpoint.Source{Objects: m.objects(), Manifest: manifest, Committed: rec.Finished}, nil
}

// Pin exempts the newest committed checkpoint of a pipeline from retention for some time, and returns it. It returns
// nil if there is none.
func (m *Manager) Pin(ctx context.Context, name dataflow.Pipeline, lasts time.Duration) (*checkpoint.Source, error) {
	if m.machine.pipeline(name) == nil {
		return nil, nil
	}
	if err := m.journals.Pipeline(name).Claim(ctx); err != nil {
		return nil, err
	}
	r := m.append(ctx, fsm.Command{Pin: &fsm.PinEpoch{Pipeline: name, Until: m.opts.Clock.Now().Add(lasts).UnixMicro()}})
	if r.Err != nil || r.Epoch == 0 {
		return nil, r.Err
	}
	m.writeJournal(ctx, name)
	return m.Source(ctx, name, r.Epoch)
}

// commitTimeout is how long a copy of a savepoint waits for the sinks to commit its output.
const commitTimeout = time.Minute

// AwaitCommit waits until the output of an epoch is committed. It also returns nil if no job could commit it, and after
// commitTimeout, so the caller must check.
func (m *Manager) AwaitCommit(ctx context.Context, name dataflow.Pipeline, e dataflow.Epoch) error {
	for end := m.opts.Clock.Monotonic() + commitTimeout; m.opts.Clock.Monotonic() < end; {
		if m.Live(name) == nil {
			return nil
		}
		rec := m.machine.pipeline(name).Record(e)
		if rec == nil || rec.Finished || rec.Abandoned {
			return nil
		}
		if err := clock.Sleep(ctx, m.opts.Clock, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}
