package frames

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// An instance is one occurrence of a DataFrame in a plan. A self-join has two with the same plan id.
type instance struct{ columns []named }

// A scope finds the columns that expressions name.
type scope struct {
	*Translator
	columns, hidden []named
	inputs          []*instance
	lambdas         []*syntax.Call // around the expression, from the outside in; see fieldWithin
	fallbacks       [][]named      // for names that the columns lack; the last one comes first
	around          *scope
	rows            *block   // of its dataset
	of              *dataset // nil if it has the columns of several
}

func (d *dataset) scope() *scope {
	return &scope{
		Translator: d.Translator, columns: d.columns, hidden: d.hidden, inputs: []*instance{d.instance}, around: d.outer,
		of: d, rows: d.block,
	}
}

// wideScope is that of a filter or a sort.
func (d *dataset) wideScope() *scope {
	s := d.scope()
	s.fallbacks = d.earlier
	return s
}

func (c named) within(qualifier []string) bool {
	skipped := len(c.qualifier) - len(qualifier)
	return skipped >= 0 && slices.EqualFunc(c.qualifier[skipped:], qualifier, strings.EqualFold)
}

func hasName(name string) func(named) bool {
	return func(c named) bool { return strings.EqualFold(c.name, name) }
}

// A match is a column in the spelling of a name, and the fields that the name goes on to.
type match struct {
	named
	fields []string
}

// matchName returns nil if no column has a name with so many parts of a qualifier, or more.
func matchName(columns []named, parts []string, qualifiers int) (found *match) {
	for n := len(parts) - 1; n >= qualifiers && found == nil; n-- {
		for _, c := range columns {
			switch {
			case !strings.EqualFold(c.name, parts[n]) || !c.within(parts[:n]):
			case found == nil:
				c.name = parts[n]
				found = &match{c, parts[n+1:]}
			case !found.sameAs(c):
				mistake("AMBIGUOUS_REFERENCE", "several columns are named %s: "+
					"take it from its DataFrame, as in df[%q], or rename one", sqltext.NameOf(parts[:n+1]), parts[n])
			}
		}
	}
	return found
}

// find returns what a name means, or nil. planID may be nil.
func (s *scope) find(parts []string, planID *int64) *match {
	if s == nil {
		return nil
	}
	in := func(columns, hidden []named) *match {
		if planID != nil {
			return s.matchPlan(columns, hidden, parts, *planID)
		}
		if m := matchName(columns, parts, 0); m != nil {
			return m
		}
		return matchName(hidden, parts, 1)
	}
	m := in(s.columns, s.hidden)
	for i := len(s.fallbacks) - 1; m == nil && i >= 0; i-- {
		m = in(s.fallbacks[i], nil)
	}
	if m == nil && strings.EqualFold(parts[0], "_metadata") && len(s.visibleScans()) == 1 {
		return s.fileColumn(parts...)
	}
	if m == nil {
		return s.around.find(parts, planID)
	}
	return m
}

// matchPlan finds df.name. Of several instances of df, one that is a direct input wins.
func (s *scope) matchPlan(columns, hidden []named, parts []string, planID int64) *match {
	var direct, others []*match
	all, shown := slices.Concat(columns, hidden), false
	for _, in := range s.plans[planID] {
		m := matchName(in.columns, parts, 0)
		if m == nil {
			continue
		}
		i := slices.IndexFunc(all, m.sameAs)
		if i < 0 || shown && i >= len(columns) { // the key of a self-join by name is that of the left side
			continue
		}
		m.attribute, m.qualifier, shown = all[i].attribute, all[i].qualifier, i < len(columns)
		if slices.Contains(s.inputs, in) {
			direct = append(direct, m)
		} else {
			others = append(others, m)
		}
	}
	if len(direct) > 1 || direct == nil && len(others) > 1 {
		ambiguousPlan(sqltext.NameOf(parts))
	}
	return cmp.Or(append(direct, others...)...)
}

func ambiguousPlan(name string) {
	mistake("AMBIGUOUS_COLUMN_REFERENCE", "both sides of a join have the DataFrame of column %s: "+
		`name the sides with alias("a") and alias("b"), and write col("a.%s")`, name, name)
}

// lookup is find for a name that must exist.
func (s *scope) lookup(name string, planID *int64) *match {
	parts := nameParts(name)
	m := s.find(parts, planID)
	if m == nil && planID != nil {
		mistake("CANNOT_RESOLVE_DATAFRAME_COLUMN",
			"column %s belongs to another DataFrame, or was dropped or replaced: write col(%q)", name, name)
	}
	if m == nil {
		s.unknown(parts)
	}
	return m
}

func (s *scope) unknown(parts []string) {
	var known []string
	for _, c := range s.columns {
		known = append(known, sqltext.NameOf(append(slices.Clip(c.qualifier), c.name)))
	}
	mistake("UNRESOLVED_COLUMN.WITH_SUGGESTION",
		"column %s cannot be resolved: the columns are [%.600s]", sqltext.NameOf(parts), strings.Join(known, ", "))
}

// name translates a name that may also be a variable, or a function such as current_date.
func (s *scope) name(x *syntax.Column) syntax.Expr {
	if m := s.find(x.Name.Parts(), nil); m != nil {
		return m.ref(m.fields...)
	}
	if strings.EqualFold(x.Name.String(), "grouping__id") {
		return call("grouping_id")
	}
	if _, err := s.probe(selecting(x)); err != nil {
		s.unknown(x.Name.Parts())
	}
	return x
}

// star returns the columns of a qualifier, which may be empty, or the fields of a struct.
func (s *scope) star(target []string) (all []syntax.Expr) {
	if len(target) == 0 {
		return refs(s.columns)
	}
	var found []named
	for i, c := range slices.Concat(s.hidden, s.columns) {
		selected := i < len(s.hidden) && slices.ContainsFunc(s.columns, c.sameAs)
		if c.within(target) && !selected {
			found = append(found, c)
		}
	}
	if found != nil {
		return refs(found)
	}
	if m := s.find(target, nil); m != nil {
		if t := s.fieldOf(m.ref(m.fields...)).Type; isStruct(t) {
			for _, f := range t.Fields {
				all = append(all, m.ref(append(slices.Clip(m.fields), f.Name)...))
			}
			return all
		}
	}
	mistake("CANNOT_RESOLVE_STAR_EXPAND", "%s.* needs a struct or an alias of that name", sqltext.NameOf(target))
	return nil
}

// columnsOf returns df["*"].
func (s *scope) columnsOf(planID int64) (found []named) {
	all, matches := slices.Concat(s.columns, s.hidden), 0
	for _, in := range s.plans[planID] {
		var present []named
		for _, c := range in.columns {
			if i := slices.IndexFunc(all, c.sameAs); i >= 0 {
				present = append(present, all[i])
			}
		}
		if len(present) == len(in.columns) {
			found, matches = present, matches+1
		}
	}
	if matches > 1 {
		ambiguousPlan("*")
	}
	if matches == 0 {
		mistake("CANNOT_RESOLVE_DATAFRAME_COLUMN", `some columns of df["*"] were dropped or replaced: write col("*")`)
	}
	return found
}
