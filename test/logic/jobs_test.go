package logic

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/test/logic/suite"
)

// connectors are only declared. execute replaces the sources, and leaves out the sinks.
var connectors = spec.NewRegistry(delta.Spec(nil), kafka.Spec())

// jobs compiles cases from the text of an SQL job or a flow, and runs their plans.
type jobs struct{ t *testing.T }

// A lake has the schemas of the tables of a file.
type lake struct {
	file       *suite.File
	appendOnly bool
}

func (l lake) Table(name string) (*streaming.LakeTable, error) {
	if t := l.file.Tables[name]; t != nil {
		return &streaming.LakeTable{Schema: t.Schema, AppendOnly: l.appendOnly}, nil
	}
	return nil, nil
}

// queryText returns the query that a job computes. That of expressions ends with the column id.
func queryText(group []*suite.Case) string {
	c := group[0]
	if c.Kind == suite.Expr {
		return "SELECT " + selectList(group) + ", id FROM " + c.From.Name
	}
	if hasStorableNames(c) {
		return c.Text
	}
	var names []string
	for k := range c.Want.Columns {
		names = append(names, resultName(k))
	}
	return fmt.Sprintf("SELECT * FROM (%s\n) AS renamed(%s)", c.Text, strings.Join(names, ", "))
}

// hasStorableNames reports whether a table could have the names of a query's columns.
func hasStorableNames(c *suite.Case) bool {
	names := map[string]bool{}
	for _, column := range c.Want.Columns {
		if suite.IsPlainName(column.Name) {
			names[strings.ToLower(column.Name)] = true
		}
	}
	return len(names) == len(c.Want.Columns)
}

func compileView(group []*suite.Case, appendOnly bool) (*streaming.Job, error) {
	c := group[0]
	// A view has a column that reads the clock only if it may keep its first value.
	text := fmt.Sprintf("SET 'sql.dialect' = '%s'; SET 'sql.time-filters' = 'arrival';\n", c.Dialect)
	if !hasDefaults(c) {
		text += setStatements(c.Settings)
	}
	text += "CREATE MATERIALIZED VIEW answer AS " + queryText(group)
	return streaming.Compile("job.sql", text, streaming.Options{Connectors: connectors, Lake: lake{c.File, appendOnly}})
}

func isStreamingRefusal(err error) bool {
	located, ok := errors.AsType[*syntax.Error](err)
	return ok && located.Code == optimize.NotStreamable
}

func (j jobs) view(appendOnly bool) func([]*suite.Case) suite.Answer {
	return func(group []*suite.Case) suite.Answer {
		job, err := compileView(group, appendOnly)
		switch {
		case isStreamingRefusal(err):
			return suite.Failure(suite.Streaming, err)
		case err != nil:
			return suite.Failure(suite.Analysis, err)
		}
		return execute(j.t, group[0], job.Plan, job.Views[0].Node.Inputs[0])
	}
}

type object = map[string]any

func (j jobs) selectStep(group []*suite.Case) suite.Answer {
	var items []string // A map would lose their order.
	for k, c := range group {
		text, err := json.Marshal(c.Text)
		must(j.t, err)
		items = append(items, fmt.Sprintf("%q: %s", resultName(k), text))
	}
	return j.flow(group[0], object{"select": json.RawMessage("{" + strings.Join(items, ", ") + `, "id": "id"}`)})
}

func (j jobs) sqlStep(group []*suite.Case) suite.Answer {
	a := j.flow(group[0], object{"name": "query", "sql": queryText(group)})
	if a.Phase == suite.Analysis { // The errors of flows have no codes.
		if _, err := compileView(group, true); isStreamingRefusal(err) {
			a.Phase = suite.Streaming
		}
	}
	return a
}

// flow runs one step. A second step makes rows that a sink can take, whatever the types of the first are.
func (j jobs) flow(c *suite.Case, step object) suite.Answer {
	sources := object{}
	for name, t := range tablesRead(c) {
		var fields []string
		for _, f := range t.Schema.Fields {
			fields = append(fields, fmt.Sprintf(`%q: "%s?"`, f.Name, f.Type))
		}
		declared := json.RawMessage("{" + strings.Join(fields, ", ") + "}")
		sources[name] = object{"kafka": object{"topic": name, "fields": declared}}
	}
	file := object{
		"flow": "logic", "sources": sources, "steps": []object{step, {"name": "last", "select": object{"k": "'k'"}}},
		"sink": object{"kafka": object{"topic": "answer", "key": "k"}},
	}
	file["dialect"] = c.Dialect
	if !hasDefaults(c) {
		file["ansi"], file["time_zone"] = !c.NonANSI, c.Zone
	}
	text, err := json.Marshal(file) // JSON is YAML.
	must(j.t, err)
	f, err := flowjob.Open(connectors, "flow.yaml", text) // only a stored text can have the dialect flow
	if err != nil {
		return suite.Failure(suite.Analysis, err)
	}
	p, err := f.Plan(nil)
	if err != nil {
		return suite.Failure(suite.Crash, err)
	}
	last := slices.IndexFunc(p.Nodes, func(n *plan.Node) bool { return n.Step == "last" })
	return execute(j.t, c, p, p.Nodes[last].Inputs[0])
}
