package node

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/internal/secret"
)

// sharedAddresses is where each job manager writes its address when it starts, as CLUSTER/NODE. Unlike sharedManagers,
// this needs no leader, so the nodes of a cluster find each other even if all addresses have changed.
const sharedAddresses = "cluster/addresses/"

const (
	directoryEvery = time.Second
	mostAddresses  = 100 // that are read
)

// A directory has the addresses that the job managers of one cluster have written to the checkpoint store. They are
// hints. It is safe for concurrent use, and its zero value knows no cluster.
type directory struct {
	place atomic.Pointer[directoryPlace]
	found atomic.Pointer[[]string]
}

type directoryPlace struct {
	secrets     *secret.Store
	checkpoints string
	prefix      string
}

// locate says where the addresses of a cluster are.
func (d *directory) locate(secrets *secret.Store, checkpoints, cluster string) {
	d.place.Store(&directoryPlace{secrets, checkpoints, sharedAddresses + cluster + "/"})
}

// addresses returns those that were read last. It never waits for the store.
func (d *directory) addresses() []string {
	found := d.found.Load()
	if found != nil {
		return *found
	}
	return nil
}

func (d *directory) with(ctx context.Context, f func(ctx context.Context, s objstore.Store, prefix string) error) error {
	place := d.place.Load()
	if place == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	store, err := openStore(ctx, place.secrets, place.checkpoints)
	if err != nil {
		return err
	}
	return errors.Join(f(ctx, store, place.prefix), store.Close())
}

// publish writes the address of a node, and tries again until that has worked or ctx is done.
func (d *directory) publish(ctx context.Context, node, address string) {
	put := func(ctx context.Context, s objstore.Store, prefix string) error {
		return s.Put(ctx, prefix+node, strings.NewReader(address+"\n"), -1)
	}
	write := func() error { return d.with(ctx, put) }
	_ = retry.Every(askWithin).Do(ctx, clock.Wall(), retry.Always, write) // checkpoints report a store that fails
}

// forget deletes the address of a node.
func (d *directory) forget(ctx context.Context, node string) error {
	return d.with(ctx, func(ctx context.Context, s objstore.Store, prefix string) error { return s.Delete(ctx, prefix+node) })
}

// watch reads the addresses for as long as this node knows no leader, until ctx is done.
func (d *directory) watch(ctx context.Context, leader func() string) {
	for clock.Rest(ctx, directoryEvery) == nil {
		if leader() == "" {
			_ = d.with(ctx, d.read) // there are other ways to find the job managers, and this one is tried again
		}
	}
}

func (d *directory) read(ctx context.Context, s objstore.Store, prefix string) error {
	objects, err := s.List(ctx, prefix, "", mostAddresses)
	if err != nil {
		return err
	}
	var found []string
	for _, o := range objects {
		text, err := objstore.ReadAll(ctx, s, o.Key)
		if err != nil {
			return err
		}
		found = append(found, strings.Fields(string(text))...)
	}
	d.found.Store(&found)
	return nil
}
