package flowjob_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/flow/flowtest"
)

func TestDialects(t *testing.T) { flowtest.Files(t, "testdata/dialects/*.yaml") }

// A flow keeps the defaults of its project in its text, and its own keys beat them.
func TestProjectDefaults(t *testing.T) {
	const rest = `
flow: f
source: {kafka: {topic: a, fields: {n: int, at: timestamp}}}
steps: [{set: {m: n + 1}}, {name: q, sql: "SELECT m, hour(at) AS h FROM input"}]
sink: console`
	project := flow.Options{Connectors: builtin.Connectors(), Dialect: "spark", Session: dialect.Settings{Zone: "Asia/Tokyo"}}
	explain := func(text []byte) (out string) {
		f, err := flow.Parse("f.yaml", text)
		check(t, err)
		p, err := f.Plan(nil)
		check(t, err)
		for _, n := range p.Nodes[1:] {
			out += fmt.Sprintln(n.Op, n.Schema.Struct())
		}
		return out
	}
	for own, same := range map[string]string{
		"":                               "dialect: spark\ntime_zone: Asia/Tokyo",
		"time_zone: UTC":                 "dialect: spark",
		"dialect: flink\ntime_zone: UTC": "dialect: flink",
	} {
		f, err := flow.ParseIn(project, "f.yaml", []byte(own+rest))
		check(t, err)
		got, want := explain(f.Text()), explain([]byte(same+rest))
		if got != want || strings.Contains(got, "Tokyo") != (own == "") {
			t.Errorf("with %q, the stored flow has the plan\n%s\nwant\n%s", own, got, want)
		}
	}
	for _, wrong := range []string{"dialect: duckdb", "dialect: flow", "ansi: maybe", "time_zone: Mars/Olympus", "time_zone: [UTC]"} {
		if _, err := flow.Parse("f.yaml", []byte(wrong+rest)); !strings.HasPrefix(fmt.Sprint(err), "f.yaml:1:") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}

// A stored text without a dialect keeps its values and its types, and counts as the same code as its file.
func TestStoredFlowKeepsItsValues(t *testing.T) {
	text := []byte(read(t, "testdata/stored/no_dialect.yaml"))
	for _, named := range []string{"", "dialect: flow\n"} {
		stored, err := flowjob.Open(builtin.Connectors(), "f.yaml", append([]byte(named), text...))
		check(t, err)
		results, err := flowtest.Run(stored)
		if err != nil || len(results) != 1 || results[0].Says != "" {
			t.Errorf("with %q: %v, %v", named, results, err)
		}
	}
	ranked, err := flowjob.Open(builtin.Connectors(), "f.yaml", []byte(`
flow: f
source: {kafka: {topic: a, fields: {n: int}}}
steps: [{name: q, sql: "SELECT n, rank() OVER (ORDER BY n) AS place FROM input"}]
sink: {delta: {table: a.b, key: [n]}}`))
	check(t, err)
	p, err := ranked.Plan(nil)
	check(t, err)
	if got := p.Nodes[len(p.Nodes)-1].Inputs[0].Schema; got.Fields[got.Index("place")].Type.Kind != column.KindLong {
		t.Errorf("the query of a stored flow has the columns %v", got.Struct())
	}
	const file = "flow: f\nsource: {kafka: {topic: a, fields: {n: int}}}\nsteps: [{name: q, sql: TABLE input}]\nsink: console"
	f, err := flow.Parse("f.yaml", []byte(file))
	check(t, err)
	named, err := flow.ParseIn(flow.Options{Connectors: builtin.Connectors(), Dialect: "spark"}, "f.yaml", []byte(file))
	check(t, err)
	if !f.Repeats([]byte(file)) || !f.Repeats(f.Text()) || f.Repeats([]byte(file+" ")) || named.Repeats([]byte(file)) {
		t.Error("a flow is the same code as a stored text exactly if its author has changed nothing")
	}
}

// Without a dialect, a result of Spark's that would go unnoticed is refused, and the replacement is accepted.
func TestSurprisesNeedADialect(t *testing.T) {
	const fields = `{a: "array<int>", s: "struct<u: int, v: int>", t: string, x: double, d: "decimal(38,10)"}`
	parse := func(head, value string) error {
		_, err := flow.Parse("f.yaml", fmt.Appendf(nil,
			"%sflow: f\nsource: {kafka: {topic: a, fields: %s}}\nsteps: [{set: {r: %q}}]\nsink: console", head, fields, value))
		return err
	}
	for _, tt := range []struct{ value, cure, replacement string }{
		{"cast(a as string)", "to_json(a)", "to_json(a)"},
		{"upper(cast(s as string))", "to_json(s)", "upper(to_json(s))"},
		{"'x' || x", "to_json(x)", "'x' || to_json(x)"},
		{"concat('x', x)", "to_json(x)", "concat('x', cast(x as decimal(18,2)))"},
		{"cast(s as struct<v: int, u: int>)", "named_struct", "named_struct('v', s.v, 'u', s.u)"},
		{"cast(s as struct<w: int, v: int>)", "named_struct", "cast(undeclared as struct<w: int, v: int>)"},
		{"regexp_like(t, '7$')", `r'^abc\z'`, `regexp_like(t, r'7\z')`},
		{"t RLIKE concat('(a|b$)', 'c')", `r'^abc\z'`, `t RLIKE '[$]\\$'`},
		{"regexp_replace(t, ' +$', '')", `r'^abc\z'`, "regexp_replace(t, '(?m)( +)$', '$1')"},
		{"split(t, ',$')", `r'^abc\z'`, "split(t, ',')"},
		{"regexp_extract(t, t, 0)", "write a constant", "regexp_extract(t, 'a', 0)"},
		{"d * d", "fewer digits", "cast(d as decimal(18,10)) * cast(d as decimal(18,10))"},
	} {
		if err := parse("", tt.value); !strings.Contains(fmt.Sprint(err), tt.cure) {
			t.Errorf("%s: got %v, want a refusal with %s", tt.value, err, tt.cure)
		}
		check(t, parse("", tt.replacement))
		check(t, parse("dialect: spark\n", tt.value))
	}
}

// A failover of the dead letters that cannot work is a mistake, but does not stop a flow that is stored with it.
func TestFailoverOfTheQueueMustWork(t *testing.T) {
	text := []byte("flow: f\nsource: {kafka: a}\nsink: console\nerrors: {files: /a, failover: {console: {}}}")
	if _, err := flow.Parse("f.yaml", text); !strings.Contains(fmt.Sprint(err), "a failover needs two sinks") {
		t.Errorf("got %v", err)
	}
	_, err := flowjob.Open(builtin.Connectors(), "f.yaml", text)
	check(t, err)
}
