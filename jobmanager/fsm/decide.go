package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// What follows is decided from the state alone, for the driver of a job and for the
// simulation of one alike.

// defaultRetain is how many completed checkpoints are kept.
const defaultRetain = 2

// Start returns where a submission without a restore path starts: nil means afresh, and
// a sink that is ahead of that refuses. p may be nil.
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

// A DrainedError says that a pipeline came to its own end: there is nothing to go on with.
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

// MayFinishLate reports whether the journal may lack the record that the epoch of m is finished although it is.
func (p *Pipeline) MayFinishLate(m *checkpoint.Manifest) bool {
	olderUncommitted := func(r EpochRecord) bool { return r.Epoch < m.Epoch && !r.Finished && !r.Abandoned }
	return m.Epoch == p.Completed && m.OnlyViewsCommit() && !slices.ContainsFunc(p.Epochs, olderUncommitted)
}

// Adopting reports that j starts from a checkpoint of another pipeline or cluster and
// has no copy of it yet. A job never runs on objects that someone else may dispose of.
func (p *Pipeline) Adopting(j *Job) bool {
	return j.Adopt != 0 && j.Copy == nil && p.Completed < j.Adopt
}

// RestoreRef returns where the next attempt of j starts, passing over avoid; nil for a
// fresh start.
func (p *Pipeline) RestoreRef(j *Job, avoid map[dataflow.Epoch]bool) *checkpoint.Ref {
	for _, rec := range slices.Backward(p.Epochs) {
		if j.Elsewhere() && rec.Epoch <= j.After {
			break // of an earlier job: this one was told to start elsewhere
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

// Uncommitted returns the complete epochs up to the one that j restores whose output may
// not all be committed, oldest first, without those that j was told to leave behind:
// their output is not in the state that it goes on from.
func (p *Pipeline) Uncommitted(j *Job, avoid map[dataflow.Epoch]bool) (out []checkpoint.Ref) {
	ref := p.RestoreRef(j, avoid)
	for _, rec := range p.Epochs {
		if ref != nil && !rec.Finished && rec.Epoch <= ref.Epoch && !avoid[rec.Epoch] && !rec.Abandoned && !j.Abandons(rec.Epoch) {
			out = append(out, rec.Ref)
		}
	}
	return out
}

// Own returns the checkpoints that go when j is cancelled: savepoints stay, with what is
// to be committed before them, and what j resumed from, for an earlier job made that and
// its output may not be committed yet.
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

// Dead reports that objects under epoch e may be deleted if no kept manifest names them:
// it was opened here, and nobody writes there any more.
func (p *Pipeline) Dead(e dataflow.Epoch) bool {
	return p.Recorded(e) && (e < p.Completed || p.Job == "")
}
