package syntax

import "strconv"

type (
	// CreateFlow is CREATE FLOW, or a statement AUTO CDC INTO or APPLY CHANGES INTO, which has no name.
	CreateFlow struct {
		Span
		Name    Name
		Comment *Literal
		Target  Name
		Flow    *Flow
	}

	// Flow is one input of a streaming table. It has either a Query or Changes.
	Flow struct {
		Span
		Once, ByName bool
		Query        *Query
		Changes      *AutoCDC
	}

	// AutoCDC has the clauses of AUTO CDC and APPLY CHANGES, from FROM on. A clause that is left out is nil.
	AutoCDC struct {
		Span
		Source           Table
		Keys             []Ident
		Where            Expr
		IgnoreNulls      *ColumnSet
		Delete, Truncate Expr
		Sequence         Expr // a list of values is read as struct(values)
		Columns          *ColumnSet
		Type             int // of the slowly changing dimension: 1 or 2
		Track            *ColumnSet
		ToUpdate         Expr // of COLUMNS TO UPDATE
	}

	// ColumnSet is a list of columns, or * [EXCEPT (columns)].
	ColumnSet struct {
		Span
		Except  bool
		Columns []Ident
	}
)

func (*CreateFlow) isStatement() {}

func (p *parser) atFlow() bool {
	return p.at("CREATE FLOW") || p.at("AUTO CDC") || p.at("APPLY CHANGES")
}

func (p *parser) createFlow() Statement {
	s := &CreateFlow{}
	if p.accept("CREATE FLOW") {
		s.Name = p.name("the name of a flow")
		if p.accept("COMMENT") {
			s.Comment = p.comment()
		}
		p.expect("AS")
	}
	s.Flow = p.flow(&s.Target)
	return s
}

// flow reads INSERT or AUTO CDC. target is nil in the FLOW clause of a table, which has no INTO.
func (p *parser) flow(target *Name) *Flow {
	from := p.pos()
	p.refuse("REPLACE WHERE", "REPLACE USING")
	verb := p.oneOf("INSERT", "AUTO CDC", "APPLY CHANGES")
	if verb == "" {
		p.expected("INSERT or AUTO CDC")
	}
	f := &Flow{Once: p.accept("ONCE")}
	if target != nil {
		p.expect("INTO")
		f.Once = f.Once || plainName(p.ahead(1)) && p.accept("ONCE")
		*target = p.tableName()
	}
	if verb != "INSERT" {
		f.Changes = finish(p, p.pos(), p.autoCDC())
		return finish(p, from, f)
	}
	f.ByName = p.accept("BY NAME")
	p.refuse("REPLACE WHERE", "REPLACE USING")
	if p.atSubquery() && !afterOperand.has(p.token(p.brackets[p.i].close+1)) {
		f.Query = p.subquery()
	} else {
		f.Query = p.query()
	}
	return finish(p, from, f)
}

// autoCDC reads the clauses of AUTO CDC. Those after KEYS may come in any order.
func (p *parser) autoCDC() *AutoCDC {
	if p.at("FROM SNAPSHOT (") {
		p.refuse("FROM SNAPSHOT")
	}
	p.expect("FROM")
	p.inQuery, p.beforeKeys = true, true
	c := &AutoCDC{Source: p.table()}
	p.inQuery, p.beforeKeys = false, false
	p.expect("KEYS")
	c.Keys = p.distinctColumns()
	for {
		p.refuse("SYSTEM SEQUENCE BY", "STORED AS BITEMPORAL")
		switch from := p.pos(); {
		case c.Where == nil && p.accept("WHERE"):
			c.Where = p.queryExpr()
		case c.IgnoreNulls == nil && p.accept("IGNORE NULL UPDATES ON"):
			c.IgnoreNulls = p.columnSet()
		case c.IgnoreNulls == nil && p.accept("IGNORE NULL UPDATES"):
			c.IgnoreNulls = finish(p, from, &ColumnSet{Except: true})
		case c.Delete == nil && p.accept("APPLY AS DELETE WHEN"):
			c.Delete = p.queryExpr()
		case c.Truncate == nil && p.accept("APPLY AS TRUNCATE WHEN"):
			c.Truncate = p.queryExpr()
		case c.Sequence == nil && p.accept("SEQUENCE BY"):
			c.Sequence = p.sequenceValue()
		case c.ToUpdate == nil && p.accept("COLUMNS TO UPDATE"):
			c.ToUpdate = p.queryExpr()
		case c.Columns == nil && p.accept("COLUMNS"):
			c.Columns = p.columnSet()
		case c.Type == 0 && p.accept("STORED AS"):
			p.expect("SCD TYPE")
			if c.Type = map[string]int{"1": 1, "2": 2}[p.peek().Text]; c.Type == 0 {
				p.expected("1 or 2")
			}
			p.take()
		case c.Track == nil && p.accept("TRACK HISTORY ON"):
			c.Track = p.columnSet()
		default:
			if c.Sequence == nil {
				p.expected("SEQUENCE BY")
			}
			c.Type = max(c.Type, 1)
			return c
		}
	}
}

func (p *parser) sequenceValue() Expr {
	from := p.pos()
	values := commaList(p, p.queryExpr)
	if row, ok := values[0].(*Row); ok && len(values) == 1 {
		values = row.Items
	}
	if len(values) == 1 {
		return values[0]
	}
	return finish(p, from, &Call{Name: Name{{Span: Span{from, from}, Name: "struct"}}, Args: values})
}

func (p *parser) columnSet() *ColumnSet {
	from := p.pos()
	s := &ColumnSet{Except: p.accept("*")}
	if !s.Except || p.accept("EXCEPT") {
		p.maybeInParens(func() { s.Columns = commaList(p, p.columnName) })
	}
	seen := map[string]bool{}
	for _, c := range s.Columns {
		p.once(seen, c.Name, c.From)
	}
	return finish(p, from, s)
}

func (p *printer) createFlow(s *CreateFlow) {
	if s.Name != nil {
		p.write("CREATE FLOW ", s.Name)
		p.clause(" COMMENT ", s.Comment)
		p.write(" AS ")
	}
	p.flow(s.Flow, s.Target)
}

func (p *printer) flow(f *Flow, target Name) {
	p.when(f.Changes == nil, "INSERT")
	p.when(f.Changes != nil, "AUTO CDC")
	p.when(f.Once, " ONCE")
	p.when(target != nil, " INTO ", target)
	p.when(f.ByName, " BY NAME")
	p.when(f.Query != nil, " (", f.Query, ")") // or else a following FLOW would be an alias
	p.clause(" ", f.Changes)
}

func (p *printer) autoCDC(c *AutoCDC) {
	p.write("FROM ")
	p.singleTable(c.Source)
	list(p, " KEYS (", c.Keys, ")")
	p.clause(" WHERE ", c.Where)
	p.clause(" IGNORE NULL UPDATES ON ", c.IgnoreNulls)
	p.clause(" APPLY AS DELETE WHEN ", c.Delete)
	p.clause(" APPLY AS TRUNCATE WHEN ", c.Truncate)
	p.write(" SEQUENCE BY ", c.Sequence)
	p.clause(" COLUMNS ", c.Columns)
	p.write(" STORED AS SCD TYPE ", strconv.Itoa(c.Type))
	p.clause(" TRACK HISTORY ON ", c.Track)
	p.clause(" COLUMNS TO UPDATE ", c.ToUpdate)
}

func (p *printer) columnSet(s *ColumnSet) {
	p.when(s.Except, "*")
	p.when(s.Except && s.Columns != nil, " EXCEPT ")
	list(p, "(", s.Columns, ")")
}
