package syntax

import "fmt"

func (p *printer) queryBody(body QueryBody) {
	switch q := body.(type) {
	case *Query:
		p.when(q.With != nil, q.With, " ")
		p.queryOperand(q.Body)
		if q.DistributeBy != nil {
			list(p, " DISTRIBUTE BY ", q.DistributeBy, "")
			list(p, " SORT BY ", q.OrderBy, "")
		} else {
			list(p, " ORDER BY ", q.OrderBy, "")
		}
		p.clause(" LIMIT ", q.Limit)
		p.clause(" OFFSET ", q.Offset)
	case *Select:
		p.write("SELECT")
		p.hints(q.Hints)
		p.write(" ")
		p.when(q.Distinct, "DISTINCT ")
		list(p, "ON (", q.DistinctOn, ") ")
		join(p, ", ", q.Items)
		list(p, " FROM ", q.From, "")
		p.clause(" WHERE ", q.Where)
		list(p, " GROUP BY ", q.GroupBy, "")
		p.clause(" HAVING ", q.Having)
		list(p, " WINDOW ", q.Windows, "")
		p.clause(" QUALIFY ", q.Qualify)
	case *SetOp:
		left, chained := q.Left.(*SetOp)
		if chained && q.Op == "INTERSECT" && left.Op != "INTERSECT" {
			p.write("(", left, ")")
		} else {
			p.queryOperand(q.Left)
		}
		p.write(" ", q.Op, " ")
		p.when(q.All, "ALL ")
		p.when(q.ByName, "BY NAME ")
		right, chained := q.Right.(*SetOp)
		if chained && (q.Op == "INTERSECT" || right.Op != "INTERSECT") {
			p.write("(", right, ")")
		} else {
			p.queryOperand(q.Right)
		}
	case *Values:
		list(p, "VALUES ", q.Rows, "")
	default:
		panic(fmt.Sprintf("syntax: cannot print a %T", body))
	}
}

func (p *printer) queryOperand(body QueryBody) {
	_, nested := body.(*Query)
	p.when(nested, "(")
	p.node(body)
	p.when(nested, ")")
}

func (p *printer) alias(name Ident) { p.when(name.Name != "", " AS ", name) }

func (p *printer) tableAlias(a Alias) {
	p.alias(a.Name)
	list(p, "(", a.Columns, ")")
}

func (p *printer) table(table Table) {
	switch t := table.(type) {
	case *TableName:
		p.when(t.Stream, "STREAM(", t.Name, ")")
		p.when(!t.Stream, t.Name)
		p.hints(t.Hints)
		p.clause(" ", t.AsOf)
		p.tableAlias(t.Alias)
	case *TableFile:
		p.write(p.quoted(t.Path))
		p.tableAlias(t.Alias)
	case *TableFunc:
		p.when(t.Lateral, "LATERAL ")
		p.write(t.Call)
		p.when(t.Ordinality, " WITH ORDINALITY")
		p.tableAlias(t.Alias)
	case *DerivedTable:
		p.when(t.Lateral, "LATERAL ")
		p.write("(", t.Query, ")")
		p.tableAlias(t.Alias)
	case *Join:
		p.write(t.Left)
		p.when(t.Method != "", " ", t.Method)
		p.when(t.Kind != "INNER", " ", t.Kind)
		p.write(" JOIN ")
		p.singleTable(t.Right)
		p.clause(" ON ", t.On)
		list(p, " USING (", t.Using, ")")
	case *LateralView:
		p.write(t.Left, " LATERAL VIEW ")
		p.when(t.Outer, "OUTER ")
		p.write(t.Call)
		p.when(t.Alias.Name.Name != "", " ", t.Alias.Name)
		list(p, " AS ", t.Alias.Columns, "")
	case *Pivot:
		p.write(t.Table)
		list(p, " PIVOT (", t.Aggregates, "")
		list(p, " FOR (", t.For, ")")
		list(p, " IN (", t.In, "))")
		p.tableAlias(t.Alias)
	case *Unpivot:
		p.write(t.Table, " UNPIVOT ")
		p.when(t.IncludeNulls, "INCLUDE NULLS ")
		list(p, "((", t.Values, ") FOR ")
		p.write(t.For)
		list(p, " IN (", t.In, "))")
		p.tableAlias(t.Alias)
	case *Sample:
		p.singleTable(t.Table)
		p.write(" TABLESAMPLE (", t.Size, " ", t.Unit, ")")
	case *Watermarked:
		p.singleTable(t.Table)
		p.write(" WATERMARK ", t.X)
		p.alias(t.As)
		p.write(" DELAY OF ", t.Delay)
	case *MatchRecognize:
		p.matchRecognize(t)
	default:
		panic(fmt.Sprintf("syntax: cannot print a %T", table))
	}
}

// singleTable writes a table where a join needs parentheses.
func (p *printer) singleTable(t Table) {
	switch t.(type) {
	case *Join, *LateralView, *Pivot, *Unpivot:
		p.write("(", t, ")")
	default:
		p.write(t)
	}
}

// part writes the nodes that occur only within others.
func (p *printer) part(node Node) {
	switch n := node.(type) {
	case *When:
		p.write("WHEN ", n.If, " THEN ", n.Then)
	case *Entry:
		p.write(n.Key, ": ", n.Value)
	case *Identity:
		p.identity(n)
	case *With:
		p.write("WITH ")
		p.when(n.Recursive, "RECURSIVE ")
		join(p, ", ", n.CTEs)
	case *CTE:
		p.write(n.Name)
		list(p, "(", n.Columns, ")")
		p.write(" AS ")
		p.when(n.Hint != "", n.Hint, " ")
		p.write("(", n.Query, ")")
	case *SelectItem:
		p.write(n.X)
		p.alias(n.Alias)
	case *Order:
		p.write(n.X)
		p.when(n.Direction != "", " ", n.Direction)
		p.when(n.Nulls != "", " NULLS ", n.Nulls)
	case *Window:
		p.window(n)
	case *Bound:
		p.when(n.Offset != nil, operand{n.Offset, precIn + 1}, " ")
		p.write(n.Kind)
	case *NamedWindow:
		p.write(n.Name, " AS ", n.Window)
	case *AsOf:
		p.when(n.Kind == "SYSTEM_TIME", "FOR ")
		p.write(n.Kind, " AS OF ", primary{n.Value})
	case *Assignment:
		p.write(n.Column)
		p.clause(" = ", n.Value)
	case *MergeClause:
		p.mergeClause(n)
	default:
		p.streamingPart(node)
	}
}

func (p *printer) window(w *Window) {
	blank := ""
	next := func(present bool, keyword string) string {
		if present {
			keyword, blank = blank+keyword, " "
		}
		return keyword
	}
	p.write("(")
	p.when(w.Base.Name != "", next(w.Base.Name != "", ""), w.Base)
	list(p, next(len(w.PartitionBy) > 0, "PARTITION BY "), w.PartitionBy, "")
	list(p, next(len(w.OrderBy) > 0, "ORDER BY "), w.OrderBy, "")
	if w.Unit != "" {
		p.write(blank, w.Unit)
		p.when(w.End != nil, " BETWEEN")
		p.write(" ", w.Start)
		p.clause(" AND ", w.End)
		p.when(w.Exclude != "", " EXCLUDE ", w.Exclude)
	}
	p.write(")")
}
