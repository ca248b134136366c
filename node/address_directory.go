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

// addressesPrefix is where each job manager writes its address when it starts, as CLUSTER/NODE. Unlike sharedManagers,
// this needs no leader, so the nodes of a cluster find each other even if all addresses have changed.
const addressesPrefix = "cluster/addresses/"

const (
	directoryPollInterval = time.Second
	maxAddresses          = 100 // that are read
)

// A addressDirectory has the addresses that the job managers of one cluster have written to the checkpoint store. They are
// hints. It is safe for concurrent use, and its zero value knows no cluster.
type addressDirectory struct {
	location atomic.Pointer[directoryLocation]
	found    atomic.Pointer[[]string]
}

type directoryLocation struct {
	secrets     *secret.Store
	checkpoints string
	prefix      string
}

// setLocation says where the addresses of a cluster are.
func (d *addressDirectory) setLocation(secrets *secret.Store, checkpoints, cluster string) {
	d.location.Store(&directoryLocation{secrets, checkpoints, addressesPrefix + cluster + "/"})
}

// addresses returns those that were read last. It never waits for the store.
func (d *addressDirectory) addresses() []string {
	found := d.found.Load()
	if found != nil {
		return *found
	}
	return nil
}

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
	_ = retry.Every(requestTimeout).Do(ctx, clock.Wall(), retry.Always, write) // checkpoints report a store that fails
}

// remove deletes the address of a node.
func (d *addressDirectory) remove(ctx context.Context, node string) error {
	return d.withStore(ctx, func(ctx context.Context, s objstore.Store, prefix string) error { return s.Delete(ctx, prefix+node) })
}

// watch reads the addresses for as long as this node knows no leader, until ctx is done.
func (d *addressDirectory) watch(ctx context.Context, leader func() string) {
	for clock.Rest(ctx, directoryPollInterval) == nil {
		if leader() == "" {
			_ = d.withStore(ctx, d.read) // there are other ways to find the job managers, and this one is tried again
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
