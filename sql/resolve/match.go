package resolve

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A recognizer is a MATCH_RECOGNIZE clause while it is resolved.
type recognizer struct {
	*scope // of the input
	*Match
	sets     map[string][]string // by the name of a variable or a SUBSET in lower case, its variables
	defining string              // the variable whose condition is being resolved; empty in MEASURES
}

var skips = map[string]plan.Skip{
	"": plan.SkipToNextRow, "TO NEXT ROW": plan.SkipToNextRow, "PAST LAST ROW": plan.SkipPastLastRow,
	"TO FIRST": plan.SkipToFirst, "TO LAST": plan.SkipToLast,
}

func (r *resolver) matchRecognize(x *syntax.MatchRecognize, outer *scope) source {
	rows := r.table(x.Table, outer)
	m := &recognizer{scope: r.scope(rows.names, outer), sets: map[string][]string{}}
	m.Match = &Match{Syntax: x, Input: rows.Relation, Skip: skips[x.Skip], AllRows: x.RowsPerMatch == "ALL ROWS"}
	if x.Show != "" && x.Show != "SHOW EMPTY MATCHES" && x.Show != "OMIT EMPTY MATCHES" { // no match is empty
		unsupported(x, "%s is not supported: "+
			"to find what does not happen in time, end the pattern with [^variable] and give it WITHIN", x.Show)
	}
	m.Pattern, m.Within = m.pattern(x.Pattern), m.within()
	check(x.Pattern, m.Pattern.Check(m.Within > 0))
	m.subsets()
	if x.SkipTo.Name != "" {
		m.SkipTo = m.variables(x.SkipTo)
		check(&x.SkipTo, plan.Match{Pattern: m.Pattern, Skip: m.Skip, SkipTo: m.SkipTo}.CheckSkip())
	}
	if r.Partial != nil {
		m.followMeasures()
	} else {
		ordered := m.keys()
		m.define()
		m.measures(ordered)
	}
	return source{m.Match, namesOf(m.Columns)}
}

// keys resolves PARTITION BY and ORDER BY, and returns the columns that the latter names.
func (m *recognizer) keys() (ordered names) {
	own := func(x syntax.Expr) *named {
		if name, ok := x.(*syntax.Column); ok {
			if c, fields := m.find(name); len(fields) == 0 {
				return c
			}
		}
		return nil
	}
	for _, x := range m.Syntax.PartitionBy {
		e, c := m.key(x), own(x)
		if c == nil {
			unsupported(x, "PARTITION BY of MATCH_RECOGNIZE takes columns: compute this in a subquery")
		}
		m.Partition = append(m.Partition, c.Column)
		m.output(c.name, e)
	}
	if m.Syntax.OrderBy == nil {
		invalid(m.Syntax,
			"MATCH_RECOGNIZE needs ORDER BY with a time attribute: a column with a WATERMARK, or one that is PROCTIME()")
	}
	for _, o := range m.Syntax.OrderBy {
		m.OrderBy = append(m.OrderBy, sortKey(m.value(o.X), o))
		if c := own(o.X); c != nil {
			ordered = append(ordered, *c)
		}
	}
	return ordered
}

// measures adds the columns after those of the partition. ALL ROWS has the sort keys first, and the other ones last.
func (m *recognizer) measures(ordered names) {
	x := m.Syntax
	keep := func(columns names, except []*Column) {
		for _, c := range columns {
			if m.AllRows && !slices.Contains(except, c.Column) {
				m.output(c.name, m.read(x, m.navigation(c.pin(x), false)))
			}
		}
	}
	keep(ordered, m.Partition)
	for _, measure := range x.Measures {
		if measure.Alias.Name == "" {
			invalid(measure, "a measure needs a name: add AS and one")
		}
		m.output(measure.Alias.Name, m.bind(measure.X, m.pinValues(measure.X)))
	}
	keep(m.names, append(ordered.columns(), m.Partition...))
	if m.Columns == nil {
		invalid(x, "MATCH_RECOGNIZE has no columns here: add MEASURES or PARTITION BY")
	}
}

func (m *recognizer) output(name string, value *Expr) {
	if namesOf(m.Columns).positions(nil, name) != nil {
		fail(m.Syntax, syntax.Duplicate, "MATCH_RECOGNIZE has two columns named %s: rename the measure", name)
	}
	m.Columns = append(m.Columns, m.compute(name, value))
}

func (m *recognizer) within() time.Duration {
	x := m.Syntax.Within
	if x == nil {
		return 0
	}
	d, ok := plan.Duration(m.constantExpr(x).Bound)
	if !ok || d <= 0 {
		invalid(x, "WITHIN takes a positive interval of days or smaller units, below 100 years, such as INTERVAL '30' MINUTE")
	}
	return d
}

func (m *recognizer) define() {
	for _, x := range m.Syntax.Define {
		m.defining = m.variables(x.Name)[0]
		if !strings.EqualFold(m.defining, x.Name.Name) {
			invalid(x, "%s is a SUBSET: define its variables instead", x.Name.Name)
		}
		if slices.ContainsFunc(m.Define, func(other MatchDefinition) bool { return other.Variable == m.defining }) {
			fail(x, syntax.Duplicate, "%s is defined twice: join the conditions with AND", x.Name.Name)
		}
		d := MatchDefinition{Variable: m.defining}
		for _, part := range splitAnd(x.Condition) {
			d.Conditions = append(d.Conditions, m.bindConjunct(part, m.pinValues(part)))
		}
		m.Define = append(m.Define, d)
	}
	m.defining = ""
}

// pattern resolves a pattern, and notes its variables.
func (m *recognizer) pattern(x *syntax.Pattern) (p plan.Pattern) {
	switch x.Kind {
	case syntax.PatternVariable, syntax.PatternNot:
		name := strings.ToLower(x.Name.Name)
		if m.sets[name] == nil {
			m.sets[name] = []string{x.Name.Name}
		}
		if p.Variable = m.sets[name][0]; x.Kind == syntax.PatternNot {
			p.Kind = plan.PatternAbsent
		}
	case syntax.PatternSequence:
		p.Kind = plan.PatternSequence
		for _, item := range x.Items {
			p.Parts = append(p.Parts, m.pattern(item).Elements()...)
		}
		if len(p.Parts) == 1 {
			return p.Parts[0]
		}
	case syntax.PatternAlternation:
		p.Kind = plan.PatternChoice
		for _, item := range x.Items {
			p.Parts = append(p.Parts, m.pattern(item))
		}
	case syntax.PatternRepeat:
		p = plan.Pattern{Kind: plan.PatternRepeat, Min: x.Min, Max: x.Max, Reluctant: x.Reluctant}
		p.Parts = []plan.Pattern{m.pattern(x.Items[0])}
	case syntax.PatternPermute:
		unsupported(x, "PERMUTE is not supported: write the orders as alternatives, as in (A B | B A)")
	case syntax.PatternExclude:
		unsupported(x, "the exclusion {- -} is not supported: filter the result on CLASSIFIER()")
	case syntax.PatternStart, syntax.PatternEnd:
		unsupported(x, "the anchors ^ and $ are not supported, because the partition of a stream has no known start or end")
	default:
		unsupported(x, "%s is not supported in a pattern", textOf(x))
	}
	return p
}

func (m *recognizer) subsets() {
	for _, s := range m.Syntax.Subsets {
		var members []string
		for _, v := range s.Variables {
			for _, variable := range m.variables(v) {
				if !slices.Contains(members, variable) {
					members = append(members, variable)
				}
			}
		}
		name := strings.ToLower(s.Name.Name)
		if m.sets[name] != nil {
			fail(s, syntax.Duplicate, "%s is already the name of a variable or a SUBSET: choose another", s.Name.Name)
		}
		m.sets[name] = members
	}
}

// variables returns the variables that a name stands for.
func (m *recognizer) variables(name syntax.Ident) []string {
	set := m.sets[strings.ToLower(name.Name)]
	if set == nil {
		invalid(&name, "the pattern has no variable %s, only %s", name.Name, strings.Join(m.Pattern.Variables(), ", "))
	}
	return set
}
