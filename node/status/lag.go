package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
)

// Lags returns the datasets of some projects with only their end-to-end lags and their goals. It does no I/O.
func Lags(projects []*api.Project, f Facts, connectors *spec.Registry) (rows []api.DatasetStatus) {
	var resources []api.Resource
	for _, p := range projects {
		resources = append(resources, p.Resources...)
	}
	l := newLags(lineage.NewGraph(resources), f, connectors)
	for _, d := range l.graph.Datasets() {
		row := api.DatasetStatus{Dataset: d}
		l.addTo(&row)
		rows = append(rows, row)
	}
	return rows
}

// lags finds the age of the oldest input that a dataset does not reflect yet, in whichever job upstream that waits.
type lags struct {
	graph      *lineage.Graph
	facts      Facts
	connectors *spec.Registry
	jobs       map[string]*jobFigures
	found      map[api.Dataset]lag
}

type lag struct {
	age     time.Duration
	unknown bool // a job on the way is missing, or has not reported to this leader
}

func (a lag) and(b lag) lag { return lag{max(a.age, b.age), a.unknown || b.unknown} }

func newLags(graph *lineage.Graph, f Facts, connectors *spec.Registry) *lags {
	return &lags{graph, f, connectors, map[string]*jobFigures{}, map[api.Dataset]lag{}}
}

func (l *lags) figures(job string) *jobFigures {
	if l.jobs[job] == nil {
		l.jobs[job] = figuresOf(l.facts.Jobs[job], l.connectors)
	}
	return l.jobs[job]
}

// isStreamed reports whether a job keeps an output up to date. What a DAG writes counts as a first source.
func isStreamed(w lineage.Writer) bool {
	return w.Resource.Kind == api.JobResource && w.Output.Mode != api.WriteDeadLetters
}

// addTo sets the end-to-end lag and the goal of a dataset that a job writes.
func (l *lags) addTo(row *api.DatasetStatus) {
	for _, w := range l.graph.Writers(row.Dataset) {
		if goal := w.Output.Freshness; goal != 0 {
			row.FreshnessGoal = min(goal, cmp.Or(row.FreshnessGoal, goal))
		}
		if found := l.of(row.Dataset); isStreamed(w) && !found.unknown {
			row.EndToEndLag = new(found.age.Round(time.Millisecond))
		}
	}
}

func (l *lags) of(d api.Dataset) lag {
	found, ok := l.found[d]
	if ok {
		return found
	}
	l.found[d] = lag{} // projects may read from each other in a cycle
	for _, w := range l.graph.Writers(d) {
		if j := l.facts.Jobs[w.Resource.Name]; isStreamed(w) && !j.hasReadAll() {
			found = found.and(l.within(w.Resource.Name, d))
			for _, in := range l.graph.Inputs(w) {
				if !slices.ContainsFunc(w.Output.Inputs, func(i api.Input) bool { return i.Dataset == in && i.Lookup }) {
					found = found.and(l.of(in))
				}
			}
		}
	}
	l.found[d] = found
	return found
}

// within returns the lag of the input that waits in one job. A job that cannot read is taken to miss some.
func (l *lags) within(job string, d api.Dataset) (found lag) {
	j, leads := l.facts.Jobs[job], l.figures(job).leadingTo(d)
	waits := func(since time.Time) { found.age = max(found.age, l.facts.Now.Sub(since)) }
	switch running := j.Phase == fsm.Running || j.Phase == fsm.Stopping; {
	case j.ID == "" || running && j.Observed.IsZero():
		return lag{unknown: true}
	case !running:
		waits(j.Changed)
	}
	for source, since := range j.PendingSince {
		if leads(source) {
			waits(since)
		}
	}
	for _, c := range j.Conditions {
		if c.Kind == jobmanager.Blocked && l.figures(job).sources[c.Operator] != nil && leads(c.Operator) {
			waits(c.Since)
		}
	}
	return found
}
