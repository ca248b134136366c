package coverage

import (
	"cmp"
	"slices"
	"strings"
)

// A Resolver adds to the coverage of datasets what they inherit. It reads each table once, and belongs to one goroutine.
type Resolver struct {
	// Read returns the record of a table, or nil if it has none or does not exist.
	Read func(table string) (*Record, error)

	known map[string]*Record
}

// Of returns the coverage of a table, or nil if no query of a job computes it.
func (r *Resolver) Of(table string) *Coverage {
	record := r.resolve(table)
	if record == nil {
		return nil
	}
	return new(record.Coverage())
}

func (r *Resolver) resolve(table string) *Record {
	if record, ok := r.known[table]; ok {
		return record
	}
	if r.known == nil {
		r.known = map[string]*Record{}
	}
	own, err := r.Read(table)
	if err != nil {
		own = &Record{Unknown: "the coverage of " + table + " cannot be read"}
	}
	// Jobs may read each other's tables in a circle. A table within one then passes on only its own exceptions.
	r.known[table] = own
	if own == nil {
		return nil
	}
	all := &Record{Exceptions: slices.Clone(own.Exceptions), Unknown: own.Unknown}
	for _, in := range own.Inputs {
		upstream := r.resolve(in.Table)
		if upstream == nil {
			continue
		}
		if upstream.Unknown != "" {
			all.Unknown = cmp.Or(all.Unknown, "the coverage of its input "+in.Table+" is unknown")
		}
		for _, e := range upstream.Exceptions {
			all.inherit(e, in)
		}
	}
	r.known[table] = all
	return all
}

// inherit adds an exception of an input, as far as it reaches the dataset.
func (r *Record) inherit(e Exception, in Input) {
	var reached []string
	rows := e.Columns == nil
	for _, name := range e.Columns {
		name = strings.ToLower(name)
		reached = append(reached, in.Columns[name]...)
		rows = rows || slices.Contains(in.Rows, name) || slices.Contains(in.Rows, AnyColumn)
	}
	if e.Columns = slices.Compact(slices.Sorted(slices.Values(reached))); rows {
		e.Columns = nil
	} else if reached == nil {
		return
	}
	e.From = cmp.Or(e.From, in.Table)
	// In a diamond, the same exception arrives on several paths.
	if !slices.ContainsFunc(r.Exceptions, func(other Exception) bool { return other.String() == e.String() }) {
		r.Exceptions = append(r.Exceptions, e)
	}
}
