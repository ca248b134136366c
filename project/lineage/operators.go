package lineage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/rel"
)

// A tracer follows datasets and columns through the nodes of one plan. It visits each node once.
type tracer struct {
	connectors *spec.Registry
	queries    map[string]*rel.Node // the nodes of an SQL job before optimization, by the name of the node that writes them
	views      map[*rel.Node]string // those of them that have the rows of a view
	traced     map[*rel.Node]*rows
	err        error
}

func newTracer(connectors *spec.Registry) *tracer {
	return &tracer{connectors: connectors, queries: map[string]*rel.Node{}, traced: map[*rel.Node]*rows{}}
}

// rows says where the rows of a node come from.
type rows struct {
	inputs  []api.Input
	columns map[string]origins // by name in lower case
	time    origins            // of the event time
}

// rowsOf returns the rows of datasets with some columns.
func rowsOf(fields []column.Field, appendsOnly bool, datasets ...api.Dataset) *rows {
	r := &rows{inputs: inputsOf(appendsOnly, datasets...), columns: map[string]origins{}}
	for _, f := range fields {
		r.set(f.Name, columnOf(publicName(f.Name), datasets...))
	}
	return r
}

func publicName(name string) string {
	if name == rel.Rest {
		return AnyColumn
	}
	return name
}

func (r *rows) set(name string, from ...origins) { r.columns[strings.ToLower(name)] = union(from...) }

// named returns the origins of some columns.
func (r *rows) named(names ...string) origins {
	var all []origins
	for _, name := range names {
		all = append(all, r.columns[strings.ToLower(name)])
	}
	return union(all...)
}

// read returns the origins of some expressions, which may be nil.
func (r *rows) read(values ...*expr.Expr) origins {
	var all []origins
	for todo := slices.Clone(values); len(todo) > 0; todo = todo[1:] {
		switch e := todo[0]; {
		case e == nil:
		case e.Op != "col":
			todo = append(todo, e.Args...)
		case e.Name[0] == rel.Rest && len(e.Name) > 1:
			all = append(all, r.named(rel.Rest).member(e.Name[1]))
		default:
			all = append(all, r.named(e.Name[0]))
		}
	}
	return union(all...)
}

// ordered returns the origins of the columns by which rows are numbered.
func (r *rows) ordered(partition []string, order []rel.SortKey) origins {
	names := slices.Clone(partition)
	for _, k := range order {
		names = append(names, k.Column)
	}
	return r.named(names...)
}

// addBounds adds the start and the end of a window, which may be nil, over the rows in.
func (r *rows) addBounds(w *rel.Window, in *rows) {
	if w == nil || w.Assigned {
		return
	}
	from := in.time
	if w.Time != "" {
		from = in.named(w.Time)
	}
	r.set(cmp.Or(w.Start, "start"), from)
	r.set(cmp.Or(w.End, "end"), from)
}

func (r *rows) describe(s *column.Schema) (all []api.ColumnLineage) {
	for _, f := range s.Fields {
		c := api.ColumnLineage{Name: publicName(f.Name), From: r.named(f.Name)}
		if f.Name != rel.Rest {
			c.Type = f.Type.String()
		}
		all = append(all, c)
	}
	return all
}

// input returns the rows of a node as those that read it see them.
func (t *tracer) input(n *rel.Node) *rows {
	r := t.traced[n]
	if r != nil {
		return r
	}
	if view, ok := t.views[n]; ok {
		r = rowsOf(n.Schema.Fields, false, Table(view))
	} else {
		r = t.compute(n)
	}
	t.traced[n] = r
	return r
}

// merged returns the rows of all inputs of a node together. Columns of one name are one column.
func (t *tracer) merged(n *rel.Node) *rows {
	r := &rows{columns: map[string]origins{}}
	for _, node := range n.Inputs {
		in := t.input(node)
		r.inputs, r.time = joinInputs(r.inputs, in.inputs), union(r.time, in.time)
		for _, name := range node.Names() {
			r.set(name, r.named(name), in.named(name))
		}
	}
	return r
}

// compute applies the operator of a node. The result may have more columns than the node.
func (t *tracer) compute(n *rel.Node) *rows {
	in := t.merged(n)
	out := &rows{inputs: in.inputs, columns: maps.Clone(in.columns), time: in.time}
	switch op := n.Op.(type) {
	case rel.Branch, rel.Contenders, rel.Deduplicate, rel.Expect, rel.Filter, rel.FirstRow, rel.Materialize, rel.Normalize,
		rel.OnlyDeclared, rel.Repeat, rel.Route, rel.Sample, rel.Sort, rel.Spread, rel.Throttle, rel.Upserts, rel.Versions, rel.Write:
		// These choose or repeat rows.
	case rel.IntervalJoin, rel.Join, rel.LookupJoin, rel.TemporalJoin, rel.Union, rel.WindowJoin:
		// The two sides of a join have no name in common.
	case rel.Input, rel.Mirror, rel.Provenance, rel.Values:
		// Their own columns come from no dataset.
	case rel.Scan:
		return t.scan(n, op)
	case rel.LookupTable:
		return rowsOf(op.Columns.Fields, false, lookedUp(op.Table, "", op.URL))
	case rel.Lookup:
		found := rowsOf(op.Add, false, lookedUp(op.Table, op.File, op.URL))
		if op.Query != nil { // only the database knows which tables that reads
			found = rowsOf(op.Add, false)
		}
		out.inputs = joinInputs(in.inputs, found.inputs)
		maps.Copy(out.columns, found.columns)
	case rel.Project:
		for _, c := range op.Columns {
			out.set(c.Name, in.read(c.Value))
		}
	case rel.Aggregate:
		out.addBounds(op.Window, in)
		for _, c := range op.Calls {
			out.set(c.Name, in.read(c.Argument, c.Filter))
		}
	case rel.Over:
		for _, c := range op.Calls {
			out.set(c.Name, in.read(c.Argument, c.Filter, c.Default), in.ordered(op.Partition, op.Order))
		}
	case rel.TopN:
		if op.Window != nil && op.Window.Start != "" {
			out.addBounds(op.Window, in)
		}
		out.set(op.Number, in.ordered(op.Partition, op.Order))
	case rel.Windows:
		out.addBounds(&op.Window, in)
	case rel.Match:
		for _, m := range op.Measures {
			out.set(m.Name, in.read(m.Argument, m.Filter))
		}
	case rel.CurrentWatermark:
		out.set(op.Name, in.named(op.Of))
	case rel.Explode:
		for _, name := range []string{op.Position, op.Key, op.Element} {
			out.set(name, in.named(op.Column))
		}
	case rel.Unnest:
		for _, name := range n.Names() {
			if op.As == "" || name == op.As {
				out.set(name, in.read(op.Arrays[0]))
			}
		}
	case rel.Script: // a program may compute each field from any other
		all := in.named(n.Inputs[0].Names()...)
		for _, f := range op.Fields {
			out.set(f.Name, all)
		}
	default:
		t.err = fmt.Errorf("%s: the lineage of the operator %T is not known", n.Name, op)
	}
	return out
}

func (t *tracer) scan(n *rel.Node, op rel.Scan) *rows {
	in := t.open(n, op.Source, op.Declared)
	if in == nil {
		return rowsOf(nil, false)
	}
	appendsOnly := in.Source.Versioned && op.Follow != rel.FollowChanges && !TakesChanges(in.Options)
	r := rowsOf(op.Columns.Fields, appendsOnly, ofConnector(in.Source.Name, n.Name, in.Datasets())...)
	if op.Time != nil {
		if op.Time.Value != nil {
			r.set(op.Time.Field, r.read(op.Time.Value))
		}
		r.time = r.named(op.Time.Field)
	}
	return r
}

// lookedUp returns the dataset of a lookup, which has one of a table, a file and a URL.
func lookedUp(table, file, url string) api.Dataset {
	switch {
	case table != "":
		return Table(table)
	case file != "":
		return named(FilesDataset, file, "")
	default:
		return named(AddressDataset, url, "")
	}
}
