package syntax

import (
	"fmt"
	"strconv"
	"strings"
)

// elements writes the parenthesized list of a table or view, unless it is empty.
func (p *printer) elements(columns []*ColumnDef, key []Ident, rely bool, others []Node) {
	var all []Node
	for _, c := range columns {
		all = append(all, c)
	}
	all = append(all, others...)
	if len(all) == 0 && len(key) == 0 {
		return
	}
	p.write(" (")
	join(p, ", ", all)
	p.when(len(all) > 0 && len(key) > 0, ", ")
	list(p, "PRIMARY KEY (", key, ") NOT ENFORCED")
	p.when(rely, " RELY")
	p.write(")")
}

func (p *printer) streamingStatement(statement Statement) {
	switch s := statement.(type) {
	case *DeclareTable:
		p.declareTable(s)
	case *CreateMaterialized:
		p.createMaterialized(s)
	case *CreateFlow:
		p.createFlow(s)
	case *CreateFunction:
		p.createFunction(s)
	case *StatementSet:
		p.write("EXECUTE STATEMENT SET BEGIN ")
		join(p, "; ", s.Inserts)
		p.write("; END")
	case *Set:
		p.when(p.dialect == DuckDB, "SET ", s.Option.Key, " = ", p.quoted(s.Option.Value))
		p.when(p.dialect != DuckDB, "SET ", s.Option)
	default:
		panic(fmt.Sprintf("syntax: cannot print a %T", statement))
	}
}

func (p *printer) declareTable(s *DeclareTable) {
	p.write("CREATE ")
	p.when(s.Replace, "OR REPLACE ")
	p.when(s.Temporary, "TEMPORARY ")
	p.write("TABLE ")
	p.when(s.IfNotExists, "IF NOT EXISTS ")
	p.write(s.Table)
	var watermark []Node
	if s.Watermark != nil {
		watermark = []Node{s.Watermark}
	}
	p.elements(s.Columns, s.PrimaryKey, s.Rely, watermark)
	p.clause(" COMMENT ", s.Comment)
	list(p, " PARTITIONED BY (", s.PartitionBy, ")")
	list(p, " WITH (", s.Options, ")")
	p.when(s.Like != nil, " LIKE ", s.Like)
	list(p, " (", s.LikeOptions, ")")
	p.clause(" AS ", s.Query)
}

func (p *printer) createMaterialized(s *CreateMaterialized) {
	p.write("CREATE ")
	p.when(s.Or != "", "OR ", s.Or, " ")
	p.when(s.Streaming, "STREAMING TABLE ")
	p.when(!s.Streaming, "MATERIALIZED VIEW ")
	p.when(s.IfNotExists, "IF NOT EXISTS ")
	p.write(s.View)
	var expectations []Node
	for _, e := range s.Expectations {
		expectations = append(expectations, e)
	}
	p.elements(s.Columns, s.PrimaryKey, false, expectations)
	p.clause(" COMMENT ", s.Comment)
	list(p, " PARTITIONED BY (", s.PartitionBy, ")")
	list(p, " WITH (", s.Options, ")")
	p.clause(" ", s.ClusterBy)
	list(p, " TBLPROPERTIES (", s.Properties, ")")
	p.clause(" FRESHNESS = ", s.Freshness)
	p.clause(" ", s.Schedule)
	for _, f := range s.Flows {
		p.write(" FLOW ", f)
	}
	p.clause(" AS ", s.Query)
}

// streamingPart writes the nodes of streaming SQL that occur only within others.
func (p *printer) streamingPart(node Node) {
	switch n := node.(type) {
	case *Metadata:
		p.write("METADATA")
		p.clause(" FROM ", n.Key)
		p.when(n.Virtual, " VIRTUAL")
	case *Watermark:
		p.write("WATERMARK FOR ", n.Column, " AS ", n.Value)
	case *Option:
		p.when(n.Key != "", p.quoted(n.Key), " = ")
		p.write(p.quoted(n.Value))
	case *LikeOption:
		p.write(n.Action, " ", n.Feature)
	case *Expectation:
		p.write("CONSTRAINT ", n.Name, " EXPECT (", n.Condition, ")")
		p.when(n.OnViolation != "", " ON VIOLATION ", n.OnViolation)
	case *Schedule:
		p.when(n.Cron == nil, "SCHEDULE EVERY ", strconv.FormatInt(n.Every, 10), " ", n.Unit)
		p.clause("SCHEDULE CRON ", n.Cron)
		p.clause(" AT TIME ZONE ", n.Zone)
	case *Flow:
		p.flow(n, nil)
	case *AutoCDC:
		p.autoCDC(n)
	case *ColumnSet:
		p.columnSet(n)
	case *Hint:
		p.write(n.Name)
		list(p, "(", n.Args, ")")
	case *Subset:
		p.write(n.Name)
		list(p, " = (", n.Variables, ")")
	case *Definition:
		p.write(n.Name, " AS ", n.Condition)
	case *Pattern:
		p.pattern(n)
	default:
		panic(fmt.Sprintf("syntax: cannot print a %T", node))
	}
}

func (p *printer) hints(hints []*Hint) {
	if p.dialect != DuckDB {
		list(p, " /*+ ", hints, " */")
	}
}

func (p *printer) keywordArg(x *KeywordArg) {
	if event, ok := strings.CutPrefix(x.Keyword, "DEFAULT "); ok {
		p.write("DEFAULT ", x.Value, " ", event)
		return
	}
	p.write(x.Keyword)
	p.when(x.Value != nil, " ", operand{x.Value, precIn + 1})
	p.clause(" ", x.Type)
}

func (p *printer) tableArg(x *TableArg) {
	p.write("TABLE ", x.Table)
	list(p, " PARTITION BY (", x.PartitionBy, ")")
	list(p, " ORDER BY (", x.OrderBy, ")")
}

func (p *printer) matchRecognize(m *MatchRecognize) {
	if _, nested := m.Table.(*MatchRecognize); nested {
		p.write("(", m.Table, ")")
	} else {
		p.singleTable(m.Table)
	}
	p.write(" MATCH_RECOGNIZE (")
	list(p, "PARTITION BY ", m.PartitionBy, " ")
	list(p, "ORDER BY ", m.OrderBy, " ")
	list(p, "MEASURES ", m.Measures, " ")
	p.when(m.RowsPerMatch != "", m.RowsPerMatch, " PER MATCH ")
	p.when(m.Show != "", m.Show, " ")
	p.when(m.Skip != "", "AFTER MATCH SKIP ", m.Skip, " ")
	p.when(m.SkipTo.Name != "", m.SkipTo, " ")
	p.write("PATTERN (", m.Pattern, ")")
	p.clause(" WITHIN ", m.Within)
	list(p, " SUBSET ", m.Subsets, "")
	list(p, " DEFINE ", m.Define, "")
	p.write(")")
	p.tableAlias(m.Alias)
}

func (p *printer) pattern(x *Pattern) {
	items := func(separator string) {
		for i, item := range x.Items {
			grouped := item.Kind == PatternAlternation || item.Kind == x.Kind ||
				item.Kind == PatternSequence && x.Kind != PatternAlternation
			p.when(i > 0, separator)
			p.when(grouped, "(", item, ")")
			p.when(!grouped, item)
		}
	}
	switch x.Kind {
	case PatternVariable:
		p.write(x.Name)
	case PatternSequence:
		items(" ")
	case PatternAlternation:
		items(" | ")
	case PatternRepeat:
		items("")
		p.write(quantifier(x.Min, x.Max))
		p.when(x.Reluctant, "?")
	case PatternNot:
		p.write("[^", x.Name, "]")
	case PatternExclude:
		list(p, "{- ", x.Items, " -}")
	case PatternPermute:
		list(p, "PERMUTE(", x.Items, ")")
	case PatternStart:
		p.write("^")
	case PatternEnd:
		p.write("$")
	default:
		panic(fmt.Sprintf("syntax: cannot print a pattern of kind %d", x.Kind))
	}
}

func quantifier(least, most int) string {
	switch {
	case least == 0 && most == Unbounded:
		return "*"
	case least == 1 && most == Unbounded:
		return "+"
	case least == 0 && most == 1:
		return "?"
	case most == Unbounded:
		return fmt.Sprintf("{%d,}", least)
	case least == most:
		return fmt.Sprintf("{%d}", least)
	}
	return fmt.Sprintf("{%d,%d}", least, most)
}
