package jsondoc

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ErrNotFound says that a document has nothing at a path.
var ErrNotFound = errors.New("the document has nothing at this path")

// A Path is a JsonPath with the meaning of the Jayway library, which differs from RFC 9535. It is immutable.
type Path struct {
	segments []segment
	length   bool // it ends with length()
}

// A segment selects children. One without any field is a wildcard.
type segment struct {
	names   []string
	deep    bool // the name is searched at all levels
	indexes []int
	slice   []int // from and to
	filter  filter
}

var (
	nameSegment   = regexp.MustCompile(`^(\.\.?)([^\s.\[\]()*][^\s.\[\]()]*)`)
	namesSegment  = regexp.MustCompile(`^\.?\[ *(?:'[^'\\]*'(?: *, *'[^'\\]*')*|"[^"\\]*") *\]`)
	quotedName    = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	wildSegment   = regexp.MustCompile(`^(?:\.\*|\.?\[\*\])`)
	indexSegment  = regexp.MustCompile(`^\.?\[(-?\d{1,9}(?: *, *-?\d{1,9})*)\]`)
	sliceSegment  = regexp.MustCompile(`^\.?\[(\d{1,9}:\d{1,9}|-?\d{1,9}:|:-?\d{1,9})\]`)
	filterSegment = regexp.MustCompile(`^\.?\[\?\(((?:'[^']*'|"[^"]*"|[^()'"])+)\)\]`)
)

// ParsePath compiles a path.
func ParsePath(text string) (*Path, error) {
	rest, rooted := strings.CutPrefix(strings.TrimSpace(text), "$")
	if !rooted {
		rest = "." + rest
	}
	p, deep := new(Path), false
	rest, p.length = strings.CutSuffix(rest, ".length()")
	for rest != "" {
		s, size := parseSegment(rest)
		if size == 0 || deep && s.deep || strings.HasPrefix(text, "@") {
			return nil, fmt.Errorf("the JsonPath %s is not supported from %s on: use names, indexes, slices, wildcards, one ..name and simple filters", text, rest)
		}
		p.segments, rest, deep = append(p.segments, s), rest[size:], deep || s.deep
	}
	if p.length && !p.single() {
		return nil, fmt.Errorf("the JsonPath %s is not supported: length() must follow single names and indexes", text)
	}
	return p, nil
}

// parseSegment returns the first segment of a text and its length, which is 0 if it is not supported.
func parseSegment(text string) (s segment, size int) {
	integer := func(digits string) int { return int(Number(strings.TrimSpace(digits)).Float()) }
	if m := nameSegment.FindStringSubmatch(text); m != nil {
		return segment{names: m[2:], deep: m[1] == ".."}, len(m[0])
	}
	if m := namesSegment.FindString(text); m != "" {
		for _, name := range quotedName.FindAllString(m, -1) {
			s.names = append(s.names, name[1:len(name)-1])
		}
		return s, len(m)
	}
	if m := indexSegment.FindStringSubmatch(text); m != nil {
		for index := range strings.SplitSeq(m[1], ",") {
			s.indexes = append(s.indexes, integer(index))
		}
		return s, len(m[0])
	}
	if m := sliceSegment.FindStringSubmatch(text); m != nil {
		from, to, _ := strings.Cut(m[1], ":")
		return segment{slice: []int{integer(cmp.Or(from, "0")), integer(cmp.Or(to, "1e9"))}}, len(m[0])
	}
	if m := filterSegment.FindStringSubmatch(text); m != nil {
		if s.filter = parseFilter(m[1]); s.filter != nil {
			return s, len(m[0])
		}
	}
	return s, len(wildSegment.FindString(text))
}

func (s segment) single() bool { return len(s.names)+len(s.indexes) == 1 && !s.deep }

func (p *Path) single() bool {
	return !slices.ContainsFunc(p.segments, func(s segment) bool { return !s.single() })
}

// Read returns the value at a path. For a path that can match several values, it returns an array of them.
func (p *Path) Read(document any) (any, error) {
	values, definite := []any{document}, true
	for i, s := range p.segments {
		merges := len(s.names) > 1 && i == len(p.segments)-1
		var next []any
		for _, value := range values {
			found, applies := s.read(value, merges)
			switch {
			case definite && !applies && s.filter != nil:
				return nil, errors.New("a filter applies only to an array or an object")
			case definite && (!applies || found == nil && s.names != nil && s.single()):
				return nil, ErrNotFound
			}
			next = append(next, found...)
		}
		values, definite = next, definite && (merges || s.single())
	}
	switch {
	case !definite:
		return &Array{values}, nil
	case values == nil:
		return nil, ErrNotFound
	case p.length && IsScalar(values[0]):
		values[0] = nil
	case p.length:
		values[0] = Number(strconv.Itoa(Len(values[0])))
	}
	return values[0], nil
}

// read returns what a segment selects, and whether it applies to a value of this type.
func (s segment) read(value any, merges bool) (found []any, applies bool) {
	object, isObject := value.(*Object)
	array, isArray := value.(*Array)
	switch {
	case s.deep:
		return search(nil, value, s.names[0]), true
	case s.names != nil && isObject:
		return s.members(object, merges), true
	case (s.indexes != nil || s.slice != nil) && isArray:
		return s.elements(array.Items), true
	case s.names != nil, s.indexes != nil, s.slice != nil, s.filter != nil && IsScalar(value):
		return nil, false
	case s.filter != nil && isObject:
		value = &Array{[]any{value}}
	}
	for _, child := range Children(value) {
		if s.filter == nil || s.filter.accepts(child) {
			found = append(found, child)
		}
	}
	return found, true
}

func (s segment) members(object *Object, merges bool) (found []any) {
	merged := new(Object)
	for _, name := range s.names {
		if member, ok := object.Get(name); ok && merges {
			merged.Set(name, member)
		} else if ok {
			found = append(found, member)
		}
	}
	if merges {
		return []any{merged}
	}
	return found
}

// position resolves an index, which counts from the end if it is negative.
func position(index, length int) int {
	if index < 0 {
		return index + length
	}
	return index
}

func (s segment) elements(items []any) (found []any) {
	if s.slice != nil {
		to := max(0, min(position(s.slice[1], len(items)), len(items)))
		return items[max(0, min(position(s.slice[0], len(items)), to)):to]
	}
	for _, index := range s.indexes {
		if i := position(index, len(items)); i >= 0 && i < len(items) {
			found = append(found, items[i])
		}
	}
	return found
}

func search(found []any, value any, name string) []any {
	if object, ok := value.(*Object); ok {
		if member, ok := object.Get(name); ok {
			found = append(found, member)
		}
	}
	for _, child := range Children(value) {
		found = search(found, child, name)
	}
	return found
}

// Editable reports whether a path consists of single names and of indexes that count from the start.
func (p *Path) Editable() bool {
	return p.single() && !p.length && !slices.ContainsFunc(p.segments, func(s segment) bool { return s.indexes != nil && s.indexes[0] < 0 })
}

// Parent returns the container of the value that Read has found at an editable path, and the value's key in it. The
// container of the document is nil.
func (p *Path) Parent(document any) (container any, key string) {
	for _, s := range p.segments {
		if container = document; s.names != nil {
			key = s.names[0]
		} else {
			key = strconv.Itoa(s.indexes[0])
		}
		document, _ = Child(container, key)
	}
	return container, key
}
