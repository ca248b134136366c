package node

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/journal"
)

// savepointsFolder is the one folder of the checkpoint store that users may write savepoint folders to.
const savepointsFolder = "savepoints/"

// ErrRelativePath refuses a location that would depend on the job manager's working directory.
var ErrRelativePath = errors.New("a relative path: give a URL, or an absolute path on the job manager's machine")

// withLocation calls f with a path or URL that a user gave, after it has put in the values of secrets.
//
// The job manager reads and writes such a location with its own files, credentials and secrets. That is therefore
// open only to those who can run any code in the cluster anyway.
func (c *Cluster) withLocation(ctx context.Context, location string, f func(location string) error) error {
	needs := token.Submitter
	if len(c.opts.Signers) > 0 {
		needs = token.Admin
	}
	if asker, ok := token.CallerOf(ctx); ok && !asker.Role.Allows(needs) {
		return api.Errorf(api.Forbidden, "%s has the role %s, and a location outside the checkpoint store needs the role %s: ask an admin of the cluster for a token that has it", asker.Name, asker.Role, needs)
	}
	if err := c.MayRefer(ctx, map[string]string{"": location}); err != nil {
		return err
	}
	revealed, err := c.opts.Secrets.Reveal(location)
	if err != nil {
		return err
	}
	if !savepoint.IsURL(revealed) && !filepath.IsAbs(revealed) {
		return fmt.Errorf("%q is %w", location, ErrRelativePath)
	}
	return c.opts.Secrets.HideError(savepoint.HideCredentials(revealed, f(revealed)))
}

// ownKey returns the key that a location has in the cluster's checkpoint store. It returns false for a location
// elsewhere, such as a bucket of the same name at another endpoint.
func (c *Cluster) ownKey(location string) (string, bool) {
	if filepath.IsAbs(location) {
		location = filepath.Clean(location)
	}
	key, err := objstore.KeyOf(c.opts.Checkpoints, location)
	endpoint := endpointOf(location)
	return key, err == nil && (endpoint == "" || endpoint == endpointOf(c.opts.Checkpoints))
}

func endpointOf(location string) string {
	_, query, _ := strings.Cut(location, "?")
	options, _ := url.ParseQuery(query) // the store's driver reports a malformed query
	return options.Get("endpoint")
}

// restoreKey returns what a Submission has for the Restore of a request: a key of the cluster's store, or else the
// location without its credentials. External reports the latter.
func (c *Cluster) restoreKey(location string) (key string, external bool) {
	key, own := c.ownKey(location)
	if own && (key == location || !strings.HasPrefix(key, savepointsFolder)) && !secret.Refers(location) {
		return key, false
	}
	return savepoint.Public(location), true
}

// withTarget is withLocation for the folder of a new savepoint.
func (c *Cluster) withTarget(ctx context.Context, location string, f func(location string) error) error {
	return c.withLocation(ctx, location, func(location string) error {
		key, own := c.ownKey(location)
		if own && !strings.HasPrefix(key, savepointsFolder) {
			return fmt.Errorf("%s is inside the cluster's checkpoint store: name a folder elsewhere, or below its %s", savepoint.Public(location), savepointsFolder)
		}
		return f(location)
	})
}

// CheckSavepointTarget returns an error unless CopySavepoint could write to a path or URL.
func (c *Cluster) CheckSavepointTarget(ctx context.Context, to string) error {
	return c.withTarget(ctx, to, func(to string) error { return savepoint.CheckTarget(ctx, builtin.Openers(), to) })
}

// CopySavepoint writes a savepoint or a retained checkpoint of a pipeline as a self-contained folder at an absolute
// path or a URL. It reports whether the sinks had committed the savepoint's output.
func (c *Cluster) CopySavepoint(ctx context.Context, pipeline dataflow.Pipeline, epoch dataflow.Epoch, to string) (committed bool, err error) {
	err = c.Jobs.WhileLeading(ctx, func(ctx context.Context) error {
		return c.withTarget(ctx, to, func(to string) error {
			if err := c.Jobs.AwaitCommit(ctx, pipeline, epoch); err != nil {
				return err
			}
			from, err := c.ownCheckpoint(ctx, pipeline, epoch)
			if err != nil {
				return err
			}
			committed = from.Committed
			return savepoint.Write(ctx, builtin.Openers(), from, to)
		})
	})
	return committed, err
}

// ownCheckpoint is Manager.Source for a caller who may read the checkpoint's state. If the cluster has the checkpoint
// and cannot read it, that is its own fault.
func (c *Cluster) ownCheckpoint(ctx context.Context, pipeline dataflow.Pipeline, epoch dataflow.Epoch) (*checkpoint.Source, error) {
	from, err := c.Jobs.Source(ctx, pipeline, epoch)
	if err != nil && !errors.Is(err, jobmanager.ErrNotFound) {
		return nil, api.Wrap(api.Internal, err)
	}
	if err != nil {
		return nil, err
	}
	return from, c.mayReadState(ctx, from.Manifest)
}

// withSavepoint calls f with the checkpoint at a location outside the cluster's store.
func (c *Cluster) withSavepoint(ctx context.Context, location string, f func(*checkpoint.Source) error) error {
	return c.withLocation(ctx, location, func(location string) error {
		from, err := savepoint.Open(ctx, builtin.Openers(), journal.Lookup, location)
		if errors.Is(err, objstore.ErrNotFound) && !savepoint.IsURL(location) {
			return fmt.Errorf("%w; a path is one on the machine of the job manager that leads", err)
		}
		if err != nil {
			return err
		}
		defer from.Objects.Store.Close()
		return f(from)
	})
}

// submit records the job of a request, after it has copied in a savepoint from outside the cluster's store, or state
// from tables.
func (c *Cluster) submit(ctx context.Context, r RunRequest, s jobmanager.Submission) (id dataflow.JobID, err error) {
	_, external := c.restoreKey(r.Restore)
	if !external {
		return c.submitFrom(ctx, s, nil)
	}
	err = c.withSavepoint(ctx, r.Restore, func(from *checkpoint.Source) (err error) {
		id, err = c.submitFrom(ctx, s, from)
		return err
	})
	return id, err
}

// submitFrom is submit with the savepoint from outside the store, which may be nil.
func (c *Cluster) submitFrom(ctx context.Context, s jobmanager.Submission, from *checkpoint.Source) (dataflow.JobID, error) {
	erased, err := jobEraser{c}.restorable(ctx, s, from)
	if err == nil && from == nil && len(s.State) > 0 {
		from, err = c.Jobs.StartOf(ctx, s)
	}
	switch {
	case err != nil:
		return "", err
	case erased != nil:
		return c.Jobs.SubmitFrom(ctx, s, *erased)
	case len(s.State) > 0:
		return StateTables{c}.submit(ctx, s, from)
	case from == nil:
		return c.submitUpgrade(ctx, s)
	}
	return c.Jobs.SubmitFrom(ctx, s, jobmanager.Import{Manifest: from.Manifest, Committed: from.Committed, Copy: from.CopyFiles})
}
