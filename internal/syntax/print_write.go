package syntax

func (p *printer) statement(statement Statement) {
	switch s := statement.(type) {
	case *Insert:
		p.when(s.With != nil, s.With, " ")
		p.write("INSERT ")
		p.when(s.EvolveSchema, "WITH SCHEMA EVOLUTION ")
		p.when(s.Overwrite, "OVERWRITE ")
		p.when(!s.Overwrite, "INTO ")
		p.write(s.Table)
		p.hints(s.Hints)
		list(p, " PARTITION (", s.Partition, ")")
		list(p, " (", s.Columns, ")")
		p.when(s.ByName, " BY NAME")
		p.clause(" REPLACE WHERE ", s.ReplaceWhere)
		p.write(" ", s.Query)
	case *InsertDirectory:
		p.when(s.With != nil, s.With, " ")
		p.when(!s.Append, "INSERT OVERWRITE ")
		p.when(s.Append, "INSERT INTO ")
		p.when(s.New, "NEW ")
		p.when(s.Local, "LOCAL ")
		p.write("DIRECTORY")
		p.clause(" ", s.Path)
		p.write(" USING ", s.Format)
		list(p, " OPTIONS (", s.Options, ")")
		list(p, " PARTITIONED BY (", s.PartitionBy, ")")
		p.write(" ", s.Query)
	case *Update:
		p.when(s.With != nil, s.With, " ")
		p.write("UPDATE ", s.Table)
		p.alias(s.Alias)
		list(p, " SET ", s.Set, "")
		list(p, " FROM ", s.From, "")
		p.clause(" WHERE ", s.Where)
	case *Delete:
		p.when(s.With != nil, s.With, " ")
		p.write("DELETE FROM ", s.Table)
		p.alias(s.Alias)
		list(p, " USING ", s.Using, "")
		p.clause(" WHERE ", s.Where)
	case *Merge:
		p.when(s.With != nil, s.With, " ")
		p.write("MERGE ")
		p.when(s.EvolveSchema, "WITH SCHEMA EVOLUTION ")
		p.write("INTO ", s.Table)
		p.alias(s.Alias)
		p.write(" USING ")
		p.singleTable(s.Source)
		p.write(" ON ", s.On, " ")
		join(p, " ", s.Clauses)
	default:
		p.command(statement)
	}
}

func (p *printer) mergeClause(c *MergeClause) {
	p.write("WHEN ", string(c.Match))
	p.clause(" AND ", c.If)
	p.write(" THEN ", c.Action)
	p.when(c.Action == "UPDATE", " SET")
	switch {
	case c.Action == "DELETE":
	case c.Set == nil:
		p.write(" *")
	case c.Action == "UPDATE":
		list(p, " ", c.Set, "")
	default:
		var columns []Name
		var values []Expr
		for _, a := range c.Set {
			columns, values = append(columns, a.Column), append(values, a.Value)
		}
		list(p, " (", columns, ")")
		list(p, " VALUES (", values, ")")
	}
}
