package savepoints

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/statetable"
)

// This file serves the command weir state, which reads keyed state as tables, and starts jobs with state from tables.
// Flink's counterpart is the State Processor API. This file finds the checkpoint and opens the tables, and package
// statetable converts the rows.
//
// Invariant: no state is read and no table is opened before the caller's grants on it are checked.

// StateTables reads the keyed state of a cluster's jobs, and starts jobs with state from tables.
type StateTables struct{ s *Service }

// Tables returns the operations on state as tables.
func (s *Service) Tables() StateTables { return StateTables{s} }

// findCheckpoint opens a checkpoint of a job or a pipeline, if the caller may read it. Epoch 0 means the newest.
func (t StateTables) findCheckpoint(ctx context.Context, job string, epoch dataflow.Epoch) (*checkpoint.Source, error) {
	i, err := t.s.opts.Jobs.Job(job)
	switch {
	case err != nil || string(i.Pipeline) == job:
		// The name is taken as a pipeline, whose checkpoints can outlive all of its jobs.
		return t.s.readCheckpoint(ctx, dataflow.Pipeline(job), epoch)
	case epoch == 0 && len(i.Epochs) == 0:
		return nil, api.Errorf(api.NotFound, "no checkpoint of %s is kept", job)
	case epoch == 0:
		epoch = i.Epochs[len(i.Epochs)-1].Epoch
	}
	return t.s.readCheckpoint(ctx, i.Pipeline, epoch)
}

// List describes the operators with keyed state in a checkpoint of a job.
func (t StateTables) List(ctx context.Context, job string, r api.StateRequest) (*api.StateListing, error) {
	from, err := t.findCheckpoint(ctx, job, r.Checkpoint)
	if err != nil {
		return nil, err
	}
	return statetable.List(from.Manifest)
}

// Get returns the state of one key.
func (t StateTables) Get(ctx context.Context, job string, r api.StateRequest) (*api.KeyState, error) {
	from, err := t.findCheckpoint(ctx, job, r.Checkpoint)
	if err != nil {
		return nil, err
	}
	return statetable.Get(ctx, from, r.Operator, r.Key)
}

// Export writes the state of an operator to a new table.
func (t StateTables) Export(ctx context.Context, job string, r api.StateRequest) (done *api.StateExport, err error) {
	from, err := t.findCheckpoint(ctx, job, r.Checkpoint)
	if err != nil {
		return nil, err
	}
	err = t.s.opts.Jobs.WhileLeading(ctx, func(ctx context.Context) error {
		return t.withTable(ctx, r.To, "the export writes", catalog.Modify, func(to deltalake.Store) (err error) {
			done, err = statetable.Export(ctx, from, r.Operator, to)
			return err
		})
	})
	return done, err
}

// withTable authorizes a table, which is named as for the Delta connector, and calls f with its store. A table that is
// given by an absolute path, a URL or a secret also needs the role that withLocation requires.
func (t StateTables) withTable(
	ctx context.Context, table, action string, need catalog.Right, f func(deltalake.Store) error,
) error {
	use := func(table string) error {
		if err := t.s.opts.Access.MayUseTable(ctx, table, action, need); err != nil {
			return err
		}
		at, err := driver.Find(ctx, urlstore.Open, table, t.s.opts.Lake)
		if err != nil {
			return err
		}
		store, err := urlstore.Open(ctx, at)
		if err != nil {
			return err
		}
		return f(store)
	}
	switch {
	case table == "" || table == ".":
		return fmt.Errorf("%s a table, but none is named", action)
	case savepoint.IsURL(table) || filepath.IsAbs(table) || secret.Refers(table):
		return t.s.withLocation(ctx, table, use)
	}
	return t.s.opts.Secrets.HideError(savepoint.HideCredentials(t.s.opts.Lake, use(table)))
}

// Submit submits a job whose operators in s.State are bootstrapped from tables. The other operators get their state
// from base, which may be nil.
func (t StateTables) Submit(
	ctx context.Context, s jobmanager.Submission, base *checkpoint.Source,
) (id dataflow.JobID, err error) {
	numbered := t.s.opts.Jobs.Numbering(s.Pipeline)
	opts := statetable.BootstrapOptions{
		Pipeline: s.Pipeline, Graph: s.Graph, KeyGroups: cmp.Or(s.KeyGroups, numbered.KeyGroups), States: numbered.States, Epoch: numbered.Epoch,
		Base: base, Tables: map[dataflow.OperatorID]*deltalake.Snapshot{}, Dir: t.s.opts.SortDir,
	}
	if err := os.MkdirAll(opts.Dir, 0o755); err != nil {
		return "", api.Wrap(api.Internal, err)
	}
	err = t.withTables(ctx, s.State, opts.Tables, func() error {
		b, err := statetable.NewBootstrap(opts)
		if err != nil {
			return err
		}
		from := jobmanager.Import{Manifest: b.Manifest, Committed: true, Copy: b.Copy}
		if base != nil {
			from.Committed, from.Resumes = base.Committed, base.Manifest.Epoch
		}
		id, err = t.s.opts.Jobs.SubmitFrom(ctx, s, from)
		return err
	})
	return id, err
}

// withTables adds a snapshot of each table to opened, and then calls f. It recurses instead of looping, so that f runs
// inside every withTable call, each of which redacts its own table's credentials from the error.
func (t StateTables) withTables(
	ctx context.Context, tables map[dataflow.OperatorID]string, opened map[dataflow.OperatorID]*deltalake.Snapshot, f func() error,
) error {
	if len(opened) == len(tables) {
		return f()
	}
	op := slices.Sorted(maps.Keys(tables))[len(opened)]
	return t.withTable(ctx, tables[op], fmt.Sprintf("operator %q starts from", op), catalog.Select, func(store deltalake.Store) error {
		table, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
		if err != nil {
			return fmt.Errorf("table %s for operator %q: %w", savepoint.Public(tables[op]), op, err)
		}
		opened[op] = table.Latest()
		return t.withTables(ctx, tables, opened, f)
	})
}
