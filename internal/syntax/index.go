package syntax

type (
	// CreateIndex is CREATE INDEX [name] ON table (columns) [WITH (options)].
	CreateIndex struct {
		Span
		IfNotExists bool
		Name        Ident // may be empty
		Table       Name
		Columns     []Ident
		Options     []*Option
	}

	// DropIndex is DROP INDEX [database.]name, or DROP INDEX name ON table.
	DropIndex struct {
		Span
		IfExists bool
		Name     Name
		Table    Name // may be nil
	}
)

func (*CreateIndex) isStatement() {}
func (*DropIndex) isStatement()   {}

// indexStatement reads a statement about indexes, or returns nil and reads nothing. In DuckDB's dialect, it does so
// for the forms that it does not know, such as an index on an expression.
func (p *parser) indexStatement() (s Statement) {
	start := p.i
	switch {
	case p.accept("CREATE INDEX"):
		s = p.createIndex()
	case p.accept("DROP INDEX"):
		s = p.dropIndex()
	case p.oneOf("SHOW INDEXES IN", "SHOW INDEXES FROM", "SHOW INDEXES ON") != "":
		return &Show{What: "INDEXES", Name: p.tableName()}
	default:
		return nil
	}
	if p.dialect == DuckDB && (p.err != nil || !p.atEnd()) {
		p.i, p.err = start, nil
		return nil
	}
	return s
}

func (p *parser) createIndex() Statement {
	p.accept("CONCURRENTLY") // every index is built in the background
	s := &CreateIndex{IfNotExists: p.accept("IF NOT EXISTS")}
	if !p.at("ON") {
		s.Name = p.ident("the name of an index")
	}
	p.expect("ON")
	s.Table = p.tableName()
	p.oneOf("USING BTREE", "USING HASH")
	s.Columns = parenList(p, func() Ident {
		name := p.columnName()
		p.oneOf("ASC", "DESC") // lookups promise no order
		p.oneOf("NULLS FIRST", "NULLS LAST")
		return name
	})
	if p.accept("WITH") {
		s.Options = p.options()
	}
	return s
}

func (p *parser) dropIndex() Statement {
	p.accept("CONCURRENTLY")
	s := &DropIndex{IfExists: p.accept("IF EXISTS"), Name: p.name("the name of an index")}
	if len(s.Name) == 1 && p.accept("ON") {
		s.Table = p.tableName()
	}
	p.oneOf("CASCADE", "RESTRICT") // nothing depends on an index
	return s
}
