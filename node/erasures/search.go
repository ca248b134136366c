package erasures

import (
	"context"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/erase"
)

// This file ends an erasure with a search of everything that Weir stores. It decides where to look. Package search
// reads the files, and erase.Conclude turns what it has seen into the report.

// Search implements erase.Cluster. What cannot be searched is reported, so it fails only if ctx ends, or if the
// project or the catalog cannot be read.
func (x erasureSteps) Search(ctx context.Context) error {
	p, err := x.Projects.Get(ctx, x.record.Project)
	if err != nil {
		return err
	}
	seen := erase.Seen{Unrelated: p.Unrelated, Tables: x.Tables, Finder: x.ledger.Finder(x.record)}
	if seen.Finder != nil {
		seen.Indexed, err = x.indexedTables(ctx)
		if err != nil {
			return err
		}
		roots := x.furtherRoots()
		request := model.SearchRequest{Erasure: x.record.ID, Began: clock.Wall().Now()}
		all := append([]string{model.LakeRoot, model.CheckpointsRoot}, roots...)
		for _, o := range x.Here.Everything(ctx, request, all, x.Searchers()) {
			o.Root = datasets.WithoutAccess(o.Root)
			seen.Outcomes = append(seen.Outcomes, o)
		}
		for _, root := range roots {
			if x.Distributed && !strings.Contains(root, "://") {
				seen.Unsearched = append(seen.Unsearched, api.Unreached{Kind: "files", Name: "files:" + root,
					Reason: "task managers may have their own folders of this name",
					Cure:   "search those yourself, or keep these files in a bucket"})
			}
		}
	}
	erase.Conclude(ctx, &x.record.Erasure, seen)
	return ctx.Err()
}

// indexedTables returns the erasure's tables that have an index.
func (x erasureSteps) indexedTables(ctx context.Context) (tables []string, _ error) {
	cat, err := x.Datasets.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	indexes, err := cat.Indexes(ctx)
	for _, table := range x.record.Changed() {
		isOn := func(i catalog.Index) bool { return x.Datasets.SameTable(i.Database+"."+i.Table, table) }
		if slices.ContainsFunc(indexes, isOn) {
			tables = append(tables, table)
		}
	}
	return tables, err
}

// furtherRoots returns the folders outside the lake to which the erasure's jobs write or move files.
func (x erasureSteps) furtherRoots() (roots []string) {
	for _, s := range x.record.Steps {
		if s.Action == model.EraseRows && (path.IsAbs(s.Dataset) || strings.Contains(s.Dataset, "://")) {
			roots = append(roots, s.Dataset)
		}
		j := x.Jobs.Last(dataflow.Pipeline(s.Job))
		if s.Action != model.EraseState || j == nil {
			continue
		}
		for _, op := range j.Plan.Graph.Operators {
			if op.Connector != nil && op.Connector.Kind == files.Kind {
				roots = append(roots, folderWrittenBy(op))
			}
		}
	}
	lake := datasets.Normalize(string(x.Datasets.Root)) + "/"
	roots = slices.DeleteFunc(roots, func(root string) bool {
		return root == "" || strings.HasPrefix(datasets.Normalize(root)+"/", lake)
	})
	slices.Sort(roots)
	return slices.Compact(roots)
}

// folderWrittenBy returns the folder of a file sink, or that to which a source moves its files. It is "" if the source
// moves none.
func folderWrittenBy(op dataflow.Operator) string {
	at, moveTo := op.Connector.Options["path"], op.Connector.Options["move_to"]
	u, err := url.Parse(at)
	isURL := err == nil && strings.Contains(at, "://")
	switch {
	case op.Kind == dataflow.KindSource && moveTo == "":
		return ""
	case op.Kind == dataflow.KindSource && isURL:
		u.Path, u.RawPath = moveTo, ""
		return u.String()
	case op.Kind == dataflow.KindSource:
		at = moveTo
	case isURL:
		return at
	}
	at, _ = filepath.Abs(at) // without a working directory, the job could not have written there either
	return at
}
