package flowjob

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
)

// A Step is something that flows do with rows.
type Step struct {
	Name, Doc string
	Type      Type      // of what stands behind its name
	Settings  []Setting // of a Block
	State     bool      // it needs a name
	Why       string    // what of it may not be as one thinks after a failure or a delay; "": nothing

	read func(s *step) action // reports mistakes in the step's own text
}

// Steps returns what flows do with rows.
func Steps() []Step {
	return []Step{
		{Name: "where", Type: Expression, read: readWhere, Doc: "keeps the rows for which the condition is true"},
		{Name: "select", Type: Columns, read: readSelect, Doc: "makes rows of these columns: {name: expression}, or a list of those that stay; \"*\" stands for all other fields"},
		{Name: "set", Type: Fields, read: readSet, Doc: "adds or replaces columns and keeps all other fields: {total: price * amount}"},
		{Name: "drop", Type: List, read: readDrop, Doc: "removes these fields and keeps all others"},
		{Name: "rename", Type: Fields, read: readRename, Doc: "renames fields and keeps all others: {old: new}"},
		{Name: "each", Type: Text, read: readEach, Doc: "makes a row of each element of an array: \"$.items[*]\"; {item: \"$.items[*]\"} keeps the other fields beside it"},
		{Name: "enrich", Type: Block, Settings: enrichSettings, State: true, read: readEnrich, Doc: "adds columns from a table, a file or a server, by the value of a column", Why: "the server or file may be asked again after a failure, and answer otherwise"},
		{Name: "request", Type: Block, Settings: requestSettings, State: true, read: readRequest, Doc: "sends an HTTP request for each row and adds columns from the response", Why: "a request may be sent again after a failure, and get another response"},
		{Name: "query", Type: Block, Settings: rowQuerySettings, State: true, read: readRowQuery, Doc: "runs a database query for each row and adds its result", Why: "a query may run again after a failure, and get another result"},
		{Name: "script", Type: Block, Settings: scriptSettings, State: true, read: readScript, Doc: "sends each row to a program and emits the rows that it returns", Why: "the program may be asked again after a failure: it should answer the same then"},
		{Name: "limit", Type: Block, Settings: limitSettings, State: true, read: readLimit, Doc: "lets rows go on at a rate"},
		{Name: "sample", Type: Text, read: readSample, Doc: "keeps a share of the rows, such as 10%"},
		{Name: "dedupe", Type: Block, Settings: dedupeSettings, State: true, read: readDedupe, Doc: "keeps the first row for each value of the key columns", Why: "a duplicate that arrives after the period set by within counts as new"},
		{Name: "window", Type: Block, Settings: windowSettings, State: true, read: readWindow, Doc: "counts and sums rows by time and by the values of columns", Why: "rows that arrive later than out_of_order allows are late: they are in no result, and go to the dead-letter queue if there is one"},
		{Name: "sql", Type: Block, Settings: sqlSettings, State: true, read: readSQL, Doc: "emits the result of a query over the rows, which it reads from the table input", Why: "a query's state starts empty when the query changes: only the materialized views of SQL jobs are rebuilt"},
		{Name: "route", Type: Fields, read: readRoute, Doc: "sends each row to the first sink whose condition is true: {cheap: price < 10, dear: otherwise}; or to each such sink: {all: {cheap: price < 10, small: weight < 1}}"},
		{Name: "spread", Type: List, read: readSpread, Doc: "sends each row to one of the sinks: evenly, or by the value of columns, so that rows that are alike there go to the same one"},
	}
}

// A step is one that the file names.
type step struct {
	*compiler
	name        string
	kind        Step
	value       *yaml.Node // what stands behind the name of its kind
	first, last bool
	action      action // nil after a fault
	line        int
	planned     []*plan.Node
}

// An action is what a step does.
type action interface {
	// demand notes what the step reads, and which names it defines.
	demand(d *demand)
	// plan adds the step's nodes, and returns nil after a fault.
	plan(s *step, in *shape) *shape
}

func (c *compiler) readSteps() { c.steps = c.readStepList(c.flow.steps, "") }

// readStepList reads steps, each of them {where: ...}, perhaps with a name. The steps of a sink have a prefix for the
// names that are made for them.
func (c *compiler) readStepList(list *yaml.Node, prefix string) (steps []*step) {
	if list == nil {
		return nil
	}
	all := Steps()
	var known []string
	for _, kind := range all {
		known = append(known, kind.Name)
	}
	for i, n := range list.Content {
		s := &step{compiler: c, first: i == 0 && prefix == "", last: i == len(list.Content)-1}
		steps = append(steps, s)
		var key, name *yaml.Node
		for k, v := range yamlfile.Pairs(n) {
			switch {
			case k.Value == "name":
				name = v
			case key != nil:
				c.at(k, "each step is a separate list item: begin %s with a dash of its own", k.Value)
			default:
				key, s.value = k, v
			}
		}
		if key == nil {
			c.at(n, "a step is one of %s with what it does, such as where: price > 0", strings.Join(known, ", "))
			continue
		}
		if !slices.Contains(known, key.Value) {
			c.unknown(key, "step", known)
			continue
		}
		if prefix != "" && slices.Contains(sharedOnly, key.Value) {
			c.at(key, "%s cannot be a step of one sink: move it to the steps of the flow, or give this sink a flow of its own", key.Value)
			continue
		}
		s.kind, s.name = all[slices.Index(known, key.Value)], fmt.Sprint(prefix, i+1, " ", key.Value)
		s.line = n.Line
		if name != nil {
			s.name = c.name(name)
		} else if s.kind.State {
			c.at(key, "%s is stateful and needs a name, by which its state is restored: add name: next to it", key.Value)
		}
		if !c.clean(func() { s.action = s.kind.read(s) }) {
			s.action = nil
		}
	}
	return steps
}

// planSteps adds the steps up to the first with a fault.
func (c *compiler) planSteps(steps []*step, rows *shape) *shape {
	for _, s := range steps {
		if rows == nil || s.action == nil {
			return nil
		}
		before := len(c.plan.Nodes)
		rows = s.action.plan(s, rows)
		s.planned = c.plan.Nodes[before:]
	}
	return rows
}

// node adds the node that has the name of the step. It returns nil after a fault.
func (s *step) node(op plan.Op, in *shape) *plan.Node {
	return s.add(s.value, s.name, s.name, op, in.node)
}

// block reads the settings of a step of the type Block.
func (s *step) block() *Settings { return s.settings(s.value, s.kind.Name, s.kind.Settings) }

type where struct{ condition *expression }

func readWhere(s *step) action { return where{s.expression(s.value)} }

func (w where) demand(d *demand) { d.reads(w.condition) }

func (w where) plan(s *step, in *shape) *shape {
	condition := s.resolve(w.condition, in)
	if condition == nil {
		return nil
	}
	return in.with(s.node(plan.Filter{Condition: condition}, in))
}

// A passing is a step that names no columns and keeps the rows that it emits as they are.
type passing struct{ op plan.Op }

func (passing) demand(*demand) {}

func (p passing) plan(s *step, in *shape) *shape { return in.with(s.node(p.op, in)) }

var limitSettings = []Setting{
	{Name: "rows", Type: Whole, Required: true, Doc: "how many rows pass in each period"},
	{Name: "per", Type: Span, Doc: "the period; 1s by default"},
}

func readLimit(s *step) action {
	set := s.block()
	op := plan.Throttle{Rows: set.Whole("rows", 1), Per: set.Span("per", time.Second)}
	if op.Rows < 1 {
		set.Fault("rows", "limit lets at least 1 row go on")
	}
	return passing{op}
}

func readSample(s *step) action {
	number, percent := strings.CutSuffix(strings.TrimSpace(s.text(s.value)), "%")
	share, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || !percent || !(share > 0 && share <= 100) {
		s.at(s.value, "sample is %q: want a share of the rows, such as 10%%", s.value.Value)
	}
	return passing{plan.Sample{Share: share / 100}}
}
