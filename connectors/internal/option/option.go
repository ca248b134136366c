// Package option is how drivers read the stored options of a declaration. Read accepts exactly the options of the
// connector's Spec, so a driver cannot have an option that the Spec lacks. The package also has the options that
// several connectors share.
//
// Concurrency: a Set is read-only after it was made. Durability: none.
package option

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/stream/spi"
)

// A Set is the checked options of one declaration. An option that is absent has the default that its Spec gives, or else
// the zero value.
type Set struct {
	values map[string]string
	known  map[string]spec.Option

	settings map[string]string // see In
	operator string
}

// Read checks given against the known options and reports every fault at once.
// who begins each sentence ("kafka source"). also may accept further names, such
// as a client's own dotted keys, and returns its own sentence for those that it
// refuses; handled false leaves the name to Read.
func Read(who string, known []spec.Option, given map[string]string, also func(name, value string) (handled bool, err error)) (Set, error) {
	var errs []error
	known = spec.StoredOptions(known)
	byName := map[string]spec.Option{}
	var names []string
	for _, o := range known {
		byName[o.Name] = o
		names = append(names, o.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		o, ok := byName[name]
		if !ok {
			if also != nil {
				if handled, err := also(name, given[name]); handled {
					if err != nil {
						errs = append(errs, fmt.Errorf("%s: %w", who, err))
					}
					continue
				}
			}
			errs = append(errs, Unknown(who, name, names))
			continue
		}
		if err := o.Check(given[name]); err != nil {
			errs = append(errs, fmt.Errorf("%s: option %q is %q: %w", who, name, given[name], err))
		}
	}
	for _, o := range known {
		if o.Required && given[o.Name] == "" {
			errs = append(errs, fmt.Errorf("%s: option %q is missing", who, o.Name))
		}
	}
	return Set{values: given, known: byName}, errors.Join(errs...)
}

// Unknown makes the sentence that refuses a name and offers the nearest known.
func Unknown(who, name string, known []string) error {
	if near := dataflow.Nearest(name, slices.Sorted(slices.Values(known))); near != "" {
		return fmt.Errorf("%s: unknown option %q: did you mean %q?", who, name, near)
	}
	return fmt.Errorf("%s: unknown option %q: known are %s", who, name, strings.Join(slices.Sorted(slices.Values(known)), ", "))
}

// Has tells whether the option was given and is not empty.
func (s Set) Has(name string) bool { return s.values[name] != "" }

// Text returns an option as it was given.
func (s Set) Text(name string) string { return cmp.Or(s.values[name], s.known[name].Default) }

// parsed returns the value of an option. Read has checked it, so only an absent one fails to parse.
func parsed[T any](value T, err error) (zero T) {
	if err != nil {
		return zero
	}
	return value
}

// Whole returns a whole number.
func (s Set) Whole(name string) int64 { return parsed(strconv.ParseInt(s.Text(name), 10, 64)) }

// Fraction returns a number.
func (s Set) Fraction(name string) float64 { return parsed(strconv.ParseFloat(s.Text(name), 64)) }

// Switch returns a truth value.
func (s Set) Switch(name string) bool { return s.Text(name) == "true" }

// Span returns a duration.
func (s Set) Span(name string) time.Duration { return parsed(duration.Parse(s.Text(name))) }

// Size returns a number of bytes.
func (s Set) Size(name string) int64 { return parsed(spi.ParseSize(s.Text(name))) }

// Moment returns a time.
func (s Set) Moment(name string) time.Time { return parsed(spec.ParseTime(s.Text(name))) }

// List returns the words of a comma-separated option.
func (s Set) List(name string) (out []string) {
	for w := range strings.SplitSeq(s.Text(name), ",") {
		if w = strings.TrimSpace(w); w != "" {
			out = append(out, w)
		}
	}
	return out
}
