package erasures

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/optimize"
)

// This file unblocks the deletion of a table's history during an erasure (a GDPR deletion). Each source that reads a
// table leaves a note in it with the oldest version that it needs, and that version is retained. The note of a source
// that no longer exists would retain the erased rows for ever, so it is deleted here.
//
// Invariant: a note is deleted only if its source is known to be gone from both the last job and the newest checkpoint
// of one of this cluster's pipelines, or if the project has removed its job. In any doubt the note stays.

// releaseRetiredReaders deletes the notes of the readers that a rebuild, a source merge or an upgrade has removed from
// their jobs, and of removed jobs. Such a note never advances. It only serves restores of older versions, which an
// erasure rules out.
func (e JobEraser) releaseRetiredReaders(
	ctx context.Context, store deltalake.Store, table string, readers []string, removed map[dataflow.Pipeline]bool,
) error {
	for _, reader := range readers {
		if !isRetired(reader, table, e.resumableOperators(ctx, reader), removed) {
			continue
		}
		if err := deleteBelow(ctx, store, driver.ReadersDir+reader+"/"); err != nil {
			return err
		}
	}
	return nil
}

// removedJobs returns the jobs that a project has removed: they have ended, belong to no project, and wrote a dataset
// that this one has written. Any other job may only be stopped for a while, and its owner must decide.
func (e JobEraser) removedJobs(ctx context.Context, project string) (map[dataflow.Pipeline]bool, error) {
	projects, err := e.Projects.Newest(ctx)
	p := projects[project]
	if err != nil || p == nil {
		return nil, err
	}
	removed := map[dataflow.Pipeline]bool{}
	wasWritten := func(o api.Output) bool { return p.Writers[o.Dataset.String()] != "" }
	for _, r := range e.Outside(ctx, p) {
		if job := dataflow.Pipeline(r.Name); r.Kind == api.JobResource && e.Jobs.Live(job) == nil {
			removed[job] = slices.ContainsFunc(r.Outputs, wasWritten)
		}
	}
	for _, other := range projects {
		for _, r := range other.Resources {
			if r.Kind == api.JobResource {
				delete(removed, dataflow.Pipeline(r.Name))
			}
		}
	}
	return removed, nil
}

// resumableOperators returns the operators of the last job and of the newest checkpoint, for each pipeline that a
// reader may belong to. It returns nil if a checkpoint cannot be read.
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

// isRetired reports whether a reader is a former source of one of the pipelines. A reader is named PIPELINE.SOURCE or
// PIPELINE.SOURCE@GENERATION. SOURCE must be the table's name or a current operator's base name, because names are
// ambiguous: gold.eu.in need not belong to the pipeline gold, but may belong to gold.eu in another cluster.
func isRetired(
	reader, table string, operators map[dataflow.Pipeline][]dataflow.Operator, removed map[dataflow.Pipeline]bool,
) bool {
	stem := optimize.BaseName(reader)
	known := false
	for pipeline, ops := range operators {
		prefix := string(pipeline) + "."
		known = known || strings.EqualFold(stem, prefix+table)
		for _, op := range ops {
			if reader == prefix+string(op.Name) && !removed[pipeline] {
				return false
			}
			known = known || stem == prefix+optimize.BaseName(string(op.Name))
		}
	}
	return known
}
