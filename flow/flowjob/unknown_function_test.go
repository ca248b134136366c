package flowjob

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake/dialect"
)

// An unknown function gets a suggestion only if it is a likely typo.
func TestUnknownFunction(t *testing.T) {
	const list = "docs/reference/functions.md lists"
	for call, want := range map[string]string{
		"getdate()":       "use now()",
		"NEWID()":         "use uuid()",
		"max(n)":          "in a window step",
		"median(n)":       "in a window step",
		"explode(n)":      "an each step",
		"wow(n)":          list, // not pow
		"lenght(n)":       `did you mean "length"?`,
		"regex_replac(n)": `did you mean "regexp_replace"?`,
	} {
		_, err := Parse(builtin.Connectors(), "f.yaml", []byte("flow: f\nsource: {kafka: {topic: a, fields: {n: long}}}\nsteps:\n  - select: {x: \""+call+"\"}\nsink: {kafka: b}\n"))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", call, err, want)
		}
	}
	for _, f := range absentFunctions {
		for _, name := range strings.Fields(f.names) {
			if (dialect.Scope{}).HasFunction(name) {
				t.Errorf("%s exists: remove it from absentFunctions", name)
			}
		}
	}
}
