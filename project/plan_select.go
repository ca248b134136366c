package project

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/plan"
)

// selects reports whether a resource is planned.
func (p *basis) selects(kind api.ResourceKind, name string) bool {
	return p.only == nil || p.only[key{kind, name}]
}

// selected returns the plan for Project.Select. p is that of the whole project.
func (p *planner) selected() (*Plan, error) {
	only, known := map[key]bool{}, slices.Concat(p.resources(), p.before.Resources)
	for _, selector := range p.project.Select {
		if err := match(selector, known, only); err != nil {
			return nil, err
		}
	}
	if err := p.checkAlone(known, only); err != nil || len(p.facts.open) > 0 {
		return nil, cmp.Or(err, errOpen)
	}
	part := newPlanner(p.project, p.facts, only)
	if err := part.plan(); err != nil {
		return nil, err
	}
	for _, s := range p.Steps {
		same := func(other *Step) bool { return other.Kind == s.Kind && other.Name == s.Name }
		if !slices.ContainsFunc(part.Steps, same) || s.Kind == apply.ProjectKind {
			part.LeftOut = append(part.LeftOut, s.Name)
		}
	}
	return part.Plan, nil
}

// providedBy returns the datasets that a resource declares or writes.
func providedBy(r api.Resource) []api.Dataset {
	if r.Kind == api.TopicResource || r.Kind == api.TableResource {
		return []api.Dataset{lineage.Parse(r.Name)}
	}
	return lineage.Written(&r, nil)
}

// match adds the resources that a selector names. A dataset stands for its declaration and its writers.
func match(selector string, known []api.Resource, to map[key]bool) error {
	name, upstream := strings.CutPrefix(selector, "+")
	name, downstream := strings.CutSuffix(name, "+")
	var roots, datasets []api.Dataset
	var names []string
	file, found := path.Clean(name), false
	for _, r := range known {
		provided := providedBy(r)
		switch d := lineage.Parse(name); {
		case r.Alias == name && name != "", r.Name == name && !slices.Contains(provided, d),
			r.File == file, strings.HasPrefix(r.File, file+"/"):
			to[keyOf(r)], found, roots = true, true, append(roots, provided...)
		case slices.Contains(provided, d):
			to[keyOf(r)], found, roots = true, true, append(roots, d)
		case downstream && slices.Contains(inputsOf(r.Outputs), d): // it may be external
			found, roots = true, append(roots, d)
		}
		names = append(names, r.Name, r.File)
		for _, d := range provided {
			names = append(names, d.String())
		}
	}
	if !found {
		return fmt.Errorf("--select: the project has no dataset, job, DAG or file %q%s", name, didYouMean(name, names))
	}
	graph := lineage.NewGraph(known)
	if upstream {
		datasets = append(graph.Upstream(roots...), roots...)
	}
	if downstream {
		datasets = append(datasets, graph.Downstream(roots...)...)
	}
	for _, r := range known {
		if slices.ContainsFunc(providedBy(r), func(d api.Dataset) bool { return slices.Contains(datasets, d) }) {
			to[keyOf(r)] = true
		}
	}
	return nil
}

// checkAlone refuses a selection whose steps need others, and names one that has them all. It adds those to only.
func (p *planner) checkAlone(known []api.Resource, only map[key]bool) error {
	selection, checked := slices.Clone(p.project.Select), map[*Step]bool{}
	unchecked := func(s *Step) bool { return only[key{s.Kind, s.Name}] && !checked[s] }
	var reasons []string
	for slices.ContainsFunc(p.Steps, unchecked) {
		s := p.Steps[slices.IndexFunc(p.Steps, unchecked)]
		checked[s] = true
		for _, other := range p.Steps {
			if only[key{other.Kind, other.Name}] || other.table != nil && other.table.Written {
				continue
			}
			why, err := p.needs(s, other)
			if err == nil && why != "" {
				selection, reasons = append(selection, other.Name), append(reasons, why)
				err = match(other.Name, known, only)
			}
			if err != nil {
				return err
			}
		}
	}
	if reasons == nil {
		return nil
	}
	return fmt.Errorf("the selection cannot be applied alone, because %s: use --select %s",
		strings.Join(reasons, ", and "), strings.Join(selection, ","))
}

// outputsOf returns what the job or the DAG of a step writes afterwards.
func outputsOf(s *Step) []api.Output {
	switch {
	case s.job != nil:
		return s.job.Outputs
	case s.dag != nil:
		return s.dag.Outputs
	}
	return nil
}

// needs returns why one step cannot be applied without another, or "".
func (p *planner) needs(s, other *Step) (string, error) {
	provides := func(s *Step) []api.Dataset {
		return providedBy(api.Resource{Kind: s.Kind, Name: s.Name, Outputs: outputsOf(s)})
	}
	givesUp := func(s *Step, d api.Dataset) bool {
		return slices.Contains(providedBy(p.owned[key{s.Kind, s.Name}]), d) && !slices.Contains(provides(s), d)
	}
	for view, jobs := range p.names.stops {
		if s.job != nil && other.job != nil && slices.Contains(jobs, s.Name) && slices.Contains(jobs, other.Name) {
			return fmt.Sprintf("%s uses %s, which is renamed", other.Name, view), nil
		}
	}
	for _, d := range provides(s) {
		if slices.ContainsFunc(other.waits, func(w api.Wait) bool { return lineage.Table(w.Table) == d }) {
			return fmt.Sprintf("%s cannot follow the change of %s", other.Name, d), nil
		}
		if givesUp(other, d) {
			return fmt.Sprintf("%s still writes %s", other.Name, d), nil
		}
	}
	for _, d := range slices.Concat(provides(other), inputsOf(p.owned[key{other.Kind, other.Name}].Outputs)) {
		if givesUp(s, d) {
			return fmt.Sprintf("%s uses %s, which %s no longer writes", other.Name, d, s.Name), nil
		}
	}
	for _, d := range provides(other) {
		reads, declares := slices.Contains(inputsOf(outputsOf(s)), d), outputsOf(other) == nil
		lacks, err := false, error(nil)
		switch {
		case other.disowns() || other.Action == Adopt || !slices.Contains(datasetsOf(outputsOf(s)), d):
		case d.Kind != api.TableDataset:
			lacks = declares && other.Action == Create
		case reads && isOwnable(d):
			lacks, err = p.lacksNow(s, d)
		default:
			lacks = declares
		}
		if lacks || err != nil {
			return fmt.Sprintf("%s needs the new version of %s", s.Name, d), err
		}
	}
	return "", nil
}

// lacksNow reports whether a table, as the cluster has it, lacks something that a step may read.
func (p *planner) lacksNow(s *Step, d api.Dataset) (bool, error) {
	t, err := p.facts.table(d)
	if errors.Is(err, api.NotFound) {
		return true, nil
	}
	now := api.InputChange{Columns: map[string]string{}}
	for _, c := range t.Columns {
		now.Columns[strings.ToLower(c.Name)] = c.Type
	}
	if s.job == nil || sqlOf(s.job) == nil {
		for name, planned := range p.tables.planned(d).Columns {
			if now.Columns[name] != planned {
				return true, err
			}
		}
		return false, err
	}
	retracts := t.Properties["weir.view.owner"] != "" && t.Properties["weir.view.appendOnly"] != "true"
	for _, r := range sqlOf(s.job).TableReads() {
		if lineage.Table(r.Table) == d && (r.LostColumn(now, nil) != "" || retracts && r.Follow == plan.FollowAppends) {
			return true, err
		}
	}
	return false, err
}

// withUnselected returns the selected ones of some resources, and all others as the record has them.
func (p *basis) withUnselected(now []api.Resource) []api.Resource {
	if p.only == nil {
		return now
	}
	all, seen := []api.Resource{}, map[key]bool{}
	for i, r := range slices.Concat(now, p.before.Resources) {
		k := keyOf(r)
		if was, owned := p.owned[k]; !seen[k] && owned && !p.only[k] {
			all = append(all, was)
		} else if p.only[k] && i < len(now) {
			all = append(all, r)
		}
		seen[k] = true
	}
	return all
}

// keepUnselected leaves in a record what belongs to the whole project, or to resources that are not selected. New
// connections and channels are added, because a selected DAG may use them.
func (p *basis) keepUnselected(r *api.Project) {
	if p.only == nil {
		return
	}
	r.Settings = map[string]string{}
	maps.Copy(r.Settings, p.project.Settings)
	maps.Copy(r.Settings, p.before.Settings)
	r.Alerts, r.Rebuilds = nil, slices.Clone(r.Rebuilds)
	if p.before.Revision > 0 {
		r.SQL, r.OpenLineage, r.Identities = p.before.SQL, p.before.OpenLineage, p.before.Identities
		r.Checks, r.Unrelated = p.before.Checks, p.before.Unrelated
	}
	for _, rule := range p.before.Alerts {
		rule.Jobs = slices.DeleteFunc(slices.Clone(rule.Jobs), func(job string) bool {
			return !slices.ContainsFunc(r.Resources, func(r api.Resource) bool { return r.Name == job })
		})
		r.Alerts = append(r.Alerts, rule)
	}
	for _, rebuild := range p.before.Rebuilds {
		if !p.selects(rebuild.Kind, rebuild.Name) {
			r.Rebuilds = append(r.Rebuilds, rebuild)
		}
	}
	for _, w := range p.before.Waiting {
		if !p.selects(api.JobResource, w.Job) {
			r.Waiting = append(r.Waiting, w)
		}
	}
}
