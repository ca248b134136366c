package status

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/lineage"
)

// Decide returns the status of p, without the counts of dead letters. all has the projects of the cluster, because a
// problem of another one may make datasets of p stale. Decide does no I/O.
func Decide(p *api.Project, all []*api.Project, f Facts, connectors *spec.Registry) api.ProjectStatus {
	others := slices.DeleteFunc(slices.Clone(all), func(other *api.Project) bool { return other.Name == p.Name })
	s := api.ProjectStatus{Project: p.Name, Environment: p.Environment, Commit: p.Commit, Applied: p.At, At: f.Now}
	d := decide([]*api.Project{p}, others, f, connectors)
	s.Problems, s.Findings, s.Datasets = d.problems, d.findings, d.rows
	for _, r := range p.Resources {
		if j := f.Jobs[r.Name]; r.Kind == api.JobResource && j.Idle() && len(j.Hints.NextRound) == 0 {
			s.IdleJobs = append(s.IdleJobs, r.Name)
		}
	}
	for _, v := range p.Views {
		if v.Job == "" {
			s.RemovedViews = append(s.RemovedViews, v.Name)
		}
	}
	return s
}

// A decision has the graph of some projects, their problems, and the status of their datasets.
type decision struct {
	graph    *lineage.Graph
	problems []api.Problem
	findings []api.Problem // those that do not count as problems
	rows     []api.DatasetStatus
}

// decide decides about some projects. Of other projects it returns the problems that affect their datasets.
func decide(own, others []*api.Project, f Facts, connectors *spec.Registry) decision {
	var problems, late []*problem
	var resources []api.Resource
	isOwn := map[string]bool{}
	for _, p := range own {
		problems, late, resources = append(problems, problemsOf(p, f, connectors)...), append(late, overdue(p, f)...), append(resources, p.Resources...)
		isOwn[p.Name] = true
	}
	graph := lineage.NewGraph(resources)
	c := consequences{graph: graph, of: map[api.Dataset]effect{}}
	for _, other := range others {
		problems, resources = append(problems, problemsOf(other, f, connectors)...), append(resources, other.Resources...)
	}
	if len(others) > 0 {
		c.graph = lineage.NewGraph(resources)
	}
	c.spread(problems)
	problems = append(problems, c.explain(late)...)
	var strict []*problem
	var findings []api.Problem
	for _, p := range own {
		for _, found := range findingsOf(p, f, c.graph, problems) {
			if p.Checks.StrictFindings {
				strict = append(strict, found)
			} else {
				findings = append(findings, found.Problem)
			}
		}
	}
	c.mark(strict)
	problems = append(problems, strict...)

	shown, rows := []api.Problem{}, make([]api.DatasetStatus, 0, len(graph.Datasets()))
	felt, lags := map[*problem]bool{}, newLags(c.graph, f, connectors)
	for _, d := range graph.Datasets() {
		e, fresh := c.of[d], f.Data[d]
		row := api.DatasetStatus{Dataset: d, State: cmp.Or(e.state, api.DatasetOK), Empty: fresh.Empty || fresh.Missing, Unknown: fresh.Unknown}
		if e.cause != nil {
			row.Because, felt[e.cause] = e.cause.ID, true
		}
		if !row.Empty {
			row.Updated, row.Earlier = fresh.Updated, fresh.Earlier
		}
		for _, w := range c.graph.Writers(d) {
			name := w.Resource.Name
			switch {
			case w.Resource.Kind == api.DAGResource && !slices.Contains(row.DAGs, name):
				row.DAGs = append(row.DAGs, name)
			case w.Resource.Kind == api.JobResource && !slices.Contains(row.Jobs, name):
				row.Jobs = append(row.Jobs, name)
				if w.Output.Mode != api.WriteDeadLetters {
					lags.figures(name).addTo(&row)
				}
			}
		}
		lags.addTo(&row)
		row.Audit = f.Audits[d]
		isQueue := slices.ContainsFunc(c.graph.Writers(d), func(w lineage.Writer) bool { return w.Output.Mode == api.WriteDeadLetters })
		if f.Unchecked != nil && !isQueue {
			row.Unchecked = f.Unchecked(d)
		}
		rows = append(rows, row)
	}
	order := map[api.DatasetState]int{api.DatasetBroken: -2, api.DatasetStale: -1}
	slices.SortStableFunc(rows, func(a, b api.DatasetStatus) int { return order[a.State] - order[b.State] })
	for _, found := range problems {
		if isOwn[found.Project] || felt[found] {
			shown = append(shown, found.Problem)
		}
	}
	return decision{graph, shown, findings, rows}
}

// An effect is what the nearest problem does to a dataset.
type effect struct {
	state api.DatasetState
	cause *problem
}

// consequences follows problems downstream.
type consequences struct {
	graph *lineage.Graph
	of    map[api.Dataset]effect
}

// spread gives the datasets that have no effect yet that of the nearest of some problems.
func (c consequences) spread(problems []*problem) {
	var reached []api.Dataset
	mark := func(state api.DatasetState, cause *problem, datasets ...api.Dataset) {
		for _, d := range datasets {
			if c.of[d].cause == nil {
				c.of[d], reached = effect{state, cause}, append(reached, d)
			}
		}
	}
	for _, p := range problems {
		mark(api.DatasetBroken, p, p.Datasets...)
	}
	for _, p := range problems {
		mark(api.DatasetStale, p, p.skipped...)
	}
	for i := 0; i < len(reached); i++ {
		for _, w := range c.graph.Readers(reached[i]) {
			if w.Output.Mode != api.WriteDeadLetters {
				mark(api.DatasetStale, c.of[reached[i]].cause, w.Output.Dataset)
			}
		}
	}
}

// explain spreads and returns those problems of overdue datasets that no problem upstream accounts for.
func (c consequences) explain(overdue []*problem) (roots []*problem) {
	var datasets []api.Dataset
	for _, p := range overdue {
		datasets = append(datasets, p.Datasets...)
	}
	follows := map[api.Dataset]bool{}
	for _, d := range c.graph.Downstream(datasets...) {
		follows[d] = true
	}
	for _, inCycle := range []bool{false, true} {
		for _, p := range overdue {
			if d := p.Datasets[0]; follows[d] == inCycle && c.of[d].cause == nil {
				roots = append(roots, p)
				c.spread([]*problem{p})
			}
		}
	}
	return roots
}

// jobFigures attributes the figures of a job's operators to the datasets that they feed.
type jobFigures struct {
	operators []jobmanager.OperatorInfo
	live      bool
	sources   map[dataflow.OperatorID]*dataflow.Connector
	feeding   map[dataflow.OperatorID][]dataflow.OperatorID
	sinks     map[api.Dataset][]dataflow.OperatorID
}

func figuresOf(j Job, connectors *spec.Registry) *jobFigures {
	f := &jobFigures{operators: j.Operators, live: !j.Phase.Terminal(), sources: map[dataflow.OperatorID]*dataflow.Connector{},
		feeding: map[dataflow.OperatorID][]dataflow.OperatorID{}, sinks: map[api.Dataset][]dataflow.OperatorID{}}
	for _, e := range j.Plan.Graph.Edges {
		f.feeding[e.To] = append(f.feeding[e.To], e.From)
	}
	for _, op := range j.Plan.Graph.Operators {
		if op.Kind == dataflow.KindSource {
			f.sources[op.Name] = op.Connector
			continue
		}
		for _, d := range lineage.OfOperator(op, connectors) {
			f.sinks[d] = append(f.sinks[d], op.Name)
		}
	}
	return f
}

// leadingTo returns the test for the operators that lead to a dataset. If no sink names the dataset, as with a
// failover, all operators do.
func (f *jobFigures) leadingTo(d api.Dataset) func(dataflow.OperatorID) bool {
	leads, next := map[dataflow.OperatorID]bool{}, slices.Clone(f.sinks[d])
	for i := 0; i < len(next); i++ {
		if !leads[next[i]] {
			leads[next[i]], next = true, append(next, f.feeding[next[i]]...)
		}
	}
	return func(op dataflow.OperatorID) bool { return len(leads) == 0 || leads[op] }
}

// addTo adds the lag and the late rows of the operators that lead to a dataset.
func (f *jobFigures) addTo(row *api.DatasetStatus) {
	leads := f.leadingTo(row.Dataset)
	var counted jobmanager.Info
	for _, o := range f.operators {
		if !leads(o.Operator) {
			continue
		}
		counted.Operators = append(counted.Operators, o)
		if f.live {
			jobmanager.AddLag(&row.Lag, &row.LagBytes, f.sources[o.Operator], o)
		}
	}
	if counted.Operators != nil {
		jobmanager.AddFigure(&row.LateRows, counted.Late())
	}
}
