package project

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/config"
)

// planGrants compares the project's grants with the catalog. A plan for a part of the project has them all.
func (p *planner) planGrants() error {
	var open []string
	if p.project.Environment.Closed {
		p.grants, open = closing(p.project.Resources())
	}
	for _, g := range p.project.Environment.Grants {
		p.grants = append(p.grants, api.Grant(g))
	}
	if len(p.grants)+len(open) == 0 && !p.before.Granted {
		return nil
	}
	request := api.DatasetsRequest{Grants: &api.ProjectGrants{Project: p.Project, Grants: p.grants}}
	all, err := p.facts.dryRun(request)
	s := &Step{Action: Change, Kind: apply.GrantsKind, Name: p.Project, File: config.FileName, Details: all.Grants}
	switch {
	case isLost(err):
		return err
	case err != nil:
		s.Refused = err.Error()
	case len(open) > 0:
		s.Refused = "closed cannot protect " + open[0] + ": name it as DATABASE.TABLE, or use grants without closed"
	case len(all.Grants) == 0:
		return nil
	}
	p.add(s).work.Define = &request
	return nil
}

// closing returns what closes the topics and databases of some resources, with those of their dead letters. open has
// the tables that are named by a location.
func closing(resources []api.Resource) (all []api.Grant, open []string) {
	for _, r := range resources {
		datasets := providedBy(r)
		for _, o := range r.Outputs {
			datasets = append(datasets, o.Dataset)
		}
		for _, d := range datasets {
			database, _, qualified := strings.Cut(d.Name, ".")
			switch {
			case d.Kind == api.TopicDataset:
				all = append(all, api.Grant{On: "topic:" + d.Name})
			case d.Kind != api.TableDataset:
			case strings.Contains(d.Name, "/"):
				open = append(open, d.Name)
			case qualified:
				all = append(all, api.Grant{On: database})
			default:
				all = append(all, api.Grant{On: tablename.DefaultDatabase})
			}
		}
	}
	slices.SortFunc(all, func(a, b api.Grant) int { return strings.Compare(a.On, b.On) })
	return slices.Compact(all), open
}
