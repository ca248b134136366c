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

// openStore opens the checkpoints. Their URL may name secrets.
func openStore(ctx context.Context, secrets *secret.Store, location string) (objstore.Store, error) {
	location, err := secrets.Reveal(location)
	if err != nil {
		return nil, fmt.Errorf("checkpoints: %w", err)
	}
	return builtin.Openers().Open(ctx, location)
}

// markerKeyOf returns the object by which nodes know the store of a cluster from a folder of the same name on their own
// machine, which an earlier cluster may have left.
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

// checkMarker refuses a process, called who, whose store at a location is not the cluster's.
func checkMarker(ctx context.Context, store objstore.Store, mark, who, location string) error {
	if _, err := store.Stat(ctx, mark); err != nil {
		return fmt.Errorf("this %s does not see the cluster's checkpoints in %s: give the job managers --checkpoints that every node reaches, such as s3://bucket/path: %w", who, objstore.Redact(location), err)
	}
	return nil
}

// withStore calls f with the checkpoints, which a job manager has open only while it leads.
func (j *JobManager) withStore(ctx context.Context, f func(objstore.Store) error) error {
	store, err := openStore(ctx, j.opts.Secrets, j.opts.Checkpoints)
	if err != nil {
		return err
	}
	return errors.Join(f(store), store.Close())
}

// putMarker writes the mark for a job manager that wants to join, and returns its name.
func (j *JobManager) putMarker(ctx context.Context) (string, error) {
	mark := markerKeyOf(j.log)
	return mark, j.withStore(ctx, func(s objstore.Store) error { return putMarker(ctx, s, mark) })
}

// checkSharedStore refuses to join a job manager whose checkpoints this one would not find when it led.
func (j *JobManager) checkSharedStore(ctx context.Context, address string) error {
	mark, err := j.peers.Mark(ctx, address)
	if err != nil { // an older weir, or the store is away
		j.opts.Log.Warn("it is not known whether this job manager sees the cluster's checkpoints", "err", err)
		return nil
	}
	return j.withStore(ctx, func(s objstore.Store) error { return checkMarker(ctx, s, mark, "job manager", j.opts.Checkpoints) })
}
