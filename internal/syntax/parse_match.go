package syntax

import (
	"math"
	"strings"
)

// matchRecognize reads what follows MATCH_RECOGNIZE and its opening parenthesis.
func (p *parser) matchRecognize(input Table) *MatchRecognize {
	m, was := &MatchRecognize{Table: input}, p.inMatch
	p.inMatch = true
	if p.accept("PARTITION BY") {
		m.PartitionBy = commaList(p, p.expr)
	}
	m.OrderBy = p.orderBy()
	if p.accept("MEASURES") {
		m.Measures = commaList(p, p.measure)
	}
	m.RowsPerMatch = strings.TrimSuffix(p.oneOf("ONE ROW PER MATCH", "ALL ROWS PER MATCH"), " PER MATCH")
	if m.RowsPerMatch != "" {
		m.Show = p.oneOf("SHOW EMPTY MATCHES", "OMIT EMPTY MATCHES", "WITH UNMATCHED ROWS", "SHOW TIMEOUT MATCHES")
	}
	p.refuse("AFTER MATCH NO SKIP")
	if p.accept("AFTER MATCH SKIP") {
		p.skip(m)
	}
	p.expect("PATTERN")
	m.Pattern = p.patternGroup("(", ")")
	if p.accept("WITHIN") {
		m.Within = p.primary()
	}
	if p.accept("SUBSET") {
		m.Subsets = commaList(p, func() *Subset {
			name := p.variable()
			p.expect("=")
			return finish(p, name.From, &Subset{Name: name, Variables: parenList(p, p.variable)})
		})
	}
	if p.accept("DEFINE") {
		m.Define = commaList(p, func() *Definition {
			name := p.variable()
			p.expect("AS")
			return finish(p, name.From, &Definition{Name: name, Condition: p.expr()})
		})
	}
	p.expect(")")
	p.inMatch = was
	m.Alias = p.tableAlias()
	return m
}

func (p *parser) variable() Ident { return p.ident("a pattern variable") }

func (p *parser) measure() *SelectItem {
	from := p.pos()
	item := &SelectItem{X: p.expr()}
	p.expect("AS")
	item.Alias = p.ident("the name of a measure")
	return finish(p, from, item)
}

func (p *parser) skip(m *MatchRecognize) {
	switch m.Skip = p.oneOf("PAST LAST ROW", "TO NEXT ROW", "TO FIRST", "TO LAST", "TO"); m.Skip {
	case "":
		p.expected("PAST LAST ROW, TO NEXT ROW, TO FIRST or TO LAST")
	case "TO":
		m.Skip, m.SkipTo = "TO LAST", p.variable()
	case "TO FIRST", "TO LAST":
		m.SkipTo = p.variable()
	}
}

func (p *parser) patternGroup(open, end string) *Pattern {
	p.expect(open)
	pattern := p.pattern()
	p.expect(end)
	return pattern
}

func (p *parser) pattern() *Pattern {
	p.descend()
	defer p.ascend()
	from := p.pos()
	items := []*Pattern{p.patternSequence()}
	for p.accept("|") {
		items = append(items, p.patternSequence())
	}
	if len(items) == 1 {
		return items[0]
	}
	return finish(p, from, &Pattern{Kind: PatternAlternation, Items: items})
}

func (p *parser) patternSequence() *Pattern {
	from := p.pos()
	var items []*Pattern
	for p.peek().IsName() || p.at("(") || p.at("[") || p.at("^") || p.at("{ -") {
		items = append(items, p.quantified(p.pos(), p.patternPrimary()))
	}
	if len(items) == 1 {
		return items[0]
	}
	return finish(p, from, &Pattern{Kind: PatternSequence, Items: items})
}

func (p *parser) patternPrimary() *Pattern {
	from, x := p.pos(), &Pattern{}
	switch {
	case p.at("("):
		return p.patternGroup("(", ")")
	case p.at("{ -"):
		x.Kind, x.Items = PatternExclude, []*Pattern{p.patternGroup("{ -", "- }")}
	case p.accept("["):
		p.expect("^")
		x.Kind, x.Name = PatternNot, p.variable()
		p.expect("]")
	case p.accept("^"):
		x.Kind = PatternStart
	case p.accept("$"):
		x.Kind = PatternEnd
	case p.at("PERMUTE ("):
		p.take()
		x.Kind, x.Items = PatternPermute, parenList(p, p.pattern)
	default:
		x.Name = p.variable()
	}
	return finish(p, from, x)
}

// quantified reads the optional quantifier of a pattern that began at an offset.
func (p *parser) quantified(from int, x *Pattern) *Pattern {
	r := &Pattern{Kind: PatternRepeat, Items: []*Pattern{x}, Max: Unbounded}
	switch at := p.pos(); {
	case p.accept("*"):
	case p.accept("+"):
		r.Min = 1
	case p.accept("?"):
		r.Max = 1
	case !p.at("{ -") && p.accept("{"):
		if !p.at(",") {
			r.Min = p.repetitions()
		}
		if !p.accept(",") {
			r.Max = r.Min
		} else if !p.at("}") {
			r.Max = p.repetitions()
		}
		p.expect("}")
		if r.Max != Unbounded && r.Max < r.Min {
			p.fail(Unexpected, at, "the quantifier asks for at least %d and at most %d rows", r.Min, r.Max)
		}
	default:
		return x
	}
	r.Reluctant = p.accept("?")
	return finish(p, from, r)
}

func (p *parser) repetitions() int {
	from := p.pos()
	n := p.integer()
	if n < 0 || n > math.MaxInt32 {
		p.fail(Unexpected, from, "the bound of a quantifier is between 0 and %d", math.MaxInt32)
	}
	return int(n)
}
