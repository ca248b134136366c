package flowjob_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
)

// rewriting reports whether the golden files are recorded again. Package datadriven declares the flag.
func rewriting() bool { return flag.Lookup("rewrite").Value.String() == "true" }

const goldenDir = "testdata/golden"

// A golden is a file of recorded results, with one section for each flow. A section begins with "## name".
type golden struct {
	path     string
	recorded map[string]string
	got      strings.Builder
}

// openGolden reads a golden file. With -rewrite, it writes the file when the test ends.
func openGolden(t *testing.T, path string) *golden {
	g := &golden{path: path, recorded: map[string]string{}}
	if rewriting() {
		t.Cleanup(func() { check(t, os.WriteFile(path, []byte(g.got.String()), 0o644)) })
		return g
	}
	for _, section := range strings.Split("\n"+read(t, path), "\n## ")[1:] {
		name, text, _ := strings.Cut(section, "\n")
		g.recorded[name] = strings.TrimSpace(text)
	}
	return g
}

// compare fails the test if the lines differ from the recorded section.
func (g *golden) compare(t *testing.T, name string, lines []string) {
	t.Helper()
	got := strings.Join(lines, "\n")
	fmt.Fprintf(&g.got, "## %s\n%s\n", name, got)
	if want, ok := g.recorded[name]; !rewriting() && (!ok || got != want) {
		recorded := strings.Split(want, "\n")
		t.Errorf("%s: %s differs, in these lines or in their order:\n%s%s",
			g.path, name, onlyIn("- ", recorded, lines), onlyIn("+ ", lines, recorded))
	}
}

// onlyIn returns the lines of a that b lacks.
func onlyIn(mark string, a, b []string) (text string) {
	for _, line := range a {
		if !slices.Contains(b, line) {
			text += mark + line + "\n"
		}
	}
	return text
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

// flowsOf returns the flows of a file, which are separated by "---". It opens them as stored texts, so the golden files
// fix the values, the graphs and the types of tables with which those must go on.
func flowsOf(t *testing.T, path string) (flows []*flow.Flow) {
	for text := range strings.SplitSeq(read(t, path), "\n---\n") {
		f, err := flowjob.Open(builtin.Connectors(), path, []byte(text))
		if err != nil {
			t.Errorf("%.40q: %v", text, err)
			continue
		}
		flows = append(flows, f)
	}
	return flows
}

// examples returns every flow below examples, by its folder and file name.
func examples(t *testing.T) map[string]*flow.Flow {
	files, err := filepath.Glob("../../examples/*/*.yaml")
	check(t, err)
	ofProjects, err := filepath.Glob("../../examples/*/flows/*.yaml")
	check(t, err)
	flows := map[string]*flow.Flow{}
	for _, file := range append(files, ofProjects...) {
		isFlow, err := flow.Is(file)
		check(t, err)
		if isFlow {
			example, _, _ := strings.Cut(strings.TrimPrefix(file, "../../examples/"), "/")
			name := example + "-" + strings.TrimSuffix(filepath.Base(file), ".yaml")
			flows[name], err = flow.Parse(file, []byte(read(t, file)))
			check(t, err)
		}
	}
	return flows
}

// The example flows give the recorded rows. One that has no tests gets its input from testdata.
func TestGoldenExamples(t *testing.T) {
	g, flows := openGolden(t, goldenDir+"/examples.golden"), examples(t)
	for _, name := range slices.Sorted(maps.Keys(flows)) {
		t.Run(name, func(t *testing.T) {
			cases, err := flows[name].Cases()
			check(t, err)
			if len(cases) == 0 {
				var records [][]byte
				for line := range strings.Lines(read(t, goldenDir+"/examples/"+name+".jsonl")) {
					records = append(records, []byte(strings.TrimSpace(line)))
				}
				cases = []flow.Case{{Given: map[string][][]byte{"source": records}}}
			}
			g.compare(t, name, results(t, flows[name], cases))
		})
	}
}

// Every step gives the recorded rows, also at the corners of typing.
func TestGoldenSteps(t *testing.T) {
	for _, file := range []string{"steps", "windows"} {
		g := openGolden(t, goldenDir+"/"+file+".golden")
		for _, f := range flowsOf(t, goldenDir+"/"+file+".yaml") {
			t.Run(f.Name, func(t *testing.T) {
				cases, err := f.Cases()
				check(t, err)
				g.compare(t, f.Name, results(t, f, cases))
			})
		}
	}
}

// results runs the cases and returns what each sink and the dead-letter queue get. In a case named
// "one at a time", the watermark advances between the records.
func results(t *testing.T, f *flow.Flow, cases []flow.Case) (lines []string) {
	for i, c := range cases {
		if i > 0 {
			lines = append(lines, "next case")
		}
		job, err := f.TestJob(c.Params)
		check(t, err)
		h := streamtest.Run(t, job)
		for _, source := range slices.Sorted(maps.Keys(c.Given)) {
			size := len(c.Given[source])
			if c.Name == "one at a time" {
				size = 1
			}
			for records := range slices.Chunk(c.Given[source], size) {
				streamtest.PushAll(h, source, records)
			}
		}
		h.Drain()
		graph := job.Graph()
		keyed := slices.ContainsFunc(graph.Operators, func(op dataflow.Operator) bool { return op.Keyed })
		for _, sink := range sinksOf(t, f) {
			rows := asJSON(t, sink+" ", streamtest.Rows[flow.Row](h, sink))
			if keyed { // rows of different keys have no order
				slices.Sort(rows)
			}
			lines = append(lines, rows...)
		}
		lines = append(lines, deadLetters(t, asJSON(t, "", streamtest.Rows[flow.Row](h, flow.Refused)))...)
	}
	return lines
}

// sinksOf returns the names of a flow's sinks, sorted.
func sinksOf(t *testing.T, f *flow.Flow) []string {
	var parts struct{ Sinks map[string]any }
	check(t, yaml.Unmarshal(f.Text(), &parts))
	if parts.Sinks == nil {
		return []string{"sink"}
	}
	return slices.Sorted(maps.Keys(parts.Sinks))
}

// asJSON returns the rows as a JSON sink writes them, each after the prefix.
func asJSON(t *testing.T, prefix string, rows []flow.Row) (lines []string) {
	format, err := formats.Codec("json", reflect.TypeFor[flow.Row]())
	check(t, err)
	for i := range rows {
		line, err := format.Append([]byte(prefix), spi.Pointer(&rows[i]))
		check(t, err)
		lines = append(lines, string(line))
	}
	return lines
}

// deadLetters returns dead letters without their random IDs and their wording, sorted.
func deadLetters(t *testing.T, letters []string) (lines []string) {
	for _, letter := range letters {
		var fields map[string]json.RawMessage
		check(t, json.Unmarshal([]byte(letter), &fields))
		delete(fields, "id")
		delete(fields, "reason")
		text, err := json.Marshal(fields)
		check(t, err)
		lines = append(lines, "dead letter "+string(text))
	}
	slices.Sort(lines)
	return lines
}
