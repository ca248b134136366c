package monitor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/status"
)

// This file notices that an object store is away. The readers of a status cannot: each waits for its own long timeout,
// and then reports only a missing figure.

const (
	storePatience = 5 * time.Second // for one request, with the retries of the store's client
	storeInterval = time.Second     // between two probes during one piece of work
	probeKey      = "weir-probe"    // it need not exist, because "not found" is an answer too
)

// WhileStoresAnswer calls work, and meanwhile probes the checkpoint store and, if asked, the lake. If one of them is
// away, it cancels work and returns a problem for it, without a project.
func (m *Monitor) WhileStoresAnswer(ctx context.Context, lake bool, work func(context.Context)) []api.Problem {
	working, cancel := context.WithCancel(ctx)
	defer cancel()
	var outages []api.Problem
	var probing sync.WaitGroup
	probing.Go(func() {
		// A probe outlasts the work, which may have ended early because the store refused it.
		outages = m.probeStores(ctx, lake)
		for outages == nil && clock.Sleep(working, clock.Wall(), storeInterval) == nil {
			outages = m.probeStores(ctx, lake)
		}
		cancel()
	})
	work(working)
	cancel()
	probing.Wait()
	if ctx.Err() != nil { // the probe was cut short, which says nothing about the store
		return nil
	}
	return outages
}

func (m *Monitor) probeStores(ctx context.Context, lake bool) (outages []api.Problem) {
	ctx, cancel := context.WithTimeout(ctx, storePatience)
	defer cancel()
	ofLake := make(chan error, 1)
	go func() {
		var err error
		if lake {
			err = probeLocation(ctx, m.opts.Lake)
		}
		ofLake <- err
	}()
	add := func(id, name string, err error) {
		if err == nil {
			return
		}
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("no answer within %v: %w", storePatience, err)
		}
		outages = append(outages, api.Problem{
			ID: id, Kind: api.StoreUnavailable, Summary: name + " is unavailable",
			Cause: m.opts.Settings.Secrets.Hide(err.Error()),
		})
	}
	add("checkpoints", "the checkpoint store", probe(ctx, m.opts.Store))
	add(status.LakeOutage, "the store of the lake", <-ofLake)
	return outages
}

func probeLocation(ctx context.Context, location string) error {
	store, err := builtin.Openers().Open(ctx, location)
	if err != nil {
		return err
	}
	return cmp.Or(probe(ctx, store), store.Close())
}

func probe(ctx context.Context, store objstore.Store) error {
	_, err := store.Stat(ctx, probeKey)
	if errors.Is(err, objstore.ErrNotFound) {
		return nil
	}
	return err
}
