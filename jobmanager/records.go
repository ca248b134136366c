package jobmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// This file has what two operations on single records share: a user makes a source skip a bad record (skips.go), or
// sends dead letters back to an operator (replays.go).
//
// Both follow one protocol: suspend the job at a checkpoint, append the command to the Raft log, and resume the job.
// The next attempt gets the skips and letters with its deployment. So the command never changes a running attempt, and
// all subtasks of an attempt agree on which records are affected.

// Runtime is what the job manager must know about the code of jobs to skip and replay records. It loads none itself.
type Runtime interface {
	// Source returns the built-in driver of a kind, or nil.
	Source(kind string) spi.SourceDriver
	// Settings returns the connection settings that drivers get in a job with some of its own.
	Settings(own map[string]string) (map[string]string, error)
	// Flow returns the text of the flow that a job runs, or nil for a Go job.
	Flow(ctx context.Context, j *fsm.Job) ([]byte, error)
}

// Records skips and replays records of the jobs of a Manager.
type Records struct {
	m       *Manager
	runtime Runtime
}

// Records returns the part of the Manager that acts on single records.
func (m *Manager) Records() Records { return Records{m, m.opts.Runtime} }

// findJob returns the job with an id, or the newest one of a pipeline.
func (r Records) findJob(name string) (*fsm.Job, error) {
	if r.runtime == nil {
		return nil, errors.New("this job manager cannot read the code of jobs")
	}
	i, err := r.m.Job(name)
	if err != nil {
		return nil, err
	}
	j := r.m.machine.job(i.ID)
	if j != nil {
		return j, nil
	}
	return nil, r.m.noJob(i.ID)
}

// Flow returns the text of the flow that a job runs, or nil for a Go job.
func (r Records) Flow(ctx context.Context, name string) ([]byte, error) {
	j, err := r.findJob(name)
	if err != nil {
		return nil, err
	}
	return r.runtime.Flow(ctx, j)
}

// appendWhileSuspended appends a command while no attempt of the job runs. check gets the checkpoint that the next
// attempt restores, or nil. It is called before the job is suspended, so that most refusals do not disturb the job, and
// again afterwards. A client that disconnects must not leave the job suspended, so ctx does not cancel that part.
func (r Records) appendWhileSuspended(
	ctx context.Context, j *fsm.Job, c fsm.Command, check func(*checkpoint.Manifest) error,
) error {
	m := r.m
	if err := m.checkLevel(c); err != nil {
		return err
	}
	checkNewest := func(ctx context.Context) error {
		from, err := r.restorePoint(ctx, j.ID)
		if err != nil {
			return err
		}
		return check(from)
	}
	if err := checkNewest(ctx); err != nil {
		return err
	}
	if !j.Phase.Terminal() && j.Phase != fsm.Suspended {
		defer m.Continue(j.ID)
		if err := m.Hold(m.ctx, j.ID); err != nil && !errors.Is(err, ErrNoJob) { // ErrNoJob: the job has just ended
			return err
		}
		if err := checkNewest(m.ctx); err != nil {
			return err
		}
	}
	if err := m.append(m.ctx, c).Err; err != nil {
		return err
	}
	m.writeJournal(m.ctx, j.Pipeline)
	return nil
}

// restorePoint returns the checkpoint that a job would restart from, or nil.
func (r Records) restorePoint(ctx context.Context, id dataflow.JobID) (*checkpoint.Manifest, error) {
	j := r.m.machine.job(id)
	if j == nil {
		return nil, r.m.noJob(id)
	}
	ref := r.m.machine.pipeline(j.Pipeline).RestoreRef(j, nil)
	if ref == nil {
		return nil, nil
	}
	return r.m.objects().Load(ctx, *ref)
}

// attach adds skips, overrides and the letters of a replay to a message that starts subtasks.
func (r Records) attach(
	ctx context.Context, id dataflow.JobID, p dataflow.Pipeline, msg control.Message,
) control.Message {
	due := func(restored dataflow.Epoch, g *dataflow.Graph) control.Records {
		rec := control.Records{Skips: r.m.machine.pipeline(p).Skipping()}
		rec.Erases = r.m.opts.Erases != nil && r.m.opts.Erases(ctx)
		j := r.m.machine.job(id)
		if j != nil {
			rec.Letters, rec.Overrides = j.Replay.Due(restored), r.overridesIn(cmp.Or(g, &j.Plan.Graph), j.Overrides)
		}
		return rec
	}
	switch msg := msg.(type) {
	case control.Deploy:
		msg.Records = due(msg.Restored, &msg.Plan.Graph)
		// A standby attempt continues from the final snapshot of an attempt that has already processed the letters.
		if msg.Beside != nil || msg.Confirms {
			msg.Records.Letters = nil
		}
		return msg
	case control.Resume:
		msg.Records = due(msg.Restored, nil)
		return msg
	}
	return msg
}

// checkLevel returns an error unless every job manager is new enough to apply c.
func (m *Manager) checkLevel(c fsm.Command) error {
	if m.opts.Level != nil && c.Since() > m.opts.Level() {
		return fmt.Errorf("not all job managers know this yet: it needs version %d of weir's protocol on each, and the cluster is at %d: upgrade the others, or remove those that are gone for good (weir nodes remove)", c.Since(), m.opts.Level())
	}
	return nil
}
