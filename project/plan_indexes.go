package project

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/lineage"
)

// planIndexes compares the project's indexes with the catalog. An index has no data of its own, so that of a renamed
// view is removed and created.
func (p *planner) planIndexes() error {
	p.indexed = len(p.project.indexes) > 0
	if !p.indexed && !p.before.Indexed {
		return nil
	}
	all, err := p.facts.dryRun(api.DatasetsRequest{Indexes: new(api.IndexChanges)})
	if err != nil {
		return err
	}
	stored := map[string]api.Index{}
	for _, x := range all.Indexes {
		stored[indexName(x)] = x
	}
	for _, x := range p.project.indexes {
		s := x.step(stored[indexName(x.Index)])
		delete(stored, s.Name)
		if s.Action != "" && p.selectsIndex(x) {
			p.add(s)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		x := stored[name]
		p.indexed = p.indexed || x.Project == p.Project
		if x.Project == p.Project && p.selectsIndex(declaredIndex{Index: x}) {
			s := p.add(&Step{Action: Remove, Kind: apply.IndexKind, Name: name})
			s.work.Define = &api.DatasetsRequest{Indexes: &api.IndexChanges{Drop: []api.Index{x}}}
		}
	}
	for _, s := range p.steps(func(s *Step) bool { return s.Kind == apply.IndexKind }) { // for the grants
		switch _, err := p.facts.dryRun(*s.work.Define); {
		case apply.IsLost(err):
			return err
		case err != nil: // also errOpen, so that all are asked at once
			s.Refused = err.Error()
		}
	}
	return nil
}

// step returns what makes a stored index, which may be zero, as it is declared. It has no action if nothing is to do.
func (x declaredIndex) step(was api.Index) *Step {
	s := &Step{Kind: apply.IndexKind, Name: indexName(x.Index), File: x.file}
	s.work.Define = &api.DatasetsRequest{Indexes: &api.IndexChanges{Put: []api.Index{x.Index}}}
	s.Details = appendChange(nil, "columns", strings.Join(was.Columns, ", "), strings.Join(x.Columns, ", "))
	s.Details = appendChange(s.Details, "max_lag", was.MaxLag, x.MaxLag)
	switch {
	case was.Name == "":
		s.Action, s.Details = Create, nil
	case was.Project != "" && was.Project != x.Project:
		s.Action, s.Refused = Change, "the project "+was.Project+" owns it: give it another name"
	case s.Details != nil:
		s.Action = Change
	case was.Project == "":
		s.Action = Adopt
	}
	if x.MaxLag == 0 {
		s.Details = append(s.Details, "without max_lag, it serves only lookups that bring their own bound")
	}
	return s
}

// selectsIndex reports whether the table or the file of an index is planned.
func (p *planner) selectsIndex(x declaredIndex) bool {
	table := p.names.current(lineage.Table(x.Table))
	return p.only == nil || slices.ContainsFunc(slices.Concat(p.resources(), p.before.Resources), func(r api.Resource) bool {
		return p.only[keyOf(r)] && (r.File == x.file || slices.Contains(providedBy(r), table))
	})
}
