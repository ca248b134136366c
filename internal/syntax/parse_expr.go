package syntax

import "strings"

// How tightly operators bind, loosest first. DuckDB's order is that of its version 2, which differs from PostgreSQL's.
const (
	precArrow = iota + 1
	precOr
	precAnd
	precNot
	precIs
	precCompare
	precIn // also BETWEEN and LIKE
	precOther
	precBitOr
	precBitXor
	precBitAnd
	precShift
	precAdd
	precMultiply
	precPower
	precCollate
	precAt
	precUnary
	precPostfix
)

// precedence returns how tightly a binary or postfix operator binds, or 0 if the dialect has no such operator.
func (d Dialect) precedence(op string) int {
	pick := func(spark, duckdb int) int {
		if d != DuckDB {
			return spark
		}
		return duckdb
	}
	switch op {
	case "->":
		return precArrow
	case "OR":
		return precOr
	case "AND":
		return precAnd
	case "IS", "IS DISTINCT FROM", "IS NOT DISTINCT FROM":
		return pick(precCompare, precIs)
	case "ISNULL", "NOTNULL":
		return pick(0, precIs)
	case "=", "<>", "<", "<=", ">", ">=":
		return precCompare
	case "IN", "BETWEEN", "LIKE", "ILIKE":
		return pick(precCompare, precIn)
	case "RLIKE", "REGEXP":
		return pick(precCompare, 0)
	case "SIMILAR TO":
		return pick(precCompare, precIn)
	case "GLOB", "~", "!~", "~~", "!~~", "~~*", "!~~*", "~~~":
		return pick(0, precIn)
	case "|":
		return pick(precBitOr, precShift)
	case "&":
		return pick(precBitAnd, precShift)
	case "^":
		return pick(precBitXor, precPower)
	case "<<", ">>", ">>>":
		return precShift
	case "||":
		return pick(precAdd, precOther)
	case "->>", "^@", "@>", "<@", "&&", "<->", "<=>":
		return pick(0, precOther)
	case "+", "-":
		return precAdd
	case "*", "/", "%":
		return precMultiply
	case "DIV":
		return pick(precMultiply, 0)
	case "//":
		return pick(0, precMultiply)
	case "**":
		return pick(0, precPower)
	case "AT TIME ZONE":
		return pick(0, precAt)
	case "COLLATE":
		return precCollate
	}
	return 0
}

// prefixPrecedence returns how tightly a unary operator binds.
func (d Dialect) prefixPrecedence(op string) int {
	switch {
	case op == "NOT":
		return precNot
	case op == "~" && d == DuckDB:
		return precShift
	}
	return precUnary
}

// operator returns the usual spelling of what may be an operator at the next token, and its number of tokens.
func (p *parser) operator() (op string, not bool, n int) {
	t := p.peek()
	switch {
	case t.Is("=="):
		return "=", false, 1
	case t.Is("!="):
		return "<>", false, 1
	case t.Is("&&") && p.dialect != DuckDB:
		return "AND", false, 1
	case t.Is("<=>") && p.dialect != DuckDB:
		return "IS NOT DISTINCT FROM", false, 1
	case t.Kind == SymbolToken:
		return t.Text, false, 1
	case t.Kind != WordToken:
		return "", false, 0
	case t.Is("NOT"):
		for _, op := range []string{"IN", "BETWEEN", "LIKE", "ILIKE", "RLIKE", "REGEXP", "SIMILAR TO"} {
			if n := p.match("NOT " + op); n > 0 {
				return op, true, n
			}
		}
	}
	for _, op := range []string{"IS DISTINCT FROM", "IS NOT DISTINCT FROM", "SIMILAR TO", "AT TIME ZONE"} {
		if n := p.match(op); n > 0 {
			return op, false, n
		}
	}
	return strings.ToUpper(t.Text), false, 1
}

func (p *parser) expr() Expr { return p.exprFrom(precArrow) }

// exprFrom reads an expression whose operators bind at least as tightly as least.
func (p *parser) exprFrom(least int) Expr {
	p.descend()
	defer p.ascend()
	from := p.pos()
	if p.at("~") && least > p.dialect.prefixPrecedence("~")+1 {
		p.ambiguous()
	}
	return p.operations(from, p.prefixed(), least)
}

// operations reads the operators after a first operand that bind at least as tightly as least.
func (p *parser) operations(from int, x Expr, least int) Expr {
	for last := precPostfix; ; {
		op, not, n := p.operator()
		prec := p.dialect.precedence(op)
		if op == "->" && p.dialect == DuckDB && least <= precOther {
			if last == precIn { // as in a IN (b) -> c
				p.ambiguous()
				return x
			}
			p.i += n
			x, last = finish(p, from, &Binary{Op: op, Left: x, Right: p.afterArrow()}), precOther
			continue
		}
		if prec < least {
			return x
		}
		// DuckDB does not chain predicates, so it gives the second in a -> b IN (c) IN (d) to the whole ->.
		isChained := p.arrows > 0 && prec == precIn && last <= precIn
		if prec > max(last, precIn) || isChained { // as in a IS NULL + 1
			p.ambiguous()
			return x
		}
		p.i += n
		x, last = finish(p, from, p.infix(x, op, not, prec)), prec
	}
}

// afterArrow reads the right side of DuckDB's ->, which is both a JSON operator and a lambda. To its left it binds as
// ->> does. To its right it takes a whole expression, unless a path goes on: a -> b ->> c is (a -> b) ->> c.
func (p *parser) afterArrow() Expr {
	p.descend()
	defer p.ascend()
	p.arrows++
	defer func() { p.arrows-- }()
	from := p.pos()
	first := p.exprFrom(precOther + 1)
	if p.at("->") || p.at("->>") {
		return first
	}
	return p.operations(from, first, precArrow)
}

// ambiguous refuses an operator whose operands no order of precedence decides, and which systems group differently.
func (p *parser) ambiguous() {
	p.fail(Unexpected, p.pos(), "%q needs parentheses here to show what it applies to", p.peek().Text)
}

// infix reads what follows an operator.
func (p *parser) infix(x Expr, op string, not bool, prec int) Expr {
	switch op {
	case "IS":
		is := &Is{X: x, Not: p.accept("NOT"), What: p.oneOf("NULL", "TRUE", "FALSE", "UNKNOWN")}
		if is.What == "" && p.dialect != DuckDB {
			is.What = strings.TrimSuffix(p.oneOf("JSON VALUE", "JSON SCALAR", "JSON ARRAY", "JSON OBJECT", "JSON"), " VALUE")
		}
		if is.What == "" {
			p.expected("NULL, TRUE, FALSE or DISTINCT FROM")
		}
		return is
	case "ISNULL", "NOTNULL":
		return &Is{X: x, Not: op == "NOTNULL", What: "NULL"}
	case "IN":
		in := &In{X: x, Not: not}
		switch {
		case p.atSubquery():
			in.Query = p.subquery()
		case p.at("(") || p.dialect != DuckDB:
			in.List = parenList(p, p.expr)
		default:
			in.Value = p.postfixed()
		}
		return in
	case "BETWEEN":
		low := p.exprFrom(prec + 1)
		p.expect("AND")
		return &Between{X: x, Not: not, Low: low, High: p.exprFrom(prec + 1)}
	case "LIKE", "ILIKE", "RLIKE", "REGEXP", "GLOB", "SIMILAR TO":
		if op == "REGEXP" {
			op = "RLIKE"
		}
		like := &Like{X: x, Not: not, Op: op, Pattern: p.likePattern(prec + 1)}
		if p.accept("ESCAPE") {
			like.Escape = p.exprFrom(prec + 1)
		}
		return like
	case "COLLATE":
		return &Collate{X: x, Name: p.name("the name of a collation")}
	}
	if from := p.pos(); prec == precCompare && (p.dialect == DuckDB || p.brackets[p.i+1].query) && (p.at("ANY (") || p.at("SOME (") || p.at("ALL (")) {
		q := &Quantified{Quantifier: "ANY"}
		if p.take().Is("ALL") {
			q.Quantifier = "ALL"
		}
		q.X = p.parenthesized()
		return &Binary{Op: op, Left: x, Right: finish(p, from, q)}
	}
	return &Binary{Op: op, Left: x, Right: p.exprFrom(prec + 1)}
}

func (p *parser) prefixed() Expr {
	from := p.pos()
	op := p.oneOf("NOT", "-", "+", "~")
	if op == "" && p.accept("!") {
		op = "NOT"
	}
	if op == "" && p.inMatch && p.ahead(1).Kind == WordToken && !infixWords.has(p.ahead(1)) && p.ahead(2).Is("(") {
		op = p.oneOf("RUNNING", "FINAL")
	}
	if op == "" {
		return p.postfixed()
	}
	return finish(p, from, &Unary{Op: op, X: p.exprFrom(p.dialect.prefixPrecedence(op) + 1)})
}

// postfixed reads a primary expression with its casts, subscripts and fields.
func (p *parser) postfixed() Expr {
	from := p.pos()
	x := p.primary()
	for {
		switch {
		case p.accept("::"):
			x = &Cast{X: x, Type: p.dataType(), Shorthand: true}
		case p.atVariantPath(x):
			x = p.variantPath(x)
		case p.accept("["):
			x = p.subscript(x)
		case p.accept("."):
			name := p.ident("a name after the dot")
			if p.dialect == DuckDB && p.at("(") { // x.f(y) is f(x, y)
				call := p.call(Name{name})
				call.Args = append([]Expr{x}, call.Args...)
				x = call
			} else {
				x = &Field{X: x, Name: name}
			}
		default:
			return x
		}
		finish(p, from, x)
	}
}

func (p *parser) subscript(x Expr) Expr {
	var low Expr
	if !p.at(":") {
		low = p.expr()
	}
	if !p.colon() {
		p.expect("]")
		return &Index{X: x, Index: low}
	}
	slice := &Slice{X: x, Low: low}
	if !p.at("]") {
		slice.High = p.expr()
	}
	p.expect("]")
	return slice
}

func (p *parser) primary() Expr {
	from, t := p.pos(), p.peek()
	var x Expr
	switch {
	case t.Kind == NumberToken:
		x = &Literal{Kind: Number, Value: p.take().Text}
	case t.Kind == StringToken:
		x = &Literal{Kind: String, Value: p.adjacentStrings(), DoubleQuoted: p.src[from] == '"'}
	case t.Kind == ParamToken:
		x = &Param{Name: p.take().Text}
	case t.Is(":") && (p.ahead(1).Kind == WordToken || p.ahead(1).Kind == NumberToken) && p.ahead(1).From == t.To: // as in THEN:name
		p.take()
		x = &Param{Name: p.take().Text}
	case p.accept("?"):
		x = &Param{}
	case p.accept("*"):
		x = p.star(nil)
	case t.Is("("):
		x = p.parenthesized()
	case p.dialect == DuckDB && t.Is("["):
		x = &List{Items: p.listItems()}
	case p.dialect == DuckDB && t.Is("{"):
		x = p.structLiteral(false)
	default:
		if x = p.keywordForm(); x == nil {
			x = p.named()
		}
	}
	return finish(p, from, x)
}

// parenthesized reads a subquery, a row, or an expression in parentheses.
func (p *parser) parenthesized() Expr {
	from := p.pos()
	if p.atSubquery() {
		return finish(p, from, &Subquery{Query: p.subquery()})
	}
	items := parenList(p, p.expr)
	if len(items) > 1 {
		return finish(p, from, &Row{Items: items})
	}
	if p.toks[max(p.i-2, 0)].Is(",") {
		p.fail(Unexpected, from, "a row of one value is written row(value)")
	}
	return items[0]
}

func (p *parser) listItems() []Expr {
	p.expect("[")
	if p.accept("]") {
		return nil
	}
	items := commaList(p, p.expr)
	p.expect("]")
	return items
}

func (p *parser) structLiteral(isMap bool) Expr {
	s := &Struct{Map: isMap}
	p.expect("{")
	if isMap && p.accept("}") {
		return s
	}
	s.Entries = commaList(p, func() *Entry {
		e, from := &Entry{}, p.pos()
		switch t := p.peek(); {
		case isMap:
			e.Key = p.expr()
		case t.IsName():
			e.Key = &Literal{Span: t.Span, Kind: String, Value: p.take().Text}
		default:
			e.Key = p.stringLiteral("the name of a field")
		}
		if !p.colon() {
			p.expected(`":"`)
		}
		e.Value = p.expr()
		return finish(p, from, e)
	})
	p.expect("}")
	return s
}

// star reads what follows a *.
func (p *parser) star(table Name) Expr {
	s := &Star{Table: table}
	column := func() *Column {
		return finish(p, p.pos(), &Column{Name: p.name("the name of a column")})
	}
	if p.accept("EXCLUDE") || p.dialect != DuckDB && p.at("EXCEPT (") && !p.brackets[p.i+1].query && p.accept("EXCEPT") {
		if p.at("(") {
			s.Exclude = parenList(p, column)
		} else {
			s.Exclude = []*Column{column()}
		}
	}
	if p.accept("REPLACE") {
		s.Replace = parenList(p, p.selectItem)
	}
	return s
}

// named reads a column, table.* or a call.
func (p *parser) named() Expr {
	t, next := p.peek(), p.ahead(1)
	callable := next.Is("(") && (t.Is("ARRAY") || p.dialect != DuckDB && (t.Is("ANY") || t.Is("SOME") || t.Is("COLLATE")))
	window := p.dialect != DuckDB && t.Is("WINDOW") // the column that Spark's window() makes
	plain := p.dialect == Spark && sparkNames.has(t) && !next.Is("BY")
	if p.inQuery && reserved.has(t) && !plain && !callable && !window && !p.at("DEFAULT .") {
		p.expected("a value")
	}
	name := Name{p.ident("a value")}
	for p.accept(".") {
		if p.accept("*") {
			return p.star(name)
		}
		name = append(name, p.ident("a name after the dot"))
	}
	if p.at("(") {
		return p.call(name)
	}
	if p.isVariable(name[0].Name) {
		return &Variable{Name: name}
	}
	return &Column{Name: name}
}

var sparkLiteralTypes = wordSet("date time timestamp timestamp_ntz timestamp_ltz x")

// keywordForm reads the expressions that start with a keyword. It returns nil if none comes next.
func (p *parser) keywordForm() Expr {
	t, next, duckdb := p.peek(), p.ahead(1), p.dialect == DuckDB
	switch {
	case t.Kind != WordToken:
		return nil
	case p.accept("NULL"):
		return &Literal{}
	case t.Is("TRUE"), t.Is("FALSE"):
		return &Literal{Kind: Bool, Value: p.oneOf("TRUE", "FALSE")}
	case t.Is("DEFAULT") && !next.Is(".") && (duckdb || p.inQuery):
		return &Keyword{Word: p.oneOf("DEFAULT")}
	case p.accept("CASE"):
		return p.caseExpr()
	case p.accept("CAST ("), p.accept("TRY_CAST ("):
		cast := &Cast{Try: t.Is("TRY_CAST"), X: p.expr()}
		p.expect("AS")
		cast.Type = p.dataType()
		p.expect(")")
		return cast
	case t.Is("EXTRACT") && next.Is("(") && p.ahead(2).Kind == WordToken && p.ahead(3).Is("FROM"):
		part := p.ahead(2).Text
		p.i += 4
		x := p.expr()
		p.expect(")")
		return &Extract{Part: part, X: x}
	case p.brackets[p.i+1].query && p.accept("EXISTS"):
		return &Exists{Query: p.subquery()}
	case p.brackets[p.i+1].query && p.accept("ARRAY"):
		return &Subquery{Array: true, Query: p.subquery()}
	case duckdb && next.Is("[") && p.accept("ARRAY"):
		return &List{Array: true, Items: p.listItems()}
	case !duckdb && next.Is("[") && (t.Is("ARRAY") && (p.inQuery || p.dialect == Flink) || (t.Is("ARRAY") || t.Is("MAP")) && p.listsSeveral(p.i+1)):
		return &Call{Name: Name{p.ident("ARRAY or MAP")}, Args: p.listItems()}
	case duckdb && next.Is("{") && p.accept("MAP"):
		return p.structLiteral(true)
	case duckdb && next.IsName() && (p.ahead(2).Is(":") || p.ahead(2).Is(",")) && p.accept("LAMBDA"):
		params := commaList(p, p.columnName)
		p.expect(":")
		return &Lambda{Params: params, Body: p.expr()}
	case t.Is("INTERVAL") && (next.Kind == StringToken || duckdb && next.Is("(") || p.atQuantity(1)):
		return p.interval()
	case next.Kind == StringToken && (duckdb && !reserved.has(t) || sparkLiteralTypes.has(t)),
		duckdb && (p.at("TIMESTAMP WITH TIME") || p.at("TIMESTAMP WITHOUT TIME")):
		return &TypedLiteral{Type: p.dataType(), Value: p.stringLiteral("a string").Value}
	}
	return nil
}

func (p *parser) caseExpr() Expr {
	c := &Case{}
	if !p.at("WHEN") {
		c.Operand = p.expr()
	}
	for len(c.Whens) == 0 || p.at("WHEN") {
		from := p.pos()
		p.expect("WHEN")
		w := &When{If: p.expr()}
		p.expect("THEN")
		w.Then = p.expr()
		c.Whens = append(c.Whens, finish(p, from, w))
	}
	if p.accept("ELSE") {
		c.Else = p.expr()
	}
	p.expect("END")
	return c
}

var intervalUnits = wordSet("millennium century decade year quarter month week day hour minute second millisecond microsecond")

// unitOf returns the singular of a unit of intervals, or "" if the token is none.
func unitOf(t Token) string {
	if t.Kind != WordToken {
		return ""
	}
	unit := strings.TrimSuffix(strings.ToLower(t.Text), "s")
	if !intervalUnits[unit] {
		return ""
	}
	return strings.ToUpper(unit)
}

// atQuantity reports whether a value and a unit, such as -3 DAYS, start n tokens ahead.
func (p *parser) atQuantity(n int) bool {
	if p.ahead(n).Is("-") || p.ahead(n).Is("+") {
		n++
	}
	kind := p.ahead(n).Kind
	return (kind == NumberToken || kind == StringToken || kind == ParamToken) && unitOf(p.ahead(n+1)) != ""
}

func (p *parser) interval() Expr {
	from := p.take().From
	x := p.quantity(from)
	for p.dialect != DuckDB && p.atQuantity(0) {
		x = finish(p, from, &Binary{Op: "+", Left: x, Right: p.quantity(p.pos())})
	}
	return x
}

func (p *parser) quantity(from int) Expr {
	v := &Interval{}
	if p.at("-") || p.at("+") {
		v.Value = p.prefixed()
	} else {
		v.Value = p.primary()
	}
	if v.Unit = unitOf(p.peek()); v.Unit != "" {
		p.take()
		p.unitPrecision()
		if p.at("TO") && unitOf(p.ahead(1)) != "" {
			p.take()
			v.ToUnit = unitOf(p.take())
			p.unitPrecision()
		}
	}
	return finish(p, from, v)
}
