package syntax

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// batchStatement reads one of Delta's or Spark's batch statements. It returns nil, and takes nothing, if none comes next.
func (p *parser) batchStatement() Statement {
	switch {
	case p.dialect != DuckDB && p.at("SET TIME ZONE"):
		return p.setTimeZone()
	case p.at("RESET spark ."), p.dialect != DuckDB && p.at("RESET"):
		if p.take(); p.atEnd() {
			return &Reset{}
		}
		return &Reset{Key: p.optionText("the name of a setting")}
	case p.dialect == Flink:
		return p.clientStatement()
	case p.at("CREATE"):
		return p.batchCreate()
	case p.accept("REPLACE TABLE"):
		return p.createTable(&CreateTable{Replace: true, MustExist: true})
	case p.oneOf("MSCK REPAIR TABLE", "REPAIR TABLE") != "":
		return p.repair()
	case p.accept("COPY INTO"):
		return p.copyInto()
	case p.oneOf("REORG TABLE", "REORG") != "":
		s := &Reorg{Table: p.tableOrPath(), Where: p.where("APPLY")}
		p.expect("APPLY ( PURGE )")
		return s
	case p.accept("CONVERT TO DELTA"):
		s := &Convert{Table: p.tableName()}
		p.accept("NO STATISTICS")
		if p.accept("PARTITIONED BY") {
			s.PartitionBy = parenList(p, p.columnDef)
		}
		return s
	case p.accept("GENERATE"):
		p.expect("symlink_format_manifest FOR TABLE")
		return &GenerateManifest{Table: p.tableName()}
	case p.at("COMMENT ON TABLE"), p.at("COMMENT ON COLUMN"):
		return p.commentOn()
	case p.accept("DROP FUNCTION"):
		return &Drop{Kind: "FUNCTION", IfExists: p.accept("IF EXISTS"), Name: p.tableName()}
	case p.oneOf("DROP TEMPORARY FUNCTION", "DROP TEMP FUNCTION") != "":
		return &Drop{Kind: "TEMPORARY FUNCTION", IfExists: p.accept("IF EXISTS"), Name: p.tableName()}
	case p.at("SET spark ."):
		return p.setting()
	case p.dialect == Spark:
		return p.sessionStatement()
	}
	return nil
}

// sessionStatement is batchStatement for the statements about the state of a Spark session.
func (p *parser) sessionStatement() Statement {
	switch {
	case p.accept("DECLARE"):
		s := &DeclareVariable{Replace: p.accept("OR REPLACE")}
		p.oneOf("VARIABLE", "VAR")
		s.Name = p.name("the name of a variable")
		if !p.at("DEFAULT") && !p.at("=") {
			s.Type = p.dataType()
		}
		if p.oneOf("DEFAULT", "=") != "" {
			s.Default = p.queryExpr()
		}
		return s
	case !p.ahead(2).Is(".") && p.oneOf("SET VARIABLE", "SET VAR") != "":
		return p.setVariables()
	case p.oneOf("DROP TEMPORARY VARIABLE", "DROP TEMPORARY VAR") != "":
		return &Drop{Kind: "TEMPORARY VARIABLE", IfExists: p.accept("IF EXISTS"), Name: p.name("the name of a variable")}
	case p.oneOf("CACHE TABLE", "CACHE LAZY TABLE") != "":
		s := &Cache{Verb: "CACHE TABLE", Table: p.tableName()}
		if p.accept("OPTIONS") { // the storage level
			parenList(p, p.property)
		}
		if p.accept("AS") || !p.atEnd() {
			s.Query = p.query()
		}
		return s
	case p.accept("UNCACHE TABLE"):
		return &Cache{Verb: "UNCACHE TABLE", IfExists: p.accept("IF EXISTS"), Table: p.tableName()}
	case p.accept("CLEAR CACHE"):
		return &Cache{Verb: "CLEAR CACHE"}
	case IsSessionCatalog(p.ahead(2).Text) && p.oneOf("USE CATALOG", "SET CATALOG") != "":
		return &UseCatalog{Catalog: p.ident("the name of a catalog")}
	}
	return nil
}

// setTimeZone reads SET TIME ZONE as the setting that it changes. An interval becomes an offset such as +05:30.
func (p *parser) setTimeZone() Statement {
	from := p.pos()
	p.expect("SET TIME ZONE")
	o := &Option{Key: "spark.sql.session.timeZone", ValueAt: p.pos()}
	if !p.accept("INTERVAL") {
		o.Value = p.optionText("a time zone")
		return &Set{Option: finish(p, from, o)}
	}
	amount := zoneOffset.FindStringSubmatch(p.oneOf("-", "+") + p.take().Text)
	unit := p.oneOf("HOUR TO MINUTE", "HOUR TO SECOND", "HOURS", "HOUR")
	if amount == nil || unit == "" || strings.Contains(unit, "TO") != (amount[3] != "") {
		p.fail(Unexpected, o.ValueAt, "expected an offset such as INTERVAL '+05:30' HOUR TO MINUTE or INTERVAL 2 HOURS")
		return &Set{Option: o}
	}
	o.Value = fmt.Sprintf("%s%02s%s", cmp.Or(amount[1], "+"), amount[2], cmp.Or(amount[3], ":00"))
	return &Set{Option: finish(p, from, o)}
}

var zoneOffset = regexp.MustCompile(`^([+-]?)(\d\d?)(:\d\d)?(?::00)?$`)

// setting reads SET key = value, where the value is a string or else the rest of the statement.
func (p *parser) setting() Statement {
	p.take()
	from := p.pos()
	o := &Option{Key: p.optionText("the name of a setting")}
	p.expect("=")
	o.ValueAt = p.pos()
	if kind := p.peek().Kind; kind == StringToken || kind == NameToken || p.atEnd() {
		o.Value = p.optionText("a value")
	} else {
		o.Value = p.rest()
	}
	return &Set{Option: finish(p, from, o)}
}

func (p *parser) setVariables() Statement {
	if !p.at("(") {
		return &SetVariables{Set: p.assignments(",")}
	}
	s := &SetVariables{}
	for _, name := range p.distinctColumns() {
		s.Set = append(s.Set, &Assignment{Span: name.Span, Column: Name{name}})
	}
	p.expect("=")
	s.Query = p.subquery()
	return s
}

func (p *parser) batchCreate() Statement {
	start := p.i
	p.take()
	replace, temporary := p.accept("OR REPLACE"), p.oneOf("TEMPORARY", "TEMP") != ""
	switch {
	case !temporary && p.accept("EXTERNAL TABLE"):
		return p.createTable(&CreateTable{Replace: replace, External: true})
	case p.beforeBody("RETURN") && p.accept("FUNCTION"):
		return p.sqlFunction(&CreateSQLFunction{Replace: replace, Temporary: temporary})
	case p.dialect != Spark:
	case temporary && p.beforeBody("USING") && p.accept("VIEW"):
		s := &CreateFileView{Replace: replace, View: p.name("the name of a view")}
		if p.at("(") {
			s.Columns = parenList(p, p.columnDef)
		}
		p.expect("USING")
		s.Format = p.ident("a file format")
		p.expect("OPTIONS")
		s.Options = parenList(p, p.property)
		return s
	case p.oneOf("GLOBAL TEMPORARY VIEW", "GLOBAL TEMP VIEW") != "":
		s := &CreateView{Replace: replace, Temporary: true}
		p.createView(s)
		s.View = append(Name{{Span: s.View[0].Span, Name: "global_temp"}}, s.View...)
		return s
	}
	p.i = start
	return nil
}

// beforeBody reports whether a word follows outside of brackets, and before any AS.
func (p *parser) beforeBody(word string) bool {
	for i := p.i; i < len(p.toks) && !p.toks[i].Is("AS"); i = max(i, p.brackets[i].close) + 1 {
		if p.toks[i].Is(word) {
			return true
		}
	}
	return false
}

func (p *parser) sqlFunction(s *CreateSQLFunction) Statement {
	s.IfNotExists, s.Name = p.accept("IF NOT EXISTS"), p.tableName()
	if !p.accept("( )") {
		s.Parameters = p.distinctDefinitions()
	}
	table := p.accept("RETURNS TABLE")
	if table && p.at("(") {
		s.Columns = p.distinctDefinitions()
	} else if !table && p.accept("RETURNS") {
		s.Returns = p.dataType()
	}
	for p.err == nil && !p.accept("RETURN") {
		if p.accept("COMMENT") {
			s.Comment = p.comment()
		} else if p.oneOf("LANGUAGE SQL", "DETERMINISTIC", "NOT DETERMINISTIC", "CONTAINS SQL", "READS SQL DATA") == "" {
			p.expected("RETURN")
		}
	}
	switch from := p.pos(); {
	case table:
		s.Query = p.queryOrRaw()
	case p.at("SELECT"), p.at("WITH"):
		s.Value = finish(p, from, &Subquery{Query: p.queryOrRaw()})
	default:
		s.Value = p.exprOrRaw()
	}
	return s
}

func (p *parser) distinctDefinitions() []*ColumnDef {
	defs, seen := parenList(p, p.columnDef), map[string]bool{}
	for _, def := range defs {
		p.once(seen, def.Name.Name, def.From)
	}
	return defs
}

// tableOrPath reads the name of a table, or its folder in quotes, which stands for delta.`folder`.
func (p *parser) tableOrPath() Name {
	t := p.peek()
	if t.Kind != StringToken {
		return p.tableName()
	}
	if p.take(); !strings.Contains(t.Text, "/") {
		t.Text = "./" + t.Text
	}
	return Name{{t.Span, "delta", false}, {t.Span, t.Text, true}}
}

// commentOn reads COMMENT ON as the ALTER TABLE that it stands for. A null comment is the empty one.
func (p *parser) commentOn() Statement {
	ofTable := p.oneOf("COMMENT ON TABLE", "COMMENT ON COLUMN") == "COMMENT ON TABLE"
	from, name := p.pos(), p.tableName()
	p.expect("IS")
	comment := &Literal{Span: p.peek().Span, Kind: String}
	if !p.accept("NULL") {
		comment = p.comment()
	}
	if ofTable {
		return &AlterTable{Table: name, Change: finish(p, from, &SetComment{Comment: comment})}
	}
	last := len(name) - 1
	if last == 0 {
		p.fail(Unexpected, from, "expected a column with its table, as in orders.price")
	}
	return &AlterTable{Table: name[:last], Change: finish(p, from, &AlterColumn{Column: name[last:], Comment: comment})}
}

func (p *parser) clone(target *CreateTable, shallow bool) Statement {
	s := &Clone{Target: target, Shallow: shallow, Source: p.tableName(), AsOf: p.asOf()}
	for {
		switch {
		case target.Location == nil && p.accept("LOCATION"):
			target.Location = p.stringLiteral("a folder or URL in quotes")
		case p.accept("TBLPROPERTIES"):
			target.Properties = append(target.Properties, parenList(p, p.property)...)
		default:
			finish(p, target.Table[0].From, target)
			return s
		}
	}
}

func (p *parser) copyInto() Statement {
	s := &CopyInto{Table: p.tableName()}
	if p.at("(") {
		s.Columns = p.distinctColumns()
	}
	p.expect("FROM")
	if p.accept("( SELECT") {
		p.inQuery = true
		s.Items = commaList(p, p.selectItem)
		p.expect("FROM")
	}
	s.Path = p.primary()
	if s.Items != nil {
		p.expect(")")
	}
	p.expect("FILEFORMAT =")
	s.Format = p.ident("a file format")
	for {
		p.refuse("VALIDATE")
		switch chosen := s.Files != nil || s.Pattern != nil; {
		case !chosen && p.accept("FILES ="):
			s.Files = parenList(p, func() *Literal { return p.stringLiteral("the name of a file in quotes") })
		case !chosen && p.accept("PATTERN ="):
			s.Pattern = p.stringLiteral("a pattern in quotes")
		case s.FormatOptions == nil && p.accept("FORMAT_OPTIONS"):
			s.FormatOptions = parenList(p, p.property)
		case s.CopyOptions == nil && p.accept("COPY_OPTIONS"):
			s.CopyOptions = parenList(p, p.property)
		default:
			return s
		}
	}
}
