package rounds

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file finds the diamonds among the materialized views of all jobs, and divides them into units. A diamond is two
// disjoint paths from a view upstream to one table or job, which is called the fork:
//
//	table t ---> view a ---> view c     c reads t both directly and through a,
//	   |                       ^        so it could mix two versions of t
//	   +-----------------------+
//
// The sources on such paths are governed: they advance only in rounds (docs/rfc/20270101-rounds.md). All other sources
// read freely. A unit is the views of one job that share a governed source or lie in one diamond, so that they must
// advance together.
//
// Invariant: the units form no cycle, or their checkpoints would wait for each other forever. A diamond that would
// close a cycle is left out, and reported as uncovered.

// A Job is the newest job of a pipeline. If two have a view in the same table, the later one in a list writes it.
type Job struct {
	ID    dataflow.JobID
	Views []View
	// Final says that it was cancelled or drained, so it cannot resume. No reader waits for its views to change.
	Final bool
}

// A View is the sink of a materialized view or of an INSERT. A table may have any name that is unique in the cluster.
type View struct {
	Sink     string
	Table    string
	Sources  map[string]string // by source upstream of it: the table that it follows version by version
	Staged   bool              // it is being rebuilt, and does not write Table yet
	Eventual bool              // it has opted out of rounds
	// Insert says that it is the sink of an INSERT, whose table others may write too. It takes part in the diamonds of
	// the views that read it, and closes none itself.
	Insert bool
}

// A node is a view, a source, a job, or a table that is no view. Edges lead upstream.
type node struct {
	job    dataflow.JobID
	view   *View
	source string
	table  string // that a source reads

	inputs []*node // the sources of a view, or the table of a source
	writer *node   // the job of a view
}

// buildGraph links views to their sources and those to their tables. It returns the views with several sources, which
// may close a diamond.
func buildGraph(jobs []Job) (joins []*node) {
	var sources []*node
	tables := map[string]*node{}
	for _, j := range jobs {
		writer, byName := new(node), map[string]*node{}
		for _, v := range j.Views {
			n := &node{job: j.ID, view: &v}
			// If the old view does not run beside a staged one, its readers wait for the new one.
			old := tables[v.Table]
			if !v.Staged || old == nil || old.job != j.ID {
				tables[v.Table] = n
			}
			if v.Eventual {
				continue
			}
			n.writer = writer
			for _, name := range slices.Sorted(maps.Keys(v.Sources)) {
				if byName[name] == nil {
					byName[name] = &node{job: j.ID, source: name, table: v.Sources[name]}
					sources = append(sources, byName[name])
				}
				n.inputs = append(n.inputs, byName[name])
			}
			if len(n.inputs) > 1 && !j.Final && !v.Insert {
				joins = append(joins, n)
			}
		}
	}
	for _, s := range sources {
		if tables[s.table] == nil {
			tables[s.table] = new(node)
		}
		s.inputs = []*node{tables[s.table]}
	}
	return joins
}

// A link puts a view into one unit with another view of its job, or with a source, which is then governed.
type link [2]*node

// diamondLinks returns the links of all diamonds that a view closes.
//
// A node is a fork if two disjoint paths lead to it from the view, which means that only the view dominates it. The
// first pass, in topological order, gives each node a branch: its first dominator after the view. A node is a fork if
// its predecessors have different branches. The second pass, from the tables down, links each view to its governed
// sources, and to the other views that reach a fork through the same node.
func diamondLinks(join *node) (links []link) {
	upstream := func(n *node) []*node {
		if n == join || n.writer == nil {
			return n.inputs
		}
		return append(slices.Clip(n.inputs), n.writer)
	}
	order, _ := postorder([]*node{join}, upstream)
	branch, toFork := map[*node]*node{}, map[*node]bool{} // toFork: it is a fork, or leads to one
	for _, n := range slices.Backward(order) {
		for _, up := range upstream(n) {
			switch {
			case n == join:
				branch[up] = up
			case branch[up] == nil:
				branch[up] = branch[n]
			case branch[up] != branch[n]:
				branch[up], toFork[up] = up, true
			}
		}
	}
	firstView := map[*node]*node{}
	for _, n := range order {
		for _, up := range upstream(n) {
			toFork[n] = toFork[n] || toFork[up]
			switch {
			case n.view == nil || !toFork[up]:
			case up.source != "" && toFork[up.inputs[0]]:
				links = append(links, link{n, up})
			case firstView[up] == nil:
				firstView[up] = n
			default:
				links = append(links, link{n, firstView[up]})
			}
		}
	}
	return links
}

// findUnits returns the units of some jobs, each after those that it reads, and the views whose diamonds are left out
// because units would wait for each other.
func findUnits(jobs []Job) (units []*unit, uncovered []*node) {
	joins := buildGraph(jobs)
	var links []link
	for _, join := range joins {
		links = append(links, diamondLinks(join)...)
	}
	all, cyclic := unitsOf(links)
	if !cyclic {
		return all, nil
	}
	// Add the diamonds one at a time, and leave out each one that closes a cycle.
	links = nil
	for _, join := range joins {
		more := append(links, diamondLinks(join)...)
		all, cyclic := unitsOf(more)
		if cyclic {
			uncovered = append(uncovered, join)
		} else {
			links, units = more, all
		}
	}
	return units, uncovered
}

// unitsOf merges linked nodes into units, connects each unit to those that it reads, and sorts them upstream first.
func unitsOf(links []link) (units []*unit, cyclic bool) {
	sets, byRoot := unionFind[*node]{}, map[*node]*unit{}
	for _, l := range links {
		sets.union(l[0], l[1])
	}
	for _, l := range links {
		root := sets.find(l[0])
		if byRoot[root] == nil {
			byRoot[root] = &unit{job: root.job}
			units = append(units, byRoot[root])
		}
	}
	seen := map[*node]bool{}
	for _, l := range links {
		s := l[1]
		if s.source == "" || seen[s] {
			continue
		}
		table := s.inputs[0]
		if byRoot[sets.find(table)] == nil {
			// No unit writes this table, so it is a shared table, which is a unit of its own.
			byRoot[table] = &unit{table: s.table}
		}
		reader, writer := byRoot[sets.find(s)], byRoot[sets.find(table)]
		if writer.job != "" && !seen[table] {
			writer.outputs = append(writer.outputs, *table.view)
		}
		seen[s], seen[table] = true, true
		reader.sources = append(reader.sources, source{s.source, s.table})
		if !slices.Contains(reader.inputs, writer) {
			reader.inputs = append(reader.inputs, writer)
		}
	}
	return postorder(units, inputsOf)
}

// postorder returns all that can be reached from some roots, each after what it leads to, and whether there is a cycle.
func postorder[T comparable](roots []T, next func(T) []T) (order []T, cyclic bool) {
	done := map[T]bool{}
	var visit func([]T)
	visit = func(all []T) {
		for _, n := range all {
			finished, seen := done[n]
			if seen {
				cyclic = cyclic || !finished
				continue
			}
			done[n] = false
			visit(next(n))
			done[n], order = true, append(order, n)
		}
	}
	visit(roots)
	return order, cyclic
}

// A unionFind holds disjoint sets. It maps each element to its parent, and has no entry for a root.
type unionFind[T comparable] map[T]T

func (p unionFind[T]) find(x T) T {
	if parent, ok := p[x]; ok {
		p[x] = p.find(parent)
		return p[x]
	}
	return x
}

func (p unionFind[T]) union(a, b T) {
	a, b = p.find(a), p.find(b)
	if a != b {
		p[b] = a
	}
}
