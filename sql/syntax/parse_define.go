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
		return p.createTable(replace)
	case p.accept("VIEW"):
		return p.createView(&CreateView{Replace: replace})
	}
	return nil
}

func (p *parser) createView(s *CreateView) Statement {
	s.IfNotExists, s.View = p.accept("IF NOT EXISTS"), p.name("the name of a view")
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

func (p *parser) createTable(replace bool) Statement {
	s := &CreateTable{Replace: replace, IfNotExists: p.accept("IF NOT EXISTS"), Table: p.tableName()}
	switch {
	case p.accept("LIKE"):
		s.Like = p.tableName()
	case p.at("("):
		s.Columns = parenList(p, p.columnDef)
	}
	for {
		switch {
		case s.Using.Name == "" && p.accept("USING"):
			s.Using = p.ident("DELTA")
		case s.PartitionBy == nil && p.accept("PARTITIONED BY"):
			s.PartitionBy = p.distinctColumns()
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

func (p *parser) property() Property {
	key := p.propertyKey()
	p.expect("=")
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
	p.refuse("REPLACE COLUMNS", "SET LOCATION", "ADD PARTITION", "DROP PARTITION", "RECOVER PARTITIONS", "PARTITION", "DROP FEATURE", "ADD FEATURE")
	switch {
	case p.accept("RENAME TO"):
		return &RenameTable{To: p.tableName()}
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
	count := 0
	p.maybeInParens(func() {
		c.Columns = commaList(p, func() *ColumnDef {
			from := p.pos()
			for p.peek().IsName() && p.ahead(1).Is(".") {
				c.Parent = append(c.Parent, p.columnName())
				p.take()
			}
			if count++; count > 1 && c.Parent != nil {
				p.fail(Unexpected, from, "fields of a struct are added one by one: ADD COLUMN s.field int")
			}
			return p.columnDef()
		})
	})
	return c
}

func (p *parser) alterColumn() Alteration {
	c := &AlterColumn{Column: p.columnPath()}
	if t := p.peek(); t.IsName() && strings.EqualFold(t.Text, c.Column.String()) && p.ahead(1).Kind == WordToken {
		p.take()
		c.Type = p.dataType()
	}
	for changes := 0; !p.atEnd() || changes == 0 && c.Type == nil && p.err == nil; changes++ {
		p.refuse("SET DEFAULT", "DROP DEFAULT")
		switch {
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
			p.expected("TYPE, COMMENT, DROP NOT NULL, FIRST, AFTER or SYNC IDENTITY")
		}
	}
	return c
}
