package lineage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
)

// A Direction is a way to follow edges.
type Direction string

// The directions.
const (
	Up   Direction = "upstream"
	Down Direction = "downstream"
)

// An Edge says that a writer computes one dataset or column from another. A reference without a column is a dataset.
type Edge struct {
	From, To api.ColumnRef
	Writer
}

// end returns the end at which an edge arrives when it is followed.
func (e Edge) end(d Direction) api.ColumnRef {
	if d == Up {
		return e.From
	}
	return e.To
}

// Edges returns the edges that lead from a dataset or a column in one direction.
func (g *Graph) Edges(at api.ColumnRef, d Direction) (all []Edge) {
	if d == Up {
		for _, w := range g.writers[at.Dataset] {
			for _, from := range g.origins(w, at.Column) {
				all = append(all, Edge{from, at, w})
			}
		}
		return all
	}
	for _, w := range g.readers[at.Dataset] {
		for _, name := range g.computedFrom(w, at) {
			all = append(all, Edge{at, api.ColumnRef{Dataset: w.Output.Dataset, Column: name}, w})
		}
	}
	for _, w := range g.writers[at.Dataset] { // an UPDATE computes columns from others of its table, which is no input
		if at.Column != "" && !opaque(w.Output) && !slices.Contains(g.Inputs(w), at.Dataset) {
			for _, name := range g.computedFrom(w, at) {
				all = append(all, Edge{at, api.ColumnRef{Dataset: at.Dataset, Column: name}, w})
			}
		}
	}
	return all
}

// opaque reports whether nothing is known of the origins of an output's columns, as for a Go job.
func opaque(o *api.Output) bool {
	return !slices.ContainsFunc(o.Columns, func(c api.ColumnLineage) bool { return len(c.From) > 0 })
}

// origins returns what an output computes one column from, or its inputs if the name is empty.
func (g *Graph) origins(w Writer, name string) (from origins) {
	columns := w.Output.Columns
	own := slices.IndexFunc(columns, func(c api.ColumnLineage) bool { return strings.EqualFold(c.Name, name) })
	others := slices.IndexFunc(columns, func(c api.ColumnLineage) bool { return c.Name == AnyColumn })
	switch {
	case name == "":
		return columnOf("", g.Inputs(w)...)
	case opaque(w.Output):
		return columnOf(AnyColumn, g.Inputs(w)...)
	case name == AnyColumn:
		for _, c := range columns {
			from = append(from, c.From...)
		}
	case own >= 0:
		from = slices.Clone(columns[own].From)
	case others >= 0:
		from = origins(columns[others].From).member(name)
	}
	for _, ref := range from {
		from = append(from, columnOf(ref.Column, g.matches[ref.Dataset]...)...)
	}
	return union(from)
}

// computedFrom returns the columns that an output computes from one of an input, or the empty name for a whole input.
func (g *Graph) computedFrom(w Writer, at api.ColumnRef) (names []string) {
	if at.Column == "" {
		return []string{""}
	}
	if opaque(w.Output) {
		return []string{AnyColumn}
	}
	replaced := slices.ContainsFunc(w.Output.Columns, func(c api.ColumnLineage) bool { return strings.EqualFold(c.Name, at.Column) })
	for _, c := range w.Output.Columns {
		for _, from := range c.From {
			name := c.Name
			switch {
			case from.Dataset != at.Dataset && !slices.Contains(g.matches[from.Dataset], at.Dataset):
				continue
			case at.Column == AnyColumn, strings.EqualFold(from.Column, at.Column):
			case from.Column != AnyColumn, name == AnyColumn && replaced:
				continue
			case name == AnyColumn:
				name = at.Column
			}
			names = append(names, name)
			break
		}
	}
	return names
}

// Columns returns the names of those columns of a dataset that an output writes or reads. open reports whether it may
// have others.
func (g *Graph) Columns(d api.Dataset) (names []string, open bool) {
	seen := map[string]bool{}
	add := func(name string) {
		if key := strings.ToLower(name); !seen[key] && name != AnyColumn {
			names, seen[key] = append(names, name), true
		}
		open = open || name == AnyColumn
	}
	for _, w := range g.writers[d] {
		open = open || w.Output.Columns == nil
		for _, c := range w.Output.Columns {
			add(c.Name)
		}
	}
	written := len(g.writers[d]) > 0 && !open
	for _, w := range g.readers[d] {
		open = open || !written && opaque(w.Output)
		for _, c := range w.Output.Columns {
			for _, from := range c.From {
				if (from.Dataset == d || slices.Contains(g.matches[from.Dataset], d)) && (from.Column != AnyColumn || !written) {
					add(from.Column)
				}
			}
		}
	}
	return names, open
}

// ResolveColumn is Resolve for a name that may end with a dot and a column. A dataset's own name comes first.
func (g *Graph) ResolveColumn(text string) (api.ColumnRef, error) {
	d, err := g.Resolve(text)
	dot := strings.LastIndexByte(text, '.')
	if err == nil || dot < 0 || len(g.lookup(text)) > 0 {
		return api.ColumnRef{Dataset: d}, err
	}
	d, prefixErr := g.Resolve(text[:dot])
	switch {
	case prefixErr == nil:
	case g.nearest(text) == "" || len(g.lookup(text[:dot])) > 0:
		return api.ColumnRef{}, prefixErr
	default:
		return api.ColumnRef{}, err
	}
	name := text[dot+1:]
	names, open := g.Columns(d)
	if i := slices.IndexFunc(names, func(known string) bool { return strings.EqualFold(known, name) }); i >= 0 {
		return api.ColumnRef{Dataset: d, Column: names[i]}, nil
	}
	if name == AnyColumn || open && name != "" && dataflow.Misspelled(name, names) == "" {
		return api.ColumnRef{Dataset: d, Column: name}, nil
	}
	if nearest := dataflow.Nearest(name, names); nearest != "" {
		return api.ColumnRef{}, fmt.Errorf("nothing reads or writes a column %q of %s: did you mean %s.%s?", name, d, d, nearest)
	}
	return api.ColumnRef{}, fmt.Errorf("nothing reads or writes a column %q of %s: weir lineage %[2]s --columns lists them", name, d)
}

// Walk returns each edge once that can be reached from some datasets or columns in one direction, the nearest first.
func (g *Graph) Walk(from []api.ColumnRef, d Direction) (all []Edge) {
	seen := map[api.ColumnRef]bool{}
	for todo := slices.Clone(from); len(todo) > 0; todo = todo[1:] {
		if key := folded(todo[0]); !seen[key] {
			seen[key] = true
			for _, e := range g.Edges(todo[0], d) {
				all, todo = append(all, e), append(todo, e.end(d))
			}
		}
	}
	return all
}

func folded(ref api.ColumnRef) api.ColumnRef {
	ref.Column = strings.ToLower(ref.Column)
	return ref
}
