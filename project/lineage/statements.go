package lineage

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/udf"
)

// A session follows the statements of one SQL task.
type session struct {
	*dagReader
	task, text string
	grammar    syntax.Dialect
	routines   udf.Routines // of the project, or of the view that is refreshed

	database  string                // of USE
	temporary map[string]*temporary // by name in lower case
	dropped   map[api.Dataset]bool
	outputs   outputSet
	dynamic   bool // INSERT OVERWRITE replaces only the partitions that it writes

	// Only the session of a Script has these.
	find Finder
	used origins // the columns that its statement needs

	start    int                  // the offset of the current statement
	inputs   map[api.Dataset]bool // that it reads
	reported bool                 // that it cannot be followed
}

// A temporary is a table or a view that only its session has, or a table that is declared with a connector.
type temporary struct {
	columns  relation
	inputs   []api.Input
	declared *syntax.DeclareTable
}

func newSession(r *dagReader, task, text string) *session {
	return &session{
		dagReader: r, task: task, text: text,
		temporary: map[string]*temporary{}, dropped: map[api.Dataset]bool{},
	}
}

func (s *session) run(d syntax.Dialect) {
	s.grammar = d
	for _, span := range syntax.Split(s.text, d) {
		s.start, s.inputs, s.reported = span.From, map[api.Dataset]bool{}, false
		statement, err := syntax.Parse(span.Of(s.text), d)
		if err == nil {
			s.statement(statement)
			continue
		}
		other, otherErr := syntax.Parse(span.Of(s.text), syntax.Spark)
		if declared, ok := other.(*syntax.DeclareTable); ok && otherErr == nil {
			s.declare(declared)
		} else {
			s.cannotParse(err)
		}
	}
}

// cannotFollow reports the current statement, once.
func (s *session) cannotFollow(why string) {
	if s.find != nil {
		s.unknown = append(s.unknown, why)
	} else if !s.reported {
		line := 1 + strings.Count(s.text[:s.start], "\n")
		s.unknown = append(s.unknown, fmt.Sprintf("task %s: the lineage of the statement in line %d is incomplete: %s", s.task, line, why))
	}
	s.reported = true
}

func (s *session) cannotParse(err error) {
	if e, ok := errors.AsType[*syntax.Error](err); ok && e != nil {
		s.cannotFollow("the parser stops with: " + e.Message)
	} else {
		s.cannotFollow("the parser does not know its syntax")
	}
}

func (s *session) statement(statement syntax.Statement) {
	switch n := statement.(type) {
	case *syntax.Query:
		s.query(n)
	case *syntax.CreateTable:
		s.createTable(n)
	case *syntax.CreateView:
		s.createView(n)
	case *syntax.AlterView:
		if n.Query == nil {
			s.rename(n.View, n.RenameTo)
		} else {
			s.create(n.View, api.WriteReplace, s.query(n.Query))
		}
	case *syntax.Insert:
		s.insert(n)
	case *syntax.Update:
		sc := target(n.With, n.Table, n.Alias, n.From)
		s.value(n.Where, sc)
		s.write(n.Table, api.WriteChange, s.assigned(n.Set, sc, n.Table, n.Alias))
	case *syntax.Delete:
		s.value(n.Where, target(n.With, n.Table, n.Alias, n.Using))
		if n.Where == nil && n.Using == nil {
			s.write(n.Table, api.WriteReplace, nil)
		} else {
			s.write(n.Table, api.WriteChange, nil)
		}
	case *syntax.Merge:
		s.merge(n)
	case *syntax.Truncate:
		if n.Partition == nil {
			s.write(n.Table, api.WriteReplace, nil)
		} else {
			s.write(n.Table, api.WritePartitions, nil)
		}
	case *syntax.Restore:
		s.write(n.Table, api.WriteChange, nil)
	case *syntax.AlterTable:
		s.alter(n)
	case *syntax.Drop:
		s.drop(n)
	case *syntax.Optimize:
		s.read(n.Table)
	case *syntax.Vacuum:
		s.read(n.Table)
	case *syntax.Refresh:
		s.read(n.Table)
	case *syntax.RefreshView:
		s.refresh(n)
	case *syntax.Copy:
		s.copy(n)
	case *syntax.Local:
		s.local(n)
	case *syntax.Use:
		s.database = n.Database.Name
	case *syntax.CreateDatabase, *syntax.AlterDatabase, *syntax.Show, *syntax.Describe, *syntax.Grant, *syntax.Cancel,
		*syntax.Explain, *syntax.Transaction, *syntax.CreateFunction,
		*syntax.CreateIndex, *syntax.DropIndex: // these move no rows
	case *syntax.Raw:
		s.cannotParse(n.Err)
	default:
		s.batchStatement(n)
	}
}

// dataset returns the table of the lake that a name means.
func (s *session) dataset(name syntax.Name) api.Dataset {
	d, _ := s.lookup(name)
	return d
}

// lookup is dataset with the table's columns, which may be nil. The dataset is zero for a script's own rows.
func (s *session) lookup(name syntax.Name) (d api.Dataset, columns []string) {
	if s.find == nil {
		d = TableIn(s.database, name)
		return d, s.columns(d)
	}
	if name, columns = s.find(name); name != nil {
		d = TableIn("", name)
	}
	return d, columns
}

// TableIn returns the table of the lake that a name means after USE database, which may be empty.
func TableIn(database string, name syntax.Name) api.Dataset {
	switch {
	case len(name) == 2 && strings.EqualFold(name[0].Name, "delta") && strings.Contains(name[1].Name, "/"):
		return Table(name[1].Name)
	case len(name) == 3 && syntax.IsSessionCatalog(name[0].Name):
		return TableIn(database, name[1:])
	case len(name) == 1 && database != "":
		return Table(database + "." + name[0].Name)
	default:
		return Table(name.String())
	}
}

// TemporaryName returns the key of a session's temporary table: its name in lower case, without DuckDB's qualifiers.
func TemporaryName(name syntax.Name) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(name.String()), "temp."), "main.")
}

// read returns the columns of a table, and makes it an input of the statement.
func (s *session) read(name syntax.Name) relation {
	t := s.temporary[TemporaryName(name)]
	switch schema := strings.ToLower(name[max(len(name)-2, 0)].Name); {
	case t != nil:
		for _, in := range t.inputs {
			s.inputs[in.Dataset], s.named[in.Dataset] = true, true
		}
		return t.columns
	case len(name) > 1 && (schema == "information_schema" || schema == "pg_catalog"):
		return relation{{name: AnyColumn}}
	case len(name) == 2 && slices.Contains(fileFormats, schema) && strings.ContainsAny(name[1].Name, "/."):
		return s.readDatasets(nil, named(FilesDataset, name[1].Name, ""))
	}
	d, columns := s.lookup(name)
	if d == (api.Dataset{}) {
		return relation{{name: AnyColumn}}
	}
	return s.readDatasets(columns, d)
}

// readDatasets returns the columns of some datasets, whose names may be nil, and makes them inputs of the statement.
func (s *session) readDatasets(names []string, datasets ...api.Dataset) (r relation) {
	for _, d := range datasets {
		s.inputs[d], s.named[d] = true, true
	}
	if names == nil {
		names = []string{AnyColumn}
	}
	for _, name := range names {
		r = append(r, field{name: name, from: columnOf(name, datasets...), copied: true})
	}
	return r
}

// takeInputs returns what the statement has read, and starts the next one.
func (s *session) takeInputs() []api.Input {
	defer clear(s.inputs)
	return inputsOf(false, slices.Collect(maps.Keys(s.inputs))...)
}

// write notes that the statement gives values to some columns of a table.
func (s *session) write(table syntax.Name, mode api.WriteMode, columns relation) {
	if t := s.temporary[TemporaryName(table)]; t != nil {
		t.columns, t.inputs = t.columns.unionByName(columns), joinInputs(t.inputs, s.takeInputs())
		return
	}
	s.writeDataset(s.dataset(table), mode, columns)
}

func (s *session) writeDataset(d api.Dataset, mode api.WriteMode, columns relation) {
	delete(s.inputs, d)
	if s.dropped[d] {
		mode = api.WriteReplace
	}
	o := api.Output{Dataset: d, Mode: mode, Inputs: s.takeInputs()}
	for _, f := range relation(nil).unionByName(columns) {
		o.Columns = append(o.Columns, api.ColumnLineage{Name: f.name, Type: f.typ, From: f.from, Copy: f.copied})
	}
	s.outputs.add(o)
}

func (s *session) create(table syntax.Name, mode api.WriteMode, columns relation) {
	d := s.dataset(table)
	s.created[d] = columns.names()
	s.writeDataset(d, mode, columns)
}

func (s *session) createTable(n *syntax.CreateTable) {
	mode := api.WriteAppend
	if n.Replace {
		mode = api.WriteReplace
	}
	s.create(n.Table, mode, s.tableColumns(n))
}

// tableColumns returns the columns of a new table.
func (s *session) tableColumns(n *syntax.CreateTable) (r relation) {
	switch {
	case n.Query != nil:
		return s.query(n.Query).renamed(definedNames(n.Columns))
	case n.Like != nil: // no rows come from that table
		defer clear(s.inputs)
		for _, name := range s.read(n.Like).names() {
			r = append(r, field{name: name})
		}
		return r
	}
	for _, def := range n.Columns {
		r = append(r, field{name: def.Name.Name, typ: typeName(def.Type)})
	}
	return r
}

func definedNames(defs []*syntax.ColumnDef) (names []string) {
	for _, def := range defs {
		names = append(names, def.Name.Name)
	}
	return names
}

func (s *session) insert(n *syntax.Insert) {
	mode := api.WriteAppend
	switch {
	case n.ReplaceWhere != nil, n.Overwrite && (n.Partition != nil || s.dynamic):
		mode = api.WritePartitions
	case n.Overwrite:
		mode = api.WriteReplace
	}
	values := s.query(&syntax.Query{With: n.With, Body: n.Query})
	if n.ByName {
		s.write(n.Table, mode, values)
		return
	}
	targets := syntax.Names(n.Columns)
	if targets == nil {
		targets = slices.DeleteFunc(slices.Clone(s.targetNames(n.Table)), func(name string) bool {
			return slices.ContainsFunc(n.Partition, func(a *syntax.Assignment) bool { return a.Value != nil && strings.EqualFold(a.Column.String(), name) })
		})
	}
	s.write(n.Table, mode, values.into(targets))
}

// targetNames returns the columns of a table that is written, or nil if they are not known.
func (s *session) targetNames(table syntax.Name) []string {
	if t := s.temporary[TemporaryName(table)]; t != nil {
		return t.columns.names()
	}
	_, columns := s.lookup(table)
	return columns
}

// target returns the scope of a statement that changes the rows of a table, and may read others.
func target(with *syntax.With, table syntax.Name, alias syntax.Ident, others []syntax.Table) scope {
	return scope{with, append([]syntax.Table{&syntax.TableName{Name: table, Alias: syntax.Alias{Name: alias}}}, others...)}
}

// assigned returns the columns of a table that some assignments give values.
func (s *session) assigned(all []*syntax.Assignment, sc scope, table syntax.Name, alias syntax.Ident) (r relation) {
	for _, a := range all {
		name := a.Column.Parts()
		for _, prefix := range [][]string{{alias.Name}, table.Parts(), {table[len(table)-1].Name}} {
			if len(name) > len(prefix) && slices.EqualFunc(name[:len(prefix)], prefix, strings.EqualFold) {
				name = name[len(prefix):]
				break
			}
		}
		r = append(r, s.assign(name, a.Value, sc))
	}
	return r
}

func (s *session) merge(n *syntax.Merge) {
	both := target(n.With, n.Table, n.Alias, []syntax.Table{n.Source})
	target, source := scope{n.With, both.from[:1]}, scope{n.With, both.from[1:]}
	s.value(n.On, both)
	var columns relation
	mode := api.WriteAppend
	for _, c := range n.Clauses {
		sc := map[syntax.Match]scope{
			syntax.Matched: both, syntax.NotMatched: source, syntax.NotMatchedBySource: target,
		}[c.Match]
		s.value(c.If, sc)
		if c.Action != "INSERT" {
			mode = api.WriteChange
		}
		switch names := s.targetNames(n.Table); {
		case c.Action == "DELETE":
		case c.Set != nil:
			columns = append(columns, s.assigned(c.Set, sc, n.Table, n.Alias)...)
		case names == nil || n.EvolveSchema:
			columns = append(columns, s.query(source.selecting(new(syntax.Star)))...)
		default:
			for _, name := range names {
				columns = append(columns, s.assign([]string{name}, &syntax.Column{Name: syntax.NewName(name)}, source))
			}
		}
	}
	s.write(n.Table, mode, columns)
}

func (s *session) alter(n *syntax.AlterTable) {
	if to, ok := n.Change.(*syntax.RenameTable); ok {
		s.rename(n.Table, to.To)
		return
	}
	s.read(n.Table)
	d, names := s.lookup(n.Table)
	if names = slices.Clone(names); names == nil {
		return
	}
	switch change := n.Change.(type) {
	case *syntax.AddColumns:
		for _, c := range change.Columns {
			at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, c.After.Name) }) + 1
			if at == 0 && !c.First {
				at = len(names)
			}
			if c.Parent == nil && !column.ContainsFold(names, c.Def.Name.Name) {
				names = slices.Insert(names, at, c.Def.Name.Name)
			}
		}
	case *syntax.ReplaceColumns:
		names = definedNames(change.Columns)
	case *syntax.DropColumns:
		for _, dropped := range change.Columns {
			names = slices.DeleteFunc(names, func(name string) bool { return strings.EqualFold(name, dropped.String()) })
		}
	case *syntax.RenameColumn:
		if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, change.Column.String()) }); i >= 0 {
			names[i] = change.To.String()
		}
	}
	s.created[d] = names
}

// rename is a write, because that is how tasks swap a new table in.
func (s *session) rename(from, to syntax.Name) {
	if t := s.temporary[TemporaryName(from)]; t != nil {
		delete(s.temporary, TemporaryName(from))
		s.temporary[TemporaryName(to)] = t
		return
	}
	if len(to) == 1 {
		to = slices.Concat(from[:len(from)-1], to)
	}
	s.create(to, api.WriteReplace, s.read(from))
}

func (s *session) drop(n *syntax.Drop) {
	switch name := TemporaryName(n.Name); {
	case n.Kind != "TABLE" && !strings.HasSuffix(n.Kind, "VIEW"):
	case s.temporary[name] != nil:
		delete(s.temporary, name)
	default:
		d := s.dataset(n.Name)
		if s.dropped[d] = true; !n.IfExists {
			s.named[d] = true
		}
	}
}

func (s *session) copy(n *syntax.Copy) {
	var files []api.Dataset
	if path, ok := n.Target.(*syntax.Literal); ok {
		files = append(files, named(FilesDataset, path.Value, ""))
	} else if _, isStream := n.Target.(*syntax.Column); !isStream {
		s.cannotFollow("the name of its file is computed")
	}
	if n.From {
		s.write(n.Table, api.WriteAppend, s.readDatasets(nil, files...).into(s.targetNames(n.Table)))
		return
	}
	var columns relation
	if n.Query != nil {
		columns = s.query(n.Query)
	} else {
		columns = s.read(n.Table)
	}
	if n.Columns != nil {
		table := columns
		columns = nil
		for _, name := range syntax.Names(n.Columns) {
			columns = append(columns, field{name: name, from: s.valueOver(&syntax.Column{Name: syntax.NewName(name)}, table)})
		}
	}
	for _, d := range files {
		s.writeDataset(d, api.WriteReplace, columns)
	}
}

// local follows a statement that the parser leaves to DuckDB. Without the word TEMPORARY, it reads one that creates a
// table or a view.
func (s *session) local(n *syntax.Local) {
	if n.Verb != "CREATE" || n.Kind != "TABLE" && n.Kind != "VIEW" {
		if mayRead(n.Text) {
			s.cannotFollow("the query in a " + cmp.Or(n.Kind, n.Verb) + " is not followed")
		}
		return
	}
	tokens := syntax.Lex(n.Text, syntax.DuckDB)
	kind := tokens[max(slices.IndexFunc(tokens, func(t syntax.Token) bool { return t.Is(n.Kind) }), 0)]
	text := "CREATE " + n.Text[kind.From:]
	t := &temporary{columns: relation{{name: AnyColumn}}}
	statement, err := syntax.Parse(text, syntax.DuckDB)
	switch created := statement.(type) {
	case *syntax.CreateTable:
		t.columns = s.tableColumns(created)
	case *syntax.CreateView:
		t.columns = s.query(created.Query).renamed(syntax.Names(created.Columns))
	default:
		other, otherErr := syntax.Parse(text, syntax.Spark)
		if declared, ok := other.(*syntax.DeclareTable); ok && otherErr == nil && declared.Options != nil {
			s.declare(declared)
			return
		}
		if mayRead(text) {
			s.cannotParse(err)
		}
	}
	t.inputs = s.takeInputs()
	s.temporary[strings.ToLower(n.Name.Name)] = t
}

// mayRead reports whether a text that is not parsed may have a query.
func mayRead(text string) bool {
	return slices.ContainsFunc(syntax.Lex(text, syntax.DuckDB), func(t syntax.Token) bool { return t.Is("SELECT") || t.Is("FROM") })
}
