package streaming

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A sink is a table with the rows that all statements insert into it, or the console with the rows of a query.
type sink struct {
	at     syntax.Node
	table  *table // nil for a query
	hints  string
	op     plan.Write
	schema *column.Schema // of the columns that are written
	key    []string       // by which it applies changes, if it does
	// retractions says that it takes a changing result as it is.
	retractions   bool
	documentTimes string // as in endpoint

	rows []*plan.Node
	name string     // of its node
	node *plan.Node // that writes the rows, before optimization
}

// openSink checks that a table can be written, and returns it without rows.
func (c *compiler) openSink(t *table, hints []*syntax.Option) *sink {
	if t.sink == nil {
		c.fail(t.at, resolve.Invalid, "%s cannot be written, because the connector %s only reads", t.Name, t.connector)
	}
	e := c.endpoint(t, hints, true)
	s := &sink{table: t, hints: reading{hints: hints}.String(), schema: new(column.Schema), retractions: t.sink.Retractions}
	s.op = plan.Write{Sink: plan.Connector{Name: t.sink.Name, Options: e.Values}, Format: e.value, KeyFormat: e.key}
	for _, def := range t.Syntax.Columns {
		if def.Computed != nil || def.Metadata != nil && def.Metadata.Virtual {
			continue
		}
		f := t.stored.Fields[t.stored.Index(def.Name.Name)]
		if def.Metadata != nil {
			if t.sink.Name != "kafka" || metadataKey(def) != "timestamp" {
				c.fail(def.Metadata, BadOption, "the connector %s cannot write the metadata '%s': add VIRTUAL", t.connector, metadataKey(def))
			}
			f.Type = column.Of(column.KindTimestamp)
			e.set(e.values, "timestamp", nil, f.Name)
		}
		s.schema.Fields = append(s.schema.Fields, f)
	}
	s.documentTimes = e.documentTimes
	s.chooseKey(e)
	s.setColumnOptions(e)
	_, err := t.sink.Open(e.Values, spec.Rows{Schema: s.op.Encoded(s.schema), Changes: s.op.Changes, Ordered: s.op.Changes})
	if e.faults(err, e.values); e.mistakes != nil {
		c.stop(e.mistakes...)
	}
	return s
}

// chooseKey decides whether the sink applies changes by the table's primary key.
func (s *sink) chooseKey(e *endpoint) {
	t, option := s.table, s.table.sink.KeyOption
	switch {
	case e.value != nil && e.value.Name == record.Debezium:
		s.retractions = true
	case t.flavor.upserts:
		s.key = t.Key
	case t.Key == nil || option == "" || !t.sink.Deletes || t.sink.Log:
	case e.Has(option):
		var named []string
		for _, name := range t.sink.KeyColumns(e.Values) {
			named = append(named, strings.ToLower(name))
		}
		if s.key = t.Key; len(unique(named)) != len(t.Key) || slices.ContainsFunc(t.Key, func(name string) bool { return !column.ContainsFold(named, name) }) {
			e.fail(e.from[option], "'%s' must name exactly the columns of the primary key", option)
		}
	default:
		s.key = t.Key
		if known, _ := optionAt(t.sink.Options, option); known.Type == spec.Template {
			e.set(e.values, option, nil, "{"+strings.Join(t.Key, "}:{")+"}")
		} else {
			e.set(e.values, option, nil, t.Key...)
		}
	}
	s.op.Changes = s.key != nil
	if o := e.from["newest_by"]; o != nil && s.key != nil {
		e.fail(o, "with a primary key, the table holds the current row of each key: remove 'newest_by', or use 'key' in place of the primary key")
	}
}

// setColumnOptions tells the connector which columns have the encoded records, and which partition the table.
func (s *sink) setColumnOptions(e *endpoint) {
	t := s.table
	if t.Syntax.PartitionBy != nil {
		e.set(e.values, "partition_by", nil, syntax.Names(t.Syntax.PartitionBy)...)
	}
	switch {
	case e.value == nil, e.Has("value_columns"):
	case t.connector == "filesystem":
		e.set(e.values, "format", nil, "text")
	default:
		e.set(e.values, "value", nil, plan.ValueColumn)
	}
	if e.key != nil {
		e.set(e.values, "key", nil, plan.KeyColumn)
	}
	if s.key != nil && t.sink.Log && (e.Has("partition") || e.Has("partitioner")) {
		e.fail(nil, "upsert-kafka writes each key to the partition of its hash: remove the partitioner")
	}
}

func (c *compiler) insert(s *syntax.Insert) {
	switch {
	case s.Overwrite, s.ReplaceWhere != nil:
		c.refuse(s, "a streaming job cannot replace the rows of a table: write INSERT INTO, or CREATE MATERIALIZED VIEW")
	case s.EvolveSchema:
		c.refuse(s, "a streaming job does not change the columns of a table: leave out WITH SCHEMA EVOLUTION")
	}
	query := s.Query
	if s.With != nil {
		query = &syntax.Query{Span: query.Span, With: s.With, Body: query}
	}
	var rows *relation
	c.output = query.Span
	c.attempt(func() { rows = c.bind(query) })
	o := c.lookup(s.Table)
	switch {
	case o == nil:
		c.fail(&s.Table[0], resolve.UnknownTable, "there is no table %s: declare it with CREATE TABLE before this statement", s.Table)
	case o.broken():
		c.stop(o.mistakes...)
	case o.table == nil, o.scheduled(), o.table.lake != nil && o.table.lake.View:
		c.fail(&s.Table[0], resolve.Invalid, "%s is a view, which only its own query writes: insert into a table", s.Table)
	}
	o.used = true
	c.insertRows(s, o.table, rows)
}

// insertRows adds rows to the sink of a table. They are nil if their query has a mistake.
func (c *compiler) insertRows(s *syntax.Insert, t *table, rows *relation) {
	to := c.openSink(t, c.hintOptions(t, s.Hints))
	if rows == nil {
		return
	}
	static := c.staticPartitions(s, to)
	targets := c.targets(s, to, rows, static)
	var p plan.Project
	for _, f := range to.schema.Fields {
		value := plan.Null(f.Type)
		if i := slices.Index(targets, f.Name); i >= 0 {
			value = c.assigned(s, rows, rows.columns[i], f)
		} else if static[f.Name] != nil {
			value = static[f.Name]
		} else if !f.Nullable {
			c.fail(s, resolve.Invalid, "the column %s of %s is NOT NULL, and gets no value: add it to the list of columns", f.Name, t.Name)
		}
		p.Columns = append(p.Columns, plan.Column{Name: f.Name, Value: c.inDocument(s, to, f, value)})
	}
	node := c.add(s, p, c.inOutputMode(s, rows.node))
	if t.legacy && t.Key == nil && t.sink.Deletes && !t.sink.Log && node.Mode != plan.Append {
		keyed := *t
		keyed.Key = keyOfQuery(rows, targets)
		to = c.openSink(&keyed, c.hintOptions(t, s.Hints))
		to.table = t
	}
	i := slices.IndexFunc(c.outputs.sinks, func(other *sink) bool { return other.table == t && other.hints == to.hints })
	if i < 0 {
		to.at, i, c.outputs.sinks = s, len(c.outputs.sinks), append(c.outputs.sinks, to)
	}
	if !slices.Equal(c.outputs.sinks[i].key, to.key) {
		c.refuse(s, "the inserts into %s have different keys: give the table a PRIMARY KEY", t.Name)
	}
	c.outputs.sinks[i].rows = append(c.outputs.sinks[i].rows, node)
}

// targets returns the column of a sink for each column of a query. The query has none of the static ones.
func (c *compiler) targets(s *syntax.Insert, to *sink, rows *relation, static map[string]*expr.Expr) []string {
	var targets []string
	names := s.Columns
	for _, col := range rows.columns {
		if s.ByName && s.Columns == nil {
			names = append(names, syntax.Ident{Span: s.Query.Span, Name: col.name})
		}
	}
	for _, name := range names {
		i := to.schema.Index(name.Name)
		if i < 0 || slices.Contains(targets, to.schema.Fields[i].Name) || static[to.schema.Fields[i].Name] != nil {
			c.fail(&name, expr.UnknownColumn, "%s has no column %s that can be written, or it gets two values", to.table.Name, name.Name)
		}
		targets = append(targets, to.schema.Fields[i].Name)
	}
	for _, f := range to.schema.Fields {
		if names == nil && static[f.Name] == nil {
			targets = append(targets, f.Name)
		}
	}
	if len(targets) != len(rows.columns) {
		c.fail(s, resolve.Invalid, "the query has %d columns, and %s takes %d: %s", len(rows.columns), to.table.Name, len(targets), strings.Join(targets, ", "))
	}
	return targets
}

// assigned returns a column of a query as a value of the column that stores it.
func (c *compiler) assigned(at syntax.Node, rows *relation, from namedColumn, to column.Field) *expr.Expr {
	if t := fieldType(rows.node, from.field); !from.untyped && !assignable(t, to.Type) {
		c.fail(at, resolve.Invalid, "the column %s is a %s, and the query's column %s is a %s: change the order of the columns, or add a CAST", to.Name, to.Type, from.name, t)
	}
	return c.cast(at, rows.node, from, to.Type)
}

// assignable reports whether values of one type are stored in a column of another without a CAST, as in standard SQL.
func assignable(from, to *column.Type) bool {
	class := func(t *column.Type) string {
		switch {
		case t.IsVariant(), t.IsInterval():
			return t.String()
		case t.Kind == column.KindDate || isTimestamp(t):
			return "time"
		case slices.Contains([]column.Kind{column.KindByte, column.KindShort, column.KindInteger, column.KindLong, column.KindFloat, column.KindDouble, column.KindDecimal}, t.Kind):
			return "number"
		}
		return fmt.Sprint(t.Kind)
	}
	switch {
	case from.IsVoid(), to.Kind == column.KindString && from.Primitive():
		return true
	case class(from) != class(to):
		return false
	case from.Kind == column.KindStruct:
		return slices.EqualFunc(from.Fields, to.Fields, func(a, b column.Field) bool { return assignable(a.Type, b.Type) })
	}
	return (from.Key == nil || assignable(from.Key, to.Key)) && (from.Elem == nil || assignable(from.Elem, to.Elem))
}

// print adds a query whose changes go to the console.
func (c *compiler) print(q *syntax.Query) {
	c.output = q.Span
	rows := c.bind(q)
	var p plan.Project
	var names []string
	for _, col := range rows.columns {
		names = append(names, plan.NewName(col.name, names))
		value := plan.Col(col.field)
		if fieldType(rows.node, col.field).IsInterval() {
			value = c.cast(q, rows.node, col, column.Of(column.KindString))
		}
		value = c.scope.Shown(value, fieldType(rows.node, col.field))
		p.Columns = append(p.Columns, plan.Column{Name: names[len(names)-1], Value: value})
	}
	node := c.add(q, p, c.inOutputMode(q, rows.node))
	op := plan.Write{Sink: plan.Connector{Name: "console", Options: spec.Values{"format": {"changes"}}}}
	c.outputs.sinks = append(c.outputs.sinks, &sink{at: q, op: op, schema: node.Schema, retractions: true, rows: []*plan.Node{node}})
}

// notNull returns a node that rejects the rows with a null in a column that cannot have one.
func (c *compiler) notNull(at syntax.Node, n *plan.Node, table string, fields []column.Field) *plan.Node {
	action := plan.RejectRow
	if _, isInsert := at.(*syntax.Insert); isInsert && c.settings.dropsNulls {
		action = plan.DropRow
	}
	for _, f := range fields {
		if !f.Nullable {
			why := fmt.Sprintf("the column %s of %s cannot be null", f.Name, table)
			present := plan.Apply("not", plan.Apply("isnull", plan.Col(f.Name)))
			n = c.add(at, plan.Expect{Name: why, Condition: present, OnViolation: action}, n)
		}
	}
	return n
}

// write returns the logical node that writes the rows of a sink.
func (c *compiler) write(s *sink) *plan.Node {
	n := s.rows[0]
	if len(s.rows) > 1 {
		n = c.add(s.at, plan.Union{}, s.rows...)
	}
	n = c.withLateness(s.at, n, c.settings.lateness)
	if c.settings.earlyFire {
		open, err := optimize.OpenWindows(n)
		c.check(s.at, err)
		n = open
	}
	if s.table == nil {
		s.name = c.nodeName("select", "again")
	} else {
		s.name = c.nodeName(s.table.Name, "sink")
		n = c.notNull(s.at, n, s.table.Name, s.schema.Fields)
	}
	if s.key != nil {
		c.warnOfArrival(c.clockUses().Filters(n), s.table.Name)
		n = c.add(s.at, plan.Upserts{Key: s.key, Volatile: n.VolatileColumns()}, n)
	}
	n = c.add(s.at, s.op, n)
	n.Name, s.node = s.name, n
	return n
}

// finishSink checks the node of a sink in the plan, where it is known whether its rows change.
func (c *compiler) finishSink(s *sink, n *plan.Node, explained bool) {
	insert := &Insert{Node: n, Query: s.node}
	if s.table != nil {
		insert.Table = s.table.Name
	}
	if !explained {
		c.job.Inserts = append(c.job.Inserts, insert)
	}
	if n.Mode != plan.Retract || s.retractions {
		return
	}
	cure := "use a materialized view, or a table with a PRIMARY KEY whose connector applies changes, such as upsert-kafka, delta or postgres"
	if t := s.table.sink; t.Deletes && !t.Log {
		cure = "give it a PRIMARY KEY"
	}
	cure += c.orOnArrival()
	if c.settings.lateness > 0 {
		cure += "; with '" + latenessSetting + "', windows update their rows too"
	}
	c.report(errorAt(s.at.Pos().From, expr.Unsupported, "the query updates and deletes its rows, and %s can only add rows: %s", insert.Table, cure))
}
