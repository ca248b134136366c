package erasures

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/optimize"
)

// This file unblocks the deletion of a table's history. Each reader of a table leaves a note with the oldest version
// that it needs. The note of a source that no longer exists would keep the erased rows for ever, so it is deleted, but
// only if the source is known to be gone.

// releaseRetiredReaders deletes the notes of those readers of a table that a rebuild, a merge or a change has taken out of
// their jobs. Such a note never advances. It serves only savepoints and going back, which end at an erasure.
func (e JobEraser) releaseRetiredReaders(ctx context.Context, store deltalake.Store, table string, readers []string) error {
	for _, reader := range readers {
		if !isRetired(reader, table, e.resumableOperators(ctx, reader)) {
			continue
		}
		if err := deleteBelow(ctx, store, driver.ReadersDir+reader+"/"); err != nil {
			return err
		}
	}
	return nil
}

// resumableOperators returns those of the last job and of the newest checkpoint, for each pipeline that a reader may
// belong to. It returns nil if they are not known.
func (e JobEraser) resumableOperators(ctx context.Context, reader string) map[dataflow.Pipeline][]dataflow.Operator {
	operators := map[dataflow.Pipeline][]dataflow.Operator{}
	for _, j := range slices.Backward(e.Jobs.Jobs()) {
		if operators[j.Pipeline] != nil || !strings.HasPrefix(reader, string(j.Pipeline)+".") {
			continue
		}
		newest, err := e.Jobs.Source(ctx, j.Pipeline, 0)
		if err != nil {
			return nil
		}
		operators[j.Pipeline] = slices.Concat(j.Plan.Graph.Operators, newest.Manifest.Plan.Graph.Operators)
	}
	return operators
}

// isRetired reports whether a reader, which is PIPELINE.SOURCE or PIPELINE.SOURCE@GENERATION, is a former source of one
// of some pipelines. SOURCE must be a known name, because gold.eu.in may be of another cluster's pipeline gold.eu.
func isRetired(reader, table string, operators map[dataflow.Pipeline][]dataflow.Operator) bool {
	stem := optimize.BaseName(reader)
	known := false
	for pipeline, ops := range operators {
		prefix := string(pipeline) + "."
		known = known || strings.EqualFold(stem, prefix+table)
		for _, op := range ops {
			if reader == prefix+string(op.Name) {
				return false
			}
			known = known || stem == prefix+optimize.BaseName(string(op.Name))
		}
	}
	return known
}
