package flowjob

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow/extension"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/syntax"
)

// A demand is what the steps and sinks of a flow need from its records, beyond the fields that the sources declare.
type demand struct {
	fields []wanted // in the order in which they are first named
	rest   bool     // all other fields, too
	whole  bool     // each record as one value, because it is an array

	readsKind bool // a step or a sink's option reads the change type of the records
	windowed  bool // a step is a window
	queried   bool // a step is a query
	// scriptGetsKind says that a script gets the change type, so its program may read it.
	scriptGetsKind bool
	// queryKeyed says that the first query applies the updates and deletes of the sources.
	queryKeyed bool
	join       *query // the first step, if it reads each source as a table

	// These describe the rows at the step that is being visited.
	closed   bool     // they no longer have the fields of the records
	known    []string // names that do not refer to an undeclared field
	reshaped bool     // a step has changed some fields and kept all others
}

// A wanted is an undeclared field.
type wanted struct {
	name     string
	optional bool
	at       *yaml.Node // the expression that first reads it; nil if an option does
}

// demand visits the steps and the sinks in their order.
func (c *compiler) demand() *demand {
	d := &demand{closed: !slices.ContainsFunc(c.sources, (*source).isOpen)}
	for _, s := range c.sources {
		d.rest = d.rest || len(s.columns) == 0
		for _, f := range s.columns {
			d.define(f.Name)
		}
	}
	for _, s := range c.steps {
		if s.action == nil {
			return d
		}
		s.action.demand(d)
	}
	for _, s := range c.sinks {
		s.demandBranch(d)
	}
	return d
}

// warnOfTypos warns of each undeclared field whose name is nearly that of a declared one. It is no error, because
// the records may have both.
func (c *compiler) warnOfTypos(d *demand) {
	var declared []string
	for _, s := range c.sources {
		for _, f := range s.input.Fields {
			declared = append(declared, f.Name)
		}
	}
	for _, w := range d.fields {
		if meant := dataflow.Misspelled(w.name, declared); meant != "" {
			c.warn(cmp.Or(w.at, c.flow.sources), "the flow reads the undeclared field %q: did you mean %q? "+
				"If not, add it to the fields of the source", w.name, meant)
		}
	}
}

// define notes names that a step gives a value, or removes.
func (d *demand) define(names ...string) { d.known = append(d.known, names...) }

// field notes that a name is read.
func (d *demand) field(name string, optional bool) {
	if d.closed || column.ContainsFold(d.known, name) {
		return
	}
	d.readsKind = d.readsKind || strings.EqualFold(name, record.KindField)
	i := slices.IndexFunc(d.fields, func(w wanted) bool { return strings.EqualFold(w.name, name) })
	if i < 0 {
		d.fields = append(d.fields, wanted{name: name, optional: optional})
	} else if optional {
		d.fields[i].optional = true
	}
}

// columns notes that columns are read.
func (d *demand) columns(names []string) {
	for _, name := range names {
		d.field(name, false)
	}
}

// reads notes the fields that an expression reads. It may be nil.
func (d *demand) reads(e *expression) {
	if e == nil {
		return
	}
	before := len(d.fields)
	d.visit(e.tree, false)
	for i := before; i < len(d.fields); i++ {
		d.fields[i].at = e.at
	}
}

func (d *demand) visit(x syntax.Expr, optional bool) {
	syntax.Walk(x, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Column:
			d.field(n.Name[0].Name, optional)
		case *syntax.Call:
			switch name := callName(n); {
			case name == extension.RecordFunction && len(n.Args) == 0:
				d.all()
			case name == "optional" && len(n.Args) == 1:
				d.visit(n.Args[0], true)
			case name == "nvl2" && len(n.Args) == 3: // the order of the fields shows in the output
				d.visit(n.Args[0], false)
				d.visit(n.Args[2], false)
				d.visit(n.Args[1], false)
			default:
				return true
			}
			return false
		}
		return true
	})
}

// all notes that the rows are needed with all their fields.
func (d *demand) all() { d.rest = d.rest || !d.closed }

// passesKind reports whether the rows still have the change type of their records among their undeclared fields.
func (d *demand) passesKind() bool {
	return !d.closed && !column.ContainsFold(d.known, record.KindField)
}
