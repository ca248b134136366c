package savepoints

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/journal"
)

// This file reads and writes savepoints at paths and URLs that users name. The job manager does that with its own
// credentials, so these rules hold:
//
//   - The caller's role, and their grants on the secrets in a location, are checked before it is opened (withLocation).
//   - No error shows a secret or a credential.
//   - Inside the cluster's checkpoint store, a savepoint may be written only below savepoints/ (withTarget).

// savepointsFolder is the one folder of the checkpoint store that users may write savepoint folders to.
const savepointsFolder = "savepoints/"

// Jobs is what a Service needs of the job manager.
type Jobs interface {
	Job(idOrPipeline string) (jobmanager.Info, error)
	Numbering(dataflow.Pipeline) jobmanager.Numbering
	Source(context.Context, dataflow.Pipeline, dataflow.Epoch) (*checkpoint.Source, error)
	StartOf(context.Context, jobmanager.Submission) (*checkpoint.Source, error)
	AwaitCommit(context.Context, dataflow.Pipeline, dataflow.Epoch) error
	SubmitFrom(context.Context, jobmanager.Submission, jobmanager.Import) (dataflow.JobID, error)
	WhileLeading(context.Context, func(context.Context) error) error
}

// Access is what a Service needs of an access.Guard.
type Access interface {
	MayRefer(ctx context.Context, values ...map[string]string) error
	MayReadState(context.Context, *checkpoint.Manifest) error
	MayUseTable(ctx context.Context, table, does string, need catalog.Right) error
}

// Options configures a Service.
type Options struct {
	Checkpoints string // the location of the cluster's checkpoint store
	Lake        string // the lake's location, with secrets resolved
	SortDir     string // holds the rows of tables while they are sorted
	SignedOnly  bool   // the cluster runs only signed packs
	Stores      objstore.Openers
	Secrets     *secret.Store
	Jobs        Jobs
	Access      Access
}

// A Service reads and writes the savepoints of a cluster.
type Service struct{ opts Options }

// New returns a Service.
func New(o Options) *Service { return &Service{o} }

// withLocation authorizes a path or URL that a user gave, resolves its secrets, and calls f with the result. It redacts
// the error of f.
//
// The job manager accesses the location with its own files and credentials. So the caller needs a role that could run
// arbitrary code in the cluster anyway: submitter, or admin if only signed packs run.
func (s *Service) withLocation(ctx context.Context, location string, f func(location string) error) error {
	requiredRole := token.Submitter
	if s.opts.SignedOnly {
		requiredRole = token.Admin
	}
	if caller, ok := token.CallerOf(ctx); ok && !caller.Role.Allows(requiredRole) {
		return api.Errorf(api.Forbidden, "%s has the role %s, and a location outside the checkpoint store needs "+
			"the role %s: ask an admin of the cluster for a token that has it", caller.Name, caller.Role, requiredRole)
	}
	if err := s.opts.Access.MayRefer(ctx, map[string]string{"": location}); err != nil {
		return err
	}
	revealed, err := s.opts.Secrets.Reveal(location)
	if err != nil {
		return err
	}
	if !savepoint.IsURL(revealed) && !filepath.IsAbs(revealed) {
		return fmt.Errorf("%q is a relative path: give a URL, or an absolute path on the job manager's machine", location)
	}
	return s.opts.Secrets.HideError(savepoint.HideCredentials(revealed, f(revealed)))
}

// checkpointStoreKey returns the key that a location has in the cluster's checkpoint store. It returns false for a
// location elsewhere, such as a bucket of the same name at another endpoint.
func (s *Service) checkpointStoreKey(location string) (string, bool) {
	if filepath.IsAbs(location) {
		location = filepath.Clean(location)
	}
	key, err := objstore.KeyOf(s.opts.Checkpoints, location)
	endpoint := endpointOf(location)
	return key, err == nil && (endpoint == "" || endpoint == endpointOf(s.opts.Checkpoints))
}

func endpointOf(location string) string {
	_, query, _ := strings.Cut(location, "?")
	options, _ := url.ParseQuery(query) // the store's driver reports a malformed query
	return options.Get("endpoint")
}

// RestoreKey converts the restore location of a request to the value of Submission.Restore. For a checkpoint in the
// cluster's store, that is its key. For anything else, including a savepoint folder that is named by its full location,
// it is the location without credentials, and external is true.
func (s *Service) RestoreKey(location string) (key string, external bool) {
	key, inStore := s.checkpointStoreKey(location)
	if inStore && (key == location || !strings.HasPrefix(key, savepointsFolder)) && !secret.Refers(location) {
		return key, false
	}
	return savepoint.Public(location), true
}

// withTarget is withLocation for the folder of a new savepoint.
func (s *Service) withTarget(ctx context.Context, location string, f func(location string) error) error {
	return s.withLocation(ctx, location, func(location string) error {
		key, inStore := s.checkpointStoreKey(location)
		if inStore && !strings.HasPrefix(key, savepointsFolder) {
			return fmt.Errorf("%s is inside the cluster's checkpoint store: name a folder elsewhere, or below its %s", savepoint.Public(location), savepointsFolder)
		}
		return f(location)
	})
}

// CheckSavepointTarget returns an error unless CopySavepoint could write to a path or URL.
func (s *Service) CheckSavepointTarget(ctx context.Context, to string) error {
	return s.withTarget(ctx, to, func(to string) error { return savepoint.CheckTarget(ctx, s.opts.Stores, to) })
}

// CopySavepoint writes a savepoint or a retained checkpoint of a pipeline as a self-contained folder at an absolute
// path or a URL. It reports whether the sinks had committed the savepoint's output.
func (s *Service) CopySavepoint(
	ctx context.Context, pipeline dataflow.Pipeline, epoch dataflow.Epoch, to string,
) (committed bool, err error) {
	err = s.opts.Jobs.WhileLeading(ctx, func(ctx context.Context) error {
		return s.withTarget(ctx, to, func(to string) error {
			if err := s.opts.Jobs.AwaitCommit(ctx, pipeline, epoch); err != nil {
				return err
			}
			from, err := s.readCheckpoint(ctx, pipeline, epoch)
			if err != nil {
				return err
			}
			committed = from.Committed
			return savepoint.Write(ctx, s.opts.Stores, from, to)
		})
	})
	return committed, err
}

// readCheckpoint opens a checkpoint in the cluster's store, and checks that the caller may read its state. A checkpoint
// that exists but cannot be read is an internal error, not the user's.
func (s *Service) readCheckpoint(
	ctx context.Context, pipeline dataflow.Pipeline, epoch dataflow.Epoch,
) (*checkpoint.Source, error) {
	from, err := s.opts.Jobs.Source(ctx, pipeline, epoch)
	if err != nil && !errors.Is(err, jobmanager.ErrNotFound) {
		return nil, api.Wrap(api.Internal, err)
	}
	if err != nil {
		return nil, err
	}
	return from, s.opts.Access.MayReadState(ctx, from.Manifest)
}

// WithSavepoint calls f with the checkpoint at a location outside the cluster's store.
func (s *Service) WithSavepoint(ctx context.Context, location string, f func(*checkpoint.Source) error) error {
	return s.withLocation(ctx, location, func(location string) error {
		from, err := savepoint.Open(ctx, s.opts.Stores, journal.Lookup, location)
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

// StartOf returns the checkpoint that a submission would restore, or nil.
func (s *Service) StartOf(
	ctx context.Context, sub *jobmanager.Submission, restore string,
) (m *checkpoint.Manifest, err error) {
	_, external := s.RestoreKey(restore)
	if external {
		err = s.WithSavepoint(ctx, restore, func(from *checkpoint.Source) error {
			m = from.Manifest
			return nil
		})
		return m, err
	}
	if from, err := s.opts.Jobs.StartOf(ctx, *sub); err == nil && from != nil {
		return from.Manifest, nil
	}
	// The error is dropped here. The job manager looks for the same checkpoint later, and reports a more helpful one.
	return nil, nil
}
