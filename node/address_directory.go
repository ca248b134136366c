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

// This file lets nodes find the job managers through the checkpoint store. Each job manager writes its address there
// when it starts, and a node reads all addresses while it knows no leader. This needs no leader, so the nodes of a
// cluster find each other even if all their addresses have changed. Flink uses ZooKeeper or Kubernetes for this.
//
// The addresses are only hints. They may be outdated, and a failure to read or write them never stops a node.

// addressesPrefix is the folder of the addresses, which has an object CLUSTER/NODE for each job manager.
const addressesPrefix = "cluster/addresses/"

const (
	directoryPollInterval = time.Second
	maxAddresses          = 100 // the most that are read
)

// An addressDirectory has the addresses that the job managers of one cluster have written to the checkpoint store. It
// is safe for concurrent use, and does nothing before setLocation is called.
type addressDirectory struct {
	location atomic.Pointer[directoryLocation]
	found    atomic.Pointer[[]string]
}

type directoryLocation struct {
	secrets     *secret.Store
	checkpoints string
	prefix      string
}

// setLocation sets the checkpoint store and the id of the cluster.
func (d *addressDirectory) setLocation(secrets *secret.Store, checkpoints, cluster string) {
	d.location.Store(&directoryLocation{secrets, checkpoints, addressesPrefix + cluster + "/"})
}

// addresses returns the addresses that were read last. It never waits for the store.
func (d *addressDirectory) addresses() []string {
	found := d.found.Load()
	if found != nil {
		return *found
	}
	return nil
}

// withStore opens the checkpoint store for one call of f. It does nothing if the location is not known yet.
func (d *addressDirectory) withStore(ctx context.Context, f func(ctx context.Context, s objstore.Store, prefix string) error) error {
	location := d.location.Load()
	if location == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	store, err := openStore(ctx, location.secrets, location.checkpoints)
	if err != nil {
		return err
	}
	return errors.Join(f(ctx, store, location.prefix), store.Close())
}

// publish writes the address of a node, and tries again until that has worked or ctx is done.
func (d *addressDirectory) publish(ctx context.Context, node, address string) {
	put := func(ctx context.Context, s objstore.Store, prefix string) error {
		return s.Put(ctx, prefix+node, strings.NewReader(address+"\n"), -1)
	}
	write := func() error { return d.withStore(ctx, put) }
	// The error is not logged, because checkpoints already report a store that fails.
	_ = retry.Every(requestTimeout).Do(ctx, clock.Wall(), retry.Always, write)
}

// remove deletes the address of a node.
func (d *addressDirectory) remove(ctx context.Context, node string) error {
	return d.withStore(ctx, func(ctx context.Context, s objstore.Store, prefix string) error { return s.Delete(ctx, prefix+node) })
}

// watch polls the addresses whenever this node knows no leader, until ctx is done.
func (d *addressDirectory) watch(ctx context.Context, leader func() string) {
	for clock.Rest(ctx, directoryPollInterval) == nil {
		if leader() == "" {
			_ = d.withStore(ctx, d.read) // the next poll retries, and there are other ways to find the job managers
		}
	}
}

func (d *addressDirectory) read(ctx context.Context, s objstore.Store, prefix string) error {
	objects, err := s.List(ctx, prefix, "", maxAddresses)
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
