package node

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

// This file opens the checkpoint store, and verifies that all nodes see the same one. A path such as /data/checkpoints
// may be a different folder on each machine, and that would only show at the first failover.
//
// So the cluster writes a marker object, and a node that joins must find it in its own view of the store. The key of
// the marker contains the cluster's id, so a folder that an earlier cluster has left does not pass.

// openStore opens the checkpoint store. Its URL may refer to secrets.
func openStore(ctx context.Context, secrets *secret.Store, location string) (objstore.Store, error) {
	location, err := secrets.Reveal(location)
	if err != nil {
		return nil, fmt.Errorf("checkpoints: %w", err)
	}
	return builtin.Openers().Open(ctx, location)
}

// markerKeyOf returns the key of a cluster's marker. A cluster with a single job manager from Start has no id.
func markerKeyOf(log *cluster.Log) string {
	id := log.Self().Cluster
	if id != "" {
		return markerKey + "-" + id
	}
	return markerKey
}

func putMarker(ctx context.Context, store objstore.Store, mark string) error {
	return store.Put(ctx, mark, strings.NewReader("a cluster of several processes keeps its checkpoints here\n"), -1)
}

// checkMarker returns an error if a store does not have the cluster's marker. who and location are for the message.
func checkMarker(ctx context.Context, store objstore.Store, mark, who, location string) error {
	if _, err := store.Stat(ctx, mark); err != nil {
		return fmt.Errorf("this %s does not see the cluster's checkpoints in %s: give the job managers --checkpoints that every node reaches, such as s3://bucket/path: %w", who, objstore.Redact(location), err)
	}
	return nil
}

// withStore opens the checkpoint store for one call of f. A job manager keeps it open only while it leads.
func (j *JobManager) withStore(ctx context.Context, f func(objstore.Store) error) error {
	store, err := openStore(ctx, j.opts.Secrets, j.opts.Checkpoints)
	if err != nil {
		return err
	}
	return errors.Join(f(store), store.Close())
}

// putMarker writes the marker for a job manager that wants to join, and returns its key.
func (j *JobManager) putMarker(ctx context.Context) (string, error) {
	mark := markerKeyOf(j.log)
	return mark, j.withStore(ctx, func(s objstore.Store) error { return putMarker(ctx, s, mark) })
}

// checkSharedStore returns an error if this job manager does not see the checkpoints of the one at an address.
func (j *JobManager) checkSharedStore(ctx context.Context, address string) error {
	mark, err := j.peers.Mark(ctx, address)
	// The store of the other one is unavailable, which should not prevent the join.
	if err != nil {
		j.opts.Log.Warn("it is not known whether this job manager sees the cluster's checkpoints", "err", err)
		return nil
	}
	return j.withStore(ctx, func(s objstore.Store) error { return checkMarker(ctx, s, mark, "job manager", j.opts.Checkpoints) })
}
