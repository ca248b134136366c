package syntax

import (
	"slices"
	"strings"
)

// This file has the rules for expressions and queries that only Spark has.

var (
	higherOrder = wordSet(`transform filter exists forall aggregate reduce zip_with array_sort map_filter map_zip_with
		transform_keys transform_values`)
	unitFunctions = wordSet("dateadd date_add datediff date_diff timediff")

	// sparkNames are the reserved words that Spark takes as the name of a column.
	sparkNames = wordSet(`analyse analyze array asc asymmetric check column constraint deferrable desc do end foreign group
		initially lambda offset only order placing primary references returning show summarize symmetric to unique variadic`)
)

// sparkArguments returns the rule for the arguments of a function that has a syntax of its own in Spark, or nil.
func sparkArguments(function string) func(*parser) []Expr {
	switch {
	case higherOrder[function]:
		return func(p *parser) []Expr { return commaList(p, p.lambdaOrArgument) }
	case function == "struct" || function == "arrays_zip":
		return func(p *parser) []Expr { return commaList(p, p.aliasedExpr) }
	case unitFunctions[function]:
		return func(p *parser) []Expr {
			first, args := p.peek(), commaList(p, p.argument)
			if len(args) == 3 && first.Kind == WordToken && args[0].Pos() == first.Span {
				args[0] = &Keyword{Span: first.Span, Word: strings.ToUpper(first.Text)}
			}
			return args
		}
	}
	return nil
}

// lambdaOrArgument reads x -> body, (x, y) -> body or any other argument.
func (p *parser) lambdaOrArgument() Expr {
	from, l := p.pos(), &Lambda{}
	switch {
	case p.peek().IsName() && p.ahead(1).Is("->"):
		l.Params = []Ident{p.columnName()}
	case p.at("(") && p.token(p.brackets[p.i].close+1).Is("->"):
		l.Params = p.distinctColumns()
	default:
		return p.argument()
	}
	p.expect("->")
	outer := p.variables
	p.variables = slices.Concat(outer, l.Params)
	l.Body = p.expr()
	p.variables = outer
	return finish(p, from, l)
}

func (p *parser) isVariable(name string) bool {
	return slices.ContainsFunc(p.variables, func(v Ident) bool { return strings.EqualFold(v.Name, name) })
}

// aliasedExpr reads an expression with an optional alias.
func (p *parser) aliasedExpr() Expr {
	item := p.selectItem()
	if item.Alias.Name == "" {
		return item.X
	}
	return &Aliased{Span: item.Span, X: item.X, Names: []Ident{item.Alias}}
}

// adjacentStrings reads a string, which Spark joins with those that follow it.
func (p *parser) adjacentStrings() string {
	parts := []string{p.take().Text}
	for p.dialect == Spark && p.peek().Kind == StringToken {
		parts = append(parts, p.take().Text)
	}
	return strings.Join(parts, "")
}

// likePattern reads a pattern, or ANY or ALL with a list of them.
func (p *parser) likePattern(least int) Expr {
	if p.dialect != Spark || !p.at("ANY (") && !p.at("SOME (") && !p.at("ALL (") {
		return p.exprFrom(least)
	}
	from := p.pos()
	return finish(p, from, &Quantified{Quantifier: strings.Replace(p.oneOf("ANY", "SOME", "ALL"), "SOME", "ANY", 1), X: p.parenthesized()})
}

// atVariantPath reports whether :name follows a value without blanks.
func (p *parser) atVariantPath(x Expr) bool {
	_, isLiteral := x.(*Literal)
	return p.dialect == Spark && p.inQuery && !isLiteral && p.at(":") && p.adjacent() && (p.ahead(1).IsName() || p.ahead(1).Is("[")) && p.ahead(1).From == p.peek().To
}

func (p *parser) variantPath(x Expr) Expr {
	path := &VariantPath{X: x}
	var steps strings.Builder
	member := func(name string) {
		if strings.ContainsAny(name, `'\`) {
			p.fail(Refused, p.pos(), "a name in a path cannot have a quote or a backslash: use variant_get")
		}
		path.Last = name
		steps.WriteString("['" + name + "']")
	}
	for p.take(); ; {
		switch {
		case p.accept("["):
			if p.peek().Kind == StringToken {
				member(p.take().Text)
			} else {
				steps.WriteString("[" + p.digits() + "]")
			}
			p.expect("]")
		case steps.Len() == 0 || p.accept("."):
			member(p.columnName().Name)
		default:
			path.Steps = steps.String()
			return path
		}
	}
}

// intervalFields reads the DAY TO SECOND of a type.
func (p *parser) intervalFields() string {
	fields := " " + unitOf(p.take())
	if p.at("TO") && unitOf(p.ahead(1)) != "" {
		p.take()
		fields += " to " + unitOf(p.take())
	}
	return strings.ToLower(fields)
}

func (p *parser) atDistribution() bool {
	return p.dialect == Spark && (p.at("SORT BY") || p.at("DISTRIBUTE BY") || p.at("CLUSTER BY"))
}

// distribution reads CLUSTER BY, or DISTRIBUTE BY and SORT BY.
func (p *parser) distribution() (keys []Expr, order []*Order) {
	if p.accept("CLUSTER BY") {
		keys = commaList(p, p.expr)
		for _, x := range keys {
			order = append(order, &Order{Span: x.Pos(), X: x})
		}
		return keys, order
	}
	if p.accept("DISTRIBUTE BY") {
		keys = commaList(p, p.expr)
	}
	if p.accept("SORT BY") {
		order = commaList(p, p.order)
	}
	return keys, order
}

// atBareValues reports whether the i-th token starts VALUES 1, 2, whose rows have no parentheses.
func (p *parser) atBareValues(i int) bool {
	next, after := p.token(i+1), p.token(i+2)
	return p.dialect == Spark && p.token(i).Is("VALUES") && (next.Kind == NumberToken || next.Kind == StringToken ||
		p.inQuery && next.Is("-") && after.Kind == NumberToken ||
		next.Is("NULL") || next.Is("TRUE") || next.Is("FALSE") || (plainName(next) || next.Is("ARRAY") || next.Is("CAST")) && (after.Is("(") || after.Kind == StringToken))
}

func (p *parser) values() *Values {
	from := p.take().From
	return finish(p, from, &Values{Rows: commaList(p, p.row)})
}

// inlineTable reads the alias that may follow VALUES.
func (p *parser) inlineTable(v *Values) Table {
	return finish(p, v.From, &DerivedTable{Query: &Query{Span: v.Span, Body: v}, Alias: p.tableAlias()})
}

// oneOrList reads an item, or several in parentheses.
func oneOrList[T any](p *parser, item func() T) []T {
	if p.at("(") {
		return parenList(p, item)
	}
	return []T{item()}
}

func (p *parser) pivot(t Table) *Pivot {
	x := &Pivot{Table: t, Aggregates: commaList(p, p.selectItem)}
	p.expect("FOR")
	x.For = oneOrList(p, p.primary)
	p.expect("IN")
	x.In = parenList(p, p.selectItem)
	p.expect(")")
	x.Alias = p.tableAlias()
	return x
}

func (p *parser) unpivot(t Table) *Unpivot {
	x := &Unpivot{Table: t, IncludeNulls: p.oneOf("INCLUDE NULLS", "EXCLUDE NULLS") == "INCLUDE NULLS"}
	p.expect("(")
	x.Values = oneOrList(p, p.columnName)
	p.expect("FOR")
	x.For = p.columnName()
	p.expect("IN")
	x.In = parenList(p, p.selectItem)
	p.expect(")")
	x.Alias = p.tableAlias()
	return x
}

func (p *parser) sample(t Table) *Sample {
	x := &Sample{Table: t, Size: p.expr(), Unit: p.oneOf("PERCENT", "ROWS")}
	if x.Unit == "" {
		p.expected("PERCENT or ROWS")
	}
	p.expect(")")
	if p.at("REPEATABLE (") {
		p.fail(Refused, p.pos(), "TABLESAMPLE cannot repeat the rows that Spark draws: remove REPEATABLE, or filter on a hash of a key")
	}
	if alias := aliasOf(t); alias != nil && alias.Name.Name == "" {
		*alias = p.tableAlias()
	}
	return x
}
