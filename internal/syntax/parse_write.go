package syntax

import "slices"

// write reads a statement that writes rows. It returns nil if there is none, or one that only DuckDB knows.
func (p *parser) write() Statement {
	with := p.with()
	switch {
	case p.at("INSERT OVERWRITE LOCAL DIRECTORY"), p.at("INSERT OVERWRITE DIRECTORY USING"),
		p.at("INSERT INTO NEW DIRECTORY"), p.at("INSERT INTO DIRECTORY USING"),
		(p.at("INSERT OVERWRITE DIRECTORY") || p.at("INSERT INTO DIRECTORY")) &&
			(p.ahead(3).Kind == StringToken || p.ahead(3).Kind == ParamToken):
		return p.insertDirectory(with)
	case p.at("INSERT INTO"), p.at("INSERT OVERWRITE"), p.at("INSERT WITH SCHEMA EVOLUTION"):
		return p.insert(with)
	case p.accept("UPDATE"):
		return p.update(with)
	case p.accept("DELETE"):
		return p.delete(with)
	case p.accept("MERGE"):
		return p.merge(with)
	}
	return nil
}

// exprOrRaw reads a condition or value of a writing statement, which ends at one of the stop words.
func (p *parser) exprOrRaw(stops ...string) Expr {
	if slices.ContainsFunc(stops, p.at) && p.startsValue(p.i+1) {
		p.expected("a value")
	}
	var x Expr
	if raw := p.orRaw(func() { x = p.statementExpr() }, stops...); raw != nil {
		return raw
	}
	return x
}

// statementExpr reads an expression outside of a query. In Spark's dialect it has the forms that it has within one.
func (p *parser) statementExpr() Expr {
	if p.dialect == Spark {
		return p.queryExpr()
	}
	return p.expr()
}

func (p *parser) where(stops ...string) Expr {
	if !p.accept("WHERE") {
		return nil
	}
	return p.exprOrRaw(stops...)
}

func (p *parser) insert(with *With) *Insert {
	p.take()
	s := &Insert{With: with, EvolveSchema: p.accept("WITH SCHEMA EVOLUTION"), Overwrite: p.accept("OVERWRITE")}
	if !s.Overwrite {
		p.expect("INTO")
	}
	p.accept("TABLE")
	s.Table, s.Hints = p.tableName(), p.hints()
	for {
		p.refuse("REPLACE USING", "REPLACE ON")
		switch {
		case s.Partition == nil && p.accept("PARTITION"):
			s.Partition = parenList(p, p.partitionValue)
		case p.accept("BY NAME"):
			s.ByName = true
		case s.ReplaceWhere == nil && p.accept("REPLACE WHERE"):
			if p.at("SELECT") || p.at("VALUES (") {
				p.expected("a condition")
			}
			s.ReplaceWhere = p.statementExpr()
		case s.Columns == nil && p.at("(") && !p.atSubquery():
			s.Columns = p.distinctColumns()
		default:
			s.Query = p.queryOrRaw()
			return s
		}
	}
}

func (p *parser) insertDirectory(with *With) *InsertDirectory {
	p.expect("INSERT")
	s := &InsertDirectory{With: with, Append: p.accept("INTO"), New: p.accept("NEW")}
	s.Local = p.accept("OVERWRITE") && p.accept("LOCAL")
	p.expect("DIRECTORY")
	if p.peek().Kind == ParamToken {
		s.Path = p.expr()
	} else if !p.at("USING") {
		s.Path = p.stringLiteral("a folder or URL in quotes")
	}
	if p.oneOf("USING", "STORED AS") == "" {
		p.expected("USING with PARQUET, CSV or JSON")
	}
	s.Format = p.ident("a file format")
	if p.accept("OPTIONS") {
		s.Options = parenList(p, p.property)
	}
	if p.accept("PARTITIONED BY") {
		s.PartitionBy = p.distinctColumns()
	}
	s.Query = p.queryOrRaw()
	return s
}

func (p *parser) partitionValue() *Assignment {
	a := &Assignment{Column: Name{p.columnName()}}
	if p.accept("=") {
		a.Value = p.expr()
	}
	return finish(p, a.Column[0].From, a)
}

func (p *parser) update(with *With) *Update {
	s := &Update{With: with, Table: p.tableName(), Alias: p.alias()}
	p.expect("SET")
	s.Set = p.assignments(",", "FROM", "WHERE")
	s.From = p.tablesAfter("FROM")
	s.Where = p.where()
	return s
}

func (p *parser) assignments(stops ...string) []*Assignment {
	seen := map[string]bool{}
	return commaList(p, func() *Assignment {
		from := p.pos()
		a := &Assignment{Column: p.name("the name of a column")}
		p.once(seen, a.Column.String(), from)
		p.expect("=")
		a.Value = p.exprOrRaw(stops...)
		return finish(p, from, a)
	})
}

func (p *parser) delete(with *With) *Delete {
	p.expect("FROM")
	return &Delete{With: with, Table: p.tableName(), Alias: p.alias(), Using: p.tablesAfter("USING"), Where: p.where()}
}

func (p *parser) merge(with *With) *Merge {
	s := &Merge{With: with, EvolveSchema: p.accept("WITH SCHEMA EVOLUTION")}
	p.expect("INTO")
	s.Table, s.Alias = p.tableName(), p.alias()
	p.expect("USING")
	s.Source = p.table()
	p.expect("ON")
	s.On = p.exprOrRaw("WHEN")
	for len(s.Clauses) == 0 || p.at("WHEN") {
		s.Clauses = append(s.Clauses, p.mergeClause())
	}
	return s
}

func (p *parser) mergeClause() *MergeClause {
	c, from := &MergeClause{}, p.pos()
	p.expect("WHEN")
	switch {
	case p.accept("MATCHED"):
		c.Match = Matched
	case p.accept("NOT MATCHED BY SOURCE"):
		c.Match = NotMatchedBySource
	case p.accept("NOT MATCHED BY TARGET"), p.accept("NOT MATCHED"):
		c.Match = NotMatched
	default:
		p.expected("MATCHED or NOT MATCHED")
	}
	if p.accept("AND") {
		c.If = p.exprOrRaw("THEN")
	}
	p.expect("THEN")
	switch {
	case c.Match == NotMatched:
		c.Action = "INSERT"
		p.expect("INSERT")
		if !p.accept("*") {
			c.Set = p.insertedValues()
		}
	case p.accept("DELETE"):
		c.Action = "DELETE"
	case p.accept("UPDATE SET"):
		c.Action = "UPDATE"
		if !p.accept("*") {
			c.Set = p.assignments(",", "WHEN")
		}
	default:
		p.expected("UPDATE SET or DELETE")
	}
	return finish(p, from, c)
}

// insertedValues reads (a, b) VALUES (x, y). Each assignment has the span of its value.
func (p *parser) insertedValues() []*Assignment {
	columns, seen := parenList(p, p.columnPath), map[string]bool{}
	for _, c := range columns {
		p.once(seen, c.String(), c[0].From)
	}
	p.expect("VALUES")
	from := p.pos()
	values := parenList(p, func() Expr { return p.exprOrRaw(",") })
	if len(values) != len(columns) {
		p.fail(Unexpected, from, "there are %d columns and %d values", len(columns), len(values))
		return nil
	}
	set := make([]*Assignment, len(columns))
	for i, v := range values {
		set[i] = &Assignment{Span: v.Pos(), Column: columns[i], Value: v}
	}
	return set
}
