package syntax

import "strings"

func (p *parser) statement() Statement {
	from, start := p.pos(), p.i
	if s := p.indexStatement(); s != nil {
		return finish(p, from, s)
	}
	if s := p.createFunction(); s != nil {
		return finish(p, from, s)
	}
	if s := p.pipelineStatement(); s != nil {
		return finish(p, from, s)
	}
	if s := p.batchStatement(); s != nil {
		return finish(p, from, s)
	}
	if s := p.streamingStatement(); s != nil {
		return finish(p, from, s)
	}
	p.refuse("SHOW TABLE EXTENDED", "CACHE TABLE", "UNCACHE TABLE", "COMMENT ON", "SHOW FUNCTIONS",
		"PREPARE", "EXECUTE", "DEALLOCATE", "INSTALL", "LOAD", "ATTACH")
	var s Statement
	if p.at("WITH") || p.at("INSERT") || p.at("UPDATE") || p.at("DELETE") || p.at("MERGE") {
		s = p.write()
	} else {
		s = p.command()
	}
	if s != nil {
		return finish(p, from, s)
	}
	if p.err == nil || p.err.Code == Unexpected {
		p.i, p.err = start, nil
	}
	if raw := p.orRaw(func() { s = p.query() }); raw != nil {
		return raw
	}
	return s
}

// refuse fails if one of some forms comes next, which other systems have and the grammar leaves out on purpose.
func (p *parser) refuse(forms ...string) {
	from := p.pos()
	if form := p.oneOf(forms...); form != "" {
		p.fail(Refused, from, "%s is not supported", form)
		p.err.Name = form
	}
}

func (p *parser) atEnd() bool { return p.peek().Kind == EndToken || p.at(";") }

// rest takes the remaining text of the statement.
func (p *parser) rest() string {
	from := p.pos()
	for !p.atEnd() {
		p.take()
	}
	return p.since(from).Of(p.src)
}

// command reads a statement that is no query and does not write rows. It returns nil if it knows none that fits.
func (p *parser) command() Statement {
	start := p.i
	switch verb := p.oneOf("CREATE", "ALTER", "DROP", "SHOW", "DESCRIBE", "DESC", "GRANT", "REVOKE", "USE", "OPTIMIZE", "VACUUM",
		"RESTORE", "TRUNCATE TABLE", "TRUNCATE", "REFRESH TABLE", "ANALYZE TABLE", "CANCEL", "EXPLAIN", "COPY", "SET", "RESET", "PRAGMA",
		"REFRESH MATERIALIZED VIEW", "BEGIN", "START", "COMMIT", "END", "ROLLBACK", "ABORT"); verb {
	case "CREATE":
		return p.create(start)
	case "ALTER":
		return p.alter()
	case "DROP":
		return p.drop(start)
	case "SHOW":
		return p.show()
	case "DESCRIBE", "DESC":
		return p.describe()
	case "GRANT", "REVOKE":
		return p.grant(verb == "REVOKE")
	case "USE":
		if p.ahead(1).IsName() {
			p.database()
		}
		return &Use{Database: p.databaseName()}
	case "OPTIMIZE":
		s := &Optimize{Table: p.tableOrPath(), Full: p.accept("FULL"), Where: p.where("ZORDER")}
		if p.accept("ZORDER BY") {
			s.ZOrder = p.zOrder()
		}
		return s
	case "VACUUM":
		return p.vacuum()
	case "RESTORE":
		return p.restore()
	case "TRUNCATE TABLE", "TRUNCATE":
		s := &Truncate{Table: p.tableName()}
		if p.accept("PARTITION") {
			s.Partition = parenList(p, p.partitionValue)
		}
		return s
	case "REFRESH TABLE", "ANALYZE TABLE":
		s := &Refresh{Analyze: verb == "ANALYZE TABLE", Table: p.tableName()}
		if p.accept("COMPUTE STATISTICS") {
			p.rest()
		}
		return s
	case "REFRESH MATERIALIZED VIEW":
		s := &RefreshView{View: p.tableName()}
		if p.accept("FOR JOB") {
			s.Job = p.stringLiteral("the name of a job in quotes")
			p.expect("AS")
			s.Definition = p.stringLiteral("the script of the view in quotes")
		}
		return s
	case "CANCEL":
		return &Cancel{ID: p.stringLiteral("the id of a statement in quotes")}
	case "EXPLAIN":
		if analyze := p.accept("ANALYZE"); p.at("SELECT") || p.at("WITH") || p.at("FROM") {
			return &Explain{Analyze: analyze, Query: p.queryOrRaw()}
		}
	case "COPY":
		return p.copy()
	case "SET", "RESET", "PRAGMA":
		return p.local(start, "")
	case "BEGIN", "START":
		return &Transaction{Action: "BEGIN", Modes: p.rest()}
	case "COMMIT", "END":
		return &Transaction{Action: "COMMIT", Modes: p.rest()}
	case "ROLLBACK", "ABORT":
		return &Transaction{Action: "ROLLBACK", Modes: p.rest()}
	}
	return nil
}

// local reads the name in a statement that began at the token start, and takes the rest.
func (p *parser) local(start int, kind string) Statement {
	s := &Local{Verb: strings.ToUpper(p.toks[start].Text), Kind: kind}
	p.oneOf("IF NOT EXISTS", "IF EXISTS")
	if p.peek().IsName() {
		s.Name = p.ident("a name")
	}
	p.rest()
	s.Text = p.since(p.toks[start].From).Of(p.src)
	return s
}

func (p *parser) database() bool { return p.oneOf("DATABASE", "SCHEMA", "NAMESPACE") != "" }

func (p *parser) databaseName() Ident {
	name := p.name("the name of a database")
	if len(name) == 2 && (IsSessionCatalog(name[0].Name) || p.dialect == Flink && name[0].Name == FlinkCatalog) {
		name = name[1:]
	}
	if len(name) > 1 {
		p.fail(Unexpected, name[0].From, "%s: the name of a database has no dots", name)
	}
	return name[0]
}

// person reads the name of a user, which may be written as a string.
func (p *parser) person() Ident {
	if t := p.peek(); t.Kind == StringToken {
		return Ident{t.Span, p.take().Text, true}
	}
	return p.ident("the name of a token")
}

func (p *parser) drop(start int) Statement {
	if p.database() {
		return &Drop{Kind: "DATABASE", IfExists: p.accept("IF EXISTS"), Name: Name{p.databaseName()}, Cascade: p.oneOf("CASCADE", "RESTRICT") == "CASCADE"}
	}
	if kind := p.oneOf("TABLE", "VIEW", "MATERIALIZED VIEW"); kind != "" {
		return &Drop{Kind: kind, IfExists: p.accept("IF EXISTS"), Name: p.tableName()}
	}
	if p.accept("MACRO") {
		return p.local(start, "MACRO")
	}
	return nil
}

func (p *parser) show() Statement {
	s := &Show{What: p.oneOf("TABLES", "VIEWS", "DATABASES", "SCHEMAS", "NAMESPACES", "STATEMENTS", "GRANTS", "COLUMNS", "USER FUNCTIONS",
		"PARTITIONS", "TBLPROPERTIES", "CREATE TABLE", "CREATE VIEW", "CREATE MATERIALIZED VIEW")}
	switch s.What {
	case "":
		return p.describeTable()
	case "TABLES", "VIEWS", "USER FUNCTIONS":
		if p.oneOf("IN", "FROM") != "" {
			s.Name = p.name("the name of a database")
		}
		s.Like = p.namePattern()
	case "DATABASES", "SCHEMAS", "NAMESPACES":
		s.What, s.Like = "DATABASES", p.namePattern()
	case "GRANTS":
		if p.accept("ON") {
			s.Kind, s.Name = p.grantedObject()
		}
	case "COLUMNS":
		if p.oneOf("IN", "FROM") == "" {
			p.expected("IN and the name of a table")
		}
		s.Name = p.tableName()
		if p.oneOf("IN", "FROM") != "" {
			s.Name = Name{p.databaseName(), s.Name[len(s.Name)-1]}
		}
	case "PARTITIONS":
		s.Name = p.tableName()
		if p.accept("PARTITION") {
			s.Partition = parenList(p, p.partitionValue)
		}
	case "TBLPROPERTIES":
		s.Name = p.tableName()
		if p.accept("(") {
			s.Property = p.propertyKey()
			p.expect(")")
		}
	case "CREATE TABLE", "CREATE VIEW", "CREATE MATERIALIZED VIEW":
		s.What, s.Name = "CREATE TABLE", p.tableName()
	}
	return s
}

func (p *parser) namePattern() *Literal {
	if p.accept("LIKE") || p.peek().Kind == StringToken {
		return p.stringLiteral("a pattern in quotes")
	}
	return nil
}

func (p *parser) zOrder() []Ident {
	if p.at("(") {
		return p.distinctColumns()
	}
	return commaList(p, p.columnName)
}

func (p *parser) describe() Statement {
	switch {
	case p.database():
		p.accept("EXTENDED")
		return &Describe{What: "DATABASE", Name: Name{p.databaseName()}}
	case !p.ahead(1).Is(".") && p.accept("HISTORY"):
		return &Describe{What: "HISTORY", Name: p.tableOrPath(), Limit: p.exprAfter("LIMIT")}
	case (p.ahead(1).IsName() || p.ahead(1).Kind == StringToken) && p.accept("DETAIL"):
		return &Describe{What: "DETAIL", Name: p.tableOrPath()}
	case p.ahead(1).IsName() && p.oneOf("FUNCTION EXTENDED", "FUNCTION") != "":
		return &Describe{What: "FUNCTION", Name: p.tableName()}
	case p.dialect == Spark && (p.ahead(1).IsName() && p.accept("QUERY") || p.at("SELECT") || p.at("WITH")):
		return &Describe{What: "QUERY", Query: p.query()}
	}
	p.accept("TABLE")
	if p.ahead(1).IsName() && p.oneOf("EXTENDED", "FORMATTED") != "" {
		return &Describe{What: "EXTENDED", Name: p.tableName()}
	}
	return p.describeTable()
}

// describeTable reads the name of a table if that is all that follows, and otherwise returns nil.
func (p *parser) describeTable() Statement {
	if reserved.has(p.peek()) && !p.at("DEFAULT .") {
		return nil
	}
	s := &Describe{What: "TABLE", Name: p.tableName(), AsOf: p.asOf()}
	if p.err != nil || !p.atEnd() {
		return nil
	}
	return s
}

func (p *parser) vacuum() Statement {
	s := &Vacuum{Table: p.tableOrPath(), Lite: p.oneOf("LITE", "FULL") == "LITE"}
	p.refuse("USING INVENTORY")
	if from := p.pos(); p.accept("RETAIN") {
		s.Hours = p.primary()
		if !p.accept("HOURS") {
			p.fail(Unexpected, from, "VACUUM keeps files for a while: write RETAIN 168 HOURS")
		}
	}
	s.DryRun = p.accept("DRY RUN")
	return s
}

func (p *parser) restore() Statement {
	p.accept("TABLE")
	s := &Restore{Table: p.tableName()}
	p.accept("TO")
	if s.To = p.asOf(); s.To == nil {
		p.expected("VERSION AS OF or TIMESTAMP AS OF")
	}
	return s
}

// copy returns nil for the forms that only DuckDB knows, such as COPY FROM DATABASE.
func (p *parser) copy() Statement {
	s := &Copy{}
	if p.at("(") {
		s.Query = p.subquery()
	} else {
		s.Table = p.tableName()
		if p.at("(") {
			s.Columns = parenList(p, p.columnName)
		}
	}
	if s.From = s.Query == nil && p.accept("FROM"); !s.From {
		p.expect("TO")
	}
	switch t := p.peek(); {
	case t.IsName():
		s.Target = &Column{Span: t.Span, Name: Name{p.ident("a path")}}
	default:
		s.Target = p.primary()
	}
	if s.Options = p.rest(); p.err != nil {
		return nil
	}
	return s
}
