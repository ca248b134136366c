package book

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/schedule"
)

// A graph has what Airflow's rules need to know about the shape of a DAG with an SDK. It is derived from the
// definition, and never changes.
type graph struct {
	sorted []*vertex // by name, the order in which Airflow looks at tasks
	named  map[string]*vertex
	leaves []*vertex // decide the state of a run
}

// A vertex is a task of a graph.
type vertex struct {
	*schedule.Task
	index                int // in graph.sorted
	upstream, downstream []*vertex
	setups               []*vertex // in whose scope it is
	indirectSetups       []*vertex // those of setups that are not in upstream
	scope                []*vertex // of a teardown: the tasks between its setups and itself
	watchers             []*vertex // whose rules look at this task

	groups  []*schedule.MappedGroup // that contain it, the outermost first
	length  *schedule.Length        // the product of its groups' lengths and its own; nil if it is not mapped
	sources []*vertex               // that it, or else its innermost group, maps over
}

func (s *State) graph(definition string) *graph {
	if s.graphs[definition] == nil {
		s.graphs[definition] = newGraph(s.Definitions[definition])
	}
	return s.graphs[definition]
}

func newGraph(def *schedule.DAG) *graph {
	g, groups := &graph{named: map[string]*vertex{}}, map[string]*schedule.MappedGroup{}
	for i := range def.Groups {
		groups[def.Groups[i].Name] = &def.Groups[i]
	}
	for i := range def.Tasks {
		v := &vertex{Task: &def.Tasks[i]}
		g.named[v.Name], g.sorted = v, append(g.sorted, v)
		for _, name := range v.After {
			u := g.named[name]
			v.upstream, u.downstream = append(v.upstream, u), append(u.downstream, v)
		}
		g.findLength(v, groups)
	}
	slices.SortFunc(g.sorted, func(a, b *vertex) int { return cmp.Compare(a.Name, b.Name) })
	for i, v := range g.sorted {
		v.index = i
		if v.Setup {
			v.findSetupScope()
		}
		if v.Teardown {
			v.findTeardownScope()
		}
	}
	for _, v := range g.sorted {
		for _, u := range slices.Concat(v.upstream, v.indirectSetups, v.scope, v.sources) {
			u.watchers = append(u.watchers, v)
		}
	}
	counts := func(v *vertex) bool { return !v.Teardown || v.FailsRun }
	g.leaves = filter(g.sorted, func(v *vertex) bool { return counts(v) && !slices.ContainsFunc(v.downstream, counts) })
	if len(g.leaves) == 0 {
		g.leaves = filter(g.sorted, func(v *vertex) bool { return len(v.downstream) == 0 })
	}
	return g
}

func (g *graph) findLength(v *vertex, groups map[string]*schedule.MappedGroup) {
	var factors []schedule.Length
	for group := groups[v.Group]; group != nil; group = groups[group.Parent] {
		v.groups, factors = slices.Insert(v.groups, 0, group), slices.Insert(factors, 0, group.Expand)
	}
	if v.Expand != nil {
		factors = append(factors, *v.Expand)
	}
	if len(factors) == 0 {
		return
	}
	v.length = &schedule.Length{Product: factors}
	for _, name := range factors[len(factors)-1].Sources() {
		v.sources = append(v.sources, g.named[name])
	}
}

// findSetupScope adds a setup to the tasks between it and its teardowns, or to all downstream tasks if it has none.
func (v *vertex) findSetupScope() {
	teardowns := v.teardowns()
	before := reach(teardowns, upstreamOf)
	for w := range reach([]*vertex{v}, downstreamOf) {
		if w.Teardown || len(teardowns) > 0 && !before[w] {
			continue
		}
		w.setups = append(w.setups, v)
		if !slices.Contains(w.upstream, v) {
			w.indirectSetups = append(w.indirectSetups, v)
		}
	}
}

func (v *vertex) findTeardownScope() {
	after := reach(filter(v.upstream, func(u *vertex) bool { return u.Setup }), downstreamOf)
	for _, u := range v.upstream {
		delete(after, u) // the trigger rule covers it
	}
	for u := range reach([]*vertex{v}, upstreamOf) {
		if after[u] {
			v.scope = append(v.scope, u) // they are only counted, so their order does not matter
		}
	}
}

func (v *vertex) teardowns() []*vertex {
	return filter(v.downstream, func(w *vertex) bool { return w.Teardown })
}

// addSetups adds to a set of tasks the setups that they need, and the teardowns of those.
func (g *graph) addSetups(tasks map[string]bool) {
	needed := map[*vertex]bool{}
	for _, v := range g.sorted {
		if tasks[v.Name] && !v.Setup {
			for _, setup := range v.setups {
				needed[setup] = true
			}
		}
	}
	for setup := range needed {
		for _, v := range append(setup.teardowns(), setup) {
			tasks[v.Name] = true
		}
	}
}

func upstreamOf(v *vertex) []*vertex   { return v.upstream }
func downstreamOf(v *vertex) []*vertex { return v.downstream }

// reach returns the tasks that are one or more steps away from some.
func reach(from []*vertex, step func(*vertex) []*vertex) map[*vertex]bool {
	seen := map[*vertex]bool{}
	for queue := slices.Clone(from); len(queue) > 0; queue = queue[1:] {
		for _, v := range step(queue[0]) {
			if !seen[v] {
				seen[v], queue = true, append(queue, v)
			}
		}
	}
	return seen
}

func filter(all []*vertex, keep func(*vertex) bool) []*vertex {
	return slices.DeleteFunc(slices.Clone(all), func(v *vertex) bool { return !keep(v) })
}
