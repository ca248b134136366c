package flowjob

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
)

// compiled is a flow's plan together with its parts as the file has them.
type compiled struct {
	plan    plan.Plan
	sources []*source
	steps   []*step
	sinks   []*sink
	queue   *sink // of dead letters, or nil
	mirror  bool  // the sink reproduces the tables of the source

	warnings Faults
}

// A compiler makes the plan of a flow for one set of parameters.
type compiler struct {
	faults
	compiled
	flow   *Flow
	params map[string]string
	values map[string]column.Scalar // of parameters, for expressions
	names  map[string]bool          // of sources, steps and sinks

	queryKeyed bool // as in demand
	envelopes  bool // rows carry the key and the headers of their records
}

// newCompiler returns a compiler with these parameters; others have their defaults.
func (f *Flow) newCompiler(params map[string]string) *compiler {
	c := &compiler{faults: faultsOf(f.file), flow: f, params: map[string]string{}, values: map[string]column.Scalar{}, names: map[string]bool{}}
	for key, value := range yamlfile.Pairs(f.params) {
		text, given := params[key.Value]
		if !given {
			text = value.Value
		}
		c.params[key.Value], c.values[key.Value] = text, scalarOf(value.Tag, text)
	}
	return c
}

// compile makes a plan with these parameters.
func (f *Flow) compile(params map[string]string) (*compiled, error) {
	c := f.newCompiler(params)
	sourcesRead := c.readSources()
	c.readSteps()
	c.readSinks()
	switch {
	case !sourcesRead:
	case c.mirrors():
		c.planMirror()
	default:
		d := c.demand()
		c.warnOfTypos(d)
		c.chooseChanges(d)
		c.planSinks(c.planSteps(c.steps, c.planSources(d)))
	}
	c.readErrors()
	return &c.compiled, c.Result()
}

// Plan returns the logical plan of the flow with these parameters.
func (f *Flow) Plan(params map[string]string) (*plan.Plan, error) {
	c, err := f.compile(params)
	if err != nil {
		return nil, err
	}
	return &c.plan, nil
}

// A shape is what is known of the rows between two steps. After a fault nothing is, and the shape is nil.
type shape struct {
	node    *plan.Node
	open    bool            // the rows may have undeclared fields
	untyped map[string]bool // columns that hold whatever the JSON had, by their names in lower case
}

// with returns the shape of a node that keeps the columns of s. It is nil if the node is.
func (s *shape) with(n *plan.Node) *shape {
	if n == nil {
		return nil
	}
	return &shape{n, s.open, s.untyped}
}

func (s *shape) has(name string) bool       { return s.node.Schema.Index(name) >= 0 }
func (s *shape) isUntyped(name string) bool { return s.untyped[strings.ToLower(name)] }

// isValue reports whether the undeclared fields are those of one JSON value, such as an element of an array.
func (s *shape) isValue() bool {
	i := s.node.Schema.Index(plan.Rest)
	return i >= 0 && s.node.Schema.Fields[i].Type.IsVariant()
}

// add adds a node to the plan. It reports an error at a place of the file, and returns nil then.
func (c *compiler) add(at *yaml.Node, step, name string, op plan.Op, inputs ...*plan.Node) *plan.Node {
	n, err := c.plan.AddToStep(step, name, op, inputs...)
	if err != nil {
		c.at(at, "%v", err)
	}
	return n
}

// clean runs f and reports whether it found no mistake.
func (c *compiler) clean(f func()) bool {
	before := len(c.All)
	f()
	return len(c.All) == before
}

// name takes the name of a source, step or sink, which others must not have.
func (c *compiler) name(n *yaml.Node) string {
	if c.names[n.Value] {
		c.at(n, "two are named %q: names must be unique, because state is restored by name", n.Value)
	}
	if !flowNames.MatchString(n.Value) {
		c.at(n, "the name %q has signs other than letters, digits, _, - and dots", n.Value)
	}
	c.names[n.Value] = true
	return n.Value
}

// elsewhere has what other systems call sources, steps and sinks.
var elsewhere = map[string]string{
	"api": "http", "rest": "http", "csv": "files", "excel": "files", "file": "files", "folder": "files", "json": "files", "s3": "files", "parquet": "files",
	"log": "tail", "logs": "tail", "topic": "kafka", "lake": "delta", "table": "delta", "print": "console", "stdout": "console",
	"filter": "where", "map": "select", "project": "select", "explode": "each", "flatten": "each", "split": "route", "switch": "route", "join": "enrich", "lookup": "enrich",
	"aggregate": "window", "group": "window", "group_by": "window", "distinct": "dedupe", "deduplicate": "dedupe", "unique": "dedupe", "throttle": "limit",
	"add": "set", "remove": "drop", "exclude": "drop",
}

// Synonyms returns what other systems call a source, a step or a sink, in alphabetical order.
func Synonyms(name string) (words []string) {
	for word, ours := range elsewhere {
		if ours == name {
			words = append(words, word)
		}
	}
	slices.Sort(words)
	return words
}

// unknown names the word that is meant here.
func (c *compiler) unknown(key *yaml.Node, what string, known []string) {
	if word := elsewhere[key.Value]; slices.Contains(known, word) {
		c.at(key, "there is no %s named %q: did you mean %q?", what, key.Value, word)
		return
	}
	c.Unknown(key, what, known)
}

// single returns the one key of a mapping such as {kafka: {...}}, and what it holds.
func (c *compiler) single(n *yaml.Node, what string, known []string) (key, value *yaml.Node) {
	if n.Kind == yaml.ScalarNode && slices.Contains(known, n.Value) { // console
		return n, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: n.Line, Column: n.Column}
	}
	if n.Kind != yaml.MappingNode || len(n.Content) == 0 {
		c.at(n, "a %s is one of %s with its settings, such as %s: {...}", what, strings.Join(known, ", "), known[0])
		return nil, nil
	}
	for k, v := range yamlfile.Pairs(n) {
		if key != nil {
			c.at(k, "a %s is one thing, and this is a second one beside %s", what, key.Value)
			return nil, nil
		}
		key, value = k, v
	}
	if !slices.Contains(known, key.Value) {
		c.unknown(key, what, known)
		return nil, nil
	}
	return key, value
}
