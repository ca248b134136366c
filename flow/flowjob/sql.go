package flowjob

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/streaming"
)

// inputTable is the name by which a query reads the rows of its step.
const inputTable = "input"

// planFilePrefix begins the name of the attached file with the plan of a query.
const planFilePrefix = "plan-"

var sqlSettings = []Setting{
	{Name: "query", Type: Expression, Required: true, Doc: "a SELECT, which reads the rows from the table input; as the first step it can instead read and join the sources by their names"},
	{Name: "key", Type: List, Doc: "columns that identify a row of the input, which is then replaced or deleted by later ones with its key; SOURCE.COLUMN for sources that are read by name"},
	{Name: "ttl", Type: Span, Doc: "how long the state of a key is kept after its last change; by default forever"},
}

// A query is a sql step.
type query struct {
	*Settings
	text   *yaml.Node
	byName bool // it reads each source as a table
}

func readSQL(s *step) action {
	q := &query{Settings: s.block()}
	if q.text = q.nodes["query"]; q.text == nil || q.text.Kind != yaml.ScalarNode || q.text.Value == "" {
		q.Fault("query", "sql takes a query, such as SELECT sku, count(*) AS n FROM %s GROUP BY sku", inputTable)
	} else {
		q.byName = q.readsSources(s)
	}
	if ttl := q.Span("ttl", 0); ttl > 0 {
		if other := s.compiled.plan.TTL; other > 0 && other != ttl {
			q.Fault("ttl", "an earlier step has the ttl %v, which holds for all sql steps of the flow", other)
		}
		s.compiled.plan.TTL = ttl
	}
	return q
}

func (q *query) demand(d *demand) {
	if !d.queried && !d.windowed {
		d.queryKeyed = q.Has("key")
	}
	if q.byName {
		d.join = q
	}
	d.queried, d.closed = true, true
}

func (q *query) plan(s *step, in *shape) *shape {
	tables := q.tables(s, in)
	if tables == nil {
		return nil
	}
	p, err := q.planOver(s, tables)
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		if e.Code == expr.MissingParameter {
			s.noParameter(placeIn(q.text, e), 0, e.Name)
			return nil
		}
		s.flow.finder.Explain(e)
		hint := ""
		if e.Code == expr.UnknownColumn && (in.open || s.first) {
			hint = "; a query reads only the fields that the source declares or a step computes"
		}
		if e.Code == resolve.UnknownTable && !s.flow.oneSource {
			hint = "; a query reads either the table input or, as the first step, the sources by their names"
		}
		s.at(placeIn(q.text, e), "%s%s", e.Message, hint)
		return nil
	}
	if err != nil {
		s.at(q.text, "%v", err)
		return nil
	}
	added := map[*plan.Node]*plan.Node{}
	for _, n := range p.Nodes {
		inputs := make([]*plan.Node, len(n.Inputs))
		for i, from := range n.Inputs {
			inputs[i] = added[from]
		}
		if added[n] = tables[n.Name]; !is[plan.Input](n) {
			added[n] = q.add(s, n.Name, n.Op, inputs...)
		}
		if added[n] == nil {
			return nil
		}
	}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		switch {
		case slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool { return is[plan.Input](n) && n.Name == name }):
			continue
		case q.byName:
			s.at(q.text, "the query does not read the source %s: join it, or remove the source", name)
		default:
			s.at(q.text, "the query does not read the rows of its step: select FROM %s", inputTable)
		}
		return nil
	}
	return &shape{node: added[p.Nodes[len(p.Nodes)-1]]}
}

// add adds a node of the step. Dead letters name the node, because its rows are not those of the step's input.
func (q *query) add(s *step, name string, op plan.Op, inputs ...*plan.Node) *plan.Node {
	name = s.name + " " + name
	n := s.add(q.text, name, name, op, inputs...)
	if n == nil {
		return nil
	}
	warning := s.compiled.plan.TTLWarning(n)
	if s.compiled.plan.StateOf(n).Unbounded {
		warning = fmt.Sprintf("the state of %q grows without bound, because it keeps %s: "+
			"bound it with a window, or plan for its size", name, n.State().Keeps)
	}
	if warning != "" {
		s.warnings = append(s.warnings, Fault{File: s.File, Line: q.text.Line, Column: q.text.Column, Text: warning})
	}
	return n
}

// tables returns the rows that the query can read, by their names in lower case. It returns nil after a fault.
func (q *query) tables(s *step, in *shape) map[string]*plan.Node {
	if q.byName {
		return q.sourceTables(s)
	}
	if rows := q.input(s, in); rows != nil {
		return map[string]*plan.Node{inputTable: rows}
	}
	return nil
}

// input returns the rows that the query reads: the typed columns, with retractions if they have a key.
func (q *query) input(s *step, in *shape) *plan.Node {
	names := slices.DeleteFunc(in.node.Names(), func(name string) bool { return name == plan.Rest })
	if len(names) == 0 {
		s.at(q.text, "a query needs columns with types: declare them at the source, such as fields: {sku: string}, or add a select step")
		return nil
	}
	rows := in.node
	if len(names) < len(rows.Schema.Fields) {
		rows = q.add(s, "columns", plan.Pick(names), rows)
	}
	switch key := q.List("key"); {
	case rows == nil || !q.hasColumns("key", in):
		return nil
	case key != nil && rows.Mode != plan.Retract:
		return q.add(s, "key", plan.Normalize{Key: key}, rows)
	case key != nil:
		q.Fault("key", "the rows come from another query, which takes back those that change: leave key out")
		return nil
	case s.changeFields() != nil && !slices.ContainsFunc(s.compiled.plan.Nodes, func(n *plan.Node) bool { return is[plan.Aggregate](n) || is[plan.Normalize](n) }):
		s.at(q.text, "the source yields updates and deletes, which a query can follow only by their key: write sql: {key: [COLUMN], query: ...}")
		return nil
	}
	return rows
}

// planOver returns the plan of the query over the columns of some rows. The first plan goes with the flow's text from
// then on, so that a later version of Weir runs the same nodes, and finds their state.
func (q *query) planOver(s *step, tables map[string]*plan.Node) (*plan.Plan, error) {
	identity, inputs := []string{q.text.Value}, map[string]*plan.Node{}
	for _, table := range slices.Sorted(maps.Keys(tables)) {
		op := inputOf(tables[table])
		input, err := new(plan.Plan).Add(table, op)
		if err != nil {
			return nil, err
		}
		identity, inputs[table] = append(identity, op.Schema.Struct().String(), op.Mode.Signature()), input
	}
	scope, settings := q.scope(s)
	f, name := s.flow, planFilePrefix+optimize.Hash(append(identity, settings...)...)+".json"
	if stored, ok := f.files[name]; ok {
		return plan.Decode(stored, f.used.Bind(dialect.Kernels(), f.python))
	}
	plan, err := streaming.QueryIn(scope, q.text.Value, inputs, optimize.Options{})
	if err != nil || f.parsed {
		return plan, err
	}
	stored, err := plan.Encode()
	if err == nil {
		f.attach(name, stored)
	}
	return plan, err
}

func inputOf(rows *plan.Node) plan.Input {
	op := plan.Input{Schema: column.NewSchema(rows.Schema.Fields...), Key: rows.Key, Mode: rows.Mode}
	for _, name := range rows.Names() {
		if rows.TimeOf(name) == plan.EventTimeKind {
			op.Time = name
		}
	}
	return op
}

// placeIn returns where in the file an error in the text of a scalar is, as exactly as YAML tells.
func placeIn(text *yaml.Node, e *syntax.Error) *yaml.Node {
	at := &yaml.Node{Line: text.Line, Column: text.Column}
	switch {
	case text.Style&yaml.LiteralStyle != 0: // the column is not known, because the indentation is not
		at.Line, at.Column = text.Line+e.Line, e.Column
	case text.Style == 0:
		at.Column += e.Column - 1
	case text.Style&yaml.FoldedStyle == 0:
		at.Column += e.Column // after the quote
	}
	return at
}

// applyResult lets a sink apply the changes of a query's result, or reports that it cannot.
func (c *compiler) applyResult(first *sink, in *shape) *shape {
	key := first.spec.KeyColumns(first.settings.values)
	for _, s := range first.chain() {
		switch {
		case !s.spec.Deletes:
			c.at(s.key, "the query updates and deletes its rows, and %s can only add rows: use a sink with a key, such as delta, postgres or kafka, or put the query into a window", s.spec.Name)
			return nil
		case key == nil || !slices.Equal(s.spec.KeyColumns(s.settings.values), key):
			c.at(s.key, "the query updates and deletes its rows, which a sink and its failover apply by one key: give it %s", s.spec.KeyOption)
			return nil
		case s.settings.Text(spec.ChangesOption.Name) == spec.ChangesAsEvents:
			s.settings.Fault(spec.ChangesOption.Name, "the changes of a query are applied by key: leave changes out")
			return nil
		}
	}
	first.changes = true
	return in.with(c.add(first.key, first.name+" upserts", first.name+" upserts", plan.Upserts{Key: key}, in.node))
}
