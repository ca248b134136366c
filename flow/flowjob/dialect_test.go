package flowjob_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/flow"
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
		"":                              "dialect: spark\ntime_zone: Asia/Tokyo",
		"time_zone: UTC":                "dialect: spark",
		"dialect: flow\ntime_zone: UTC": "",
	} {
		f, err := flow.ParseIn(project, "f.yaml", []byte(own+rest))
		check(t, err)
		got, want := explain(f.Text()), explain([]byte(same+rest))
		if got != want || strings.Contains(got, "Tokyo") != (own == "") {
			t.Errorf("with %q, the stored flow has the plan\n%s\nwant\n%s", own, got, want)
		}
	}
	for _, wrong := range []string{"dialect: duckdb", "ansi: maybe", "time_zone: Mars/Olympus", "time_zone: [UTC]"} {
		if _, err := flow.Parse("f.yaml", []byte(wrong+rest)); !strings.HasPrefix(fmt.Sprint(err), "f.yaml:1:") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}
