package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/browse"
)

// Views returns what the lake at root has of each view of a request. Unless that is a dry run, it renames them, hands
// them to their jobs, and marks those without one. liveWriter returns the live job that writes a table, or "".
func Views(
	ctx context.Context, root string, who catalog.Person, req api.DatasetsRequest, liveWriter func(string) string,
) ([]api.StoredView, error) {
	opened, err := browse.OpenLake(ctx, root, who)
	if err != nil {
		return nil, err
	}
	names, err := catalog.Open(ctx, root, clock.Wall())
	if err != nil {
		return nil, err
	}
	p := placer{lake{Lake: opened, dryRun: req.DryRun}, names, liveWriter}
	all := make([]api.StoredView, len(req.Views))
	var g errgroup.Group
	g.SetLimit(tablesAtOnce)
	for i, v := range req.Views {
		g.Go(func() error {
			if err := p.place(ctx, v, &all[i]); err != nil {
				all[i].Refused = err.Error()
			}
			return ctx.Err()
		})
	}
	return all, g.Wait()
}

type placer struct {
	lake
	names      *catalog.Catalog
	liveWriter func(table string) string
}

func (p placer) place(ctx context.Context, v api.ViewPlacement, stored *api.StoredView) error {
	at, err := p.find(ctx, v, stored)
	if err != nil || stored.Name == "" {
		return err
	}
	holder := at
	if stored.Moving {
		if holder, err = p.names.Holder(ctx, at); err != nil {
			return err
		}
	}
	// After an interrupted DROP TABLE or ALTER TABLE RENAME, no folder can be read until the move is finished.
	if t, err := p.describe(ctx, holder, stored); t == nil && (err == nil || !stored.Moving) {
		return err
	}
	renames := stored.Moving || stored.Name != v.Name
	if !renames && !needsMark(v, stored) {
		return nil
	}
	to := at
	err = p.May(at.Database, catalog.Modify)
	if renames {
		to.Database, to.Name, _ = tablename.Split(v.Name)
		err = errors.Join(err, p.May(at.Database, catalog.Select), p.May(to.Database, catalog.Create))
	}
	if err != nil || p.dryRun {
		return err
	}
	if job := p.liveWriter(stored.Name); job != "" && (renames || job != v.Job) {
		return &catalog.InUseError{Table: stored.Name, Job: job}
	}
	if renames { // a client that leaves does not leave the table with two names
		if err := p.names.MoveFolder(context.WithoutCancel(ctx), at, to); err != nil {
			return err
		}
	}
	t, err := p.describe(ctx, to, stored)
	if t == nil || !needsMark(v, stored) {
		return err
	}
	return view.Retire(ctx, t, cmp.Or(v.Job, stored.Owner), clock.Wall().Now())
}

func needsMark(v api.ViewPlacement, stored *api.StoredView) bool {
	return v.Job == "" && !stored.Retired || v.Job != "" && v.Job != stored.Owner
}

// find returns the folder of a view under its present name or an earlier one, and notes that name.
func (p placer) find(
	ctx context.Context, v api.ViewPlacement, stored *api.StoredView,
) (at catalog.Folder, err error) {
	for _, name := range append([]string{v.Name}, v.Formerly...) {
		database, table, ok := tablename.Split(name)
		if !ok {
			return at, fmt.Errorf("%q is not the name of a table of the lake: write DATABASE.TABLE", name)
		}
		if err := p.May(database, catalog.See); err != nil {
			return at, err
		}
		f, found, moving, err := p.names.FindFolder(ctx, catalog.Folder{Database: database, Name: table})
		switch {
		case err != nil || moving:
			stored.Name, stored.Taken, stored.Moving = name, false, moving
			return f, err
		case found && stored.Name == "":
			at, stored.Name = f, name
		case found:
			stored.Taken = stored.Name == v.Name
		}
	}
	return at, nil
}

// describe opens the view in a folder and notes what it says. It returns nil if the table is not a view.
func (p placer) describe(ctx context.Context, at catalog.Folder, stored *api.StoredView) (*deltalake.Table, error) {
	options := writer
	options.MaintainsView, options.NoAutoCompact, options.SkipChecksums, options.DeferUpkeep = true, true, true, true
	t, err := deltalake.Open(ctx, p.names.Store(at), options)
	if err != nil {
		return nil, err
	}
	info, isView := view.Describe(t.Latest().Protocol(), t.Latest().Metadata())
	record, err := view.RecordOf(t.Latest())
	if !isView || err != nil {
		stored.Name = ""
		return nil, err
	}
	stored.Owner, stored.Retired = info.Owner, info.Retired != ""
	if record != nil {
		stored.Writer = record.Job
	}
	return t, nil
}
