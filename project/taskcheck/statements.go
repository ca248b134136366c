package taskcheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/sql/udf"
)

func (s *session) script() {
	for _, span := range syntax.Split(s.text, s.grammar) {
		s.start = span.From
		text := span.Of(s.text)
		if control, _ := syntax.ParseControl(text); control != nil {
			continue
		}
		statement, err := syntax.Parse(text, s.grammar)
		if e, ok := errors.AsType[*syntax.Error](err); ok && s.grammar == syntax.Spark {
			s.add(Mistake, e.Pos, e.Message)
		}
		if err != nil { // every dialect declares a table with a connector in Spark's grammar
			statement, _ = syntax.Parse(text, syntax.Spark)
			if _, ok := statement.(*syntax.DeclareTable); !ok {
				statement = new(syntax.Raw)
			}
		}
		s.statement(statement)
	}
}

// rules checks those of an expect task.
func (s *session) rules(table string, rules []string) {
	name := syntax.NewName(strings.FieldsFunc(table, func(r rune) bool { return r == '/' || r == '.' })...)
	for _, rule := range rules {
		x, err := syntax.ParseExpr(rule, s.grammar)
		if err != nil || len(name) == 0 {
			s.cannotCheck(0, "the rule %s is not an expression that Weir's parser knows", rule)
		} else {
			s.query(selecting(nil, []syntax.Table{&syntax.TableName{Name: name}}, x))
		}
		s.start += len(rule) + 1
	}
}

func (s *session) statement(statement syntax.Statement) {
	switch n := statement.(type) {
	case *syntax.Query:
		s.query(n)
	case *syntax.Insert:
		s.insert(n)
	case *syntax.InsertDirectory:
		s.query(&syntax.Query{With: n.With, Body: n.Query})
	case *syntax.Update:
		s.values(n.With, n.Table, n.Alias, n.From, append(s.assigned(n.Table, n.Set), n.Where))
	case *syntax.Delete:
		s.values(n.With, n.Table, n.Alias, n.Using, []syntax.Expr{n.Where})
	case *syntax.Merge:
		s.merge(n)
	case *syntax.Copy:
		if n.Query != nil {
			s.query(n.Query)
		}
	case *syntax.Use:
		s.database = n.Database.Name
	case *syntax.Set:
		_, _ = s.settings.Set(n.Option.Key, n.Option.Value) // the task reports a wrong value
		s.evolves = s.evolves || strings.Contains(strings.ToLower(n.Option.Key), "automerge")
	case *syntax.Reset:
		if n.Key == "" || n.Key == dialect.ANSIKey {
			s.settings.NonANSI = schedule.SettingsOf(s.task).NonANSI
		}
	case *syntax.DeclareVariable:
		s.variables = append(s.variables, n.Name[len(n.Name)-1].Name)
	case *syntax.CreateFunction:
		_, _ = s.python.Declare(n, udf.Source{Text: s.text, Offset: s.start}) // shipping it reports a mistake
	case *syntax.CreateSQLFunction:
		if r, err := udf.NewRoutine(n, new(s.settings)); err == nil && n.Temporary && !n.IfNotExists {
			s.routines[strings.ToLower(n.Name.String())] = r
		}
	case *syntax.Raw:
		s.cannotCheck(0, "Weir's parser does not know this statement")
		s.lost = true
	default:
		s.definition(n)
	}
}

// definition follows the statements that decide which columns a table has.
func (s *session) definition(statement syntax.Statement) {
	switch n := statement.(type) {
	case *syntax.CreateTable:
		s.create(n.Table, n.IfNotExists, s.newTable(n))
	case *syntax.CreateView:
		if t := s.newView(n); n.Temporary {
			s.keep(n.View, n.IfNotExists, t)
		} else {
			s.create(n.View, n.IfNotExists, t)
		}
	case *syntax.Local:
		s.local(n)
	case *syntax.Cache:
		if n.Query != nil {
			s.keep(n.Table, false, s.query(n.Query))
		}
	case *syntax.DeclareTable:
		s.keep(n.Table, false, nil)
	case *syntax.CreateFileView:
		s.keep(n.View, false, nil)
	case *syntax.Drop:
		s.forgetTemporary(n.Name)
	case *syntax.AlterTable:
		s.alter(n)
	case *syntax.AlterView:
		s.shape(n.View, nil)
		if n.RenameTo != nil {
			s.rename(n.View, n.RenameTo)
		}
	case *syntax.Clone:
		s.shape(n.Target.Table, nil)
	case *syntax.CopyInto:
		s.shape(n.Table, nil)
	case *syntax.Restore:
		s.shape(n.Table, nil)
	}
}

func (s *session) keep(name syntax.Name, ifNotExists bool, t *Table) {
	if _, exists := s.temporary[lineage.TemporaryName(name)]; !exists || !ifNotExists {
		s.temporary[lineage.TemporaryName(name)] = t
	}
}

func (s *session) forgetTemporary(name syntax.Name) {
	if _, exists := s.temporary[lineage.TemporaryName(name)]; exists {
		s.keep(name, false, nil)
	}
}

func (s *session) create(name syntax.Name, ifNotExists bool, t *Table) {
	d := lineage.TableIn(s.database, name)
	_, exists := s.shaped[d]
	switch {
	case !ifNotExists:
		s.shape(name, t)
	case s.Table(d) != nil:
	case t == nil || exists || len(s.shapers[d]) > 1:
		s.shape(name, nil)
	default:
		s.shape(name, t)
	}
}

func (s *session) newTable(n *syntax.CreateTable) *Table {
	var t *Table
	switch {
	case n.Query != nil:
		if t = s.query(n.Query); n.Columns != nil {
			return nil
		}
	case n.Like != nil:
		t = s.find(n.Like)
	case n.Columns != nil && n.Location == nil:
		t = &Table{Exact: true}
		for _, def := range n.Columns {
			t.Columns = append(t.Columns, s.field(def))
		}
	}
	return t
}

func (s *session) field(def *syntax.ColumnDef) column.Field {
	f := column.Col(def.Name.Name, nil)
	if def.Type != nil && s.grammar == syntax.Spark {
		f.Type, _ = dialect.Spark.Type(def.Type) // without a type, only its name is checked
	}
	return f
}

func (s *session) newView(n *syntax.CreateView) *Table {
	t := s.query(n.Query)
	if t == nil || len(n.Columns) > len(t.Columns) {
		return nil
	}
	for i, name := range n.Columns {
		t.Columns[i].Name = name.Name
	}
	return t
}

// local follows a statement that the parser leaves to DuckDB. It reads CREATE TEMPORARY with blanks for that word.
func (s *session) local(n *syntax.Local) {
	if n.Kind != "TABLE" && n.Kind != "VIEW" {
		return
	}
	name, tokens := syntax.Name{n.Name}, syntax.Lex(n.Text, syntax.DuckDB)
	kind := slices.IndexFunc(tokens, func(t syntax.Token) bool { return t.Is(n.Kind) })
	var statement syntax.Statement
	if n.Verb == "CREATE" && kind > 0 {
		from := tokens[kind].From
		statement, _ = syntax.Parse(fmt.Sprintf("%-*s%s", from, "CREATE", n.Text[from:]), syntax.DuckDB)
	}
	switch created := statement.(type) {
	case *syntax.CreateTable:
		s.keep(name, created.IfNotExists, s.newTable(created))
	case *syntax.CreateView:
		s.keep(name, created.IfNotExists, s.newView(created))
	default:
		s.keep(name, false, nil)
	}
}

func (s *session) alter(n *syntax.AlterTable) {
	var after *Table
	switch change := n.Change.(type) {
	case *syntax.RenameTable:
		s.rename(n.Table, change.To)
	case *syntax.AddColumns:
		before := s.find(n.Table)
		if before == nil || slices.ContainsFunc(change.Columns, func(c *syntax.NewColumn) bool {
			return c.Parent != nil || c.First || c.After.Name != ""
		}) {
			break
		}
		after = &Table{slices.Clone(before.Columns), before.Exact}
		for _, c := range change.Columns {
			if column.FieldIndex(after.Columns, c.Def.Name.Name) < 0 {
				after.Columns = append(after.Columns, s.field(c.Def))
			}
		}
	}
	s.shape(n.Table, after)
}

// rename forgets the columns of each table that the new name may mean.
func (s *session) rename(from, to syntax.Name) {
	s.shape(to, nil)
	s.shape(slices.Concat(from[:len(from)-1], to[len(to)-1:]), nil)
}

func (s *session) insert(n *syntax.Insert) {
	q := n.Query
	if n.With != nil {
		q = &syntax.Query{With: n.With, Body: q}
	}
	_, isValues := n.Query.Body.(*syntax.Values) // whose rows need no common types
	rows := s.resolve(q, isValues)
	if n.EvolveSchema || s.evolves {
		s.shape(n.Table, nil)
	}
	s.values(nil, n.Table, syntax.Ident{}, nil, []syntax.Expr{n.ReplaceWhere})
	s.assigned(n.Table, n.Partition)
	for _, name := range n.Columns {
		s.checkTarget(n.Table, syntax.Name{name})
	}
	switch t := s.find(n.Table); {
	case rows == nil:
	case n.ByName:
		for _, f := range rows.Columns {
			s.checkTarget(n.Table, syntax.Name{{Span: n.Query.Span, Name: f.Name}})
		}
	case n.Columns != nil && n.Partition == nil && len(n.Columns) != len(rows.Columns):
		s.report(rows.Exact, n.Query.From,
			fmt.Sprintf("the INSERT names %d columns, and its query has %d", len(n.Columns), len(rows.Columns)))
	case t != nil && n.Columns == nil && n.Partition == nil && len(rows.Columns) != len(t.Columns):
		s.report(t.Exact && rows.Exact, n.Query.From,
			fmt.Sprintf("%s has %d columns, and the query has %d", n.Table, len(t.Columns), len(rows.Columns)))
	}
}

func (s *session) merge(n *syntax.Merge) {
	if n.EvolveSchema || s.evolves {
		s.shape(n.Table, nil)
	}
	all := []syntax.Expr{n.On}
	for _, c := range n.Clauses {
		all = append(append(all, c.If), s.assigned(n.Table, c.Set)...)
	}
	s.values(n.With, n.Table, n.Alias, []syntax.Table{n.Source}, all)
}

// assigned checks the columns of some assignments to a table, and returns their values.
func (s *session) assigned(table syntax.Name, all []*syntax.Assignment) (values []syntax.Expr) {
	for _, a := range all {
		s.checkTarget(table, a.Column)
		values = append(values, a.Value)
	}
	return values
}

// checkTarget reports a column that is written and that its table lacks. The name may have a qualifier and fields.
func (s *session) checkTarget(table, name syntax.Name) {
	t := s.find(table)
	if t == nil || len(name) == 0 {
		return
	}
	var known []string
	for _, f := range t.Columns {
		if column.ContainsFold(name.Parts(), f.Name) {
			return
		}
		known = append(known, f.Name)
	}
	last, advice := name[len(name)-1], ", only "+strings.Join(known, ", ")
	if near := dataflow.Nearest(last.Name, known); near != "" {
		advice = ": did you mean " + near + "?"
	}
	if !mayBeImplicit(last.Name) {
		s.report(t.Exact, last.From, fmt.Sprintf("%s has no column %s%.300s", table, last.Name, advice))
	}
}

// values checks the names in the expressions of a statement that changes a table, and may read others.
func (s *session) values(
	with *syntax.With, table syntax.Name, as syntax.Ident, others []syntax.Table, all []syntax.Expr,
) {
	target := &syntax.TableName{Span: table[0].Span, Name: table, Alias: syntax.Alias{Name: as}}
	all = append(all, new(syntax.Literal)) // a query needs an item
	s.resolve(selecting(with, append([]syntax.Table{target}, others...), all...), true)
}

// selecting returns the query of some expressions, which may be nil.
func selecting(with *syntax.With, from []syntax.Table, all ...syntax.Expr) *syntax.Query {
	body := &syntax.Select{From: from}
	for _, x := range all {
		if _, isDefault := x.(*syntax.Keyword); x != nil && !isDefault {
			body.Items = append(body.Items, &syntax.SelectItem{Span: x.Pos(), X: x})
		}
	}
	return &syntax.Query{With: with, Body: body}
}
