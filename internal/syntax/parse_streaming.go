package syntax

import (
	"slices"
	"strings"
)

// streamingStatement reads a statement that only the dialects Spark and Flink have. It returns nil, and takes nothing,
// if none comes next.
func (p *parser) streamingStatement() Statement {
	if p.dialect == DuckDB {
		p.refuseStreaming()
		return nil
	}
	p.refuse("USE CATALOG", "USE MODULES", "LOAD MODULE", "UNLOAD MODULE", "ADD JAR", "REMOVE JAR", "CALL",
		"COMPILE PLAN", "EXECUTE PLAN", "STOP JOB", "DROP FUNCTION", "DROP CATALOG", "ALTER FUNCTION", "ALTER CATALOG")
	switch {
	case p.atFlow():
		return p.createFlow()
	case p.at("CREATE"):
		return p.streamingCreate()
	case p.oneOf("EXECUTE STATEMENT SET BEGIN", "STATEMENT SET BEGIN", "BEGIN STATEMENT SET") != "":
		return p.statementSet()
	case p.at("EXECUTE INSERT"):
		p.take()
		return p.statement()
	case p.accept("SET"):
		return &Set{Option: p.option()}
	case p.at("EXPLAIN") && !p.at("EXPLAIN ANALYZE"):
		p.take()
		p.accept("PLAN FOR")
		p.refuse("EXPLAIN", "ESTIMATED_COST", "CHANGELOG_MODE", "JSON_EXECUTION_PLAN", "PLAN_ADVICE")
		s := p.statement()
		if q, ok := s.(*Query); ok {
			return &Explain{Query: q}
		}
		return &Explain{Statement: s}
	}
	return nil
}

// refuseStreaming fails at a statement of streaming SQL, so that it is neither passed to DuckDB nor misread.
func (p *parser) refuseStreaming() {
	start, from := p.i, p.pos()
	form := p.oneOf("BEGIN STATEMENT SET", "EXECUTE STATEMENT SET", "CREATE FLOW", "AUTO CDC", "APPLY CHANGES")
	if form == "" && p.accept("CREATE") {
		p.oneOf("OR REPLACE", "OR REFRESH")
		p.oneOf("TEMPORARY", "TEMP")
		if kind := p.oneOf("MATERIALIZED VIEW", "STREAMING TABLE"); kind != "" {
			form = "CREATE " + kind
		} else if p.accept("TABLE") && p.namesConnector() {
			form = "CREATE TABLE with a connector or a watermark"
		}
	}
	if form == "" {
		p.i = start
		return
	}
	p.fail(Refused, from, "%s belongs to a streaming job: put it into a .sql file and start that with weir run", form)
	p.err.Name = form
}

// namesConnector reports whether the rest of a CREATE TABLE, before any query, has a watermark or a connector.
func (p *parser) namesConnector() bool {
	for i := p.i; i < len(p.toks) && !p.toks[i].Is("SELECT"); i++ {
		t, next := p.toks[i], p.token(i+1)
		if t.Is("WATERMARK") && next.Is("FOR") {
			return true
		}
		if t.Is("WITH") && next.Is("(") {
			return slices.ContainsFunc(p.toks[i:max(i, p.brackets[i+1].close)], func(t Token) bool { return t.Text == "connector" })
		}
	}
	return false
}

func (p *parser) statementSet() Statement {
	s := &StatementSet{}
	for p.accept(";"); len(s.Inserts) == 0 || p.err == nil && !p.accept("END"); {
		from := p.pos()
		with := p.with()
		if !p.at("INSERT INTO") && !p.at("INSERT OVERWRITE") {
			if len(s.Inserts) == 0 {
				p.expected("INSERT INTO")
			}
			p.expected("INSERT INTO or END")
		}
		s.Inserts = append(s.Inserts, finish(p, from, p.insert(with)))
		p.expect(";")
	}
	return s
}

func (p *parser) streamingCreate() Statement {
	start, from := p.i, p.pos()
	p.take()
	or := strings.TrimPrefix(p.oneOf("OR REPLACE", "OR REFRESH"), "OR ")
	if kind := p.oneOf("MATERIALIZED VIEW", "STREAMING TABLE"); kind != "" {
		return p.createMaterialized(&CreateMaterialized{Or: or, Streaming: kind == "STREAMING TABLE"})
	}
	if or == "REFRESH" {
		p.expected("MATERIALIZED VIEW or STREAMING TABLE")
	}
	temporary := p.oneOf("TEMPORARY", "TEMP") != ""
	p.accept("SYSTEM")
	switch {
	case temporary && p.accept("VIEW"):
		return p.createView(&CreateView{Temporary: true, Replace: or != ""})
	case p.at("TABLE") && (temporary || p.declaresTable()):
		p.take()
		return p.declareTable(&DeclareTable{Temporary: temporary, Replace: or != ""})
	case p.err != nil:
		return &DeclareTable{}
	case !temporary && slices.ContainsFunc([]string{"TABLE", "VIEW", "DATABASE", "SCHEMA", "NAMESPACE"}, p.at):
		p.i = start
		return nil
	}
	kind := p.oneOf("MATERIALIZED TABLE", "EXTERNAL TABLE", "LIVE TABLE", "STREAMING LIVE TABLE")
	if kind == "" {
		kind = strings.ToUpper(p.ident("TABLE, VIEW or MATERIALIZED VIEW").Name)
	}
	if p.err == nil {
		p.fail(Refused, from, "CREATE %s is not supported%s", kind, map[string]string{"FUNCTION": " without LANGUAGE PYTHON"}[kind])
		p.err.Name = "CREATE " + kind
	}
	return &DeclareTable{}
}

// declaresTable reports whether the CREATE TABLE at the next token has a clause that only a DeclareTable has.
func (p *parser) declaresTable() bool {
	for i, depth := p.i, 0; i < len(p.toks); i++ {
		switch t, next := p.toks[i], p.token(i+1); {
		case t.Is("WITH") && next.Is("("), t.Is("WATERMARK") && next.Is("FOR"), t.Is("PRIMARY") && next.Is("KEY"),
			t.Is("(") && likeActions.has(next) && likeFeatures.has(p.token(i+2)):
			return true
		case t.Is("("):
			depth++
		case t.Is(")"):
			if depth--; depth == 0 && next.Is("LIKE") {
				return true
			}
		case depth == 0 && (t.Is("AS") || t.Is("SELECT") || t.Is(";")):
			return false
		}
	}
	return false
}

func (p *parser) declareTable(s *DeclareTable) Statement {
	s.IfNotExists, s.Table = p.accept("IF NOT EXISTS"), p.tableName()
	if p.accept("(") {
		seen := map[string]bool{}
		for more := true; more; more = p.accept(",") {
			switch from := p.pos(); {
			case p.primaryKey(&s.PrimaryKey, &s.Rely):
			case p.accept("WATERMARK FOR"):
				if s.Watermark != nil {
					p.fail(Duplicate, from, "a table has at most one watermark")
				}
				s.Watermark = &Watermark{Column: p.columnName()}
				p.expect("AS")
				s.Watermark.Value = p.queryExpr()
				finish(p, from, s.Watermark)
			default:
				c := p.declaredColumn(&s.PrimaryKey, &s.Rely)
				p.once(seen, c.Name.Name, from)
				s.Columns = append(s.Columns, c)
			}
		}
		p.expect(")")
	}
	for {
		p.refuse("DISTRIBUTED BY", "DISTRIBUTED INTO")
		switch {
		case s.Comment == nil && p.accept("COMMENT"):
			s.Comment = p.comment()
		case s.PartitionBy == nil && p.accept("PARTITIONED BY"):
			s.PartitionBy = p.distinctColumns()
		case s.Options == nil && p.accept("WITH"):
			s.Options = p.options()
		case s.Like == nil && p.accept("LIKE"):
			s.Like, s.LikeOptions = p.tableName(), p.likeOptions()
		case s.Like == nil && p.accept("AS"):
			s.Query = p.query()
			return s
		default:
			return s
		}
	}
}

// queryExpr reads an expression of a definition by the rules of queries.
func (p *parser) queryExpr() Expr {
	defer func(was bool) { p.inQuery = was }(p.inQuery)
	p.inQuery = true
	return p.expr()
}

// primaryKey reads [CONSTRAINT name] PRIMARY KEY (columns) [NOT ENFORCED] [RELY] if it comes next.
func (p *parser) primaryKey(key *[]Ident, rely *bool) bool {
	return p.keyOf(key, rely, p.distinctColumns)
}

func (p *parser) keyOf(key *[]Ident, rely *bool, columns func() []Ident) bool {
	from := p.pos()
	if p.at("CONSTRAINT") && (p.ahead(2).Is("PRIMARY") || p.ahead(2).Is("UNIQUE")) {
		p.i += 2
	}
	if p.at("UNIQUE (") {
		p.refuse("UNIQUE")
	}
	if !p.accept("PRIMARY KEY") {
		return false
	}
	if *key != nil {
		p.fail(Duplicate, from, "a table has at most one primary key")
	}
	*key = columns()
	p.accept("NOT ENFORCED")
	*rely = p.oneOf("RELY", "NORELY") == "RELY"
	return true
}

func (p *parser) declaredColumn(key *[]Ident, rely *bool) *ColumnDef {
	if p.ahead(1).Is("AS") {
		c := &ColumnDef{Name: p.columnName()}
		p.take()
		c.Computed = p.queryExpr()
		if p.accept("COMMENT") {
			c.Comment = p.comment()
		}
		return finish(p, c.Name.From, c)
	}
	return p.definition(precArrow, func(c *ColumnDef) bool {
		from := p.pos()
		if c.Metadata != nil || !p.accept("METADATA") {
			return p.keyOf(key, rely, func() []Ident { return []Ident{c.Name} })
		}
		c.Metadata = &Metadata{}
		if p.accept("FROM") {
			c.Metadata.Key = p.stringLiteral("the key of the metadata in quotes")
		}
		c.Metadata.Virtual = p.accept("VIRTUAL")
		finish(p, from, c.Metadata)
		return true
	})
}

var (
	likeActions  = wordSet("including excluding overwriting")
	likeFeatures = wordSet("all constraints distribution generated metadata options partitions watermarks")
)

func (p *parser) likeOptions() (options []*LikeOption) {
	if !p.accept("(") {
		return nil
	}
	for p.err == nil && !p.accept(")") {
		from := p.pos()
		if !likeActions.has(p.peek()) {
			p.expected("INCLUDING, EXCLUDING or OVERWRITING")
		}
		action := strings.ToUpper(p.take().Text)
		if !likeFeatures.has(p.peek()) {
			p.expected("ALL, CONSTRAINTS, GENERATED, METADATA, OPTIONS, PARTITIONS or WATERMARKS")
		}
		options = append(options, finish(p, from, &LikeOption{Action: action, Feature: strings.ToUpper(p.take().Text)}))
		p.accept(",")
	}
	return options
}

// options reads options in parentheses, of which none may be given twice.
func (p *parser) options() []*Option {
	seen := map[string]bool{}
	return parenList(p, func() *Option {
		o := p.option()
		if seen[o.Key] {
			p.fail(Duplicate, o.From, "the option '%s' is given twice", o.Key)
		}
		seen[o.Key] = true
		return o
	})
}

func (p *parser) option() *Option {
	from := p.pos()
	o := &Option{Key: p.optionText("the name of an option in quotes")}
	p.expect("=")
	o.ValueAt, o.Value = p.pos(), p.optionText("a value in quotes")
	return finish(p, from, o)
}

// optionText reads a string, or else words, numbers, dots and hyphens with nothing between them.
func (p *parser) optionText(what string) string {
	part := func() bool {
		t := p.peek()
		return t.Kind == WordToken || t.Kind == NumberToken || t.Is(".") || t.Is("-")
	}
	from := p.pos()
	switch t := p.peek(); {
	case t.Kind == StringToken || t.Kind == NameToken:
		return p.take().Text
	case !part():
		p.expected(what)
		return ""
	}
	for p.take(); p.adjacent() && part(); {
		p.take()
	}
	return p.since(from).Of(p.src)
}

func (p *parser) createMaterialized(s *CreateMaterialized) Statement {
	s.IfNotExists, s.View = p.accept("IF NOT EXISTS"), p.name("the name of a view")
	if p.accept("(") {
		p.viewElements(s)
		p.expect(")")
	}
	for {
		p.refuse("LOCATION", "WITH ROW FILTER", "TRIGGER ON UPDATE")
		switch from := p.pos(); {
		case s.Comment == nil && p.accept("COMMENT"):
			s.Comment = p.comment()
		case s.PartitionBy == nil && p.accept("PARTITIONED BY"):
			s.PartitionBy = p.distinctColumns()
		case s.Options == nil && p.accept("WITH"):
			s.Options = p.options()
		case s.Properties == nil && p.accept("TBLPROPERTIES"):
			s.Properties = p.options()
		case s.ClusterBy == nil && p.accept("CLUSTER BY"):
			s.ClusterBy = finish(p, from, p.clustering())
		case p.accept("USING DELTA"):
		case s.Schedule == nil && p.accept("SCHEDULE"):
			s.Schedule = finish(p, from, p.schedule())
		case s.Freshness == nil && p.oneOf("FRESHNESS", "TARGET_LAG") != "":
			s.Freshness = p.freshness()
		case s.Streaming && p.accept("FLOW"):
			s.Flows = append(s.Flows, p.flow(nil))
		case s.Streaming && p.atEnd():
			return s
		default:
			p.expect("AS")
			s.Query = p.query()
			return s
		}
	}
}

func (p *parser) viewElements(s *CreateMaterialized) {
	seen := map[string]bool{}
	for more := true; more; more = p.accept(",") {
		switch from, next := p.pos(), p.ahead(1); {
		case p.primaryKey(&s.PrimaryKey, new(bool)), p.foreignKey():
		case p.accept("CONSTRAINT"):
			s.Expectations = append(s.Expectations, finish(p, from, p.expectation()))
		case next.Is(",") || next.Is(")") || next.Is("COMMENT"):
			c := &ColumnDef{Name: p.columnName()}
			if p.accept("COMMENT") {
				c.Comment = p.comment()
			}
			p.once(seen, c.Name.Name, from)
			s.Columns = append(s.Columns, finish(p, from, c))
		default:
			c := p.definition(precArrow, func(c *ColumnDef) bool {
				return p.foreignKey() || p.keyOf(&s.PrimaryKey, new(bool), func() []Ident { return []Ident{c.Name} })
			})
			p.once(seen, c.Name.Name, from)
			s.Columns = append(s.Columns, c)
		}
	}
}

func (p *parser) expectation() *Expectation {
	e := &Expectation{Name: p.ident("the name of a constraint")}
	p.expect("EXPECT")
	p.expect("(")
	e.Condition = p.queryExpr()
	p.expect(")")
	if p.accept("ON VIOLATION") {
		if e.OnViolation = p.oneOf("DROP ROW", "FAIL UPDATE"); e.OnViolation == "" {
			p.expected("DROP ROW or FAIL UPDATE")
		}
	}
	return e
}

func (p *parser) freshness() Expr {
	p.expect("=")
	if from := p.pos(); p.accept("DOWNSTREAM") {
		return finish(p, from, &Literal{Kind: String, Value: "DOWNSTREAM"})
	}
	return p.queryExpr()
}

func (p *parser) schedule() *Schedule {
	s := &Schedule{}
	p.accept("REFRESH")
	switch {
	case p.accept("EVERY"):
		s.Every = p.integer()
		if s.Unit = unitOf(p.peek()); s.Unit == "" {
			p.expected("a unit such as HOURS")
		}
		p.take()
	case p.accept("CRON"):
		s.Cron = p.stringLiteral("a cron expression in quotes")
		if p.accept("AT TIME ZONE") {
			s.Zone = p.stringLiteral("a time zone in quotes")
		}
	default:
		p.expected("EVERY or CRON")
	}
	return s
}
