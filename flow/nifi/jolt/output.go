package jolt

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/flow/nifi/jsondoc"
)

// A reference is a fixed text, or refers to an outer level: & and $ to its key, @ to its value, # to its match count.
type reference struct {
	kind     byte
	text     string
	up, star int
	path     []string
}

// An output is the path to which shift writes a value.
type output []element

// An element is a name or an index. An index without parts appends to the array.
type element struct {
	index bool
	parts []reference
}

const maxPadding = 1 << 20

var (
	keyReference   = regexp.MustCompile(`^[&$#](?:(\d+)|\((\d+)(?:,(\d+))?\))?`)
	valueReference = regexp.MustCompile(`^@(?:\((\d+),([\w-]+(?:\.[\w-]+)*)\)|\(([A-Za-z_][\w-]*(?:\.[\w-]+)*)\)|(\d+)|([A-Za-z_][\w-]*))?`)
	literalText    = regexp.MustCompile(`^(?:[^\\@$#&*.\[\]]|\\[@$#.])+`)
	indexText      = regexp.MustCompile(`^\[(\d*|#\d+|[&@][^\]]*)\]`)

	errReference = errors.New("the specification refers to a level or a wildcard that does not exist")
)

// parseReference returns the reference at the start of a text and its length, which is 0 if there is none.
func parseReference(text string) (reference, int) {
	number := func(digits string) int { return int(min(jsondoc.Number(cmp.Or(digits, "0")).Float(), math.MaxInt32)) }
	if m := keyReference.FindStringSubmatch(text); m != nil {
		return reference{kind: text[0], up: number(m[1] + m[2]), star: number(m[3])}, len(m[0])
	}
	if m := valueReference.FindStringSubmatch(text); m != nil {
		path := strings.FieldsFunc(m[2]+m[3]+m[5], func(c rune) bool { return c == '.' })
		return reference{kind: '@', up: number(m[1] + m[4]), path: path}, len(m[0])
	}
	plain := literalText.FindString(text)
	return reference{text: escaped.ReplaceAllString(plain, "$1")}, len(plain)
}

func parseOutputs(spec any) (all []output, err error) {
	list, ok := spec.(*jsondoc.Array)
	if !ok && spec != nil {
		list = &jsondoc.Array{Items: []any{spec}}
	} else if !ok {
		return nil, nil
	}
	for _, item := range list.Items {
		text, isText := item.(string)
		o, ok := parseOutput(text)
		if !isText || !ok {
			return nil, unsupported(jsondoc.Text(item))
		}
		all = append(all, o)
	}
	return all, nil
}

func parseOutput(text string) (o output, ok bool) {
	for ; text != ""; text = strings.TrimPrefix(text, ".") {
		var e element
		if m := indexText.FindStringSubmatch(text); m != nil {
			part, size := parseReference(m[1])
			if size < len(m[1]) {
				return nil, false
			}
			if size > 0 {
				e.parts = []reference{part}
			}
			e.index, text = true, text[len(m[0]):]
		}
		for text != "" && text[0] != '.' && text[0] != '[' {
			part, size := parseReference(text)
			mixed := e.index || e.parts != nil && (part.kind == '@' || e.parts[0].kind == '@')
			if size == 0 || mixed || part.kind == '$' || part.kind == '#' {
				return nil, false
			}
			e.parts, text = append(e.parts, part), text[size:]
		}
		if !e.index && e.parts == nil {
			return nil, false
		}
		o = append(o, e)
	}
	return o, true
}

func (s *shift) up(n int) level {
	if n >= len(s.levels) {
		s.err, n = errReference, 0
	}
	return s.levels[len(s.levels)-1-n]
}

func (s *shift) lookUp(r reference) (value any, ok bool) {
	value = s.up(r.up).value
	for _, name := range r.path {
		object, ok := value.(*jsondoc.Object)
		if ok {
			value, ok = object.Get(name)
		}
		if !ok {
			return nil, false
		}
	}
	return value, true
}

// text returns a reference as a key, if it can be one.
func (s *shift) text(r reference) (string, bool) {
	switch r.kind {
	case 0:
		return r.text, true
	case '#':
		return strconv.Itoa(*s.up(r.up).matches), true
	case '@':
		value, _ := s.lookUp(r)
		if n, ok := value.(jsondoc.Number); ok { // Jolt makes a 32-bit integer of it
			whole, err := strconv.ParseInt(string(n), 10, 64)
			if err != nil {
				whole = int64(max(math.MinInt32, min(n.Float(), math.MaxInt32)))
			}
			return fmt.Sprint(int32(whole)), true
		}
		if value == nil || !jsondoc.IsScalar(value) {
			return "", false
		}
		return jsondoc.Text(value), true
	}
	keys := s.up(r.up).keys
	if r.star >= len(keys) {
		s.err = errReference
		return "", false
	}
	return keys[r.star], true
}

const appended = -1 // the index after the last element

// write writes a value. Like Jolt, it writes nothing if a part of the path has no value or does not fit.
func (s *shift) write(o output, value any) {
	var path []any // of names and indexes
	for _, e := range o {
		var key strings.Builder
		for _, part := range e.parts {
			text, ok := s.text(part)
			if !ok {
				return
			}
			key.WriteString(text)
		}
		switch index, err := strconv.ParseUint(key.String(), 10, 31); {
		case !e.index:
			path = append(path, key.String())
		case e.parts == nil:
			path = append(path, appended)
		case err != nil:
			return
		default:
			path = append(path, int(index))
		}
	}
	s.result = s.put(s.result, path, value)
}

// put returns old with a value at a path. Several values at one path become an array.
func (s *shift) put(old any, path []any, value any) any {
	if len(path) == 0 {
		if old == nil {
			return value
		}
		if _, ok := old.(*jsondoc.Array); !ok {
			old = &jsondoc.Array{Items: []any{old}}
		}
		path = []any{appended}
	}
	switch key := path[0].(type) {
	case string:
		old = cmp.Or[any](old, new(jsondoc.Object))
		if object, ok := old.(*jsondoc.Object); ok {
			member, _ := object.Get(key)
			object.Set(key, s.put(member, path[1:], value))
		}
	case int:
		old = cmp.Or[any](old, new(jsondoc.Array))
		array, ok := old.(*jsondoc.Array)
		if !ok {
			break
		}
		if key == appended {
			key = len(array.Items)
		}
		s.padding += max(0, key-len(array.Items))
		if s.padding > maxPadding {
			s.err = fmt.Errorf("the index %d would add more than %d nulls to the result: write the value under a name", key, maxPadding)
			break
		}
		array.Items = append(array.Items, make([]any, max(0, key+1-len(array.Items)))...)
		array.Items[key] = s.put(array.Items[key], path[1:], value)
	}
	return old
}
