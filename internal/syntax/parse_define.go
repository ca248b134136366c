package syntax

import "strings"

// create reads what follows CREATE, which is the token start. It returns nil for objects that only DuckDB knows.
func (p *parser) create(start int) Statement {
	if p.database() {
		s := &CreateDatabase{IfNotExists: p.accept("IF NOT EXISTS"), Database: p.databaseName()}
		p.refuse("LOCATION", "MANAGED LOCATION", "COMMENT")
		return s
	}
	replace := p.accept("OR REPLACE")
	switch {
	case p.oneOf("TEMP", "TEMPORARY") != "", p.at("MACRO"):
		p.accept("RECURSIVE")
		return p.local(start, strings.ToUpper(p.take().Text))
	case p.accept("TABLE"):
		return p.createTable(&CreateTable{Replace: replace})
	case p.accept("VIEW"):
		return p.createView(&CreateView{Replace: replace})
	}
	return nil
}

func (p *parser) createView(s *CreateView) Statement {
	s.IfNotExists, s.View = p.accept("IF NOT EXISTS"), p.tableName()
	if p.at("(") {
		s.Columns = p.distinctColumns()
	}
	if p.dialect != DuckDB && p.accept("COMMENT") {
		s.Comment = p.comment()
	}
	p.expect("AS")
	s.Query = p.queryOrRaw()
	return s
}

func (p *parser) createTable(s *CreateTable) Statement {
	s.IfNotExists, s.Table = p.accept("IF NOT EXISTS"), p.tableName()
	switch {
	case p.accept("SHALLOW CLONE"):
		return p.clone(s, true)
	case p.oneOf("DEEP CLONE", "CLONE") != "":
		return p.clone(s, false)
	case p.accept("LIKE"):
		s.Like = p.tableName()
	case p.at("("):
		s.Columns = parenList(p, p.columnDef)
	}
	for {
		switch {
		case s.Using.Name == "" && p.oneOf("USING", "STORED AS") != "":
			s.Using = p.ident("DELTA")
		case s.PartitionBy == nil && p.accept("PARTITIONED BY"):
			p.partitionColumns(s)
		case p.accept("OPTIONS"):
			p.tableOptions(s)
		case s.ClusterBy == nil && p.accept("CLUSTER BY"):
			s.ClusterBy = p.distinctColumns()
		case s.Comment == nil && p.accept("COMMENT"):
			s.Comment = p.comment()
		case s.Location == nil && p.accept("LOCATION"):
			s.Location = p.stringLiteral("a folder or URL in quotes")
		case p.accept("TBLPROPERTIES"):
			s.Properties = append(s.Properties, parenList(p, p.property)...)
		case s.Like == nil && (p.accept("AS") || p.at("SELECT") || p.at("WITH")):
			s.Query = p.queryOrRaw()
			return s
		default:
			if s.Like == nil && s.Columns == nil && s.Location == nil {
				p.expected("a list of columns or AS with a query")
			}
			return s
		}
	}
}

func (p *parser) partitionColumns(s *CreateTable) {
	if p.ahead(2).Kind != WordToken {
		s.PartitionBy = p.distinctColumns()
		return
	}
	for _, def := range p.distinctDefinitions() {
		s.Columns, s.PartitionBy = append(s.Columns, def), append(s.PartitionBy, def.Name)
	}
}

func (p *parser) tableOptions(s *CreateTable) {
	from := p.pos()
	for _, o := range parenList(p, p.property) {
		if strings.EqualFold(o.Key, "path") && s.Location == nil {
			s.Location = &Literal{Span: p.since(from), Kind: String, Value: o.Value}
		} else {
			s.Options = append(s.Options, o)
		}
	}
}

func (p *parser) property() Property {
	key := p.propertyKey()
	p.accept("=")
	if word := p.oneOf("true", "false"); word != "" {
		return Property{key, word}
	}
	if t := p.peek(); !t.IsName() && t.Kind != StringToken && t.Kind != NumberToken {
		p.expected("a value in quotes")
	}
	return Property{key, p.take().Text}
}

func (p *parser) propertyKey() string {
	if p.peek().Kind == StringToken {
		return p.take().Text
	}
	return p.name("the name of a property").String()
}

func (p *parser) alter() Statement {
	switch {
	case p.database():
		s := &AlterDatabase{Database: p.databaseName()}
		p.accept("SET")
		p.expect("OWNER TO")
		s.Owner = p.person()
		return s
	case p.accept("VIEW"):
		s := &AlterView{View: p.name("the name of a view")}
		if p.accept("RENAME TO") {
			s.RenameTo = p.name("the name of a view")
			return s
		}
		p.expect("AS")
		s.Query = p.queryOrRaw()
		return s
	}
	p.expect("TABLE")
	return &AlterTable{Table: p.tableName(), Change: finish(p, p.pos(), p.alteration())}
}

func (p *parser) columnPath() Name { return p.name("the name of a column") }

func (p *parser) alteration() Alteration {
	if c := p.partitionAlteration(); c != nil {
		return c
	}
	p.refuse("SET LOCATION", "PARTITION", "DROP FEATURE", "ADD FEATURE")
	switch {
	case p.accept("RENAME TO"):
		return &RenameTable{To: p.tableName()}
	case p.accept("REPLACE COLUMNS"):
		return &ReplaceColumns{Columns: p.distinctDefinitions()}
	case p.accept("ADD CONSTRAINT"):
		c := &AddConstraint{Name: p.ident("the name of a constraint")}
		p.refuse("PRIMARY KEY", "FOREIGN KEY", "UNIQUE")
		p.expect("CHECK")
		p.expect("(")
		c.Check = p.exprOrRaw()
		p.expect(")")
		return c
	case p.accept("DROP CONSTRAINT"):
		return &DropConstraint{IfExists: p.accept("IF EXISTS"), Name: p.ident("the name of a constraint")}
	case p.oneOf("ADD COLUMNS", "ADD COLUMN", "ADD") != "":
		return p.addColumns()
	case p.oneOf("DROP COLUMNS", "DROP COLUMN", "DROP") != "":
		c := &DropColumns{IfExists: p.accept("IF EXISTS")}
		p.maybeInParens(func() { c.Columns = commaList(p, p.columnPath) })
		return c
	case p.accept("RENAME COLUMN"):
		c := &RenameColumn{Column: p.columnPath()}
		p.expect("TO")
		c.To = p.columnPath()
		return c
	case p.oneOf("ALTER COLUMN", "CHANGE COLUMN", "ALTER", "CHANGE") != "":
		return p.alterColumn()
	case p.accept("SET TBLPROPERTIES"):
		return &SetProperties{Properties: parenList(p, p.property)}
	case p.accept("UNSET TBLPROPERTIES"):
		return &UnsetProperties{IfExists: p.accept("IF EXISTS"), Keys: parenList(p, p.propertyKey)}
	case p.accept("CLUSTER BY NONE"):
		return &ClusterBy{}
	case p.accept("CLUSTER BY"):
		return &ClusterBy{Columns: p.distinctColumns()}
	}
	p.expected("ADD, ALTER, RENAME or DROP COLUMN, SET or UNSET TBLPROPERTIES, ADD or DROP CONSTRAINT, CLUSTER BY or RENAME TO")
	return &ClusterBy{}
}

func (p *parser) maybeInParens(rule func()) {
	open := p.accept("(")
	rule()
	if open {
		p.expect(")")
	}
}

func (p *parser) addColumns() Alteration {
	c := &AddColumns{IfNotExists: p.accept("IF NOT EXISTS")}
	p.maybeInParens(func() { c.Columns = commaList(p, p.newColumn) })
	return c
}

func (p *parser) newColumn() *NewColumn {
	c, from := &NewColumn{}, p.pos()
	for p.peek().IsName() && p.ahead(1).Is(".") {
		c.Parent = append(c.Parent, p.columnName())
		p.take()
	}
	c.Def = p.definition(precArrow, func(*ColumnDef) bool {
		position := p.oneOf("FIRST", "AFTER")
		if position == "AFTER" {
			c.After = p.columnName()
		}
		c.First = c.First || position == "FIRST"
		return position != ""
	})
	return finish(p, from, c)
}

func (p *parser) alterColumn() Alteration {
	c := &AlterColumn{Column: p.columnPath()}
	if t := p.peek(); t.IsName() && strings.EqualFold(t.Text, c.Column[len(c.Column)-1].Name) && p.ahead(1).Kind == WordToken {
		p.take()
		c.Type = p.dataType()
	}
	for changes := 0; !p.atEnd() || changes == 0 && c.Type == nil && p.err == nil; changes++ {
		switch {
		case p.accept("SET DEFAULT"):
			c.Default = p.exprOrRaw()
		case p.accept("DROP DEFAULT"):
			c.DropDefault = true
		case p.accept("TYPE"), p.accept("SET DATA TYPE"):
			c.Type = p.dataType()
		case p.accept("COMMENT"):
			if p.peek().Kind == ParamToken {
				c.Comment = p.primary()
			} else {
				c.Comment = p.comment()
			}
		case p.accept("SET NOT NULL"):
			c.SetNotNull = true
		case p.accept("DROP NOT NULL"):
			c.DropNotNull = true
		case changes == 0 && c.Type == nil && p.accept("SYNC IDENTITY"):
			c.SyncIdentity = true
			return c
		case p.accept("FIRST"):
			c.First = true
		case p.accept("AFTER"):
			c.After = p.columnPath()
		default:
			p.expected("TYPE, COMMENT, SET or DROP DEFAULT, DROP NOT NULL, FIRST, AFTER or SYNC IDENTITY")
		}
	}
	return c
}
