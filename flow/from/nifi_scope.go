package from

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
)

// A scope holds what the properties of one process group can refer to.
type scope struct {
	contexts  map[string]*yaml.Node // all parameter contexts of the file, by name
	context   string                // of this group; "" if the file names none
	variables map[string]string     // of this group and those around it
}

func rootScope(root *yaml.Node) scope {
	s := scope{contexts: map[string]*yaml.Node{}, variables: map[string]string{}}
	for _, context := range list(root, "parameterContexts") {
		s.contexts[textOf(context, "name")] = context
	}
	for name, context := range yamlfile.Pairs(member(root, "parameterContexts")) {
		s.contexts[name.Value] = context
	}
	return s
}

// enter returns the scope of a group within s. A group inherits variables, but not the parameter context.
func (s scope) enter(group *yaml.Node) scope {
	s.context, s.variables = textOf(group, "parameterContextName"), maps.Clone(s.variables)
	for name, value := range yamlfile.Pairs(member(group, "variables")) {
		s.variables[name.Value] = value.Value
	}
	return s
}

// reference matches a parameter with all number signs before it, or a variable.
var reference = regexp.MustCompile(`#+\{[^}]*\}|\$\{[^${}]*\}`)

// expand replaces parameters and variables by their values. It returns the first parameter that has none.
func (s scope) expand(text string) (expanded, unresolved string) {
	expanded = reference.ReplaceAllStringFunc(text, func(ref string) string {
		signs, name, _ := strings.Cut(strings.TrimSuffix(ref, "}"), "{")
		name = strings.Trim(strings.TrimSpace(name), `'"`)
		if signs == "$" {
			if value, ok := s.variables[name]; ok {
				return value
			}
			return ref
		}
		escaped := len(signs) / 2 // two number signs stand for one
		if len(signs)%2 == 0 {
			return ref[escaped:]
		}
		value, ok := s.parameter(name)
		if !ok && unresolved == "" {
			unresolved = ref
		}
		return signs[:escaped] + value
	})
	return expanded, unresolved
}

// parameter returns a parameter's value in the group's context. For a group without one, all contexts that have the
// parameter must agree.
func (s scope) parameter(name string) (value string, ok bool) {
	if s.context != "" {
		return s.lookUp(s.context, name, nil)
	}
	for context := range s.contexts {
		v, found := s.lookUp(context, name, nil)
		if found && ok && v != value {
			return "", false
		}
		if found {
			value, ok = v, true
		}
	}
	return value, ok
}

// lookUp searches a context, and then those that it inherits from. A definition has no values of sensitive parameters.
func (s scope) lookUp(context, name string, visited []string) (value string, ok bool) {
	if slices.Contains(visited, context) {
		return "", false
	}
	for _, p := range list(s.contexts[context], "parameters") {
		if textOf(p, "name") == name {
			return textOf(p, "value"), textOf(p, "sensitive") != "true"
		}
	}
	for _, inherited := range list(s.contexts[context], "inheritedParameterContexts") {
		if value, ok = s.lookUp(inherited.Value, name, append(visited, context)); ok {
			break
		}
	}
	return value, ok
}
