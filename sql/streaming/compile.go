package streaming

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/pipeline"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/udf"
)

// The codes of the errors of statements.
const (
	BadOption syntax.Code = "option"  // an option or a setting is unknown, missing or wrong
	Ignored   syntax.Code = "ignored" // of a warning

	// consequence is the code of a mistake that follows from another, and is not reported.
	consequence syntax.Code = "consequence"
)

// A compiler binds the statements of one file, in their order.
type compiler struct {
	builder
	Options
	job      *Job
	settings settings
	python   python
	finder   RoutineFinder
	mistakes []*syntax.Error

	script     *pipeline.Script // nil unless the file is that of a Databricks pipeline
	unbindable []*syntax.Error  // a query that has the position of one is not bound

	objects    map[string]*object          // by name in lower case
	defined    []*object                   // all, in their order
	watermarks map[int]*syntax.Watermarked // by the position of the name of their table
	scanOf     map[*plan.Node]*scanned
	drops      []*syntax.Drop // of names that were not defined then
	outputs    outputs
	nodeNames  map[string]bool
}

// An object is a name that a file defines, or a table of the lake that it uses.
type object struct {
	name      string
	statement syntax.Statement // nil for a table of the lake
	reads     []*object        // the objects of the file that its query names

	table *table    // nil for a view
	rows  *relation // of a view; nil if it has a mistake or a schedule
	// mistakes are those of a temporary view. They do not count if the view only serves full refreshes.
	mistakes []*syntax.Error
	used     bool

	filtersByTime bool // View.TimeFilters is set
}

// scheduled reports whether the object is a view that is refreshed in full.
func (o *object) scheduled() bool {
	view, ok := o.statement.(*syntax.CreateMaterialized)
	return ok && view.Schedule != nil
}

// broken reports whether the statement of the object has a mistake, so that using it is no further one.
func (o *object) broken() bool { return o.table == nil && o.rows == nil && !o.scheduled() }

// begin reads what holds for a whole file, and returns its statements as they are written and as they are to be bound.
func begin(file, text string, o Options) (c *compiler, written, statements []syntax.Statement) {
	c = &compiler{
		Options: o, job: &Job{Settings: map[string]string{}, Parameters: map[string]string{}, ViewRows: map[*plan.Node]string{}},
		objects: map[string]*object{}, watermarks: map[int]*syntax.Watermarked{}, nodeNames: map[string]bool{},
	}
	c.table, c.asOf = c.relationNamed, c.tableAsOf
	c.addWatermark, c.scanOf = c.watermarkOn, map[*plan.Node]*scanned{}
	written = c.parse(text)
	c.readSettings(written)
	statements = c.attachFlows(c.declareFiles(Qualify(c.withValues(written), c.settings.lexing)))
	c.readFunctions(udf.Source{File: filepath.Base(file), Text: text}, statements)
	return c, written, statements
}

// Compile makes a job of the text of a file. Its error is a *Mistakes, with at least the first mistake of each statement.
func Compile(file, text string, o Options) (*Job, error) {
	c, written, statements := begin(file, text, o)
	for _, s := range c.ordered(statements) {
		c.adapt(s)
		c.attempt(func() { c.statement(s) })
	}
	c.checkUnused()
	c.warnOfDrops()
	c.checkNames(statements)
	c.job.Plan = c.plan(&c.outputs)
	c.checkReferences(written)
	if len(c.mistakes) > 0 {
		all := inOrder(text, c.mistakes)
		for _, e := range all {
			c.finder.Explain(e)
		}
		return nil, &Mistakes{file, all}
	}
	c.job.Warnings = inOrder(text, c.job.Warnings)
	return c.job, nil
}

// inOrder returns errors with their lines and columns, in the order of the text and each once.
func inOrder(text string, all []*syntax.Error) []*syntax.Error {
	slices.SortStableFunc(all, func(a, b *syntax.Error) int { return cmp.Or(a.Pos-b.Pos, strings.Compare(a.Message, b.Message)) })
	all = slices.CompactFunc(all, func(a, b *syntax.Error) bool { return a.Pos == b.Pos && a.Message == b.Message })
	all = all[:min(len(all), syntax.MaxMistakes)]
	for i, e := range all {
		all[i] = e.In(text)
	}
	return all
}

// attempt runs f, and notes the mistake at which it stops.
func (c *compiler) attempt(f func()) {
	if err := c.try(f); err != nil {
		c.report(err)
	}
}

func (c *compiler) report(all ...*syntax.Error) {
	for _, e := range all {
		if e.Code != consequence {
			c.mistakes = append(c.mistakes, e)
		}
	}
}

// stop ends a statement because of mistakes that were found before, and reports them.
func (c *compiler) stop(causes ...*syntax.Error) {
	c.report(causes...)
	panic(mistake{&syntax.Error{Code: consequence}})
}

func errorAt(pos int, code syntax.Code, format string, args ...any) *syntax.Error {
	return &syntax.Error{Code: code, Pos: pos, Message: fmt.Sprintf(format, args...)}
}

func (c *compiler) warn(at syntax.Node, format string, args ...any) {
	c.job.Warnings = append(c.job.Warnings, errorAt(at.Pos().From, Ignored, format, args...))
}

// refuseUnlessStored reports a query that could run, but would not give what its author expects.
func (c *compiler) refuseUnlessStored(at syntax.Node, format string, args ...any) {
	if !c.Stored {
		c.report(errorAt(at.Pos().From, resolve.Invalid, format, args...))
	}
}

func (c *compiler) statement(statement syntax.Statement) {
	switch s := statement.(type) {
	case *syntax.Set, *syntax.CreateFunction, *syntax.CreateSQLFunction: // all were read first
	case *syntax.DeclareTable:
		c.declare(s)
	case *syntax.CreateTable:
		if s.Like == nil || s.Using.Name != "" || s.PartitionBy != nil || s.ClusterBy != nil || s.Location != nil || s.Properties != nil || s.Options != nil {
			c.refuse(s, "a table of a job needs WITH ('connector' = ..); for a table in the lake that holds the result of a query, write CREATE MATERIALIZED VIEW")
		}
		c.declare(&syntax.DeclareTable{Span: s.Span, Replace: s.Replace, IfNotExists: s.IfNotExists, Table: s.Table, Like: s.Like, Comment: s.Comment})
	case *syntax.CreateView:
		c.temporaryView(s)
	case *syntax.CreateMaterialized:
		c.materialize(s)
	case *syntax.Insert:
		c.insert(s)
	case *syntax.StatementSet:
		for _, insert := range s.Inserts {
			c.attempt(func() { c.insert(insert) })
		}
	case *syntax.Query:
		c.print(s)
	case *syntax.CreateDatabase: // a database of the lake is created with its first table
	case *syntax.CreateIndex:
		c.job.Indexes = append(c.job.Indexes, s)
	case *syntax.Drop:
		c.drop(s)
	case *syntax.Reset:
		c.reset(s)
	case *syntax.Show, *syntax.Describe:
		c.warn(s, "this statement is ignored, because a job has no session to show its answer in")
	case *syntax.Explain:
		c.explain(s)
	default:
		verb, _, _ := strings.Cut(syntax.Print(s, syntax.Spark), " ")
		c.refuse(s, "this %s statement has no place in a streaming job, which has SET, CREATE FUNCTION, CREATE TABLE, CREATE VIEW, CREATE MATERIALIZED VIEW, INSERT INTO and SELECT: run it with weir sql", verb)
	}
}

// explain plans a statement apart from the job.
func (c *compiler) explain(s *syntax.Explain) {
	if s.Analyze {
		c.refuse(s, "EXPLAIN ANALYZE is not supported in a streaming job: write EXPLAIN")
	}
	explained := s.Statement
	switch explained.(type) {
	case nil:
		explained = s.Query
	case *syntax.Insert, *syntax.StatementSet, *syntax.CreateMaterialized:
	default:
		c.refuse(explained, "EXPLAIN takes a query, an INSERT, a statement set or a materialized view")
	}
	kept, objects, views := c.outputs, maps.Clone(c.objects), c.job.Views
	defer func() { c.outputs, c.objects, c.job.Views = kept, objects, views }()
	c.outputs = outputs{explained: true}
	c.statement(explained)
	c.job.Explained = append(c.job.Explained, c.plan(&c.outputs))
}

// define adds an object. It returns nil if the name is taken and the statement allows that.
func (c *compiler) define(s syntax.Statement, name syntax.Name, replace, ifNotExists bool) *object {
	key := strings.ToLower(name.String())
	switch old := c.objects[key]; {
	case old == nil:
	case old.statement == nil:
		c.fail(&name[0], syntax.Duplicate, "an earlier statement uses the table %s of the lake: define %[1]s before that, or give it another name", name)
	case ifNotExists:
		return nil
	case !replace:
		c.fail(&name[0], syntax.Duplicate, "%s is defined twice: give one of the two another name", name)
	}
	o := &object{name: name.String(), statement: s}
	c.objects[key], c.defined = o, append(c.defined, o)
	return o
}

// lookup returns the object of a name, which may be a table of the lake, or nil.
func (c *compiler) lookup(name syntax.Name) *object {
	key := strings.ToLower(name.String())
	if o := c.objectNamed(name); o != nil || c.Lake == nil {
		return o
	}
	t := c.lakeTable(name)
	if t == nil {
		return nil
	}
	c.objects[key] = &object{name: t.Name, table: t}
	return c.objects[key]
}

// relationNamed is builder.table.
func (c *compiler) relationNamed(name *syntax.TableName) *relation {
	o := c.lookup(name.Name)
	if o == nil {
		return nil
	}
	o.used = true
	if o.table != nil {
		return c.read(o.table, name)
	}
	if o.scheduled() {
		if t := c.lakeTable(name.Name); t != nil {
			o.table = t
			return c.read(t, name)
		}
		c.fail(name, resolve.UnknownTable, "%s is refreshed on a schedule, and can be read once it has been refreshed: move this statement to another file", o.name)
	}
	switch {
	case o.broken():
		c.stop(o.mistakes...)
	case name.Hints != nil:
		c.refuse(name.Hints[0], "%s is a view, and a hint is for a declared table", o.name)
	}
	c.checkStream(name, o.rows.node)
	return o.rows
}

// checkStream refuses STREAM t if the rows of t can change.
func (c *compiler) checkStream(name *syntax.TableName, rows *plan.Node) {
	if name.Stream && !c.onlyAppends(name, rows) {
		c.refuse(name, "STREAM reads rows that are only added, and those of %s are also updated or deleted: "+
			"remove STREAM to follow all changes%s", name.Name, c.orOnArrival())
	}
}

// onlyAppends reports whether the rows of a logical node are only added, once it is optimized.
func (c *compiler) onlyAppends(at syntax.Node, rows *plan.Node) bool {
	if rows.Mode == plan.Append {
		return true
	}
	p, err := optimize.Plan([]*plan.Node{rows}, optimize.Options{})
	c.check(at, err)
	return p.Nodes[len(p.Nodes)-1].Mode == plan.Append
}

// bind binds the query of a statement, with the clauses that concern the file: hints, and watermarks after tables.
func (c *compiler) bind(q *syntax.Query) *relation {
	c.checkBindable(q)
	return c.query(syntax.Rewrite(q, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Select:
			n.Hints = c.queryHints(n.Hints)
		case *syntax.Watermarked:
			name, ok := n.Table.(*syntax.TableName)
			if ok && c.settings.outputMode == "" && !definesCTE(q, name.Name) && !c.isOwnView(name.Name) {
				c.watermarks[name.From] = n
				return name
			}
		case *syntax.TableName:
			same := func(t *syntax.TableName) bool { return t.From == n.From }
			if (n.Stream || n.Hints != nil) && !slices.ContainsFunc(pipeline.Tables(q), same) {
				c.refuse(n, "%s is a common table expression: put STREAM or the hint at the table that it reads", n.Name)
			}
		}
		return n
	}))
}

func definesCTE(q *syntax.Query, name syntax.Name) (found bool) {
	syntax.Walk(q, func(n syntax.Node) bool {
		cte, ok := n.(*syntax.CTE)
		found = found || ok && strings.EqualFold(cte.Name.Name, name.String())
		return !found
	})
	return found
}

// planHints only tell other engines how to compute a result.
var planHints = []string{
	"BROADCAST", "BROADCASTJOIN", "MAPJOIN", "MERGE", "SHUFFLE_HASH", "SHUFFLE_MERGE", "SHUFFLE_REPLICATE_NL", "NEST_LOOP", "MULTI_JOIN",
	"COALESCE", "REPARTITION", "REPARTITION_BY_RANGE", "REBALANCE",
}

// queryHints returns the hints that the resolver applies, and reports the others.
func (c *compiler) queryHints(hints []*syntax.Hint) (kept []*syntax.Hint) {
	for _, h := range hints {
		switch name := strings.ToUpper(h.Name.Name); {
		case name == resolve.SettingsHint:
			kept = append(kept, h)
		case slices.Contains(planHints, name), name == "LOOKUP" && optionOf(h.Args, "retry-predicate") == nil:
			c.warn(h, "the hint %s is ignored: it does not change the result", name)
		case name == "STATE_TTL":
			c.refuse(h, "the hint STATE_TTL is not supported: SET '%s' gives all state of the job a time to live", ttlSetting)
		default:
			c.refuse(h, "the hint %s is not supported after SELECT: remove it", name)
		}
	}
	return kept
}

// checkUnused reports the mistakes of the tables and temporary views that no statement has used.
func (c *compiler) checkUnused() {
	for _, o := range slices.Backward(c.defined) {
		for _, read := range o.reads {
			read.used = read.used || read.table == nil
		}
		switch t := o.table; {
		case o.used:
		case t != nil:
			c.report(t.unusable()...)
		default:
			c.report(o.mistakes...)
		}
	}
}

// nodeName returns the name of a node that reads or writes a table. It has a suffix if the table's name is taken.
func (c *compiler) nodeName(table, suffix string) string {
	name := table
	for c.nodeNames[name] {
		name += " " + suffix
	}
	c.nodeNames[name] = true
	return name
}

// outputs are the statements that make rows leave a job.
type outputs struct {
	views     []*View // whose Node is logical until they are planned
	sinks     []*sink
	explained bool // they are those of an EXPLAIN
}

// plan optimizes the outputs together, so that they share what they have in common.
func (c *compiler) plan(o *outputs) *plan.Plan {
	if o.explained {
		defer func(names map[string]bool) { c.nodeNames = names }(maps.Clone(c.nodeNames))
	}
	var roots []*plan.Node
	for _, v := range o.views {
		v.Node.Name = v.Name
		roots = append(roots, v.Node)
	}
	for _, s := range o.sinks {
		c.attempt(func() { roots = append(roots, c.write(s)) })
	}
	for _, n := range roots {
		n.Step = n.Name
	}
	p := c.optimized(roots)
	c.warnOfAssignedWatermarks(p)
	c.warnOfTies(p)
	p.Errors, p.TTL = c.settings.errors, c.settings.ttl
	for _, n := range p.Nodes {
		for _, v := range o.views {
			if op, ok := n.Op.(plan.Materialize); ok && op.Table == v.Name {
				v.Node = n
			}
		}
		for _, s := range o.sinks {
			if s.name == n.Name {
				c.finishSink(s, n, o.explained)
			}
		}
	}
	return p
}

// optimized returns the plan of those roots that can run, and reports the others.
func (c *compiler) optimized(roots []*plan.Node) *plan.Plan {
	p, err := optimize.Plan(roots, optimize.Options{TiesByArrival: c.settings.tiesByArrival, Unique: c.uniqueKeys()})
	if err == nil {
		return p
	}
	located, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		located = errorAt(roots[0].Pos, resolve.Invalid, "%v", err)
	}
	if located.Code == optimize.NotStreamable {
		located.Message += c.orOnArrival()
	}
	c.report(located)
	p = new(plan.Plan)
	for i := 0; i < len(roots) && len(roots) > 1; i++ {
		p.Nodes = append(p.Nodes, c.optimized(roots[i:i+1]).Nodes...)
	}
	return p
}
