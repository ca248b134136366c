package streaming

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/syntax"
)

// An optionSet is the options of a WITH while they are read. It collects all mistakes.
type optionSet struct {
	at       syntax.Node // what has them
	owner    string      // for messages
	unread   []*syntax.Option
	known    []string // the keys that were asked for
	mistakes []*syntax.Error
	warnings []*syntax.Error
}

func newOptionSet(at syntax.Node, owner string, all []*syntax.Option) *optionSet {
	return &optionSet{at: at, owner: owner, unread: slices.Clone(all)}
}

// take returns the option of a key, or nil.
func (s *optionSet) take(key string) *syntax.Option {
	s.known = append(s.known, key)
	found := s.takeAll(func(o *syntax.Option) bool { return o.Key == key })
	if found == nil {
		return nil
	}
	return found[len(found)-1]
}

func (s *optionSet) takeAll(match func(*syntax.Option) bool) (found []*syntax.Option) {
	s.unread = slices.DeleteFunc(s.unread, func(o *syntax.Option) bool {
		if match(o) {
			found = append(found, o)
		}
		return match(o)
	})
	return found
}

// optionOf returns the option of a key, or nil.
func optionOf(all []*syntax.Option, key string) *syntax.Option {
	if i := slices.IndexFunc(all, func(o *syntax.Option) bool { return o.Key == key }); i >= 0 {
		return all[i]
	}
	return nil
}

func hasPrefix(prefixes ...string) func(*syntax.Option) bool {
	return func(o *syntax.Option) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(o.Key, prefix) })
	}
}

// require returns the option of a key. If that is missing, it notes a mistake and returns an empty one.
func (s *optionSet) require(key string) *syntax.Option {
	o := s.take(key)
	if o == nil {
		s.fail(nil, "%s needs the option '%s'", s.owner, key)
	}
	return cmp.Or(o, &syntax.Option{Span: s.at.Pos(), Key: key})
}

// ignore takes the options whose keys have one of some prefixes, with a warning for each.
func (s *optionSet) ignore(prefixes ...string) {
	for _, o := range s.takeAll(hasPrefix(prefixes...)) {
		s.warn(o, "the option '%s' is ignored", o.Key)
	}
}

func (s *optionSet) warn(o *syntax.Option, format string, args ...any) {
	s.warnings = append(s.warnings, errorAt(o.From, Ignored, format, args...))
}

// firstHost returns the first of a list of servers in an option.
func (s *optionSet) firstHost(o *syntax.Option, list string) string {
	hosts := splitList(list)
	if len(hosts) > 1 {
		s.warn(o, "'%s' has several hosts, and only the first is used: for failover, name a load balancer", o.Key)
	}
	return cmp.Or(hosts...)
}

// fail notes a mistake at an option, or at the owner if that is nil.
func (s *optionSet) fail(o *syntax.Option, format string, args ...any) {
	at := s.at.Pos().From
	if o != nil {
		at = o.From
	}
	s.mistakes = append(s.mistakes, errorAt(at, BadOption, format, args...))
}

// reject notes what is wrong with the value of an option, unless err is nil.
func (s *optionSet) reject(o *syntax.Option, err error) {
	if err != nil {
		s.mistakes = append(s.mistakes, badValue(o, err))
	}
}

func (s *optionSet) text(key, def string) string {
	if o := s.take(key); o != nil {
		return o.Value
	}
	return def
}

// choice returns one of some values. The first is the default.
func (s *optionSet) choice(key string, values ...string) string {
	o := s.take(key)
	if o == nil {
		return values[0]
	}
	i := slices.IndexFunc(values, func(v string) bool { return strings.EqualFold(v, o.Value) })
	if i < 0 {
		s.reject(o, fmt.Errorf("want one of %s", strings.Join(values, ", ")))
	}
	return values[max(i, 0)]
}

func (s *optionSet) flag(key string) bool { return s.choice(key, "false", "true") == "true" }

func (s *optionSet) duration(key string, def time.Duration) time.Duration {
	o := s.take(key)
	if o == nil {
		return def
	}
	d, err := parseDuration(o.Value)
	s.reject(o, err)
	return d
}

// refuseRest notes a mistake for each option that nobody has asked for.
func (s *optionSet) refuseRest() {
	for _, o := range s.unread {
		s.fail(o, "%s has no option '%s': %s", s.owner, o.Key, suggestion(o.Key, s.known))
	}
	s.unread = nil
}

// values are the options of a Spec, with those of the file that they come from.
type values struct {
	spec.Values
	from map[string]*syntax.Option
}

func newValues() values { return values{spec.Values{}, map[string]*syntax.Option{}} }

// set gives the option of a Spec a value, which comes from o unless that is nil.
func (s *optionSet) set(v values, path string, o *syntax.Option, value ...string) {
	if other, twice := v.from[path]; twice {
		s.fail(cmp.Or(other, o), "the option %s of the connector is given twice, or follows from other options: remove it", path)
	}
	v.Values[path], v.from[path] = value, o
}

// optionAt returns the option of a Spec that a path such as pages.next or headers.Accept names.
func optionAt(options []spec.Option, path string) (spec.Option, bool) {
	name, rest, nested := strings.Cut(path, ".")
	i := slices.IndexFunc(options, func(o spec.Option) bool { return o.Name == name })
	switch {
	case i < 0:
		return spec.Option{}, false
	case nested && options[i].Type == spec.Block:
		return optionAt(options[i].Options, rest)
	}
	return options[i], !nested || options[i].Type.IsMap()
}

// native takes the options that have the names of a Spec after a prefix. It skips those of other, which are for the
// other half of the connector.
func (s *optionSet) native(prefix string, options, other []spec.Option, v values) {
	for _, o := range slices.Concat(options, other) {
		s.known = append(s.known, prefix+o.Name)
		for _, inner := range o.Options {
			s.known = append(s.known, prefix+o.Name+"."+inner.Name)
		}
	}
	for _, o := range s.takeAll(func(o *syntax.Option) bool {
		path, ok := strings.CutPrefix(o.Key, prefix)
		_, own := optionAt(options, path)
		_, foreign := optionAt(other, path)
		return ok && (own || foreign)
	}) {
		path := strings.TrimPrefix(o.Key, prefix)
		if known, own := optionAt(options, path); own {
			s.set(v, path, o, s.valueOf(known, o)...)
		}
	}
}

// valueOf returns the value of an option as its Spec wants it.
func (s *optionSet) valueOf(known spec.Option, o *syntax.Option) (value []string) {
	refers := reference.FindString(o.Value)
	switch {
	case refers != "" && !known.Secret:
		s.fail(o, "'%s' takes no secret and no variable of the environment: use a parameter, ${name}", o.Key)
	case refers == o.Value && refers != "":
		return []string{refers[2 : len(refers)-1]}
	case known.Type == spec.Command && strings.HasPrefix(o.Value, "["):
		if json.Unmarshal([]byte(o.Value), &value) != nil {
			s.reject(o, errors.New(`want a JSON array such as ["sh", "-c", "date"]`))
		}
		return value
	case known.Type == spec.Command && !strings.ContainsAny(o.Value, "|&;<>$`*'\"\\"):
		return strings.Fields(o.Value)
	case known.Type == spec.List || known.Type == spec.Columns:
		return splitList(o.Value)
	case known.Type == spec.Boolean:
		return []string{strings.ToLower(o.Value)}
	case known.Type == spec.Duration:
		if d, err := parseDuration(o.Value); err == nil {
			return []string{d.String()}
		}
	}
	return []string{o.Value}
}

// splitList returns the elements of a list, which Flink separates by semicolons.
func splitList(text string) []string {
	all := strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ';' })
	for i := range all {
		all[i] = strings.TrimSpace(all[i])
	}
	return all
}

// faults notes the mistakes that a Spec has found, unless there are others, of which they may be consequences.
func (s *optionSet) faults(err error, v values) {
	if s.refuseRest(); err == nil || s.mistakes != nil {
		return
	}
	faults, ok := errors.AsType[spec.Faults](err)
	if !ok {
		s.fail(nil, "%v", err)
	}
	for _, f := range faults {
		s.fail(v.from[f.Option], "%s", f.Text)
	}
}
