package syntax

import "strings"

// FlinkCatalog is the name of Flink's default catalog.
const FlinkCatalog = "default_catalog"

// clientStatement is batchStatement for the statements with which scripts prepare a session of Flink's SQL client.
func (p *parser) clientStatement() Statement {
	switch from := p.pos(); {
	case strings.EqualFold(p.ahead(2).Text, FlinkCatalog) && p.accept("USE CATALOG"):
		return &UseCatalog{Catalog: p.ident("the name of a catalog")}
	case p.accept("DROP TEMPORARY TABLE"):
		return &Drop{Kind: "TEMPORARY TABLE", IfExists: p.accept("IF EXISTS"), Name: p.tableName()}
	case p.accept("DROP TEMPORARY VIEW"):
		return &Drop{Kind: "TEMPORARY VIEW", IfExists: p.accept("IF EXISTS"), Name: p.tableName()}
	case p.accept("ADD JAR"): // it is read as the setting with the same effect
		o := &Option{Key: "pipeline.jars", ValueAt: p.pos(), Value: p.optionText("a path in quotes")}
		return &Set{Option: finish(p, from, o)}
	case p.at("SET"):
		return p.clientSetting()
	}
	return nil
}

// clientSetting reads SET, whose value may be the rest of its line without quotes.
func (p *parser) clientSetting() Statement {
	s := p.setting().(*Set)
	if o := s.Option; p.err == nil && o.Value == p.src[o.ValueAt:o.To] && strings.Contains(o.Value, "\n") {
		p.fail(Unexpected, o.ValueAt, "expected a semicolon at the end of this line")
	}
	return s
}

// flinkArguments returns the rule for the arguments of a function that has a syntax of its own in Flink, or nil.
func flinkArguments(function string) func(*parser) []Expr {
	switch function {
	case "floor", "ceil", "ceiling":
		return (*parser).roundingArguments
	case "timestampadd", "timestampdiff":
		return (*parser).unitArguments
	case "json_object", "json_objectagg":
		return (*parser).jsonEntries
	case "json_value", "json_query", "json_exists", "json_array", "json_arrayagg":
		return func(p *parser) []Expr { return p.jsonClauses(commaList(p, p.argument)) }
	}
	return nil
}

func (p *parser) unit() Expr {
	if p.peek().Kind != WordToken {
		p.expected("a unit such as HOUR")
	}
	t := p.take()
	return &Keyword{Span: t.Span, Word: strings.ToUpper(t.Text)}
}

func (p *parser) roundingArguments() []Expr {
	args := commaList(p, p.argument)
	if from := p.pos(); p.accept("TO") {
		args = append(args, finish(p, from, &KeywordArg{Keyword: "TO", Value: p.unit()}))
	}
	return args
}

func (p *parser) unitArguments() []Expr {
	if p.peek().Kind != WordToken || !p.ahead(1).Is(",") {
		return commaList(p, p.argument)
	}
	unit := p.unit()
	p.take()
	return append([]Expr{unit}, commaList(p, p.argument)...)
}

func (p *parser) jsonEntries() (args []Expr) {
	for more := true; more; more = p.accept(",") {
		keyed := p.at("KEY") && !p.at("KEY VALUE") && p.startsValue(p.i+1) && p.accept("KEY")
		args = append(args, p.expr())
		if p.accept("VALUE") || !keyed && p.colon() {
			args = append(args, p.expr())
		} else if keyed {
			p.expected("VALUE")
		}
	}
	return p.jsonClauses(args)
}

// jsonClauses appends the clauses that follow the arguments of a JSON function.
func (p *parser) jsonClauses(args []Expr) []Expr {
	for {
		from, arg := p.pos(), &KeywordArg{}
		switch {
		case p.accept("RETURNING"):
			arg.Keyword, arg.Type = "RETURNING", p.dataType()
		case p.at("WITH") || p.at("WITHOUT"):
			arg.Keyword = p.oneOf("WITHOUT", "WITH CONDITIONAL", "WITH UNCONDITIONAL", "WITH") + " WRAPPER"
			p.accept("ARRAY")
			p.expect("WRAPPER")
		default:
			action := p.oneOf("NULL", "ERROR", "ABSENT", "TRUE", "FALSE", "UNKNOWN", "EMPTY ARRAY", "EMPTY OBJECT", "DEFAULT")
			if action == "" {
				return args
			}
			if action == "DEFAULT" {
				arg.Value = p.expr()
			}
			event := p.oneOf("ON EMPTY", "ON ERROR", "ON NULL")
			if event == "" {
				p.expected("ON EMPTY, ON ERROR or ON NULL")
			}
			arg.Keyword = action + " " + event
		}
		args = append(args, finish(p, from, arg))
	}
}

// listsSeveral reports whether the brackets that open at the i-th token hold a comma, which no subscript does.
func (p *parser) listsSeveral(i int) bool {
	for end := p.brackets[i].close; i < end; {
		i++
		if inner, ok := p.brackets[i]; ok {
			i = inner.close
		} else if p.toks[i].Is(",") {
			return true
		}
	}
	return false
}

// unitPrecision takes the (3) of INTERVAL '100' DAY(3), which only says how many digits the literal may have.
func (p *parser) unitPrecision() {
	if p.dialect != DuckDB && p.at("(") && p.ahead(1).Kind == NumberToken {
		parenList(p, p.digits)
	}
}

// elementType reads the type of a key or an element.
func (p *parser) elementType() *Type {
	t := p.dataType()
	if p.dialect != DuckDB {
		t.NotNull = p.oneOf("NOT NULL", "NULL") == "NOT NULL"
	}
	return t
}

// typeSuffixes reads what Flink allows after a type that began at an offset.
func (p *parser) typeSuffixes(from int, t *Type) *Type {
	switch {
	case t.Name == "timestamp" && p.accept("WITH LOCAL TIME ZONE"):
		t.Name = "timestamp_ltz"
	case t.Name == "timestamp" && p.accept("WITHOUT TIME ZONE"):
		t.Name = "timestamp_ntz"
	case t.Name == "time":
		p.accept("WITHOUT TIME ZONE")
	}
	defer func(depth int) { p.depth = depth }(p.depth)
	for {
		finish(p, from, t)
		suffix := p.oneOf("array", "multiset", "not null array", "not null multiset")
		if suffix == "" {
			return t
		}
		p.descend()
		name, notNull := strings.CutPrefix(suffix, "not null ")
		t.NotNull = notNull
		t = &Type{Name: name, Elem: t}
	}
}

var windowFunctions = wordSet("tumble hop cumulate session")

// tableCall reads the arguments of a table function.
func (p *parser) tableCall(name Name) *Call {
	call := p.call(name)
	if p.dialect == DuckDB || !windowFunctions[strings.ToLower(name.String())] {
		return call
	}
	for i := range call.Args {
		arg := &call.Args[i]
		if named, ok := (*arg).(*NamedArg); ok {
			arg = &named.Value
		}
		if sub, ok := (*arg).(*Subquery); ok && !sub.Array {
			*arg = &TableArg{Span: sub.Span, Table: &DerivedTable{Span: sub.Span, Query: sub.Query}}
		}
	}
	return call
}

// argumentValue reads an expression, or a table that is passed to a function.
func (p *parser) argumentValue() Expr {
	from := p.pos()
	partitioned := p.atSubquery() && p.token(p.brackets[p.i].close+1).Is("PARTITION")
	if p.dialect == DuckDB || !p.inQuery || !partitioned && !p.accept("TABLE") {
		return p.expr()
	}
	arg := &TableArg{}
	if at := p.pos(); p.atSubquery() {
		arg.Table = finish(p, at, &DerivedTable{Query: p.subquery()})
	} else {
		p.maybeInParens(func() { arg.Table = finish(p, p.pos(), &TableName{Name: p.tableName(), Hints: p.hints()}) })
	}
	if p.accept("PARTITION BY") { // without parentheses a comma starts the next argument
		if p.at("(") {
			arg.PartitionBy = parenList(p, p.expr)
		} else {
			arg.PartitionBy = []Expr{p.expr()}
		}
	}
	if p.accept("ORDER BY") {
		if p.at("(") {
			arg.OrderBy = parenList(p, p.order)
		} else {
			arg.OrderBy = []*Order{p.order()}
		}
	}
	return finish(p, from, arg)
}

// plainName reports whether a token is a name that cannot be the keyword of the next clause.
func plainName(t Token) bool { return t.IsName() && !reserved.has(t) && !semiReserved.has(t) }

func (p *parser) atStream() bool {
	next := p.ahead(1)
	return p.dialect != DuckDB && p.at("STREAM") && (next.Is("(") || plainName(next) && !next.Is("MATCH_RECOGNIZE"))
}

func (p *parser) stream() Table {
	t := &TableName{Stream: true}
	p.take()
	var call *Call
	p.maybeInParens(func() {
		t.Name = p.tableName()
		if p.at("(") && p.extension() {
			call = p.call(t.Name)
		} else if p.at("(") {
			p.fail(Refused, t.Name[0].From, "STREAM takes the name of a table, not the function %s: declare a table with CREATE TABLE .. WITH", t.Name)
		}
	})
	if call != nil { // a job follows every input, so STREAM adds nothing
		return &TableFunc{Call: call, Alias: p.tableAlias()}
	}
	t.Hints, t.Alias = p.hints(), p.tableAlias()
	return t
}

func (p *parser) atWatermark() bool {
	return p.at("WATERMARK") && plainName(p.ahead(1)) || p.at("WATERMARK WINDOW .") || p.at("WATERMARK CAST (")
}

// atTableClause reports whether the next word starts a clause after a table, and so is no alias.
func (p *parser) atTableClause() bool {
	if p.beforeKeys && p.at("KEYS (") {
		return true
	}
	return p.dialect != DuckDB && (p.at("MATCH_RECOGNIZE (") || p.atWatermark() || p.atDistribution())
}

// tableClauses reads the TABLESAMPLE, WATERMARK and MATCH_RECOGNIZE that may follow a table that began at an offset.
func (p *parser) tableClauses(from int, t Table) Table {
	if p.dialect == DuckDB {
		return t
	}
	if p.dialect == Spark && p.accept("TABLESAMPLE (") {
		t = finish(p, from, p.sample(t))
	}
	if p.atWatermark() {
		p.take()
		w := &Watermarked{Table: t, X: p.expr()}
		if p.accept("AS") {
			w.As = p.columnName()
		}
		p.expect("DELAY OF")
		w.Delay = p.primary()
		if alias := aliasOf(t); alias != nil && alias.Name.Name == "" {
			*alias = p.tableAlias()
		}
		t = finish(p, from, w)
	}
	if p.accept("MATCH_RECOGNIZE (") {
		t = finish(p, from, p.matchRecognize(t))
	}
	return t
}

func aliasOf(table Table) *Alias {
	switch t := table.(type) {
	case *TableName:
		return &t.Alias
	case *DerivedTable:
		return &t.Alias
	case *TableFunc:
		return &t.Alias
	}
	return nil
}
