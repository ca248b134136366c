package lineage

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A field is a column of a table or a query in a batch statement. One with the name AnyColumn stands for any number.
type field struct {
	name, typ string
	table     []string // the name or the alias of its table
	from      origins
	hidden    bool // it needs the name of its table, because USING has merged it with another
}

// A relation is the columns of a table or a query. It is immutable.
type relation []field

func isOpen(f field) bool { return f.name == AnyColumn }

// in reports whether a field belongs to a table, whose name may lack its database. Any field is in a table without a name.
func (f field) in(table []string) bool {
	if len(table) == 0 {
		return !f.hidden
	}
	n := min(len(table), len(f.table))
	return n > 0 && (n > 1 || len(table) == 1) && slices.EqualFunc(table[len(table)-n:], f.table[len(f.table)-n:], strings.EqualFold)
}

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

// index returns the position of a column of a table, or -1.
func (r relation) index(table []string, name string) int {
	return slices.IndexFunc(r, func(f field) bool { return strings.EqualFold(f.name, name) && f.in(table) })
}

// of returns the columns of a table.
func (r relation) of(table []string) relation {
	return slices.DeleteFunc(slices.Clone(r), func(f field) bool { return !f.in(table) })
}

func (r relation) visible() relation { return r.of(nil) }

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
		out = append(out, field{name: name, from: r.at(i)})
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

// aliased returns the columns under an alias, or else under the name of their table, which may be nil.
func (r relation) aliased(alias syntax.Alias, name syntax.Name) relation {
	out, table := r.visible().renamed(syntax.Names(alias.Columns)), name.Parts()
	if alias.Name.Name != "" {
		table = []string{alias.Name.Name}
	}
	for i := range out {
		out[i].table = table
	}
	return out
}

// unionByName returns the columns of both relations, with one for each name.
func (r relation) unionByName(other relation) relation {
	out := slices.Clone(r)
	for _, f := range other {
		if i := out.index(nil, f.name); i >= 0 {
			out[i].from = union(out[i].from, f.from)
		} else {
			out = append(out, field{name: f.name, typ: f.typ, from: f.from})
		}
	}
	return out
}

// unionByPosition returns the columns of r with the values of both relations.
func (r relation) unionByPosition(other relation) relation {
	out, open := slices.Clone(r), false
	for i, f := range r {
		if open = open || isOpen(f); open {
			out[i].from = union(f.from, other[min(slices.IndexFunc(r, isOpen), max(len(other)-1, 0)):].origins())
		} else {
			out[i].from = union(f.from, other.at(i))
		}
	}
	return out
}

// A scope has the names that an expression can use.
type scope struct {
	outer   *scope
	ctes    map[string]relation // by name in lower case
	columns relation
	aliases relation // the items of the SELECT so far
	windows []*syntax.NamedWindow
}

func (sc *scope) cte(name syntax.Name) (relation, bool) {
	for ; sc != nil && len(name) == 1; sc = sc.outer {
		if r, ok := sc.ctes[strings.ToLower(name[0].Name)]; ok {
			return r, true
		}
	}
	return nil, false
}

// resolve returns the origins of a column, whose name may start with a table and end with fields.
func (sc *scope) resolve(name []string) origins {
	for in := sc; in != nil; in = in.outer {
		for n := min(len(name)-1, 3); n > 0; n-- {
			if from, ok := in.columns.of(name[:n]).find(name[:n], name[n]); ok {
				return from
			}
		}
	}
	for in := sc; in != nil; in = in.outer {
		for _, r := range []relation{in.columns, in.aliases} {
			if i := r.index(nil, name[0]); i >= 0 {
				return r[i].from
			}
		}
		if from, ok := in.columns.find(nil, name[0]); ok {
			return from
		}
	}
	if sc == nil {
		return nil
	}
	return sc.columns.of(name).origins() // the name of a table stands for its whole row
}

// find returns the origins of a column of a table. If several tables may have it, they are some columns of each.
func (r relation) find(table []string, name string) (origins, bool) {
	if i := r.index(table, name); i >= 0 {
		return r[i].from, true
	}
	open := slices.DeleteFunc(slices.Clone(r), func(f field) bool { return !isOpen(f) })
	if len(open) == 1 {
		return open[0].from.member(name), true
	}
	return open.origins(), len(open) > 0
}
