package book

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/model/dagdef"
	"github.com/weirstream/weir/schedule"
)

// unmapped is the map index of a task that is not mapped, or not expanded yet.
const unmapped = -1

// A resolver decides which task instances of a run with an SDK are ready, skipped or can never start.
//
// It works in passes, as Airflow's scheduler does. Trigger rules see the end of an instance only in the next pass, so
// of a skip and a failure that spread towards a task, the one with the shorter path decides.
type resolver struct {
	graph *graph
	tasks []*Task // by vertex.index
	at    int64

	pass    int
	due     []int             // by vertex.index: the last pass that has to look at the task
	changed bool              // in this pass
	fresh   map[*Task]bool    // instances that ended in this pass
	totals  map[*vertex]tally // of expanded tasks, in this pass
}

func resolve(g *graph, r *Run, at int64) {
	x := resolver{graph: g, at: at, tasks: make([]*Task, len(g.sorted)), due: make([]int, len(g.sorted))}
	for i, v := range g.sorted {
		t := r.Tasks[v.Name]
		x.tasks[i] = t
		if v.length != nil && t.Phase == Waiting && len(t.Items) == 0 {
			if n, fixed := v.length.Count(nil); fixed {
				t.expand(n)
			}
		}
	}
	for x.changed = true; x.changed; x.pass++ {
		x.changed, x.fresh, x.totals = false, map[*Task]bool{}, map[*vertex]tally{}
		for i, v := range g.sorted {
			if x.due[i] >= x.pass && !x.tasks[i].Phase.Over() {
				x.visit(v)
			}
		}
	}
}

func (t *Task) expand(n int) {
	for range n {
		t.Items = append(t.Items, &Task{Phase: Waiting, Try: t.Try, Redone: t.Redone})
	}
}

// Instances returns the items of an expanded task, and otherwise the task itself.
func (t *Task) Instances() []*Task {
	if len(t.Items) > 0 {
		return t.Items
	}
	return []*Task{t}
}

func (x *resolver) visit(v *vertex) {
	t, changed := x.tasks[v.index], false
	if len(t.Items) == 0 && t.Phase == Waiting {
		p := x.decide(v, unmapped)
		if p == Ready && v.length != nil {
			p, changed = x.expand(v, t), true
		}
		changed = x.set(v, t, p) || changed
	}
	for i, item := range t.Items {
		if item.Phase == Waiting {
			changed = x.set(v, item, x.decide(v, i)) || changed
		}
	}
	if len(t.Items) > 0 {
		before := t.Phase
		t.gather()
		if t.Phase != before {
			t.Since = x.at
		}
	}
	if changed {
		x.changed = true
		for _, w := range v.watchers {
			x.due[w.index] = x.pass + 1
		}
	}
}

// set moves a waiting instance to a phase, and reports whether that ends it.
func (x *resolver) set(v *vertex, t *Task, p Phase) bool {
	if p != Waiting {
		t.Phase, t.Since, t.Spare = p, x.at, v.Retries
	}
	if p.Over() {
		x.fresh[t] = true
	}
	return p.Over()
}

// expand gives a mapped task its instances, or returns how it ends without any.
func (x *resolver) expand(v *vertex, t *Task) Phase {
	switch n, known := v.length.Count(x.lengthOf); {
	case !known:
		t.Reason = "it has no list to map over from " + strings.Join(v.length.Sources(), ", ")
		return UpstreamFailed
	case n == 0:
		t.Reason = "there is nothing to map over"
		return Skipped
	case n > schedule.MaxInstances:
		t.Reason = dagdef.ErrTooManyInstances.Error()
		return Failed
	default:
		t.expand(n)
		return Waiting
	}
}

func (x *resolver) lengthOf(task string) (n int, known bool) {
	v := x.graph.named[task]
	t := x.tasks[v.index]
	if v.Expand == nil {
		if t.Length == nil {
			return 0, false
		}
		return *t.Length, true
	}
	for _, instance := range t.Instances() {
		if !instance.Phase.Over() {
			return 0, false
		}
		if instance.Returned {
			n++
		}
	}
	return n, true
}

// decide returns the next phase of a waiting instance.
func (x *resolver) decide(v *vertex, index int) Phase {
	if x.skippedByParent(v, index) {
		return Skipped
	}
	var sources tally
	for _, u := range v.sources {
		if t := x.tasks[u.index]; len(t.Items) == 0 && !t.Absent {
			sources.count(t.Phase)
		}
	}
	p := x.byRule(v, index)
	return cmp.Or(given(sources.anyFailed() || p == UpstreamFailed, UpstreamFailed), given(sources.skipped > 0, Skipped), p)
}

func (x *resolver) byRule(v *vertex, index int) Phase {
	if len(v.upstream) == 0 || v.When == schedule.Always {
		return Ready
	}
	indirect, _ := x.count(v, index, v.indirectSetups)
	prepared := applyRule(schedule.AllSucceeded, indirect, tally{})
	if prepared.Over() {
		return prepared
	}
	all, setups := x.count(v, index, v.upstream)
	if p := applyRule(v.When, all, setups); p != Ready {
		return p
	}
	if scope, _ := x.count(v, index, v.scope); scope.open > 0 {
		return Waiting
	}
	return prepared
}

// skippedByParent reports whether a direct upstream task has asked to skip an instance. An instance of a mapped task
// skips only those with its own index.
func (x *resolver) skippedByParent(v *vertex, index int) bool {
	return slices.ContainsFunc(v.upstream, func(u *vertex) bool {
		t := x.tasks[u.index]
		if index != unmapped && index < len(t.Items) {
			t = t.Items[index]
		}
		_, skips := slices.BinarySearch(t.Skips, v.Name)
		return skips
	})
}

// count tallies the instances of some tasks on which an instance of v depends.
func (x *resolver) count(v *vertex, index int, tasks []*vertex) (all, setups tally) {
	for _, u := range tasks {
		c := x.relevant(v, index, u)
		all.add(c)
		if u.Setup {
			setups.add(c)
		}
	}
	return all, setups
}

func (x *resolver) relevant(v *vertex, index int, u *vertex) tally {
	items := x.tasks[u.index].Items
	if len(items) == 0 {
		return x.tally(x.tasks[u.index])
	}
	switch elements := x.sharedElements(v, u); {
	case elements == 0 || index == unmapped && needsOne(v.When):
		if _, counted := x.totals[u]; !counted {
			x.totals[u] = x.tally(items...)
		}
		return x.totals[u]
	case index == unmapped: // it is expanded first, and then each instance waits for its own element
		return tally{}
	default:
		element := index * elements / len(x.tasks[v.index].Items)
		return x.tally(items[element*len(items)/elements : (element+1)*len(items)/elements]...)
	}
}

// sharedElements returns the length of the innermost mapped group that contains both v and the expanded task u, or 0.
func (x *resolver) sharedElements(v, u *vertex) int {
	depth := 0
	for depth < min(len(v.groups), len(u.groups)) && v.groups[depth] == u.groups[depth] {
		depth++
	}
	switch {
	case depth == 0:
		return 0
	case depth == len(u.length.Product):
		return len(x.tasks[u.index].Items)
	}
	n, _ := (&schedule.Length{Product: u.length.Product[:depth]}).Count(x.lengthOf)
	return n
}

func (x *resolver) tally(instances ...*Task) (c tally) {
	for _, t := range instances {
		if t.Absent || x.fresh[t] {
			c.open++
		} else {
			c.count(t.Phase)
		}
	}
	return c
}

// skip ends the tasks that a branch or a short circuit names, whatever their trigger rules. As in Airflow, that
// replaces upstream_failed, and leaves expanded tasks to skippedByParent.
func (r *Run) skip(names []string, by string, at int64) {
	for _, name := range names {
		t := r.Tasks[name]
		if t == nil || len(t.Items) > 0 || t.Again > 0 {
			continue
		}
		if t.Phase == Waiting || t.Phase == Ready || t.Phase == Retrying || t.Phase == UpstreamFailed {
			t.Phase, t.Since, t.Due, t.Reason = Skipped, at, 0, "skipped by "+by
		}
	}
}

// Deferred reports whether the try of an instance only waits for an event.
func (t *Task) Deferred() bool { return t.Next != nil && t.Next.Deferred && !t.Phase.Over() }
