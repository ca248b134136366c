package lineage

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/weirstream/weir/api"
)

// maxTreeDepth is the depth at which a branch is continued as a tree of its own, so that indentation stays bounded.
const maxTreeDepth = 16

// Trees returns a text with a tree for each root that no earlier tree has. Each edge is in it once.
func (g *Graph) Trees(roots []api.ColumnRef, d Direction) string {
	p := &treePrinter{graph: g, direction: d, shown: map[api.ColumnRef]bool{}}
	for _, root := range roots {
		if _, ok := p.shown[folded(root)]; ok {
			continue
		}
		for p.deferred = []api.ColumnRef{root}; len(p.deferred) > 0; p.deferred = p.deferred[1:] {
			edges := g.Edges(p.deferred[0], d)
			p.shown[folded(p.deferred[0])] = len(edges) > 0
			p.text.WriteString(Label(p.deferred[0]) + "\n")
			p.branches(edges, "", 1)
		}
	}
	return p.text.String()
}

type treePrinter struct {
	graph     *Graph
	direction Direction
	text      strings.Builder
	shown     map[api.ColumnRef]bool // true for those that have branches
	deferred  []api.ColumnRef
}

func (p *treePrinter) branches(edges []Edge, indent string, depth int) {
	for i, e := range edges {
		branch, below := "├─ ", "│  "
		if i == len(edges)-1 {
			branch, below = "└─ ", "   "
		}
		end := e.end(p.direction)
		fmt.Fprintf(&p.text, "%s%s%s  (%s)", indent, branch, Label(end), printable(e.Writer.String()))
		var next []Edge
		hasBranches, shown := p.shown[folded(end)]
		if !shown {
			next = p.graph.Edges(end, p.direction)
			p.shown[folded(end)] = len(next) > 0
		}
		switch {
		case hasBranches:
			p.text.WriteString("  see above")
		case len(next) > 0 && depth == maxTreeDepth:
			p.text.WriteString("  continued below")
			p.deferred, next = append(p.deferred, end), nil
		}
		p.text.WriteString("\n")
		p.branches(next, indent+below, depth+1)
	}
}

// Label returns the name of a dataset or a column as people write it.
func Label(ref api.ColumnRef) string {
	if ref.Column == "" {
		return printable(ref.Dataset.String())
	}
	return printable(ref.Dataset.String() + "." + ref.Column)
}

// printable quotes a text that has line breaks or codes for the terminal.
func printable(text string) string {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return strconv.Quote(text)
	}
	return text
}

// String names the job, the task or the script, and its file.
func (w Writer) String() string {
	parts := []string{"job " + w.Resource.Name}
	if w.Resource.Kind == api.DAGResource {
		parts = []string{"DAG " + w.Resource.Name, "task " + w.Output.Task}
	} else if w.Resource.Kind == api.TableResource {
		parts = []string{"dbt"}
	}
	if w.Resource.Kind == api.ScriptResource {
		parts = []string{"observed", "script " + w.Resource.Name, "task " + w.Output.Task}
		if w.Output.Task == "" {
			parts = parts[:2]
		}
	}
	if w.Resource.File != "" {
		parts = append(parts, w.Resource.File)
	}
	if w.Output.Mode == api.WriteDeadLetters {
		parts = append(parts, string(w.Output.Mode))
	}
	return strings.Join(parts, ", ")
}

// Roots returns all datasets, with those first at which the trees of the whole graph start in one direction.
func (g *Graph) Roots(d Direction) []api.Dataset {
	var first, others []api.Dataset
	for _, dataset := range g.datasets {
		reached := len(g.readers[dataset]) > 0
		if d == Down {
			reached = slices.ContainsFunc(g.writers[dataset], func(w Writer) bool { return len(w.Output.Inputs) > 0 })
		}
		if reached {
			others = append(others, dataset)
		} else {
			first = append(first, dataset)
		}
	}
	return append(first, others...)
}
