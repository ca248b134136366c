package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// This file has the read-only rules about a pipeline's checkpoints: which one a job restores, whose output it must
// commit again, and which ones retention or a cancel may delete. Flink's counterpart is the CompletedCheckpointStore.
// The rules depend only on the replicated state, so the real driver and the simulated cluster decide alike.
//
// Invariants:
//   - Retention never discards a savepoint, a pinned checkpoint, or a checkpoint whose output is not yet committed.
//   - A submission never silently resumes from a checkpoint that is older than the pipeline's last completed one.
//   - A job that was given a start (--fresh or --restore) ignores the checkpoints that earlier jobs have left.

// defaultRetain is how many completed checkpoints are kept.
const defaultRetain = 2

// Start returns the checkpoint from which a submission without a restore path resumes. nil means from scratch, which a
// sink refuses if it already has output. p may be nil.
func (p *Pipeline) Start() (*EpochRecord, error) {
	if p == nil || p.Latest() == nil {
		return nil, nil
	}
	last := p.Latest()
	switch {
	case last.Epoch != p.Completed:
		return nil, fmt.Errorf("pipeline %q had checkpoints up to epoch %d, the newest kept is %s %d: say --restore %s if that is meant, which a table refuses that has output of later epochs, or --fresh to begin without state, which writes what is there again"+
			" (its views then lose the rows whose input is gone)", p.Name, p.Completed, last.Kind, last.Epoch, last.Key)
	case last.Kind == checkpoint.Final:
		return nil, &DrainedError{p.Name, p.Completed}
	}
	return last, nil
}

// A DrainedError says that all sources of a pipeline have ended, so there is nothing to resume.
type DrainedError struct {
	Pipeline dataflow.Pipeline
	Epoch    dataflow.Epoch
}

func (e *DrainedError) Error() string {
	return fmt.Sprintf("pipeline %q has finished at checkpoint %d because all its sources ended, and does not process newer input: use --fresh to read and write everything again"+
		" (its views then lose the rows whose input is gone), "+
		"or --restore to restore a savepoint. To process new records continuously, run it without --bounded and set watch on file sources", e.Pipeline, e.Epoch)
}

// Record returns what p has of an epoch, nil if it is not complete or not kept. p may be nil.
func (p *Pipeline) Record(e dataflow.Epoch) *EpochRecord {
	if p == nil {
		return nil
	}
	i := slices.IndexFunc(p.Epochs, func(r EpochRecord) bool { return r.Epoch == e })
	if i >= 0 {
		return &p.Epochs[i]
	}
	return nil
}

// MayFinishLate reports whether the output of m may be committed although the journal does not say so. For the newest
// checkpoint, if only views commit in it, that record is deferred to the next journal entry.
func (p *Pipeline) MayFinishLate(m *checkpoint.Manifest) bool {
	olderUncommitted := func(r EpochRecord) bool { return r.Epoch < m.Epoch && !r.Finished && !r.Abandoned }
	return m.Epoch == p.Completed && m.OnlyViewsCommit() && !slices.ContainsFunc(p.Epochs, olderUncommitted)
}

// Adopting reports whether j starts from a checkpoint of another pipeline or cluster, and has yet to copy it. A job
// never runs on objects that another owner may delete.
func (p *Pipeline) Adopting(j *Job) bool {
	return j.Adopt != 0 && j.Copy == nil && p.Completed < j.Adopt
}

// RestoreRef returns the checkpoint that the next attempt of j restores, or nil if it starts from scratch. It skips the
// epochs in avoid, which are damaged.
func (p *Pipeline) RestoreRef(j *Job, avoid map[dataflow.Epoch]bool) *checkpoint.Ref {
	for _, rec := range slices.Backward(p.Epochs) {
		if j.Elsewhere() && rec.Epoch <= j.After {
			break // it is an earlier job's, and this job was given another start
		}
		if !avoid[rec.Epoch] && !rec.Abandoned {
			return &rec.Ref
		}
	}
	if j.Copy != nil && !avoid[j.Copy.Epoch] {
		return &j.Copy.Ref
	}
	return j.Restore
}

// Uncommitted returns the completed epochs whose output j must commit again when it restores, oldest first. It omits
// the epochs that j abandons, because the state that j restores does not reflect their output.
func (p *Pipeline) Uncommitted(j *Job, avoid map[dataflow.Epoch]bool) (out []checkpoint.Ref) {
	ref := p.RestoreRef(j, avoid)
	for _, rec := range p.Epochs {
		if ref != nil && !rec.Finished && rec.Epoch <= ref.Epoch && !avoid[rec.Epoch] && !rec.Abandoned && !j.Abandons(rec.Epoch) {
			out = append(out, rec.Ref)
		}
	}
	return out
}

// Own returns the checkpoints that are dropped when j is temporary and cancelled. Savepoints stay, and so do
// uncommitted epochs before a savepoint, whose output must be committed first. Checkpoints of earlier jobs also stay,
// even the one that j resumed from.
func (p *Pipeline) Own(j *Job) (out []dataflow.Epoch) {
	var saved dataflow.Epoch
	for _, rec := range p.Epochs {
		if rec.Kind == checkpoint.Savepoint {
			saved = rec.Epoch
		}
	}
	for _, rec := range p.Epochs {
		if rec.Kind != checkpoint.Savepoint && rec.Epoch > j.After && (rec.Finished || rec.Epoch > saved) {
			out = append(out, rec.Epoch)
		}
	}
	return out
}

// Expired returns the epochs that retention no longer keeps; retain 0 is the default.
func (p *Pipeline) Expired(retain int) (out []dataflow.Epoch) {
	retain = cmp.Or(retain, defaultRetain)
	refs := make([]checkpoint.Ref, 0, len(p.Epochs))
	for _, rec := range p.Epochs {
		refs = append(refs, rec.Ref)
	}
	_, drop := checkpoint.Keep(refs, retain, func(e dataflow.Epoch) bool { return p.Record(e).Finished })
	for _, r := range drop {
		out = append(out, r.Epoch)
	}
	return slices.DeleteFunc(out, p.Pinned)
}

// Dead reports whether objects under epoch e may be deleted if no kept manifest lists them. That is so if this pipeline
// opened the epoch and nothing writes there any more: a later epoch is complete, or no job is live.
func (p *Pipeline) Dead(e dataflow.Epoch) bool {
	return p.Recorded(e) && (e < p.Completed || p.Job == "")
}
