package verify

import (
	"context"
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/syntax"
)

// Plan returns the versions whose verification covers some views from their first inputs on: the newest of each, and
// those that the last views were computed from. A view comes after those that it reads. Without names, Plan takes all
// views of the lake that jobs maintain.
func (checker *Checker) Plan(ctx context.Context, names []string) (plan []TableVersion, err error) {
	if len(names) == 0 {
		if names, err = checker.listViews(ctx); err != nil {
			return nil, err
		}
	}
	var views []*storedVersion
	pending, isRead := map[string]*storedVersion{}, map[string]bool{}
	for _, name := range names {
		at := TableVersion{Name: name, Version: -1}
		s, err := checker.readVersion(ctx, at)
		if err != nil {
			plan = append(plan, at) // its verification reports the error
			continue
		}
		views, pending[s.id] = append(views, s), s
		for _, in := range s.tables {
			isRead[in.id] = true
		}
	}
	versions := map[string][]int64{}
	for _, s := range views {
		versions[s.id] = append(versions[s.id], s.Version)
		if !isRead[s.id] {
			for id, upstream := range checker.cutOf(ctx, s).tables {
				if upstream.record != nil {
					versions[id] = append(versions[id], upstream.Version)
				}
			}
		}
	}
	var visit func(id string)
	visit = func(id string) {
		s := pending[id]
		if s == nil {
			return
		}
		delete(pending, id)
		for _, in := range s.tables {
			visit(in.id)
		}
		for _, version := range distinct(versions[id]) {
			plan = append(plan, TableVersion{s.Name, version, id})
		}
	}
	for _, s := range views {
		visit(s.id)
	}
	return plan, nil
}

// listViews returns the views of the lake that jobs maintain, and the tables that cannot be opened to tell.
func (checker *Checker) listViews(ctx context.Context) ([]string, error) {
	names, err := checker.lake.List(ctx)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		t, err := checker.lake.Open(ctx, pathOf(name))
		if err != nil {
			return isNoTable(err)
		}
		info, isView := view.Describe(t.Latest().Protocol(), t.Latest().Metadata())
		return !isView || isScheduled(info.Definition)
	})
	if len(names) == 0 {
		return nil, errors.New("the lake has no materialized view that a job maintains: run a job, or name another lake")
	}
	return names, nil
}

// isScheduled reports whether a definition is that of a view with a SCHEDULE.
func isScheduled(definition string) bool {
	statements, _ := syntax.ParseScript(definition, syntax.Spark) // Verify reports the mistakes
	if len(statements) == 0 {
		return false
	}
	last, ok := statements[len(statements)-1].(*syntax.CreateMaterialized)
	return ok && last.Schedule != nil
}
