package flowjob

import (
	"cmp"
	"errors"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A Setting is an option of a step, or of another part of a flow. Those of sources and sinks come from their Specs.
type Setting = spec.Option

// A Type says what a setting takes.
type Type = spec.Type

// The types of settings.
const (
	Text            = spec.Text
	Whole           = spec.Integer
	Span            = spec.Duration
	List            = spec.List
	Block           = spec.Block // without Setting.Options, whoever has the setting reads it
	Expression Type = "expression"
	Fields     Type = "fields"    // names with a type or an expression each
	Columns    Type = "selection" // Fields, a list of columns, or "*"
)

// Settings are those that a file gives, checked.
type Settings struct {
	c      *compiler
	at     *yaml.Node            // what has them, for faults
	nodes  map[string]*yaml.Node // by path, as values
	values spec.Values
}

// Has tells whether the file gives a setting.
func (s *Settings) Has(name string) bool { return s.nodes[name] != nil }

// Text returns a setting of type Text or Choice, "" without.
func (s *Settings) Text(name string) string {
	if n := s.nodes[name]; n != nil {
		return s.c.text(n)
	}
	return ""
}

// List returns a setting of type List.
func (s *Settings) List(name string) (out []string) {
	n := s.nodes[name]
	switch {
	case n == nil:
	case n.Kind == yaml.SequenceNode:
		for _, e := range n.Content {
			out = append(out, s.c.text(e))
		}
	default:
		out = append(out, s.c.text(n))
	}
	return out
}

// Whole returns a setting of type Whole, or def.
func (s *Settings) Whole(name string, def int) int {
	if n, err := strconv.Atoi(s.Text(name)); err == nil {
		return n
	}
	return def
}

// Span returns a setting of type Span, or def.
func (s *Settings) Span(name string, def time.Duration) time.Duration {
	if d, err := duration.Parse(s.Text(name)); err == nil {
		return d
	}
	return def
}

// Fault reports what is wrong with the value of a setting.
func (s *Settings) Fault(name, format string, args ...any) {
	n := s.at
	if s.nodes[name] != nil {
		n = s.nodes[name]
	}
	s.c.at(n, format, args...)
}

// settings checks a mapping against what is known. what names its owner in faults.
func (c *compiler) settings(n *yaml.Node, what string, known []Setting) *Settings {
	s := &Settings{c: c, at: n, nodes: map[string]*yaml.Node{}, values: spec.Values{}}
	if n.Kind != yaml.MappingNode {
		one := needed(known)
		switch {
		case n.Kind == yaml.ScalarNode && n.Tag == "!!null" && len(one) == 0:
			return s
		case n.Kind != yaml.MappingNode && n.Tag != "!!null" && len(one) == 1: // kafka: orders
			s.add(one[0].Name, n, one[0])
			return s
		}
		if len(known) == 0 {
			c.at(n, "%s takes no settings", what)
		} else {
			c.at(n, "%s takes settings, such as %s: ...", what, known[0].Name)
		}
		return s
	}
	names := make([]string, len(known))
	for i, k := range known {
		names[i] = k.Name
	}
	for key, value := range yamlfile.Pairs(n) {
		i := slices.Index(names, key.Value)
		switch {
		case i < 0:
			c.Unknown(key, "setting of "+what, names)
		case s.nodes[key.Value] != nil:
			c.at(key, "%s is given twice", key.Value)
		default:
			s.add(key.Value, value, known[i])
		}
	}
	for _, k := range known {
		if k.Required && !s.Has(k.Name) && !s.Has(k.Unless) {
			c.at(n, "%s", k.Missing(what))
			s.nodes[k.Name] = &yaml.Node{Kind: yaml.ScalarNode, Line: n.Line, Column: n.Column}
		}
	}
	return s
}

// add checks the value of a setting and notes it under its path.
func (s *Settings) add(path string, n *yaml.Node, k Setting) {
	s.nodes[path] = n
	switch {
	case k.Type == Block && k.Options != nil:
		inner := s.c.settings(n, k.Name, k.Options)
		s.values[path] = nil
		for name, value := range inner.values {
			s.nodes[path+"."+name], s.values[path+"."+name] = inner.nodes[name], value
		}
	case k.Type.IsMap():
		if n.Kind != yaml.MappingNode {
			s.c.at(n, "%s takes names with their values: write %s: {NAME: VALUE}", path, path)
		}
		for key, value := range yamlfile.Pairs(n) {
			if s.Has(path + "." + key.Value) {
				s.c.at(key, "%s is given twice", key.Value)
			}
			s.add(path+"."+key.Value, value, Setting{Name: key.Value, Secret: k.Secret})
		}
	case k.Type != Block && k.Type != Fields && k.Type != Expression:
		s.c.checkValue(n, k)
		s.values[path] = s.List(path)
	}
}

// report puts the faults that a Spec has found at the settings that they name, or else at the connector's name.
func (s *Settings) report(name *yaml.Node, err error) {
	faults, _ := errors.AsType[spec.Faults](err)
	for _, f := range faults {
		s.c.at(cmp.Or(s.nodes[f.Option], name), "%s", f.Text)
	}
}

// named yields names with their values, which may be secrets. want says what a setting takes that is something else.
func (s *Settings) named(setting, want string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		if n := s.nodes[setting]; n != nil && n.Kind != yaml.MappingNode {
			s.Fault(setting, "%s", want)
		}
		for key, value := range yamlfile.Pairs(s.nodes[setting]) {
			if text, ok := s.c.scalar(value, Setting{Name: key.Value, Secret: true}); ok && !yield(key.Value, text) {
				return
			}
		}
	}
}

// program returns a program with its arguments.
func (s *Settings) program() []string {
	command := s.List("command")
	if err := spec.CheckCommand(command); err != nil {
		s.Fault("command", "%v", err)
	}
	return command
}

// hasColumns reports a fault, and returns false, unless the rows have all columns that a setting lists.
func (s *Settings) hasColumns(setting string, in *shape) bool {
	return s.c.clean(func() {
		for _, name := range s.List(setting) {
			s.hasColumn(setting, name, in)
		}
	})
}

func (s *Settings) hasColumn(setting, name string, in *shape) {
	switch {
	case in.has(name):
	case in.isValue():
		s.Fault(setting, "the rows are JSON as it came: add a step select or set, which makes the column %s", name)
	default:
		n := cmp.Or(s.nodes[setting], s.at)
		s.c.noColumn(n, max(0, strings.Index(n.Value, name)), name, in)
	}
}

// needed returns the settings that must be given. One alone may stand for all of them.
func needed(known []Setting) (out []Setting) {
	for _, k := range known {
		if k.Required {
			out = append(out, k)
		}
	}
	return out
}

// Short returns the setting whose value may stand alone in place of all, as in kafka: orders, or "".
func Short(known []Setting) string {
	if one := needed(known); len(one) == 1 {
		return one[0].Name
	}
	return ""
}

// checkValue checks a setting that is one value or a list.
func (c *compiler) checkValue(n *yaml.Node, k Setting) {
	if k.Type.IsList() && n.Kind == yaml.SequenceNode {
		for _, e := range n.Content {
			c.scalar(e, k)
		}
		return
	}
	if text, ok := c.scalar(n, k); ok {
		if err := k.Check(text); err != nil {
			c.at(n, "%s is %q: %v", k.Name, text, err)
		}
	}
}

func (c *compiler) scalar(n *yaml.Node, k Setting) (string, bool) {
	if n.Kind != yaml.ScalarNode || n.Tag == "!!null" {
		c.at(n, "%s wants a value of type %s", k.Name, k.Type)
		return "", false
	}
	for _, m := range reference.FindAllStringSubmatch(n.Value, -1) {
		if strings.Contains(m[1], ":") && !k.Secret {
			c.at(n, "%s takes no secret and no variable of the environment: use a parameter, \"${name}\"", k.Name)
			return "", false
		}
	}
	return c.text(n), true
}

var reference = regexp.MustCompile(`\$\{([^}]*)\}`)

// text returns a scalar with the values of the parameters that it names. A secret's name
// stays: the worker puts the secret in its place.
func (c *compiler) text(n *yaml.Node) string {
	return reference.ReplaceAllStringFunc(n.Value, func(ref string) string {
		name := ref[2 : len(ref)-1]
		if kind, rest, ok := strings.Cut(name, ":"); ok {
			if kind != "secret" && kind != "env" || rest == "" {
				c.within(n, strings.Index(n.Value, ref), "%s is not understood: write ${name} for a parameter, ${secret:name} or ${env:NAME}", ref)
			}
			if ref != n.Value {
				return ref
			}
			return name
		}
		v, ok := c.params[name]
		if !ok {
			c.noParameter(n, strings.Index(n.Value, ref), name)
		}
		return secret.Embed(v, ref, n.Value)
	})
}

func (c *compiler) noParameter(n *yaml.Node, offset int, name string) {
	var known []string
	for k := range yamlfile.Pairs(c.flow.params) {
		known = append(known, k.Value)
	}
	if near := dataflow.Nearest(name, known); near != "" {
		c.within(n, offset, "there is no parameter %q: did you mean %q?", name, near)
	} else {
		c.within(n, offset, "there is no parameter %q: give it a default, parameters: {%s: ...}", name, name)
	}
}
