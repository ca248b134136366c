package streaming

// This file has the rules of Databricks pipelines that need the columns of tables. Package pipeline has the others.

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/pipeline"
	"github.com/weirstream/weir/sql/resolve"
)

// A FileSample is what some files have shown.
type FileSample struct {
	Format              string
	Columns, Partitions []column.Field
}

// A FileSampler reads some of the files of a read_files.
type FileSampler func(pipeline.Files) (FileSample, error)

// parseScript is syntax.ParseScript that also reads pipelines.
func (c *compiler) parseScript(text string) ([]syntax.Statement, []*syntax.Error) {
	if c.settings.lexing == syntax.Spark {
		c.script = pipeline.Read(text, c.Params, c.mayBeInLake)
	}
	if c.script == nil {
		return syntax.ParseScript(text, c.settings.lexing)
	}
	if !slices.ContainsFunc(c.script.Statements, hasFlinkSyntax) { // the tables of its files are not Flink's
		c.settings.dialect = cmp.Or(c.settings.dialect, "spark")
	}
	maps.Copy(c.job.Parameters, c.script.Parameters)
	return c.script.Statements, c.script.Mistakes
}

// mayBeInLake is also true if the lake cannot tell, which must not give a name another meaning. Binding reports why.
func (c *compiler) mayBeInLake(name string) bool {
	if c.Lake == nil {
		return false
	}
	t, err := c.Lake.Table(name)
	return t != nil || err != nil
}

// declareFiles gives the files and topics that a pipeline reads their tables.
func (c *compiler) declareFiles(statements []syntax.Statement) []syntax.Statement {
	if c.script == nil {
		return statements
	}
	schemas := pipeline.Schemas{Infer: c.inferColumns, Definition: c.storedDefinition, Peers: c.Peers}
	statements = c.script.DeclareSources(statements, schemas)
	c.unbindable = c.script.Errors
	for _, note := range c.script.Notes {
		c.job.Warnings = append(c.job.Warnings, errorAt(note.Pos, Ignored, "%s", note.Message))
	}
	return statements
}

func (c *compiler) inferColumns(files pipeline.Files) (pipeline.Sample, error) {
	if c.Files == nil {
		return pipeline.Sample{}, errors.New("only commands such as weir run and weir apply sample files")
	}
	nullable := func(fields []column.Field) []*syntax.ColumnDef {
		return mapped(fields, func(f column.Field) *syntax.ColumnDef {
			return &syntax.ColumnDef{Name: syntax.Ident{Name: f.Name, Quoted: true}, Type: typeSyntax(syntax.Span{}, f.Type)}
		})
	}
	s, err := c.Files(files)
	return pipeline.Sample{Format: s.Format, Columns: nullable(s.Columns), Partitions: nullable(s.Partitions)}, err
}

func (c *compiler) storedDefinition(view string) (string, error) {
	if c.Existing == nil {
		return "", nil
	}
	t, err := c.Existing.Table(view)
	if t == nil {
		return "", err
	}
	return t.Definition, err
}

// ordered returns statements with each definition before its uses, and reports the parts that cannot be bound.
func (c *compiler) ordered(statements []syntax.Statement) []syntax.Statement {
	statements, cycles := pipeline.Order(statements)
	c.unbindable = append(c.unbindable, cycles...)
	c.report(c.unbindable...)
	return statements
}

// checkBindable stops at a query with an error that was reported before.
func (c *compiler) checkBindable(q *syntax.Query) {
	if slices.ContainsFunc(c.unbindable, func(e *syntax.Error) bool { return e.Pos >= q.From && e.Pos < q.To }) {
		c.stop()
	}
}

// checkNames looks for unknown tables and functions, and for identity columns, if some statements were not bound
// because the columns of their inputs are unavailable.
func (c *compiler) checkNames(statements []syntax.Statement) {
	if !slices.ContainsFunc(c.mistakes, func(e *syntax.Error) bool { return e.Code == pipeline.Unavailable }) {
		return
	}
	for _, s := range statements {
		if view, ok := s.(*syntax.CreateMaterialized); ok && view.Schedule != nil {
			continue
		}
		for _, t := range pipeline.Tables(s) {
			c.attempt(func() {
				if c.lookup(t.Name) == nil {
					c.check(t, resolve.NoSuchTable(t))
				}
			})
		}
		syntax.Walk(s, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.TableFunc:
				c.checkTableFunction(n)
				return false
			case *syntax.Call:
				c.checkFunction(n)
			case *syntax.ColumnDef:
				c.attempt(func() { c.refuseIdentity(n) })
			}
			return true
		})
	}
}

// checkTableFunction refuses the functions by which Databricks reads other systems.
func (c *compiler) checkTableFunction(t *syntax.TableFunc) {
	name := strings.ToLower(t.Call.Name.String())
	if strings.HasPrefix(name, "read_") && !pipeline.IsSource(t) && c.routines[name] == nil {
		c.attempt(func() {
			_, err := c.findTable(t)
			c.check(t, err)
		})
	}
}

// clauseCalls look like scalar functions, and have a meaning only in their clause or with their table.
var clauseCalls = []string{"rollup", "cube", "input_file_name", "monotonically_increasing_id"}

func (c *compiler) checkFunction(x *syntax.Call) {
	if x.Over != nil || c.scope.KindOf(x.Name) != dialect.Scalar || column.ContainsFold(clauseCalls, x.Name.String()) {
		return
	}
	probe := &syntax.Call{Span: x.Span, Name: x.Name, Args: slices.Repeat([]syntax.Expr{nullAt(x)}, len(x.Args))}
	if e := c.try(func() { c.rowValue(probe, new(column.Schema)) }); e != nil && e.Code == expr.UnknownFunction {
		c.report(e)
	}
}

func (c *compiler) refuseIdentity(def *syntax.ColumnDef) {
	if def.Identity != nil {
		c.refuse(def, "an IDENTITY column would get other values in each rebuild: compute %s, as with xxhash64 of a key",
			def.Name.Name)
	}
}

// adapt changes a statement of a pipeline into one that has the same meaning in any job.
func (c *compiler) adapt(s syntax.Statement) {
	if c.script == nil {
		return
	}
	c.attempt(func() {
		switch s := s.(type) {
		case *syntax.CreateView:
			c.followChanges(s.Query)
		case *syntax.CreateMaterialized:
			if s.Query != nil && s.Schedule == nil {
				c.followChanges(s.Query)
				c.matchColumns(s)
			}
		}
	})
}

// followChanges removes STREAM before the views whose rows change. In Databricks a streaming table with a join or with
// DISTINCT only appends, so pipelines read it in that way.
func (c *compiler) followChanges(q *syntax.Query) {
	for _, name := range pipeline.Tables(q) {
		if !name.Stream {
			continue
		}
		switch o := c.lookup(name.Name); {
		case o == nil:
		case o.rows != nil && !c.onlyAppends(name, o.rows.node),
			o.table != nil && o.table.lake != nil && o.table.lake.View && !o.table.lake.AppendOnly:
			name.Stream = false
			c.warn(name, "the rows of %s can change, so STREAM follows its updates and deletes too", o.name)
		}
	}
}

// matchColumns gives a table's query the order of the declared columns, if it has their names, and computes those that
// are generated.
//
//	t (b INT, a INT, c INT GENERATED ALWAYS AS (a + b)) AS SELECT a, b ..
//	=> t (b INT, a INT, c INT) AS SELECT b, a, a + b AS c FROM (SELECT CAST(b AS INT) AS b, .. FROM (SELECT a, b ..))
func (c *compiler) matchColumns(s *syntax.CreateMaterialized) {
	if s.Columns == nil {
		return
	}
	var read, all []*syntax.SelectItem
	for _, def := range s.Columns {
		if def.Type == nil { // such a list renames
			return
		}
		c.refuseIdentity(def)
		value := def.Generated
		if value == nil {
			value = columnAt(def, def.Name.Name)
			read = append(read, asColumn(s, value, def.Name.Name))
		}
		all = append(all, &syntax.SelectItem{Span: def.Span, X: value, Alias: def.Name})
	}
	names := mapped(c.bind(s.Query).columns, func(col namedColumn) string { return col.name })
	lacks := func(item *syntax.SelectItem) bool { return !column.ContainsFold(names, item.Alias.Name) }
	if len(names) != len(read) || slices.ContainsFunc(read, lacks) {
		return
	}
	if len(read) < len(all) {
		if s.Flows != nil {
			return
		}
		s.Query = selectFrom(derivedTable(s.Query), read...)
	}
	s.Query = selectFrom(derivedTable(s.Query), all...)
	for _, def := range s.Columns {
		def.Generated = nil
	}
}

// layoutProperty matches the properties by which Databricks chooses the files and the features of a table.
var layoutProperty = regexp.MustCompile(`(?i)^delta\.(autoOptimize\.\w+|tuneFileSizesForRewrites|enableRowTracking|` +
	`enableTypeWidening|columnMapping\.mode|min(Reader|Writer)Version|feature\.(timestampNtz|variantType(-preview)?))$`)

// checkLayout checks the clauses of a view that only affect speed, and the order of its columns.
func (c *compiler) checkLayout(s *syntax.CreateMaterialized, rows *relation, result *column.Schema) {
	if s.ClusterBy != nil {
		for _, name := range s.ClusterBy.Columns {
			if result.Index(name.Name) < 0 {
				c.fail(&name, expr.UnknownColumn, "%s has no column %s to cluster by", s.View, name.Name)
			}
		}
		c.warn(s.ClusterBy, "CLUSTER BY is ignored: a view stores its rows in the order in which they arrive")
	}
	for i, def := range s.Columns {
		if from := rows.columns[i].name; def.Type != nil && result.Index(from) >= 0 && result.Index(from) != i {
			c.refuseUnlessStored(def, "%s gets the column %s of the query, which has its position: "+
				"reorder one of the lists, or give the column that name in the query", def.Name.Name, from)
		}
	}
}
