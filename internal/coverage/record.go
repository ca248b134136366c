package coverage

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"
)

// Property is the table property with the Record of a view. Any other table has one for each sink that writes it, whose
// name begins with Property and a dot.
const Property = "weir.coverage"

// Option is the stored option in which the job manager gives a sink its Record.
const Option = "coverage"

// EarlierRelease is the Record.Unknown of a dataset that was computed before coverage was recorded.
const EarlierRelease = "an earlier release has computed it"

// A Record is what a dataset stores about its own coverage. The zero value is that of an exact one.
type Record struct {
	Exceptions []Exception `json:"exceptions,omitempty"`
	// Unknown says why no proof covers the rows, or is empty.
	Unknown string  `json:"unknown,omitempty"`
	Inputs  []Input `json:"inputs,omitempty"`
	// Next takes the place of the record when a rebuild that runs beside the sink has replaced the rows. It is only in
	// the option.
	Next *Record `json:"next,omitempty"`
	// Origin has the sources whose positions account for all rows that the sink has written, or is empty if it may have
	// rows from an earlier run. It is only in the option.
	Origin []string `json:"origin,omitempty"`
}

// An Input is the column lineage from a table of the lake. The names of its own columns are in lower case.
type Input struct {
	Table string `json:"table"`
	// Rows are the columns of the table that decide which rows the dataset has, as in a filter, a join or a key.
	Rows []string `json:"rows,omitempty"`
	// Columns has, for each other column of the table, those of the dataset that are computed from it.
	Columns map[string][]string `json:"columns,omitempty"`
}

// AnyColumn in Input.Rows stands for columns whose names the query does not know.
const AnyColumn = "*"

// IsProperty reports whether a table property has a Record.
func IsProperty(name string) bool { return name == Property || strings.HasPrefix(name, Property+".") }

// Parse reads what Record.String has returned. Any other text gives a record that proves nothing.
func Parse(text string) (r Record) {
	if text == "" {
		return Record{Unknown: EarlierRelease}
	}
	if json.Unmarshal([]byte(text), &r) != nil {
		return Record{Unknown: "its record of coverage is damaged"}
	}
	return r
}

// String returns the stored form.
func (r Record) String() string {
	text, _ := json.Marshal(r) // it has only strings, numbers and times of the clock
	return string(text)
}

// Coverage returns what the record says without the exceptions that the dataset inherits.
func (r Record) Coverage() Coverage {
	c := Coverage{State: Exact, Exceptions: r.Exceptions, Unknown: r.Unknown}
	if len(r.Exceptions) > 0 {
		c.State = Limited
	} else if r.Unknown != "" {
		c.State = Unknown
	}
	return c
}

// IsPlain reports whether a record has no exception and can inherit none. A table that is not a view does not store such
// a record, because a change of its metadata would make the transactions of its other writers fail.
func (r Record) IsPlain() bool { return len(r.Exceptions) == 0 && len(r.Inputs) == 0 }

// Add appends an exception, and removes the earlier ones that it includes, so that the list stays short.
func (r *Record) Add(e Exception) {
	r.Exceptions = slices.DeleteFunc(slices.Clone(r.Exceptions), func(old Exception) bool {
		outside := func(name string) bool { return !slices.Contains(e.Columns, name) }
		within := e.Columns == nil || old.Columns != nil && !slices.ContainsFunc(old.Columns, outside)
		return old.Cause == e.Cause && within && e.Since.IsZero()
	})
	r.Exceptions = append(r.Exceptions, e)
}

// Stamp returns the property that a sink with an option stores in place of another, which may be empty. An exception
// without a time keeps the one that it has there, and otherwise begins now: the old query has ended by then.
func Stamp(option, stored string, now time.Time) string {
	r, before := Parse(option), Parse(stored).Exceptions
	r.Next, r.Origin = nil, nil
	for i, e := range r.Exceptions {
		if !e.Since.IsZero() {
			continue
		}
		r.Exceptions[i].Since = now.UTC().Truncate(time.Millisecond)
		for _, old := range before {
			if old.Epoch == e.Epoch && old.Reason == e.Reason {
				r.Exceptions[i].Since = old.Since
			}
		}
	}
	return r.String()
}

// Stored returns the records among the properties of a table as one, or nil if there are none. A view always has one.
func Stored(properties map[string]string, isView bool) (all *Record) {
	if isView {
		return new(Parse(properties[Property]))
	}
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if !IsProperty(name) {
			continue
		}
		r := Parse(properties[name])
		all = cmp.Or(all, new(Record))
		all.Exceptions, all.Inputs = append(all.Exceptions, r.Exceptions...), append(all.Inputs, r.Inputs...)
		all.Unknown = cmp.Or(all.Unknown, r.Unknown)
	}
	return all
}
