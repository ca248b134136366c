package journal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file defines the content of a pipeline's journal entry (Record), and how a cluster sees a journal that it may
// not own (History). It also turns a stored record into the state with which a new owner starts.
//
// Invariant: a new owner never reuses an epoch (a checkpoint id) of the previous owner, which may still be running. It
// skips fsm.EpochGap epochs, and all that have objects in the store. It takes over no running attempt either: the job
// restarts from its checkpoint.

// A Record is the content of an entry in a pipeline's journal.
type Record struct {
	Pipeline *fsm.Pipeline `json:"pipeline"`
	Job      *fsm.Job      `json:"job,omitempty"` // the live job, or else the last one
}

// Live reports whether the pipeline has a job that has not ended.
func (r Record) Live() bool { return r.Job != nil && !r.Job.Phase.Terminal() }

func recordOf(e *entry, name dataflow.Pipeline) (r Record, err error) {
	if err := e.decodeBody(&r); err != nil {
		return r, err
	}
	if r.Pipeline == nil || r.Pipeline.Name != name || r.Job != nil && r.Job.Pipeline != name {
		return r, &DamagedError{e.Key, errors.New("it does not describe its pipeline")}
	}
	return r, nil
}

// Lookup implements checkpoint.Lookup for any store. It returns the manifest hash that the journal has for the epoch of
// m, or "", and whether its output counts as committed. It only reads.
func Lookup(ctx context.Context, o checkpoint.Objects, m *checkpoint.Manifest) (hash string, finished bool, err error) {
	newest, err := New(Options{Store: o.Store, Backoff: o.Backoff()}).readNewest(ctx, pipelineFolder(m.Pipeline))
	if newest == nil {
		return "", false, err
	}
	r, err := recordOf(newest, m.Pipeline)
	rec := r.Pipeline.Record(m.Epoch)
	if err != nil || rec == nil {
		return "", false, err
	}
	return rec.Hash, rec.Finished || r.Pipeline.MayFinishLate(m), nil
}

func pipelineFolder(name dataflow.Pipeline) string { return pipelinesFolder + string(name) + "/" }

// A History is what the store has of a pipeline. As an error, it says that this cluster may continue
// the pipeline only after a takeover.
type History struct {
	Record
	Cluster string    // the owner; "" if an older version of Weir wrote the pipeline, without a journal
	At      time.Time // of the owner's newest entry
	Own     bool      // the log has all of it, or this cluster's key authenticates it
	// Unsure is the newest epoch of an older version, if it is unknown whether sinks have committed it.
	Unsure dataflow.Epoch

	entry *entry // nil without a journal
}

// Is makes a History an fsm.ErrNotOwner.
func (h *History) Is(target error) bool { return target == fsm.ErrNotOwner }

func (h *History) Error() string {
	name, newest := h.Pipeline.Name, "no checkpoint"
	last := h.Pipeline.Latest()
	if last != nil {
		newest = fmt.Sprintf("%s %d (%s)", last.Kind, last.Epoch, last.Key)
	}
	switch {
	case h.Unsure != 0:
		return fmt.Sprintf("the checkpoint store has epoch %d of pipeline %q from an older weir, and does not say whether sinks committed it; the newest complete one is %s: compare the sinks, and then use --restore or --fresh"+
			" (its views then lose the rows whose input is gone)", h.Unsure, name, newest)
	case h.Cluster == "":
		return fmt.Sprintf("the checkpoint store has %s of pipeline %q, which an older weir wrote and this cluster does not know: stop the job wherever it may still run, and use --take-over to resume from there, or --fresh to start from scratch"+
			" (its views then lose the rows whose input is gone)", newest, name)
	}
	activity := "has no live job for it"
	if h.Live() {
		activity = "ran it as " + string(h.Job.ID)
	}
	return fmt.Sprintf("pipeline %q belongs to cluster %s, which %s at %s and has %s: choose another --name, or, if that cluster is lost or is to stop, take over all its work with weir recover, or this pipeline with weir run --take-over",
		name, h.Cluster, activity, h.At.UTC().Format(time.RFC3339), newest)
}

// prepareForNewOwner turns a record from the store into the state with which its next owner starts. known is the
// pipeline in that owner's log, or nil. highest is the highest epoch that has objects in the store.
func (r Record) prepareForNewOwner(known *fsm.Pipeline, highest dataflow.Epoch) {
	p := r.Pipeline
	p.Epoch += fsm.EpochGap
	if known != nil {
		p.Epoch, p.Attempt = max(p.Epoch, known.Epoch), max(p.Attempt, known.Attempt)
	}
	p.SkipForeign(highest)
	if !r.Live() {
		return
	}
	j := r.Job
	// Apart and Left name the previous owner's nodes, and a running attempt stays with those nodes.
	j.Apart, j.Left = nil, nil
	if slices.Contains([]fsm.Phase{fsm.Initializing, fsm.Running, fsm.Stopping}, j.Phase) {
		j.Phase, j.Planned, j.Reason = fsm.Restarting, true, ""
	}
}

// End ends the record's live job, and keeps its checkpoints.
func (r Record) End(phase fsm.Phase, reason string) {
	if r.Live() {
		r.Job.Phase, r.Job.Reason, r.Job.Last, r.Pipeline.Job = phase, reason, r.Pipeline.Epoch, ""
	}
}
