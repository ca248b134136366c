package lineage

import (
	"slices"
	"strings"
)

// A field is a column of a table or a query in a batch statement. One with the name AnyColumn stands for any number.
type field struct {
	name, typ string
	from      origins
	copied    bool // its values are those of its origins, unchanged
}

// A relation is the columns of a table or a query. It is immutable.
type relation []field

func isOpen(f field) bool { return f.name == AnyColumn }

// names returns the names of the columns, or nil if they are not all known.
func (r relation) names() (all []string) {
	if slices.ContainsFunc(r, isOpen) {
		return nil
	}
	for _, f := range r {
		all = append(all, f.name)
	}
	return all
}

func (r relation) origins() origins {
	all := make([]origins, len(r))
	for i, f := range r {
		all[i] = f.from
	}
	return union(all...)
}

// at returns the origins of the column at a position. After columns that are not known, it may be any of the rest.
func (r relation) at(i int) origins {
	if open := slices.IndexFunc(r, isOpen); open >= 0 && open <= i {
		return r[open:].origins()
	}
	if i < len(r) {
		return r[i].from
	}
	return nil
}

// into returns the columns that get the values by position.
func (r relation) into(names []string) (out relation) {
	for i, name := range names {
		copied := i < len(r) && r[i].copied && !slices.ContainsFunc(r[:i+1], isOpen)
		out = append(out, field{name: name, from: r.at(i), copied: copied})
	}
	return out
}

// renamed gives the first columns other names.
func (r relation) renamed(names []string) relation {
	kept := min(len(names), len(r))
	if open := slices.IndexFunc(r, isOpen); open >= 0 {
		kept = min(kept, open)
	}
	return append(r.into(names), r[kept:]...)
}

// unionByName returns the columns of both relations, with one for each name.
func (r relation) unionByName(other relation) relation {
	out := slices.Clone(r)
	for _, f := range other {
		if i := slices.IndexFunc(out, func(known field) bool { return strings.EqualFold(known.name, f.name) }); i >= 0 {
			out[i].copied = bothCopy(out[i].copied, out[i].from, f.copied, f.from)
			out[i].from = union(out[i].from, f.from)
		} else {
			out = append(out, f)
		}
	}
	return out
}

// bothCopy reports whether a column that is written twice has only copies. A declaration has no origins.
func bothCopy(a bool, fromA origins, b bool, fromB origins) bool {
	return (a || b) && (a || fromA == nil) && (b || fromB == nil)
}
