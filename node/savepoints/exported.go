package savepoints

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/statetable"
)

// This file chooses the checkpoint for a job that takes state from tables, if the user has named none.
//
// Invariant: state that was exported from a pipeline continues at the positions of its export. If the job has read on
// since, it goes back there, or is refused.

// ExportedCheckpoint returns the key of the checkpoint that a submission must restore because its tables were exported
// from there. It returns "" if the newest one fits.
func (t StateTables) ExportedCheckpoint(ctx context.Context, s jobmanager.Submission) (string, error) {
	if len(s.State) == 0 || s.Fresh || s.Restore != "" {
		return "", nil
	}
	newest, err := t.s.opts.Jobs.StartOf(ctx, s)
	if newest == nil {
		return "", err
	}
	origins, err := t.origins(ctx, s)
	stale := slices.IndexFunc(origins, func(o statetable.Origin) bool { return !o.Fits(newest.Manifest) })
	if err != nil || stale < 0 {
		return "", err
	}
	const again = "stop the job and export its state again"
	epoch := origins[stale].Epoch
	why := fmt.Sprintf("%s has read on since checkpoint %d, whose state was exported", s.Pipeline, epoch)
	exported, err := t.s.opts.Jobs.Source(ctx, s.Pipeline, epoch)
	switch {
	case err != nil:
		return "", fmt.Errorf("%s, and cannot go back there: %s: %w", why, again, err)
	case slices.ContainsFunc(origins, func(o statetable.Origin) bool { return !o.Fits(exported.Manifest) }):
		return "", errors.New("the tables are not all from one checkpoint of this cluster: " + again)
	}
	key := checkpoint.ManifestKey(s.Pipeline, epoch)
	// A table refuses rows that it already has. Other sinks cannot tell, so the user must agree.
	for _, op := range s.Graph.Operators {
		if op.Kind == dataflow.KindSink && op.Connector != nil && datasets.TableOf(&op) == "" {
			return "", fmt.Errorf("%s, and the sink %q would get the rows since then again: %s, "+
				"or accept that with --restore %s", why, op.Name, again, key)
		}
	}
	return key, nil
}

// origins returns those of the tables of a submission that were exported from its own pipeline.
func (t StateTables) origins(ctx context.Context, s jobmanager.Submission) (all []statetable.Origin, err error) {
	tables := map[dataflow.OperatorID]*deltalake.Snapshot{}
	err = t.withTables(ctx, s.State, tables, func() error {
		for _, op := range slices.Sorted(maps.Keys(tables)) {
			o, err := statetable.OriginOf(tables[op])
			if err != nil {
				return fmt.Errorf("the table for operator %q: %w", op, err)
			}
			if o.Pipeline == s.Pipeline {
				all = append(all, o)
			}
		}
		return nil
	})
	return all, err
}
