package flowjob

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A Case is one of the tests that a flow brings.
type Case struct {
	Name    string
	Line    int
	Params  map[string]string
	Given   map[string][][]byte   // records by source
	Expect  map[string]*yaml.Node // rows by sink
	Refused []string              // what the reasons say, one for each refused record
	Now     time.Time             // the current time; zero for that of the machine
	Final   bool                  // Expect has the rows that remain after all changes, and not the changes
	Keys    map[string][]string   // with Final, the key columns of each sink that keeps the last row of a key
}

// caseSettings are those of a test.
var caseSettings = []Setting{
	{Name: "name", Type: Text, Doc: "what the test shows"},
	{Name: "parameters", Type: Block, Doc: "values of parameters"},
	{Name: "now", Type: Text, Doc: "the current time, such as 2026-03-01T12:00:00Z"},
	{Name: "given", Type: Block, Required: true, Doc: "records that the source gives, or a file of them"},
	{Name: "expect", Type: Block, Doc: "rows that the sink gets"},
	{Name: "refused", Type: List, Doc: "a part of the reason of each record that is refused"},
}

// Cases returns the tests of a flow; files that they name lie beside it.
func (f *Flow) Cases() ([]Case, error) {
	if f.tests == nil {
		return nil, nil
	}
	return f.readCases(Ends{"source", keysOf(f.sources), f.oneSource}, Ends{"sink", keysOf(f.sinks), f.oneSink})
}

// ReadCases reads a list of tests in a file that is not a flow, for a job with these inputs and outputs.
func ReadCases(file string, tests *yaml.Node, inputs, outputs Ends) ([]Case, error) {
	return (&Flow{file: file, tests: tests}).readCases(inputs, outputs)
}

// Ends are the sources or the sinks of a job, as its tests name them.
type Ends struct {
	Kind  string // what one of them is called
	Names []string
	// Unnamed says that there is one, whose name is Kind. Names then has its connector, which a test may name.
	Unnamed bool
}

func keysOf(n *yaml.Node) (keys []string) {
	for key := range yamlfile.Pairs(n) {
		keys = append(keys, key.Value)
	}
	return keys
}

func (f *Flow) readCases(inputs, outputs Ends) ([]Case, error) {
	c := &compiler{faults: faultsOf(f.file), flow: f}
	var out []Case
	for i, n := range f.tests.Content {
		s := c.settings(n, "a test", caseSettings)
		x := Case{Name: s.Text("name"), Line: n.Line, Refused: s.List("refused"), Params: map[string]string{}, Given: map[string][][]byte{}, Expect: map[string]*yaml.Node{}}
		if x.Name == "" {
			x.Name = fmt.Sprint("test ", i+1)
		}
		// A job takes the time 0 for the machine's clock.
		if s.Has("now") && (x.Now.UnmarshalText([]byte(s.Text("now"))) != nil || x.Now.Unix() <= 0) {
			s.Fault("now", "want a time after 1970-01-01 with its offset, such as 2026-03-01T12:00:00Z")
		}
		for key, value := range yamlfile.Pairs(s.nodes["parameters"]) {
			x.Params[key.Value] = value.Value
		}
		c.sides(s.nodes["given"], inputs, func(name string, n *yaml.Node) { x.Given[name] = c.records(n) })
		c.sides(s.nodes["expect"], outputs, func(name string, n *yaml.Node) {
			if x.Expect[name] = n; n.Kind != yaml.SequenceNode {
				c.at(n, "rows are a list, such as [{sku: a1}]")
			}
		})
		out = append(out, x)
	}
	return out, c.Result()
}

// sides yields what a test says of each source or sink.
func (c *compiler) sides(n *yaml.Node, ends Ends, yield func(name string, n *yaml.Node)) {
	if n == nil {
		return
	}
	if ends.Unnamed {
		if n.Kind == yaml.MappingNode && len(n.Content) == 2 && slices.Contains(ends.Names, n.Content[0].Value) { // {http: prices.json}
			n = n.Content[1]
		}
		yield(ends.Kind, n)
		return
	}
	if n.Kind != yaml.MappingNode {
		c.at(n, "say which %s the rows belong to: {NAME: [...]}, where NAME is one of %s", ends.Kind, strings.Join(ends.Names, ", "))
	}
	for key, value := range yamlfile.Pairs(n) {
		if !slices.Contains(ends.Names, key.Value) {
			c.Unknown(key, ends.Kind, ends.Names)
			continue
		}
		yield(key.Value, value)
	}
}

func find(n *yaml.Node, name string) (*yaml.Node, bool) {
	for key, value := range yamlfile.Pairs(n) {
		if key.Value == name {
			return value, true
		}
	}
	return nil, false
}

// records returns what a source gives: objects, texts as they are, or the lines of a file.
func (c *compiler) records(n *yaml.Node) (out [][]byte) {
	switch n.Kind {
	case yaml.SequenceNode:
		for _, e := range n.Content {
			if e.Kind == yaml.ScalarNode && e.Tag == "!!str" {
				out = append(out, []byte(e.Value))
			} else {
				out = append(out, appendJSON(nil, e))
			}
		}
	case yaml.ScalarNode:
		text, err := c.flow.readFile(filepath.Join(filepath.Dir(c.File), filepath.FromSlash(n.Value)))
		if err != nil {
			c.at(n, "the records: %v", err)
		}
		if filepath.Ext(n.Value) == ".json" {
			return [][]byte{text}
		}
		for line := range bytes.Lines(text) {
			if line = bytes.TrimSpace(line); len(line) > 0 {
				out = append(out, line)
			}
		}
	default:
		c.at(n, "records are a list, such as [{sku: a1}], or the name of a file")
	}
	return out
}

// appendJSON writes a node as JSON, numbers as they stand.
func appendJSON(dst []byte, n *yaml.Node) []byte {
	switch n.Kind {
	case yaml.AliasNode:
		return appendJSON(dst, n.Alias)
	case yaml.MappingNode:
		dst = append(dst, '{')
		for key, value := range yamlfile.Pairs(n) {
			if dst[len(dst)-1] != '{' {
				dst = append(dst, ',')
			}
			dst = append(appendText(dst, key.Value), ':')
			dst = appendJSON(dst, value)
		}
		return append(dst, '}')
	case yaml.SequenceNode:
		dst = append(dst, '[')
		for i, e := range n.Content {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendJSON(dst, e)
		}
		return append(dst, ']')
	}
	if n.Tag == "!!null" {
		return append(dst, "null"...)
	}
	if (n.Tag == "!!int" || n.Tag == "!!float" || n.Tag == "!!bool") && json.Valid([]byte(n.Value)) {
		return append(dst, n.Value...)
	}
	return appendText(dst, n.Value)
}

func appendText(dst []byte, s string) []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic(err) // a text is JSON
	}
	return append(dst, b...)
}

// Differs says how a row differs from what a test expects, "" if not at all. Numbers and texts
// are equal when they read alike. Columns that may be left out need not be expected.
func Differs(want *yaml.Node, got []byte, spare ...string) string {
	want = cmp.Or(want.Alias, want)
	d := json.NewDecoder(bytes.NewReader(got))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return err.Error()
	}
	if row, ok := v.(map[string]any); ok {
		for _, name := range spare {
			if _, said := find(want, name); !said {
				delete(row, name)
			}
		}
	}
	return differs(want, v, "")
}

func differs(want *yaml.Node, got any, path string) string {
	as := func(text string) string { return strings.TrimPrefix(path+" "+text, " ") }
	switch v := got.(type) {
	case map[string]any:
		if want.Kind != yaml.MappingNode {
			return as("is an object")
		}
		for key, value := range yamlfile.Pairs(want) {
			if _, ok := v[key.Value]; !ok {
				return as("has no field " + key.Value + ", but the test expects one")
			}
			if d := differs(value, v[key.Value], strings.TrimPrefix(path+"."+key.Value, ".")); d != "" {
				return d
			}
			delete(v, key.Value)
		}
		if len(v) > 0 {
			return as("has fields that the test does not expect: " + strings.Join(slices.Sorted(maps.Keys(v)), ", "))
		}
		return ""
	case []any:
		if want.Kind != yaml.SequenceNode || len(want.Content) != len(v) {
			return as(fmt.Sprint("is a list of ", len(v)))
		}
		for i, e := range want.Content {
			if d := differs(cmp.Or(e.Alias, e), v[i], fmt.Sprintf("%s[%d]", path, i)); d != "" {
				return d
			}
		}
		return ""
	case bool:
		if want.Tag == "!!bool" && strings.EqualFold(want.Value, strconv.FormatBool(v)) {
			return ""
		}
	case nil:
		if want.Tag != "!!null" {
			return as("is null" + butExpected(want))
		}
		return ""
	}
	text := fmt.Sprint(got)
	if want.Kind == yaml.ScalarNode && want.Tag != "!!null" && (text == want.Value || sameNumber(text, want.Value)) {
		return ""
	}
	return as("is " + text + butExpected(want))
}

func butExpected(want *yaml.Node) string {
	text := cmp.Or(want.Value, `""`)
	switch {
	case want.Kind == yaml.MappingNode:
		text = "an object"
	case want.Kind == yaml.SequenceNode:
		text = "a list"
	case want.Tag == "!!null":
		text = "null"
	}
	return ", but the test expects " + text
}

func sameNumber(a, b string) bool {
	x, y := scalarOf("!!float", a), scalarOf("!!float", b)
	c, ok := x.Compare(y)
	return ok && c == 0 && x.Kind != column.TextScalar && y.Kind != column.TextScalar
}

// TestJob makes the job for tests: Refused gets what would be refused.
func (f *Flow) TestJob(params map[string]string) (spi.Job, error) {
	return f.TestJobAt(params, 0)
}

// TestJobAt is TestJob with a current time in microseconds, unless that is 0.
func (f *Flow) TestJobAt(params map[string]string, now int64) (spi.Job, error) {
	return stream.Build(params, func(g *stream.Graph) error { return f.graph(g, true, now) })
}
