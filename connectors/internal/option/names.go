package option

import (
	"path"
	"regexp"
)

// Named returns what tells whether a file is one of those, by its name in its folder, which the expressions match as a
// whole.
func (s Set) Named() func(file string) bool {
	names, except := s.whole("names"), s.whole("except")
	return func(file string) bool {
		name := path.Base(file)
		return (names == nil || names.MatchString(name)) && (except == nil || !except.MatchString(name))
	}
}

// whole returns an expression that matches nothing but whole texts, nil without.
func (s Set) whole(name string) *regexp.Regexp {
	if !s.Has(name) {
		return nil
	}
	return regexp.MustCompile("^(?:" + s.values[name] + ")$") // Read has tried it
}
