package syntax

import (
	"strings"
	"time"
)

var (
	afterOperand  = wordSet("union except intersect minus order limit offset fetch")
	duckdbQueries = wordSet("from table pivot unpivot pivot_wider pivot_longer describe summarize show")
	// beforeTableQuery are the words after which (TABLE t) is a query, and not the argument of a table function.
	beforeTableQuery = wordSet("from join in exists")
)

// startsQuery reports whether a query starts at the i-th token. It looks at the token after the keyword too, because
// in an expression a column may be named like one.
func (p *parser) startsQuery(i int) bool {
	t, next := p.token(i), p.token(i+1)
	switch {
	case t.Is("("):
		b := p.brackets[i]
		after := p.token(b.close + 1)
		return b.query && (after.Is(")") || afterOperand.has(after))
	case t.Is("SELECT"):
		return p.dialect == DuckDB || p.startsValue(i+1) || next.Is("*") || next.Is("-") || next.Is("+") || next.Is("~") || next.Is("?") || next.Is("NOT")
	case t.Is("TABLE") && p.dialect == Spark:
		return next.IsName() && p.token(i+2).Is(")") && beforeTableQuery.has(p.token(max(i-2, 0)))
	case t.Is("VALUES"):
		return next.Is("(") || p.dialect != DuckDB && next.Is("ROW") || p.atBareValues(i)
	}
	return (t.Is("WITH") || p.dialect == DuckDB && duckdbQueries.has(t) || p.dialect == Spark && t.Is("FROM") && !p.token(max(i-2, 0)).Is("TRIM")) && p.startsValue(i+1)
}

func (p *parser) atSubquery() bool { return p.brackets[p.i].query }

// subquery reads a query in parentheses.
func (p *parser) subquery() *Query {
	p.expect("(")
	q := p.queryOrRaw()
	p.expect(")")
	return q
}

func (p *parser) queryOrRaw() *Query {
	var q *Query
	if raw := p.orRaw(func() { q = p.query() }); raw != nil {
		return &Query{Span: raw.Span, Body: raw}
	}
	return q
}

func (p *parser) query() *Query {
	from := p.pos()
	p.descend()
	defer p.ascend()
	defer func(was bool) { p.inQuery = was }(p.inQuery)
	p.inQuery = true
	q := &Query{With: p.with(), Body: p.setOperations(false), OrderBy: p.orderBy()}
	if q.OrderBy == nil && p.atDistribution() {
		q.DistributeBy, q.OrderBy = p.distribution()
	}
	for {
		switch {
		case q.Limit == nil && p.accept("LIMIT"):
			q.Limit = p.exprOrAll()
		case q.Offset == nil && p.accept("OFFSET"):
			q.Offset = p.expr()
			p.oneOf("ROWS", "ROW")
		case q.Limit == nil && p.oneOf("FETCH FIRST", "FETCH NEXT") != "":
			q.Limit = p.primary()
			if p.oneOf("ROWS ONLY", "ROW ONLY") == "" {
				p.expected("ROWS ONLY")
			}
		default:
			return finish(p, from, q)
		}
	}
}

// with reads an optional WITH.
func (p *parser) with() *With {
	from := p.pos()
	if !p.accept("WITH") {
		return nil
	}
	p.descend()
	defer p.ascend()
	return finish(p, from, &With{Recursive: p.accept("RECURSIVE"), CTEs: commaList(p, p.cte)})
}

func (p *parser) cte() *CTE {
	c := &CTE{Name: p.ident("the name of a common table expression")}
	if p.at("(") && !p.atSubquery() {
		c.Columns = parenList(p, p.columnName)
	}
	if p.dialect != Spark || !p.at("(") {
		p.expect("AS")
	}
	c.Hint = p.oneOf("MATERIALIZED", "NOT MATERIALIZED")
	c.Query = p.subquery()
	return finish(p, c.Name.From, c)
}

// setOperations reads a chain of UNION and EXCEPT, or one of INTERSECT, which binds more tightly.
func (p *parser) setOperations(intersect bool) QueryBody {
	operand, ops := func() QueryBody { return p.setOperations(true) }, []string{"UNION", "EXCEPT"}
	if intersect {
		operand, ops = p.queryTerm, []string{"INTERSECT"}
	}
	from := p.pos()
	body := operand()
	for {
		op := p.oneOf(ops...)
		if op == "" && !intersect && p.dialect != DuckDB && p.accept("MINUS") {
			op = "EXCEPT"
		}
		if op == "" {
			return body
		}
		body = finish(p, from, &SetOp{Op: op, All: p.oneOf("ALL", "DISTINCT") == "ALL", ByName: p.accept("BY NAME"), Left: body, Right: operand()})
	}
}

func (p *parser) queryTerm() QueryBody {
	from := p.pos()
	switch {
	case p.at("("):
		return p.subquery()
	case p.at("VALUES"):
		values := p.values()
		if p.dialect == Spark && (p.at("AS") || p.atAlias() && p.ahead(1).Is("(")) {
			return finish(p, from, &Select{Items: allColumns(from), From: []Table{p.inlineTable(values)}})
		}
		return values
	case p.accept("TABLE"):
		table := finish(p, p.pos(), &TableName{Name: p.tableName()})
		return finish(p, from, &Select{Items: allColumns(from), From: []Table{table}})
	case p.at("SELECT"), p.at("FROM"):
		return finish(p, from, p.selectBody())
	}
	p.expected("a query")
	return &Select{}
}

func (p *parser) row() *Row {
	from := p.pos()
	if p.dialect != DuckDB {
		p.accept("ROW")
	}
	if p.dialect == Spark && !p.at("(") {
		return finish(p, from, &Row{Items: []Expr{p.expr()}})
	}
	if p.dialect == Spark { // which allows an alias after a value, and ignores it
		return finish(p, from, &Row{Items: parenList(p, func() Expr { return p.selectItem().X })})
	}
	return finish(p, from, &Row{Items: parenList(p, p.expr)})
}

// allColumns is the select list of a query that has none in its text.
func allColumns(at int) []*SelectItem {
	return []*SelectItem{{Span: Span{at, at}, X: &Star{Span: Span{at, at}}}}
}

func (p *parser) selectBody() *Select {
	s := &Select{Items: allColumns(p.pos())}
	s.From = p.tablesAfter("FROM")
	if p.accept("SELECT") {
		s.Hints = p.hints()
		s.Distinct = p.quantifier()
		if s.Distinct && p.accept("ON") {
			s.DistinctOn = parenList(p, p.expr)
		}
		s.Items = commaList(p, p.selectItem)
	}
	if s.From == nil {
		s.From = p.tablesAfter("FROM")
	}
	for from := p.pos(); p.dialect == Spark && len(s.From) < 2 && p.accept("LATERAL VIEW"); {
		s.From = p.addLateralView(from, s.From)
	}
	s.Where = p.exprAfter("WHERE")
	if p.accept("GROUP BY") {
		from := p.pos()
		s.GroupBy = commaList(p, p.grouping)
		if with := p.oneOf("WITH ROLLUP", "WITH CUBE"); with != "" {
			name := Name{{Span: p.toks[p.i-1].Span, Name: strings.TrimPrefix(with, "WITH ")}}
			s.GroupBy = []Expr{finish(p, from, &Call{Name: name, Args: s.GroupBy})}
		} else if p.dialect == Spark && p.accept("GROUPING SETS") {
			s.GroupBy = []Expr{finish(p, from, &GroupingSets{Keys: s.GroupBy, Sets: parenList(p, p.grouping)})}
		}
	}
	s.Having = p.exprAfter("HAVING")
	if p.accept("WINDOW") {
		s.Windows = commaList(p, func() *NamedWindow {
			name := p.ident("the name of a window")
			p.expect("AS")
			if p.dialect == Spark && !p.at("(") {
				other := finish(p, p.pos(), &Window{Base: p.ident("a window")})
				return finish(p, name.From, &NamedWindow{Name: name, Window: other})
			}
			return finish(p, name.From, &NamedWindow{Name: name, Window: p.window()})
		})
	}
	s.Qualify = p.exprAfter("QUALIFY")
	return s
}

// exprAfter reads an optional clause of one expression.
func (p *parser) exprAfter(keyword string) Expr {
	if !p.accept(keyword) {
		return nil
	}
	return p.expr()
}

// tablesAfter reads an optional clause that lists tables.
func (p *parser) tablesAfter(keyword string) []Table {
	if !p.accept(keyword) {
		return nil
	}
	return commaList(p, p.joins)
}

func (p *parser) grouping() Expr {
	p.descend()
	defer p.ascend()
	switch from := p.pos(); {
	case p.accept("GROUPING SETS"):
		return finish(p, from, &GroupingSets{Sets: parenList(p, p.grouping)})
	case p.accept("( )"):
		return finish(p, from, &Row{})
	}
	return p.exprOrAll()
}

func (p *parser) selectItem() *SelectItem {
	from := p.pos()
	if p.dialect == DuckDB && p.atAlias() && p.ahead(1).Is(":") { // alias: value
		alias := p.ident("an alias")
		p.take()
		return finish(p, from, &SelectItem{Alias: alias, X: p.expr()})
	}
	x := p.expr()
	if p.dialect == Spark && p.at("AS (") {
		p.take()
		return finish(p, from, &SelectItem{X: finish(p, from, &Aliased{X: x, Names: parenList(p, p.columnName)})})
	}
	return finish(p, from, &SelectItem{X: x, Alias: p.alias()})
}

func (p *parser) atAlias() bool {
	return plainName(p.peek()) && !p.atTableClause() || p.dialect == Spark && p.at("AT") && !p.at("AT TIME")
}

// alias reads an optional [AS] name.
func (p *parser) alias() Ident {
	if p.accept("AS") || p.atAlias() {
		return p.ident("an alias")
	}
	return Ident{}
}

func (p *parser) tableAlias() Alias {
	a := Alias{Name: p.alias()}
	if a.Name.Name != "" && p.at("(") {
		a.Columns = parenList(p, p.columnName)
	}
	return a
}

var joinWords = wordSet("join natural asof inner left right full cross semi anti positional")

// joins reads a table and what is joined to it.
func (p *parser) joins() Table {
	p.descend()
	defer p.ascend()
	from := p.pos()
	t := p.table()
	for {
		switch {
		case p.accept("LATERAL VIEW"):
			t = finish(p, from, p.lateralView(t))
		case p.dialect == Spark && p.accept("PIVOT ("):
			t = finish(p, from, p.pivot(t))
		case p.dialect == Spark && p.accept("UNPIVOT"):
			t = finish(p, from, p.unpivot(t))
		case joinWords.has(p.peek()):
			t = finish(p, from, p.join(t))
		default:
			return t
		}
	}
}

func (p *parser) join(left Table) *Join {
	j := &Join{Left: left, Method: p.oneOf("NATURAL", "ASOF")}
	j.Kind = p.oneOf("LEFT SEMI", "LEFT ANTI", "INNER", "LEFT", "RIGHT", "FULL", "CROSS", "SEMI", "ANTI", "POSITIONAL")
	switch j.Kind {
	case "":
		j.Kind = "INNER"
	case "LEFT SEMI", "LEFT ANTI":
		j.Kind = strings.TrimPrefix(j.Kind, "LEFT ")
	case "LEFT", "RIGHT", "FULL":
		p.accept("OUTER")
	}
	p.expect("JOIN")
	j.Right = p.table()
	if p.dialect == Spark && j.Kind == "CROSS" && p.inQuery && p.at("ON") {
		j.Kind = "INNER"
	}
	switch {
	case j.Method == "NATURAL" || j.Kind == "CROSS" || j.Kind == "POSITIONAL":
	case p.accept("ON"):
		j.On = p.expr()
	case p.accept("USING"):
		j.Using = parenList(p, p.columnName)
	case p.dialect == DuckDB:
		p.expected("ON or USING")
	}
	return j
}

func (p *parser) lateralView(left Table) *LateralView {
	v := &LateralView{Left: left, Outer: p.accept("OUTER"), Call: p.call(p.name("a function"))}
	if p.atAlias() {
		v.Alias.Name = p.ident("an alias")
	}
	if p.accept("AS") || p.dialect == Spark && p.atAlias() {
		v.Alias.Columns = commaList(p, p.columnName)
	}
	return v
}

// addLateralView reads a LATERAL VIEW that follows no FROM. The first is read as a table function.
func (p *parser) addLateralView(from int, before []Table) []Table {
	if before != nil {
		return []Table{finish(p, from, p.lateralView(before[0]))}
	}
	v := p.lateralView(nil)
	if name := &v.Call.Name[0]; v.Outer {
		name.Name = strings.TrimSuffix(strings.ToLower(name.Name), "_outer") + "_outer"
	}
	if v.Alias.Name.Name == "" {
		v.Alias.Name = Ident{Span: v.Call.Span, Name: "lateral_view"}
	}
	return []Table{finish(p, from, &TableFunc{Call: v.Call, Alias: v.Alias})}
}

// table reads an item of FROM without joins, unless they are in parentheses.
func (p *parser) table() Table {
	from := p.pos()
	return p.tableClauses(from, p.plainTable())
}

func (p *parser) plainTable() Table {
	from := p.pos()
	lateral := p.accept("LATERAL")
	switch t := p.peek(); {
	case p.atSubquery():
		return finish(p, from, &DerivedTable{Lateral: lateral, Query: p.subquery(), Alias: p.tableAlias()})
	case p.dialect != DuckDB && p.accept("TABLE ("):
		call := p.tableCall(p.name("a table function"))
		p.expect(")")
		return finish(p, from, &TableFunc{Lateral: lateral, Call: call, Ordinality: p.accept("WITH ORDINALITY"), Alias: p.tableAlias()})
	case lateral:
	case p.atStream():
		return finish(p, from, p.stream())
	case p.accept("("):
		joined := p.joins()
		p.expect(")")
		return joined
	case p.at("VALUES ("), p.atBareValues(p.i):
		return p.inlineTable(p.values())
	case t.Kind == StringToken:
		return finish(p, from, &TableFile{Path: p.take().Text, Alias: p.tableAlias()})
	case p.inQuery && reserved.has(t) && !p.at("DEFAULT ."):
		p.expected("a table")
	}
	name := p.name("a table")
	if lateral || p.at("(") {
		return finish(p, from, &TableFunc{Lateral: lateral, Call: p.tableCall(name), Ordinality: p.accept("WITH ORDINALITY"), Alias: p.tableAlias()})
	}
	return finish(p, from, &TableName{Name: name, Hints: p.hints(), AsOf: p.asOf(), Alias: p.tableAlias()})
}

// asOf reads the optional version or time after the name of a table.
func (p *parser) asOf() *AsOf {
	from := p.pos()
	switch {
	case p.oneOf("VERSION AS OF", "FOR VERSION AS OF") != "":
		return finish(p, from, &AsOf{Kind: "VERSION", Value: p.primary()})
	case p.oneOf("TIMESTAMP AS OF", "FOR TIMESTAMP AS OF") != "":
		if p.dialect == Spark {
			return finish(p, from, &AsOf{Kind: "TIMESTAMP", Value: p.exprFrom(precAdd)})
		}
		return finish(p, from, &AsOf{Kind: "TIMESTAMP", Value: p.primary()})
	case p.dialect != DuckDB && p.accept("FOR SYSTEM_TIME AS OF"):
		return finish(p, from, &AsOf{Kind: "SYSTEM_TIME", Value: p.primary()})
	case p.adjacent() && p.accept("@"):
		t := p.peek()
		asOf := VersionSuffix(t.Of(p.src), t.Span)
		if asOf == nil {
			p.expected("a version such as v12")
			return nil
		}
		p.take()
		return finish(p, from, asOf)
	}
	return nil
}

// VersionSuffix reads what follows the @ after a Delta table or its path: a version such as v12, or a time in the form
// yyyyMMddHHmmssSSS. It returns nil for any other text.
func VersionSuffix(text string, at Span) *AsOf {
	digits, isVersion := strings.CutPrefix(strings.ToLower(text), "v")
	switch {
	case digits == "" || strings.Trim(digits, "0123456789") != "":
	case isVersion:
		return &AsOf{Span: at, Kind: "VERSION", Value: &Literal{Span: at, Kind: Number, Value: digits}}
	case len(digits) == len("yyyyMMddHHmmssSSS"):
		if t, err := time.Parse("20060102150405", digits[:14]); err == nil {
			value := &Literal{Span: at, Kind: String, Value: t.Format(time.DateTime) + "." + digits[14:]}
			return &AsOf{Span: at, Kind: "TIMESTAMP", Value: value}
		}
	}
	return nil
}
