package flowjob

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// A Flow is a file that was read.
type Flow struct {
	Name string // of the pipeline

	connectors *spec.Registry
	read       func(path string) ([]byte, error) // as Options.ReadFile

	file   string
	lake   string // where tables are that steps look into
	user   string // as whom programs run that steps ask
	buffer int64  // bytes that may wait on the disk for each remote sink
	text   []byte
	files  map[string][]byte // that go with it
	params *yaml.Node        // names and defaults

	routines udf.Routines
	finder   streaming.RoutineFinder // that found them
	used     udf.Bundle
	python   *udf.Runtime
	scope    dialect.Scope // of its expressions
	// unnamedDialect says that the flow was just written, and that neither it nor its project names a dialect.
	unnamedDialect bool
	stored         bool // as in Options

	parsed   bool // the text is complete: no further file is attached
	warnings Faults

	sources, steps, sinks, errors, tests *yaml.Node
	again                                []Refusal // it reads these and no source
	oneSource, oneSink                   bool      // they have no names
	samples                              bool      // what steps make of some records is kept
}

// Text returns the file, followed by what is attached to it.
func (f *Flow) Text() []byte { return f.text }

// Source returns Text without the Python functions of its project.
func (f *Flow) Source() []byte {
	if f.used == nil {
		return f.text
	}
	return bytes.Replace(f.text, attachment(functionsFile, f.files[functionsFile]), nil, 1)
}

// Warnings returns what is valid, but may not be meant.
func (f *Flow) Warnings() Faults { return f.warnings }

// Connectors returns the connectors that the flow was compiled with.
func (f *Flow) Connectors() *spec.Registry { return f.connectors }

// Pipeline returns the flow's name.
func (f *Flow) Pipeline() string { return f.Name }

// parts are the keys of a file.
var parts = []string{
	"flow", "description", "origin", "parameters", "source", "sources", "steps", "sink", "sinks", "errors", "tests",
	dialectKey, ansiKey, zoneKey,
}

var flowNames = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.-]*$`)

// Parse reads a flow; file names it in faults. All mistakes are found, those that only
// parameters without a default could show excepted. The error is Faults.
func Parse(connectors *spec.Registry, file string, text []byte) (*Flow, error) {
	return ParseIn(Options{Connectors: connectors}, file, text)
}

// Open reads what Flow.Text returned, in this version of Weir or an older one.
func Open(connectors *spec.Registry, file string, text []byte) (*Flow, error) {
	return ParseIn(Options{Connectors: connectors, stored: true}, file, text)
}

// Options are what a flow finds around its text.
type Options struct {
	Connectors *spec.Registry
	Functions  *udf.Library   // the functions of its project; may be nil
	Lake       streaming.Lake // whose SQL functions the sql steps can call; may be nil
	// ReadFile reads the modules and the records of tests that lie next to the flow. The default is os.ReadFile.
	ReadFile func(path string) ([]byte, error)

	// Dialect and Session are the defaults of the keys dialect, ansi and time_zone. The flow's Text keeps those it takes.
	Dialect string
	Session dialect.Settings

	stored bool // the text is what Flow.Text returned
}

// ParseIn is Parse with options.
func ParseIn(o Options, file string, text []byte) (*Flow, error) {
	f, err := readParts(o, file, text)
	if err != nil {
		return nil, err
	}
	if err := f.findFunctions(o); err != nil {
		return nil, err
	}
	first, err := f.compile(nil)
	if err != nil {
		return nil, err
	}
	f.parsed, f.warnings = true, first.warnings
	return f, nil
}

// readParts finds the top-level parts of a file. Even with an error, the flow has those that were found.
func readParts(o Options, file string, text []byte) (*Flow, error) {
	f := &Flow{connectors: o.Connectors, read: o.ReadFile, file: file, text: text, stored: o.stored}
	text, err := f.cutAgain()
	if err == nil {
		text, err = f.cutFiles(text)
	}
	if err != nil {
		return f, err
	}
	c := &compiler{faults: faultsOf(file), flow: f}
	if root := c.Parse(text, "the file holds no flow: it begins with flow: NAME"); root != nil {
		c.parts(root)
		c.readDialect(root, o)
		c.checkPlaceholders()
	}
	return f, c.Result()
}

func (c *compiler) parts(root *yaml.Node) {
	f := c.flow
	seen := map[string]*yaml.Node{}
	for key, value := range yamlfile.Pairs(root) {
		switch {
		case !slices.Contains(parts, key.Value):
			c.Unknown(key, "part of a flow", parts)
		case seen[key.Value] != nil:
			c.at(key, "%s is given twice", key.Value)
		}
		seen[key.Value] = value
	}
	if n := seen["flow"]; n == nil {
		c.at(root, "the flow has no name: begin with flow: NAME")
	} else if f.Name = n.Value; !flowNames.MatchString(f.Name) {
		c.at(n, "the flow is named %q: use letters, digits, _, - and dots", f.Name)
	}
	one := func(single, several string) (*yaml.Node, bool) {
		a, b := seen[single], seen[several]
		switch {
		case a != nil && b != nil:
			c.at(b, "there are %s and %s: write all under %s", single, several, several)
		case a == nil && b == nil:
			c.at(root, "the flow has no %s: add one, such as %[1]s: {kafka: {topic: NAME}}", single)
		case b != nil && b.Kind != yaml.MappingNode:
			c.at(b, "%s have a name each: %s: {NAME: {kafka: ...}}", several, several)
		}
		return map[bool]*yaml.Node{true: a, false: b}[a != nil], a != nil
	}
	f.sources, f.oneSource = one("source", "sources")
	f.sinks, f.oneSink = one("sink", "sinks")
	f.params, f.steps, f.errors, f.tests = seen["parameters"], seen["steps"], seen["errors"], seen["tests"]
	if n := seen["origin"]; n != nil {
		if f.samples = n.Value == "full"; !f.samples {
			c.at(n, "the only value of origin is full, which keeps a sample of each step's output")
		}
	}
	if f.params != nil && f.params.Kind != yaml.MappingNode {
		c.at(f.params, "parameters are names with their defaults, such as {topic: orders}")
	}
	for key, value := range yamlfile.Pairs(f.params) {
		if value.Kind != yaml.ScalarNode {
			c.at(value, "parameter %s wants one value", key.Value)
		}
	}
	for what, n := range map[string]*yaml.Node{"steps": f.steps, "tests": f.tests} {
		if n != nil && n.Kind != yaml.SequenceNode {
			c.at(n, "%s are a list: begin each with a dash", what)
		}
	}
}

// scalarOf reads the text of a parameter as the kind that its default has.
func scalarOf(tag, text string) column.Scalar {
	switch tag {
	case "!!int", "!!float":
		if n, ok := column.NumberOf(strings.TrimPrefix(text, "-")); ok {
			if strings.HasPrefix(text, "-") {
				n, _ = n.Negate()
			}
			return n
		}
	case "!!bool":
		return column.BoolOf(strings.EqualFold(text, "true"))
	}
	return column.TextOf(text)
}

// checkParam refuses a value that is not of the kind of the default.
func checkParam(name, tag, text string) error {
	kind := map[string]string{"!!int": "a number", "!!float": "a number", "!!bool": "true or false"}[tag]
	if kind == "" || tag == "!!bool" && (strings.EqualFold(text, "true") || strings.EqualFold(text, "false")) {
		return nil
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil && tag != "!!bool" {
		return nil
	}
	return fmt.Errorf("parameter %s=%q: want %s", name, text, kind)
}

// Is tells whether a YAML file is a flow, or meant to be one.
func Is(path string) (bool, error) {
	text, err := charset.ReadFile(path)
	if text == nil { // Read reports a wrong encoding
		return false, err
	}
	var parts map[string]any
	if yaml.Unmarshal(text, &parts) != nil {
		return flowLine.Match(text), nil
	}
	_, is := parts["flow"]
	return is, nil
}

// flowLine begins a flow that is no YAML yet.
var flowLine = regexp.MustCompile(`(?m)^flow:`)
