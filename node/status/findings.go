package status

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/health"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule/alert"
)

// This file brings findings into a status. A finding says that data seems wrong although its job runs. It counts as a
// problem, unless its project has findings: warn.

// A FindingSource returns the open findings of a project. It is called often and from any goroutine, so it must answer
// from memory.
//
// The ID of a finding lacks the project and the kind, and its Help lacks the program and the environment, as in
// "verify gold.revenue". The Summary quotes no data, because viewers see it. Unless the finding has a Column or a
// Downstream, it reaches all that is computed from its Datasets.
type FindingSource func(*api.Project) []api.Problem

// AddFindings adds a source to the Facts from now on.
func (o *Observer) AddFindings(source FindingSource) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sources = append(o.sources, source)
}

// Findings returns what the sources have for each of some projects.
func (o *Observer) Findings(projects []*api.Project) map[string][]api.Problem {
	o.mu.Lock()
	sources := slices.Clone(o.sources)
	o.mu.Unlock()
	all := map[string][]api.Problem{}
	for _, p := range projects {
		for _, source := range sources {
			all[p.Name] = append(all[p.Name], source(p)...)
		}
	}
	return all
}

// findingsOf returns the findings of a project, each with the datasets that it reaches in a graph. It leaves out
// those that only repeat one of the problems.
func findingsOf(p *api.Project, f Facts, graph *lineage.Graph, problems []*problem) []*problem {
	in := &inspection{Project: p, Facts: f}
	for _, finding := range f.Findings[p.Name] {
		if finding.Column == "" && finding.Downstream == nil {
			finding.Downstream = graph.Downstream(finding.Datasets...)
		}
		repeats := func(known *problem) bool {
			lacks := func(d api.Dataset) bool { return slices.Contains(known.Datasets, d) }
			return known.Kind == api.RecordsRejected && known.Job == finding.Job &&
				slices.ContainsFunc(slices.Concat(finding.Datasets, finding.Downstream), lacks)
		}
		if finding.Kind != api.ProblemKind(health.DeadRecords) || !slices.ContainsFunc(problems, repeats) {
			in.add(finding)
		}
	}
	return in.found
}

// mark gives the datasets that have no effect yet that of a finding. Unlike spread, it passes by the datasets that do
// not use the column of the finding.
func (c consequences) mark(findings []*problem) {
	set := func(state api.DatasetState, cause *problem, datasets []api.Dataset) {
		for _, d := range datasets {
			if c.of[d].cause == nil {
				c.of[d] = effect{state, cause}
			}
		}
	}
	for _, p := range findings {
		set(api.DatasetBroken, p, p.Datasets)
	}
	for _, p := range findings {
		set(api.DatasetStale, p, p.Downstream)
	}
}

// findingsKnownAfter is how long a new leader may take to have all findings. It ends no incident about one before that.
const findingsKnownAfter = 2 * time.Minute

// findingPrefix follows the project in the key of an incident about a finding.
const findingPrefix = "/finding/"

// alertFindings opens an incident for each finding that an alert rule of a project is about, and adds their keys to
// seen. A finding waits for one pass, because the first sign of a cause is often not the one that names it later.
func (a *Alerter) alertFindings(p *api.Project, f Facts, seen map[string]bool) (changed bool) {
	if len(f.Findings[p.Name]) == 0 {
		return false
	}
	for _, found := range findingsOf(p, f, lineage.NewGraph(p.Resources), nil) {
		reached := func(d api.Dataset) bool { return slices.Contains(slices.Concat(found.Datasets, found.Downstream), d) }
		writes := func(r api.Resource, jobs []string) bool {
			return r.Kind == api.JobResource && slices.Contains(jobs, r.Name) && slices.ContainsFunc(lineage.Written(&r, nil), reached)
		}
		var to []string
		for _, rule := range p.Alerts {
			named := slices.ContainsFunc(rule.Datasets, reached) || slices.Contains(rule.Jobs, found.Job) ||
				slices.ContainsFunc(p.Resources, func(r api.Resource) bool { return writes(r, rule.Jobs) })
			if rule.Findings && named {
				to = append(to, rule.To...)
			}
		}
		if len(to) == 0 || len(found.Datasets) == 0 {
			continue
		}
		key := p.Name + findingPrefix + strings.TrimPrefix(found.ID, p.Name+"/")
		seen[key] = true
		about := alert.Alert{Kind: alert.Finding, Project: p.Name, Dataset: found.Datasets[0].String()}
		about.Reason = strings.TrimSuffix(found.Summary+": "+found.Cause, ": ")
		if a.seenFindings[key] {
			changed = a.state.update(key, bad, about, to, f.Now) || changed
		}
	}
	return changed
}
