package queries

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/project/sqljob"
)

// This file finds the coverage of a project's tables for its status. The tables are the authority, because a sink may not
// have committed its declaration yet. But coverage changes only when a job is submitted, so a table is read again only
// until it has what its sinks declare.

const (
	// coverageEvery is how often a table is read that no job of the project declares a coverage for, or whose
	// coverage weir verify can change.
	coverageEvery = time.Minute
	coverageReads = 16 // at once
)

// storedCoverage is what a table had when it was last read.
type storedCoverage struct {
	record   *coverage.Record
	declared string // by its sinks at that time
	settled  bool   // the record has that declaration
	polled   bool   // it can change without a new declaration
	read     time.Time
}

// NoteCoverage adds their coverage to the tables of a project's status that SQL jobs and flows write.
func (q *Planner) NoteCoverage(ctx context.Context, p *api.Project, all []api.DatasetStatus) {
	ctx, cancel := context.WithTimeout(ctx, examineWithin)
	defer cancel()
	declared := map[string][]string{} // the options of the sinks of each table; one of an earlier release is empty
	for _, r := range p.Resources {
		job := q.Jobs.Last(dataflow.Pipeline(r.Name))
		if r.Kind != api.JobResource || job == nil {
			continue
		}
		for _, o := range r.Outputs {
			if o.Dataset.Kind != api.TableDataset || o.Mode == api.WriteDeadLetters || o.Columns == nil {
				continue
			}
			for _, sink := range q.Datasets.WritersOf(&job.Graph, o.Dataset.Name) {
				if !sqljob.IsStaged(sink) {
					declared[o.Dataset.Name] = append(declared[o.Dataset.Name], sink.Connector.Options[coverage.Option])
				}
			}
		}
	}
	resolver := coverage.Resolver{Read: func(table string) (*coverage.Record, error) {
		return q.coverageOf(ctx, table, declared[table])
	}}
	var reads errgroup.Group
	reads.SetLimit(coverageReads)
	for table := range declared {
		reads.Go(func() error {
			_, _ = resolver.Read(table) // this fills the cache, and the resolver meets the error again
			return nil
		})
	}
	_ = reads.Wait()
	for i, d := range all {
		if d.Dataset.Kind == api.TableDataset && declared[d.Dataset.Name] != nil {
			all[i].Coverage = resolver.Of(d.Dataset.Name)
		}
	}
}

// coverageOf returns the record of a table whose sinks have some options, or nil.
func (q *Planner) coverageOf(ctx context.Context, table string, options []string) (*coverage.Record, error) {
	now, declared := clock.Wall().Now(), strings.Join(options, "")
	cached, _ := q.coverage.Load(table)
	known, _ := cached.(storedCoverage)
	if known.declared == declared && known.settled && (!known.polled || now.Sub(known.read) < coverageEvery) {
		return known.record, nil
	}
	store, err := q.Datasets.StoreOfTable(ctx, table)
	if store == nil {
		return nil, err
	}
	head, err := deltalake.ReadHead(ctx, store, deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	properties, isView := head.Metadata.Configuration, head.Protocol.IsView()
	polled := declared == "" || stored.NeedsProof(head.Protocol, head.Metadata)
	known = storedCoverage{declared: declared, settled: true, polled: polled, read: now}
	if known.record, err = stored.CoverageOf(ctx, store, head.Protocol, head.Metadata); err != nil {
		return nil, err
	}
	for _, option := range options {
		if declared == "" {
			break
		}
		r := coverage.Parse(option)
		if !isView && r.IsPlain() { // the table does not store it, but may still have the record that it replaces
			known.settled = known.settled && known.record == nil
			continue
		}
		// A new view has no record until its first commit, which may follow a long load.
		if known.record != nil && known.record.Unknown == coverage.EarlierRelease && r.Unknown != coverage.EarlierRelease {
			known.record.Unknown = "its job has not committed it yet"
		}
		has := func(value string) bool { return coverage.Stamp(option, value, now) == value }
		known.settled = known.settled && slices.ContainsFunc(slices.Collect(maps.Values(properties)), has)
	}
	for _, option := range options {
		if !isView {
			known.record = cmp.Or(known.record, new(coverage.Record))
			known.record.Unknown = cmp.Or(known.record.Unknown, coverage.Parse(option).Unknown)
		}
	}
	q.coverage.Store(table, known)
	return known.record, nil
}
