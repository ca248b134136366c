package journal

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file reconstructs the history of a pipeline that an older version of Weir wrote, without a journal. The only
// evidence is the objects of its checkpoints: each epoch has a manifest, then a marker "complete" with the manifest's
// hash, and a marker "finished" once its output is committed.
//
// Those versions wrote the first marker while the sinks were already committing. So a newest manifest without a marker
// may or may not have visible output. Such an epoch is never resumed by a guess: it is reported as History.Unsure, and
// the user must choose the start.

// An epochListing has the keys of all objects under a pipeline's epochs.
type epochListing struct {
	name    dataflow.Pipeline
	keys    map[string]bool
	epochs  []dataflow.Epoch // that have a manifest, the newest first
	highest dataflow.Epoch   // that has any object
}

func (c *Cluster) listEpochs(ctx context.Context, name dataflow.Pipeline) (epochListing, error) {
	l := epochListing{name: name, keys: map[string]bool{}}
	keys, err := c.list(ctx, checkpoint.EpochsDir(name))
	published := map[dataflow.Epoch]bool{}
	for _, key := range keys {
		if e, ok := checkpoint.EpochOf(name, key); ok {
			l.keys[key], l.highest = true, max(l.highest, e)
			if key == checkpoint.ManifestKey(name, e) {
				published[e] = true
			}
		}
	}
	l.epochs = slices.Sorted(maps.Keys(published))
	slices.Reverse(l.epochs)
	return l, err
}

// A storedEpoch is what the store says about an epoch with a manifest.
type storedEpoch struct {
	fsm.EpochRecord
	manifest *checkpoint.Manifest // nil if it is damaged or gone
	complete bool                 // its marker has the manifest's hash
}

func (c *Cluster) readEpoch(ctx context.Context, l epochListing, e dataflow.Epoch) (f storedEpoch, err error) {
	key := checkpoint.ManifestKey(l.name, e)
	b, err := c.get(ctx, key)
	if errors.Is(err, objstore.ErrNotFound) {
		return f, nil
	}
	if err != nil {
		return f, err
	}
	m, damaged := checkpoint.Decode(b)
	if damaged != nil {
		return f, nil
	}
	f.manifest, f.Term, f.At = m, m.Term, m.TimeMicros
	f.Ref = checkpoint.Ref{Epoch: e, Kind: m.Kind, Key: key, Hash: checkpoint.HashOf(b), Bytes: int64(len(b))}
	f.Bytes, _ = m.Bytes()
	f.Finished = l.keys[checkpoint.FinishedKey(l.name, e)] || m.Kind == checkpoint.Adopted
	if l.keys[checkpoint.MarkerKey(l.name, e)] {
		marker, err := c.get(ctx, checkpoint.MarkerKey(l.name, e))
		if err != nil && !errors.Is(err, objstore.ErrNotFound) {
			return f, err
		}
		f.complete = string(marker) == f.Hash
	}
	return f, nil
}

// historyFromMarkers returns the history of a pipeline without a journal, or nil if the log's record is not behind the
// store. known must have been read after the listing, or this cluster's own newest epoch could look foreign.
func (c *Cluster) historyFromMarkers(ctx context.Context, l epochListing, known Record) (*History, error) {
	p := known.Pipeline
	if p == nil {
		p = &fsm.Pipeline{Name: l.name, NextState: 1}
	}
	// Find the newest epoch that the log has never opened, or that is marked as complete although the log lacks that.
	unknown := slices.IndexFunc(l.epochs, func(e dataflow.Epoch) bool {
		return e > p.Epoch || e > p.Completed && p.Recorded(e) && l.keys[checkpoint.MarkerKey(l.name, e)]
	})
	if unknown < 0 {
		return nil, nil
	}
	newest, err := c.readEpoch(ctx, l, l.epochs[unknown])
	if err != nil {
		return nil, err
	}
	if newest.manifest != nil && newest.At < startedAt(known) { // the user has started a job here since
		return nil, nil
	}
	h := &History{Record: Record{Pipeline: p}}
	if !newest.complete {
		h.Unsure = l.epochs[unknown]
	}
	var tail []fsm.EpochRecord // the newest complete epoch, and those before it whose output may be uncommitted
	for _, e := range l.epochs[unknown:] {
		if e <= p.Completed {
			break
		}
		f, err := c.readEpoch(ctx, l, e)
		if err != nil {
			return nil, err
		}
		if !f.complete {
			continue
		}
		if len(tail) == 0 {
			h.copyNumbering(f.manifest)
		}
		tail = slices.Insert(tail, 0, f.EpochRecord)
		if f.Finished {
			for i := range p.Epochs { // output is committed in order
				p.Epochs[i].Finished = true
			}
			break
		}
	}
	p.Epochs, p.Completed = append(p.Epochs, tail...), l.epochs[unknown]
	p.SkipForeign(l.highest)
	return h, nil
}

// startedAt returns when the log's newest job of a pipeline was submitted, or else when its newest epoch completed.
func startedAt(r Record) int64 {
	switch {
	case r.Job != nil:
		return r.Job.Submitted
	case r.Pipeline != nil && r.Pipeline.Latest() != nil:
		return r.Pipeline.Latest().At
	}
	return 0
}

// copyNumbering gives the pipeline the key groups, attempt number and state ids of a manifest.
func (h *History) copyNumbering(m *checkpoint.Manifest) {
	p := h.Pipeline
	p.KeyGroups, p.Attempt, p.States = m.Plan.KeyGroups, max(p.Attempt, m.Attempt), m.States
	for _, st := range m.States {
		p.NextState = max(p.NextState, st.ID+1)
	}
}
