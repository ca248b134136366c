package syntax

import "strings"

// argumentKeywords are the keywords that separate the arguments of the standard's special functions.
var argumentKeywords = map[string][]string{
	"substring": {"FROM", "FOR"},
	"substr":    {"FROM", "FOR"},
	"position":  {"IN"},
	"trim":      {"FROM"},
	"overlay":   {"PLACING", "FROM", "FOR"},
}

// call reads the arguments and clauses that follow the name of a function.
func (p *parser) call(name Name) *Call {
	c := &Call{Name: name}
	p.expect("(")
	if !p.at(")") {
		c.Distinct = p.quantifier()
		c.Args = p.arguments(strings.ToLower(name.String()))
		c.OrderBy = p.orderBy()
		c.IgnoreNulls = p.ignoreNulls()
	}
	p.expect(")")
	if p.accept("WITHIN GROUP (") {
		if c.WithinGroup = p.orderBy(); c.WithinGroup == nil {
			p.expected("ORDER BY")
		}
		p.expect(")")
	}
	if p.accept("FILTER (") {
		p.accept("WHERE")
		c.Filter = p.expr()
		p.expect(")")
	}
	if p.dialect != DuckDB && !c.IgnoreNulls {
		c.IgnoreNulls = p.ignoreNulls()
	}
	if p.accept("OVER") {
		if from := p.pos(); p.at("(") {
			c.Over = p.window()
		} else {
			c.Over = finish(p, from, &Window{Base: p.ident("a window")})
		}
	}
	return finish(p, name[0].From, c)
}

// quantifier takes DISTINCT or ALL before an argument, unless that is the name of a column, and reports DISTINCT.
func (p *parser) quantifier() bool {
	return (p.inQuery || p.startsValue(p.i+1)) && p.oneOf("DISTINCT", "ALL") == "DISTINCT"
}

var infixWords = wordSet("and or is in not like between")

// startsValue reports whether the i-th token starts a value rather than continuing one.
func (p *parser) startsValue(i int) bool {
	t := p.token(i)
	return t.Kind != EndToken && t.Kind != SymbolToken && !infixWords.has(t) || t.Is("(")
}

func (p *parser) ignoreNulls() bool {
	return p.oneOf("IGNORE NULLS", "RESPECT NULLS") == "IGNORE NULLS"
}

func (p *parser) arguments(function string) []Expr {
	var args []Expr
	switch from := p.pos(); {
	case function == "trim" && (p.at("BOTH") || p.at("LEADING") || p.at("TRAILING")) && p.startsValue(p.i+1):
		side := &KeywordArg{Keyword: p.oneOf("BOTH", "LEADING", "TRAILING")}
		if !p.at("FROM") {
			side.Value = p.expr()
		}
		args = []Expr{finish(p, from, side)}
	case p.dialect != DuckDB && flinkArguments(function) != nil:
		return flinkArguments(function)(p)
	case p.dialect != DuckDB && sparkArguments(function) != nil:
		return sparkArguments(function)(p)
	case function == "trim" && p.inQuery && p.dialect == Spark && p.at("FROM"):
	case function == "position":
		args = commaList(p, func() Expr { return p.exprFrom(precIn + 1) })
	default:
		args = commaList(p, p.argument)
	}
	for {
		from := p.pos()
		keyword := p.oneOf(argumentKeywords[function]...)
		if keyword == "" {
			return args
		}
		args = append(args, finish(p, from, &KeywordArg{Keyword: keyword, Value: p.expr()}))
	}
}

func (p *parser) argument() Expr {
	if !p.peek().IsName() || !p.ahead(1).Is("=>") && !p.ahead(1).Is(":=") {
		return p.argumentValue()
	}
	name := p.ident("the name of an argument")
	p.take()
	return finish(p, name.From, &NamedArg{Name: name, Value: p.argumentValue()})
}

var windowWords = wordSet("partition order rows range groups")

func (p *parser) window() *Window {
	w, from := &Window{}, p.pos()
	p.expect("(")
	if p.peek().IsName() && !windowWords.has(p.peek()) && !p.atDistribution() {
		w.Base = p.ident("a window")
	}
	if p.accept("PARTITION BY") || p.dialect == Spark && p.accept("DISTRIBUTE BY") {
		w.PartitionBy = commaList(p, p.expr)
	}
	w.OrderBy = p.orderBy()
	if w.OrderBy == nil && p.dialect == Spark && p.accept("SORT BY") {
		w.OrderBy = commaList(p, p.order)
	}
	if w.Unit = p.oneOf("ROWS", "RANGE", "GROUPS"); w.Unit != "" {
		between := p.accept("BETWEEN")
		w.Start = p.bound()
		if between {
			p.expect("AND")
			w.End = p.bound()
		}
		if p.accept("EXCLUDE") {
			if w.Exclude = p.oneOf("CURRENT ROW", "GROUP", "TIES", "NO OTHERS"); w.Exclude == "" {
				p.expected("CURRENT ROW, GROUP, TIES or NO OTHERS")
			}
		}
	}
	p.expect(")")
	return finish(p, from, w)
}

func (p *parser) bound() *Bound {
	from := p.pos()
	b := &Bound{Kind: p.oneOf("CURRENT ROW", "UNBOUNDED PRECEDING", "UNBOUNDED FOLLOWING")}
	if b.Kind == "" {
		b.Offset = p.expr()
		if b.Kind = p.oneOf("PRECEDING", "FOLLOWING"); b.Kind == "" {
			p.expected("PRECEDING or FOLLOWING")
		}
	}
	return finish(p, from, b)
}

// orderBy reads an optional ORDER BY.
func (p *parser) orderBy() []*Order {
	if !p.accept("ORDER BY") {
		return nil
	}
	return commaList(p, p.order)
}

func (p *parser) order() *Order {
	from := p.pos()
	o := &Order{X: p.exprOrAll(), Direction: p.oneOf("ASC", "DESC")}
	if p.accept("NULLS") {
		if o.Nulls = p.oneOf("FIRST", "LAST"); o.Nulls == "" {
			p.expected("FIRST or LAST")
		}
	}
	return finish(p, from, o)
}

func (p *parser) exprOrAll() Expr {
	if from := p.pos(); p.accept("ALL") {
		return finish(p, from, &Keyword{Word: "ALL"})
	}
	return p.expr()
}
