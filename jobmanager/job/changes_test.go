package job_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/job"
)

// rows is the schema of a state's rows with a struct within.
func rows(fields string) []string {
	return []string{`{"type":"record","name":"Row","fields":[{"name":"sum","type":"long","default":0},{"name":"last","type":["null",{"type":"record","name":"Last","fields":[` + fields + `]}],"default":null}]}`}
}

// A change that would give state another meaning is refused, and the message names both versions. Removing a field
// needs consent, and renaming one with an alias does not.
func TestCheckRestore(t *testing.T) {
	graph := func() dataflow.Graph {
		g := graph()
		g.Operators[0].Connector.Options = map[string]string{"topics": "a,b"}
		g.Operators[1].Key, g.Operators[1].Window, g.Operators[1].Bounds = "int64", "tumbling 1m0s", "1h0m0s"
		g.Operators[1].States = []dataflow.StateInfo{{Operator: "count", Name: "value", Schemas: rows(`{"name":"n","type":"long"}`)}}
		return g
	}
	for _, tt := range []struct {
		name   string
		change func(in, count, out *dataflow.Operator)
		want   []string // of the refusal; none: it is taken
		drops  bool     // consent helps
	}{
		{"nothing", func(_, _, _ *dataflow.Operator) {}, nil, false},
		{"keys", func(_, c, _ *dataflow.Operator) { c.Key = "string" }, []string{`"count"`, "int64", "string"}, false},
		{"keys, described by an older weir", func(_, c, _ *dataflow.Operator) { c.Key = "" }, nil, false},
		{"windows", func(_, c, _ *dataflow.Operator) { c.Window = "tumbling 5m0s" }, []string{`"count"`, "tumbling 1m0s", "tumbling 5m0s"}, false},
		{"bounds", func(_, c, _ *dataflow.Operator) { c.Bounds = "2h0m0s" }, []string{`"count"`, "1h0m0s", "2h0m0s"}, false},
		{"bounds, described by an older weir", func(_, c, _ *dataflow.Operator) { c.Bounds = "" }, nil, false},
		{"connector", func(_, _, o *dataflow.Operator) { o.Connector.Kind = "z" }, []string{`"out"`, "is z and was y"}, false},
		{"a connector that wraps the old one", func(_, _, o *dataflow.Operator) {
			o.Connector = &dataflow.Connector{Kind: "z", Own: true, Options: map[string]string{"continues": "y"}}
		}, nil, false},
		{"one topic less", func(i, _, _ *dataflow.Operator) { i.Connector.Options["topics"] = "c,b" }, nil, false},
		{"another topic", func(i, _, _ *dataflow.Operator) { i.Connector.Options["topics"] = "c" }, []string{`"in"`, "reads c and read a,b"}, false},
		{"a field more", func(_, c, _ *dataflow.Operator) {
			c.States[0].Schemas = rows(`{"name":"n","type":"long"},{"name":"m","type":"long"}`)
		}, nil, false},
		{"a field renamed without a word", func(_, c, _ *dataflow.Operator) { c.States[0].Schemas = rows(`{"name":"count","type":"long"}`) }, []string{`"count"`, `"value"`, "last.n ", "was=n", "--allow"}, true},
		{"a state less", func(_, c, _ *dataflow.Operator) { c.States = nil }, []string{`"count"`, `"value"`, "--allow"}, true},
		{"a field renamed", func(_, c, _ *dataflow.Operator) {
			c.States[0].Schemas = rows(`{"name":"count","type":"long","aliases":["n"]}`)
		}, nil, false},
	} {
		was, now := graph(), graph()
		tt.change(&now.Operators[0], &now.Operators[1], &now.Operators[2])
		m := &checkpoint.Manifest{Plan: dataflow.Plan{Graph: was}}
		err := job.CheckRestore(m, &dataflow.Plan{Graph: now}, false)
		if (err == nil) != (tt.want == nil) {
			t.Errorf("%s: %v", tt.name, err)
			continue
		}
		for _, word := range tt.want {
			if !strings.Contains(err.Error(), word) {
				t.Errorf("%s: the refusal does not say %s: %v", tt.name, word, err)
			}
		}
		if err := job.CheckRestore(m, &dataflow.Plan{Graph: now}, true); (err == nil) != (tt.want == nil || tt.drops) {
			t.Errorf("%s, with consent: %v", tt.name, err)
		}
	}
}

// An operator without state may be removed. Removing one with any state needs consent.
func TestOperatorsGo(t *testing.T) {
	for _, tt := range []struct {
		name  string
		op    dataflow.Operator
		state dataflow.OpState
		want  string // "": it may go
	}{
		{"a filter", dataflow.Operator{Kind: dataflow.KindOp}, dataflow.OpState{Watermark: 7}, ""},
		{"calls under way", dataflow.Operator{Kind: dataflow.KindOp}, dataflow.OpState{Loose: [][]byte{{1}}}, "gone"},
		{"timers of keys", dataflow.Operator{Kind: dataflow.KindOp, Keyed: true}, dataflow.OpState{}, "gone"},
		{"a source", dataflow.Operator{Kind: dataflow.KindSource}, dataflow.OpState{}, "gone"},
		{"a sink", dataflow.Operator{Kind: dataflow.KindSink}, dataflow.OpState{}, "gone"},
	} {
		was := graph()
		tt.op.Name = "gone"
		was.Operators = append(was.Operators, tt.op)
		m := &checkpoint.Manifest{Plan: dataflow.Plan{Graph: was}, Parts: []dataflow.Part{{Operators: map[dataflow.OperatorID]dataflow.OpState{"gone": tt.state}}}}
		err := job.CheckRestore(m, &dataflow.Plan{Graph: graph()}, false)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), "no longer has: ["+tt.want+"]") {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

// Every state of the old job and of the new one has one outcome.
func TestFates(t *testing.T) {
	state := func(op dataflow.OperatorID, name, schema string) dataflow.StateInfo {
		return dataflow.StateInfo{Operator: op, Name: name, Schemas: []string{schema}}
	}
	was, now := graph(), graph()
	was.Operators[1].States = []dataflow.StateInfo{state("count", "same", `"long"`), state("count", "wider", `"int"`), state("count", "gone", `"long"`)}
	now.Operators[1].States = []dataflow.StateInfo{state("count", "same", `"long"`), state("count", "wider", `"long"`), state("count", "new", `"long"`)}
	now.Operators[0].Name = "another"
	got := ""
	for _, f := range job.Fates(&checkpoint.Manifest{Plan: dataflow.Plan{Graph: was}}, &now) {
		got += string(f.Operator) + "/" + f.State + " " + f.Fate + "\n"
	}
	if want := "in/ dropped\ncount/same kept\ncount/wider evolved\ncount/gone dropped\nanother/ added\ncount/new added\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
