package jobmanager

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file carries out the effects of a job's state machine that touch the checkpoint store: it loads and publishes
// manifests, writes markers, copies savepoints, and garbage-collects discarded checkpoints. Carry and Sweep are
// exported so that the simulated cluster runs the same code.
//
// Invariant: a sweep never deletes an object that a kept manifest lists. Checkpoints are incremental and share files,
// so if any kept manifest cannot be read, nothing is deleted.

// Carry executes one store effect of a job of pipeline p, and returns the event that answers it. It blocks. progress is
// called while a savepoint is copied.
func Carry(ctx context.Context, o checkpoint.Objects, p dataflow.Pipeline, e job.Effect, progress func(checkpoint.Copying)) (a job.Done) {
	switch e := e.(type) {
	case job.Load:
		a.ID = e.ID
		a.Manifest, a.Err = o.Load(ctx, e.Ref)
	case job.Publish:
		a.ID = e.ID
		a.Ref, a.Err = o.Publish(ctx, e.Manifest)
	case job.Mark:
		a.ID = e.ID
		if e.Finished {
			a.Err = o.MarkFinished(ctx, p, e.Ref)
		} else {
			a.Err = o.Mark(ctx, p, e.Ref)
		}
	case job.Adopt:
		a.ID = e.ID
		var own *checkpoint.Manifest
		a.Ref, own, a.Err = o.Adopt(ctx, e.Manifest, e.From, p, e.As, progress)
		if a.Err == nil {
			a.Bytes, _ = own.Bytes()
		}
	default:
		panic(fmt.Sprintf("jobmanager: unhandled effect %T", e))
	}
	return a
}

// Sweep deletes the objects of the pipeline's dead epochs that no kept manifest lists, and that were last modified
// before e.Before. If it succeeds, the log may forget the epochs in done.
func Sweep(ctx context.Context, o checkpoint.Objects, e job.Sweep) (done []dataflow.Epoch, err error) {
	p := e.Pipeline
	var kept []*checkpoint.Manifest
	for _, rec := range p.Epochs {
		m, err := o.Load(ctx, rec.Ref)
		if err != nil {
			return nil, err // its files are unknown, so everything stays
		}
		kept = append(kept, m)
	}
	var listed []string
	for info, err := range objstore.All(ctx, o.Store, checkpoint.EpochsDir(p.Name), "") {
		if err != nil {
			return nil, err
		}
		if info.ModTime.Before(e.Before) {
			listed = append(listed, info.Key)
		}
	}
	var errs []error
	for _, key := range checkpoint.Sweep(p.Name, listed, kept, p.Dead) {
		errs = append(errs, o.Store.Delete(ctx, key))
	}
	return p.Orphans, errors.Join(errs...)
}

// copyProgress returns the callback that shows the progress of copying a savepoint. It also warns if the savepoint's
// output may never have been committed.
func (d *driver) copyProgress(e job.Adopt) func(checkpoint.Copying) {
	m := e.Manifest
	sinks := slices.Sorted(maps.Keys(m.Output()))
	if len(sinks) > 0 && !d.isCommitted(m, e.From) {
		d.log.Warn("sinks prepared output for this epoch that only its own cluster commits: if that ended before it did, these rows are missing from them, so compare them before going on", "pipeline", m.Pipeline, "epoch", m.Epoch, "sinks", sinks)
	}
	return func(c checkpoint.Copying) {
		d.status.setCopyProgress(fmt.Sprintf("copying savepoint %d of pipeline %q: %d of %d objects",
			m.Epoch, m.Pipeline, c.Done, c.Objects))
	}
}

// isCommitted reports whether all output of a checkpoint is known to be committed.
func (d *driver) isCommitted(m *checkpoint.Manifest, ref checkpoint.Ref) bool {
	p := d.m.machine.pipeline(m.Pipeline)
	return m.Kind == checkpoint.Adopted || p != nil && slices.ContainsFunc(p.Epochs, func(e fsm.EpochRecord) bool { return e.Ref == ref && e.Finished })
}
