// Package jolt applies the Jolt operations shift, default and remove to JSON documents. Compile refuses all other
// operations, and the syntax that this package does not implement. A Transform is safe for concurrent use.
package jolt

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/flow/nifi/jsondoc"
)

// A Transform returns a transformed document. It may change its argument.
type Transform func(document any) (any, error)

var stringOrComment = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|//.*|(?s:/\*.*?\*/)|\s+`)

// Compact removes the comments and the white space from a specification.
func Compact(text string) string {
	return stringOrComment.ReplaceAllStringFunc(text, func(token string) string {
		if token[0] == '"' {
			return token
		}
		return ""
	})
}

// Compile compiles a chain, which is a JSON array of operations.
func Compile(text string) (Transform, error) {
	chain, err := jsondoc.Parse(Compact(text))
	if err != nil {
		return nil, err
	}
	if _, ok := chain.(*jsondoc.Array); !ok {
		return nil, errors.New("a Jolt chain must be an array of operations")
	}
	compilers := map[any]func(*jsondoc.Object) (Transform, error){"shift": compileShift, "default": compileDefault, "remove": compileRemove}
	var steps []Transform
	for _, entry := range jsondoc.Children(chain) {
		operation, _ := jsondoc.Child(entry, "operation")
		member, _ := jsondoc.Child(entry, "spec")
		spec, ok := member.(*jsondoc.Object)
		switch {
		case compilers[operation] == nil:
			return nil, fmt.Errorf("the Jolt operation %s is not supported, only shift, default and remove: write a select step", jsondoc.Text(operation))
		case !ok:
			return nil, fmt.Errorf("the spec of %s must be an object", operation)
		}
		step, err := compilers[operation](spec)
		if err != nil {
			return nil, err
		}
		steps = append(steps, step)
	}
	return func(document any) (_ any, err error) {
		for i := 0; i < len(steps) && err == nil; i++ {
			document, err = steps[i](document)
		}
		return document, err
	}, nil
}

func unsupported(text string) error {
	return fmt.Errorf("%q is not supported in a Jolt specification: write a select step", text)
}

// keyPattern compiles a key in which each star is a group.
func keyPattern(key string) *regexp.Regexp {
	if key == "*" {
		return regexp.MustCompile(`(?s)^.*$`)
	}
	return regexp.MustCompile(`(?s)^` + strings.ReplaceAll(regexp.QuoteMeta(key), `\*`, `(.+?)`) + `$`)
}

func compileRemove(spec *jsondoc.Object) (Transform, error) {
	remove, err := remover(spec)
	return func(document any) (any, error) {
		remove(document)
		return document, nil
	}, err
}

func remover(spec *jsondoc.Object) (func(any), error) {
	type rule struct {
		key     string
		pattern *regexp.Regexp
		within  func(any) // nil: the child is removed
	}
	var rules []rule
	for keys, value := range jsondoc.Children(spec) {
		var within func(any)
		var err error
		if inner, ok := value.(*jsondoc.Object); ok {
			within, err = remover(inner)
		} else if value != "" {
			err = fmt.Errorf(`the value of %s in remove must be "" or an object`, keys)
		}
		if err != nil {
			return nil, err
		}
		for key := range strings.SplitSeq(keys, "|") {
			rules = append(rules, rule{key, keyPattern(key), within})
		}
	}
	return func(value any) {
		_, isArray := value.(*jsondoc.Array)
		removed := map[string]bool{}
		for _, r := range rules {
			for key, child := range jsondoc.Children(value) {
				switch {
				case isArray && r.key != "*" && r.key != key, !r.pattern.MatchString(key):
				case r.within == nil:
					removed[key] = true
				default:
					r.within(child)
				}
			}
		}
		jsondoc.Delete(value, func(key string) bool { return removed[key] })
	}, nil
}

// A fallback is a member of the specification of default.
type fallback struct {
	keys   []string // nil: all
	value  any
	within []fallback
}

func compileDefault(spec *jsondoc.Object) (Transform, error) {
	all, err := fallbacks(spec)
	root := fallback{value: new(jsondoc.Object), within: all}
	return func(document any) (any, error) {
		array, ok := document.(*jsondoc.Array)
		if !ok {
			return root.apply(document), nil
		}
		for _, f := range all {
			if f.keys != nil {
				return nil, errors.New("the document is an array, for which default takes only the key *")
			}
			for i, item := range array.Items {
				array.Items[i] = f.apply(item)
			}
		}
		return array, nil
	}, err
}

// fallbacks returns the members of a specification, the most specific first.
func fallbacks(spec *jsondoc.Object) (all []fallback, err error) {
	for key, value := range jsondoc.Children(spec) {
		f := fallback{value: value}
		switch {
		case key == "*":
		case strings.HasSuffix(key, "[]"), strings.Contains(key, "*"), strings.Trim(key, "0123456789|") == "":
			return nil, unsupported(key)
		default:
			f.keys = strings.Split(key, "|")
		}
		if inner, ok := value.(*jsondoc.Object); ok {
			f.value = new(jsondoc.Object)
			if f.within, err = fallbacks(inner); err != nil {
				return nil, err
			}
		}
		all = append(all, f)
	}
	const wildcard = 1 << 30
	slices.SortStableFunc(all, func(a, b fallback) int { return cmp.Or(len(a.keys), wildcard) - cmp.Or(len(b.keys), wildcard) })
	return all, nil
}

func (f fallback) apply(value any) any {
	if value == nil {
		value = jsondoc.Clone(f.value)
	}
	object, ok := value.(*jsondoc.Object)
	if !ok {
		return value
	}
	for _, inner := range f.within {
		if len(inner.keys) == 1 { // only a plain name adds a member
			old, _ := object.Get(inner.keys[0])
			object.Set(inner.keys[0], inner.apply(old))
			continue
		}
		for name, old := range jsondoc.Children(object) {
			if inner.keys == nil || slices.Contains(inner.keys, name) {
				object.Set(name, inner.apply(old))
			}
		}
	}
	return object
}
