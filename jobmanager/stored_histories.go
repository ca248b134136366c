package jobmanager

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/journal"
)

// This file reads the journals of all pipelines in the checkpoint store, including those that other clusters own. A
// journal has a copy of a pipeline's state. The code here changes nothing and claims no journal.
//
// Clusters may share a store, so a pack (a job's packaged code) that any journal names must not be deleted. StoredPacks
// therefore returns an error if it cannot read something, and never a partial set.

// Histories returns what the checkpoint store has of each pipeline with a journal, whoever owns it.
func (m *Manager) Histories(ctx context.Context) ([]*journal.History, error) {
	names, err := m.journals.Names(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]*journal.History, len(names))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxConcurrentClaims)
	for i, name := range names {
		g.Go(func() (err error) {
			all[i], err = m.journals.Pipeline(name).History(ctx)
			return err
		})
	}
	err = g.Wait()
	return slices.DeleteFunc(all, func(h *journal.History) bool { return h == nil }), err
}

// StoredPacks returns the checksums of the packs that journals name, through jobs or kept checkpoints.
func (m *Manager) StoredPacks(ctx context.Context) (map[string]bool, error) {
	histories, err := m.Histories(ctx)
	if err != nil {
		return nil, err
	}
	packs := map[string]bool{}
	for _, h := range histories {
		if h.Live() {
			packs[h.Job.PackHash] = true
		}
		for _, rec := range h.Pipeline.Epochs {
			manifest, err := m.objects().Load(ctx, rec.Ref)
			if errors.Is(err, objstore.ErrNotFound) { // its owner has deleted it since
				continue
			}
			if err != nil {
				return nil, err
			}
			packs[manifest.Pack] = true
		}
	}
	return packs, nil
}
