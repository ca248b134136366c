package spec

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/duration"
)

// Values are the options that a user gave, by Option.Name. Only a list has more than one element. An option within a
// Block or an entry of a Map is named by its path, such as "pages.next" or "headers.X-Shop". A Block may also appear
// itself, without elements.
type Values map[string][]string

// Has reports whether an option is given, or anything within it.
func (v Values) Has(name string) bool {
	for path := range v {
		if rest, ok := strings.CutPrefix(path, name); ok && (rest == "" || rest[0] == '.') {
			return true
		}
	}
	return false
}

// Text returns the value of an option, or "" if it is absent.
func (v Values) Text(name string) string { return strings.Join(v[name], ",") }

// Is reports whether a Boolean option is true.
func (v Values) Is(name string) bool { return v.Text(name) == "true" }

// Entries yields the names and values within a Map, sorted by name.
func (v Values) Entries(name string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, path := range slices.Sorted(maps.Keys(v)) {
			if key, ok := strings.CutPrefix(path, name+"."); ok && !yield(key, v.Text(path)) {
				return
			}
		}
	}
}

// A Fault is one mistake in Values.
type Fault struct {
	Option string // the path of the option at fault, which may be absent; "" for the connector as a whole
	Text   string
}

// Faults is the error of Source.Open and Sink.Open.
type Faults []Fault

func (f Faults) Error() string {
	lines := make([]string, len(f))
	for i, fault := range f {
		lines[i] = fault.Text
	}
	return strings.Join(lines, "\n")
}

// A Declaration is a source or a sink as a job's graph stores it, together with the Values that it was made from.
type Declaration struct {
	Values  Values
	Options map[string]string // by their stored names
	Format  string            // of the values of records

	// Warnings name the options that are valid, but have no effect. Declare functions set them.
	Warnings Faults

	faults Faults
}

// Fail reports a mistake in an option. Declare functions call it.
func (d *Declaration) Fail(option, format string, args ...any) {
	d.faults = append(d.faults, Fault{option, fmt.Sprintf(format, args...)})
}

// Check reports err, unless it is nil, as a mistake in an option.
func (d *Declaration) Check(option string, err error) {
	if err != nil {
		d.Fail(option, "%v", err)
	}
}

func (d *Declaration) err() error {
	if len(d.faults) == 0 {
		return nil
	}
	return d.faults
}

// declare checks values against the options of a connector and stores them.
func declare(owner string, options []Option, values Values) Declaration {
	d := Declaration{Values: values, Options: map[string]string{}}
	d.read(owner, "", options)
	return d
}

// read checks and stores the values whose paths begin with prefix.
func (d *Declaration) read(owner, prefix string, options []Option) {
	var names []string
	for _, o := range options {
		names = append(names, o.Name)
		switch path := prefix + o.Name; {
		case d.Values.Has(path):
			d.readOption(path, o)
		case o.Required && (o.Unless == "" || !d.Values.Has(prefix+o.Unless)):
			d.Fail(path, "%s", o.Missing(owner))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(d.Values)) {
		rest, ok := strings.CutPrefix(path, prefix)
		name, _, nested := strings.Cut(rest, ".")
		i := slices.Index(names, name)
		if !ok || i >= 0 && (!nested || options[i].Type == Block || options[i].Type.IsMap()) {
			continue
		}
		if near := dataflow.Nearest(rest, names); near != "" {
			d.Fail(path, "%s has no option %q: did you mean %q?", owner, rest, near)
		} else {
			d.Fail(path, "%s has no option %q: it has %s", owner, rest, strings.Join(names, ", "))
		}
	}
}

func (d *Declaration) readOption(path string, o Option) {
	value, given := d.Values[path]
	switch {
	case (o.Type == Block || o.Type.IsMap()) && len(value) > 0:
		d.Fail(path, "%s takes names with their values, not a single value", path)
	case o.Type == Block:
		d.read(path, path+".", o.Options)
	case o.Type.IsMap():
		for key, text := range d.Values.Entries(path) {
			d.storeEntry(path, o, key, text)
		}
	case !given: // read reports the names below it
	case len(value) != 1 && !o.Type.IsList():
		d.Fail(path, "%s takes one value, not %d", path, len(value))
	case o.Required && strings.Join(value, "") == "":
		d.Fail(path, "%s is empty", path)
	default:
		d.store(path, o, value)
	}
}

func (d *Declaration) storeEntry(path string, o Option, key, text string) {
	switch {
	case o.Stored == NotStored:
	case o.Stored == "" && !strings.Contains(key, "."): // without a prefix, it could pose as another option
		d.Fail(path+"."+key, "%q is not one of the %s, whose names contain a dot", key, path)
	default:
		d.Options[o.Stored+key] = text
	}
}

// store leaves out default values, so that a graph names only options that the user changed. Workers of an older
// version may not know the others.
func (d *Declaration) store(path string, o Option, value []string) {
	if o.Type == Boolean {
		value[0] = strings.ToLower(value[0]) // in place, for Values.Is: YAML and SQL both accept TRUE
	}
	text := strings.Join(value, ",")
	if err := o.Check(text); err != nil {
		d.Fail(path, "%s is %q: %v", path, text, err)
		return
	}
	if o.Stored == NotStored || text == o.Default {
		return
	}
	if o.Type == Command {
		d.Check(path, CheckCommand(value))
		array, err := json.Marshal(value)
		d.Check(path, err)
		text = string(array)
	}
	if span, err := duration.Parse(text); err == nil && o.Type == Duration {
		text = span.String()
	}
	d.Options[o.StoredName()] = text
}
