// Package option is how drivers read the stored options of a declaration. Read accepts exactly the options of the
// connector's Spec, so a driver cannot have an option that the Spec lacks. The package also has the options that
// several connectors share.
//
// Concurrency: a Set is read-only after it was made. Durability: none.
package option

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A Set is the checked options of one declaration.
type Set struct {
	values map[string]string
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
	return Set{given}, errors.Join(errs...)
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

// Text returns an option as it was given, def if it was not.
func (s Set) Text(name, def string) string {
	if v := s.values[name]; v != "" {
		return v
	}
	return def
}

// Whole returns a whole number.
func (s Set) Whole(name string, def int64) int64 {
	if n, err := strconv.ParseInt(s.values[name], 10, 64); err == nil {
		return n
	}
	return def
}

// Fraction returns a number.
func (s Set) Fraction(name string, def float64) float64 {
	if n, err := strconv.ParseFloat(s.values[name], 64); err == nil {
		return n
	}
	return def
}

// Switch returns a truth value.
func (s Set) Switch(name string, def bool) bool {
	switch s.values[name] {
	case "true":
		return true
	case "false":
		return false
	}
	return def
}

// Span returns a duration.
func (s Set) Span(name string, def time.Duration) time.Duration {
	if d, err := time.ParseDuration(s.values[name]); err == nil {
		return d
	}
	return def
}

// Size returns a number of bytes.
func (s Set) Size(name string, def int64) int64 {
	if s.values[name] == "" {
		return def
	}
	if n, err := spi.ParseSize(s.values[name]); err == nil {
		return n
	}
	return def
}

// Moment returns a time; the zero time if it was not given.
func (s Set) Moment(name string) time.Time {
	t, err := spec.ParseTime(s.values[name])
	if err != nil {
		return time.Time{}
	}
	return t
}

// List returns the words of a comma-separated option.
func (s Set) List(name string) (out []string) {
	for w := range strings.SplitSeq(s.values[name], ",") {
		if w = strings.TrimSpace(w); w != "" {
			out = append(out, w)
		}
	}
	return out
}

// As tells in a fault what a record was to become: " as shop.Sale". Bytes as they are become nothing, and who reads
// them may know no Go.
func As(elem reflect.Type) string {
	if raw(elem) {
		return ""
	}
	return " as " + elem.String()
}

// Cure tells what helps with a record that a source of package name cannot use.
func Cure(name string, elem reflect.Type) string {
	cure := name + ".BadRecords(stream.DropBad) drops such records, stream.Rejects reads them"
	if raw(elem) {
		return "errors: drop in a flow passes over such records, and errors: {files: {path: ...}} keeps them; in Go " + cure
	}
	return cure
}

func raw(elem reflect.Type) bool { return strings.Contains(elem.String(), "[]uint8") }
