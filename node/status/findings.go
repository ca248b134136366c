package status

import (
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
)

// This file brings findings into a status. A finding says that data seems wrong although its job runs. It counts as a
// problem only in a project with findings: strict, so that exit codes and alerts of other projects stay as they were.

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

func (o *Observer) findings(projects []*api.Project) map[string][]api.Problem {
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

// findingsOf returns the findings of a project, each with the datasets that it reaches in a graph.
func findingsOf(p *api.Project, f Facts, graph *lineage.Graph) []*problem {
	in := &inspection{Project: p, Facts: f}
	for _, finding := range f.Findings[p.Name] {
		if finding.Column == "" && finding.Downstream == nil {
			finding.Downstream = graph.Downstream(finding.Datasets...)
		}
		in.add(finding)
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
