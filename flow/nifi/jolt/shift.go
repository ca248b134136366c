package jolt

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/flow/nifi/jsondoc"
)

// A rule is a member of the specification of shift.
type rule struct {
	key     string
	special byte           // @, $ or # for a key that matches no child
	source  reference      // of @ and $
	pattern *regexp.Regexp // of a key with stars
	*action
}

// An action says what happens to a matched value: it is written to outputs, or further rules apply to it.
type action struct {
	leaf    bool
	outputs []output

	specials, literals, patterns []*rule
	overlaps                     bool // a pattern matches the key of a literal
}

// A level is a matched value on the way from the root to the current one.
type level struct {
	value   any
	keys    []string // the key, and what each star matched
	matches *int     // how many of its children have matched
}

// A shift is the state of one transformation.
type shift struct {
	levels  []level
	result  any
	padding int // nulls that were added before an index
	size    int // of the result, roughly in bytes
	err     error
}

func compileShift(spec *jsondoc.Object) (Transform, error) {
	root, err := compileAction(spec)
	return func(document any) (any, error) {
		s := shift{levels: []level{{document, []string{"root"}, new(int)}}}
		s.match(&rule{action: root}, []string{"root"}, document)
		s.measure(s.result, 0)
		return s.result, s.err
	}, err
}

const (
	maxResultDepth = 1000
	maxResultBytes = 128 << 20
)

var errResult = errors.New("the result contains itself, or exceeds 1000 levels or 128 MiB: write each array and object to one place")

// measure checks the result. As in Jolt, a value that is written to several places is shared, so it can have cycles.
func (s *shift) measure(value any, depth int) {
	if text, ok := value.(string); ok {
		s.size += len(text)
	}
	if depth > maxResultDepth || s.size > maxResultBytes {
		s.err = errResult
	}
	for key, child := range jsondoc.Children(value) {
		if s.err != nil {
			return
		}
		s.size += len(key) + len(`"":0,`)
		s.measure(child, depth+1)
	}
}

func compileAction(spec any) (*action, error) {
	if _, ok := spec.(*jsondoc.Object); !ok {
		outputs, err := parseOutputs(spec)
		return &action{leaf: true, outputs: outputs}, err
	}
	a := new(action)
	for keys, value := range jsondoc.Children(spec) {
		inner, err := compileAction(value)
		if err != nil {
			return nil, err
		}
		for key := range strings.SplitSeq(keys, "|") {
			if !a.add(&rule{key: key, action: inner}) {
				return nil, unsupported(key)
			}
		}
	}
	slices.SortStableFunc(a.patterns, func(x, y *rule) int { return cmp.Or(len(y.key)-len(x.key), cmp.Compare(x.key, y.key)) })
	for _, p := range a.patterns {
		a.overlaps = a.overlaps || slices.ContainsFunc(a.literals, func(r *rule) bool { return p.pattern.MatchString(r.key) })
	}
	return a, nil
}

var (
	literalKey = regexp.MustCompile(`^(?:[^\\@$#&*\[\]]|\\.)*$`)
	escaped    = regexp.MustCompile(`\\(.)`)
)

// add reports whether the key of a rule is supported.
func (a *action) add(r *rule) bool {
	switch key := r.key; {
	case literalKey.MatchString(key):
		r.key = escaped.ReplaceAllString(key, "$1")
		repeated := slices.ContainsFunc(a.literals, func(other *rule) bool { return other.key == r.key })
		a.literals = append(a.literals, r)
		return !repeated
	case !strings.ContainsAny(key, `\@$#&[]`):
		r.pattern, a.patterns = keyPattern(key), append(a.patterns, r)
		return true
	}
	r.special, a.specials = r.key[0], append(a.specials, r)
	if r.special == '#' {
		return r.leaf && !strings.ContainsAny(r.key, `\(*&@$[`)
	}
	var size int
	r.source, size = parseReference(r.key)
	return size == len(r.key) && r.special != '&' && (r.leaf || r.special == '@' && size > 1)
}

// match applies a rule to a child that it has matched.
func (s *shift) match(r *rule, keys []string, value any) {
	s.enter(r, level{value, keys, new(int)}, value)
	*s.up(0).matches++
}

func (s *shift) enter(r *rule, at level, value any) {
	s.levels = append(s.levels, at)
	for _, o := range r.outputs {
		s.write(o, value)
	}
	for _, special := range r.specials {
		s.applySpecial(special, at)
	}
	if !r.leaf {
		s.descend(r.action, value)
	}
	s.levels = s.levels[:len(s.levels)-1]
}

func (s *shift) applySpecial(r *rule, at level) {
	if r.special != '@' {
		text := r.key[1:]
		if r.special == '$' {
			text, _ = s.text(r.source)
		}
		s.enter(r, level{at.value, []string{text}, new(int)}, text)
		return
	}
	switch value, ok := s.lookUp(r.source); {
	case !ok:
	case r.leaf:
		s.enter(r, at, value)
	default:
		s.enter(r, level{value, at.keys, at.matches}, value)
		*at.matches++
	}
}

// descend matches the children of a value. Literals come first and in their own order, unless a pattern overlaps them.
func (s *shift) descend(a *action, value any) {
	if value != nil && jsondoc.IsScalar(value) { // it is matched like a key
		object := new(jsondoc.Object)
		object.Set(jsondoc.Text(value), nil)
		value = object
	}
	for _, r := range a.literals {
		if child, ok := jsondoc.Child(value, r.key); ok && !a.overlaps {
			s.match(r, []string{r.key}, child)
		}
	}
	if a.patterns == nil {
		return
	}
	_, isObject := value.(*jsondoc.Object)
	size := jsondoc.Len(value)
	for key, child := range jsondoc.Children(value) {
		if isObject && jsondoc.Len(value) != size {
			s.err = errors.New("the specification adds a member to an object while it reads that: write the member elsewhere")
		}
		if i := slices.IndexFunc(a.literals, func(r *rule) bool { return r.key == key }); i >= 0 && a.overlaps {
			s.match(a.literals[i], []string{key}, child)
			continue
		}
		for _, r := range a.patterns {
			if keys := r.pattern.FindStringSubmatch(key); keys != nil {
				s.match(r, keys, child)
				break
			}
		}
	}
}
