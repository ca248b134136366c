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
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
)

// A tracer follows datasets and columns through the nodes of one plan. It visits each node once.
type tracer struct {
	connectors *spec.Registry
	queries    map[string]*plan.Node // the nodes of an SQL job before optimization, by the name of the node that writes them
	views      map[*plan.Node]string // those of them that have the rows of a view
	traced     map[*plan.Node]*rows
	err        error
}

func newTracer(connectors *spec.Registry) *tracer {
	return &tracer{connectors: connectors, queries: map[string]*plan.Node{}, traced: map[*plan.Node]*rows{}}
}

// rows says where the rows of a node come from.
type rows struct {
	inputs  []api.Input
	columns map[string]origins // by name in lower case
	time    origins            // of the event time
	// records has the columns that hold whole records of a dataset, raw or parsed, as the value of read_kafka does.
	records map[string]bool
}

// rowsOf returns the rows of datasets with some columns.
func rowsOf(fields []column.Field, appendsOnly bool, datasets ...api.Dataset) *rows {
	r := &rows{inputs: inputsOf(appendsOnly, datasets...), columns: map[string]origins{}, records: map[string]bool{}}
	for _, f := range fields {
		r.set(f.Name, columnOf(publicName(f.Name), datasets...))
	}
	return r
}

func publicName(name string) string {
	if name == plan.Rest {
		return AnyColumn
	}
	return name
}

func (r *rows) set(name string, from ...origins) {
	r.columns[strings.ToLower(name)] = union(from...)
	delete(r.records, name)
}

// isRecord reports whether an expression is a whole record. A part of one, or a struct around one, has other fields.
func (r *rows) isRecord(e *expr.Expr) bool {
	if slices.Contains([]string{"cast", "fn:decode", "fn:from_json", "fn:from_avro"}, e.Op) {
		return r.isRecord(e.Args[0])
	}
	return e.Op == "col" && len(e.Name) == 1 && r.records[e.Name[0]]
}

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
		case e.Op == "index" && e.Args[1].Op == "lit" && e.Args[1].Val.Kind == column.TextScalar && r.isRecord(e.Args[0]):
			all = append(all, r.read(e.Args[0]).field(e.Args[1].Val.Text()))
		case e.Op != "col":
			todo = append(todo, e.Args...)
		case e.Name[0] == plan.Rest && len(e.Name) > 1:
			all = append(all, r.named(plan.Rest).member(e.Name[1]))
		case len(e.Name) > 1 && r.records[e.Name[0]]:
			all = append(all, r.named(e.Name[0]).field(e.Name[1]))
		default:
			all = append(all, r.named(e.Name[0]))
		}
	}
	return union(all...)
}

// ordered returns the origins of the columns by which rows are numbered.
func (r *rows) ordered(partition []string, order []plan.SortKey) origins {
	names := slices.Clone(partition)
	for _, k := range order {
		names = append(names, k.Column)
	}
	return r.named(names...)
}

// addBounds adds the start and the end of a window, which may be nil, over the rows in.
func (r *rows) addBounds(w *plan.Window, in *rows) {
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
		if f.Name != plan.Rest {
			c.Type = f.Type.String()
		}
		all = append(all, c)
	}
	return all
}

// input returns the rows of a node as those that read it see them.
func (t *tracer) input(n *plan.Node) *rows {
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
func (t *tracer) merged(n *plan.Node) *rows {
	r := &rows{columns: map[string]origins{}, records: map[string]bool{}}
	for _, node := range n.Inputs {
		in := t.input(node)
		r.inputs, r.time = joinInputs(r.inputs, in.inputs), union(r.time, in.time)
		for _, name := range node.Names() {
			whole := in.records[name] && (r.records[name] || len(r.named(name)) == 0) // in all inputs of a union
			r.set(name, r.named(name), in.named(name))
			r.records[name] = whole
		}
	}
	return r
}

// compute applies the operator of a node. The result may have more columns than the node.
func (t *tracer) compute(n *plan.Node) *rows {
	in := t.merged(n)
	out := &rows{inputs: in.inputs, columns: maps.Clone(in.columns), time: in.time, records: maps.Clone(in.records)}
	switch op := n.Op.(type) {
	case plan.Branch, plan.Contenders, plan.Deduplicate, plan.Expect, plan.Filter, plan.FirstRow, plan.Materialize, plan.Normalize,
		plan.OnlyDeclared, plan.Repeat, plan.Route, plan.Sample, plan.Sort, plan.Spread, plan.Throttle, plan.Upserts, plan.Versions, plan.Write:
		// These choose or repeat rows.
	case plan.Updates:
		// It drops retractions.
	case plan.IntervalJoin, plan.Join, plan.TemporalJoin, plan.Union, plan.WindowJoin:
		// The two sides of a join have no name in common.
	case plan.LookupJoin:
		out.inputs = joinInputs(t.input(n.Inputs[0]).inputs, asLookups(t.input(n.Inputs[1]).inputs))
	case plan.Input, plan.Mirror, plan.Provenance, plan.Values:
		// Their own columns come from no dataset.
	case plan.Scan:
		return t.scan(n, op)
	case plan.LookupTable:
		if op.Database.Name != "" {
			return t.scan(n, plan.Scan{Source: op.Database, Columns: op.Columns})
		}
		return rowsOf(op.Columns.Fields, false, lookedUp(op.Table, "", op.URL))
	case plan.Lookup:
		found := rowsOf(op.Add, false, lookedUp(op.Table, op.File, op.URL))
		if op.Query != nil { // only the database knows which tables that reads
			found = rowsOf(op.Add, false)
		}
		out.inputs = joinInputs(in.inputs, asLookups(found.inputs))
		maps.Copy(out.columns, found.columns)
	case plan.Project:
		for _, c := range op.Columns {
			out.set(c.Name, in.read(c.Value))
			out.records[c.Name] = in.isRecord(c.Value)
		}
	case plan.Aggregate:
		out.addBounds(op.Window, in)
		for _, c := range op.Calls {
			out.set(c.Name, in.read(c.Argument, c.Filter))
		}
	case plan.Over:
		for _, c := range op.Calls {
			out.set(c.Name, in.read(c.Argument, c.Filter, c.Default), in.ordered(op.Partition, op.Order))
		}
	case plan.TopN:
		if op.Window != nil && op.Window.Start != "" {
			out.addBounds(op.Window, in)
		}
		out.set(op.Number, in.ordered(op.Partition, op.Order))
	case plan.Windows:
		out.addBounds(&op.Window, in)
	case plan.Match:
		for _, m := range op.Measures {
			out.set(m.Name, in.read(m.Argument, m.Filter))
		}
	case plan.Watermark, plan.Seed, plan.ViewSeed: // they change no value
	case plan.Inherit, plan.Idle:
		return t.input(n.Inputs[0])
	case plan.During, plan.Stamp:
		// The time comes from no dataset.
	case plan.Periods:
		for _, c := range op.Tests {
			out.set(c.Name, in.read(c.Value))
		}
	case plan.CurrentWatermark:
		out.set(op.Name, in.named(op.Of))
	case plan.Explode:
		for _, name := range []string{op.Position, op.Key, op.Element} {
			out.set(name, in.named(op.Column))
		}
	case plan.Unnest:
		for _, name := range n.Names() {
			if op.As == "" || name == op.As {
				out.set(name, in.read(op.Arrays[0]))
			}
		}
	case plan.Script: // a program may compute each field from any other
		all := in.named(n.Inputs[0].Names()...)
		for _, f := range op.Fields {
			out.set(f.Name, all)
		}
	default:
		t.err = fmt.Errorf("%s: the lineage of the operator %T is not known", n.Name, op)
	}
	return out
}

func (t *tracer) scan(n *plan.Node, op plan.Scan) *rows {
	in := t.open(n, op.Source, op.Declared)
	if in == nil {
		return rowsOf(nil, false)
	}
	appendsOnly := in.Source.Versioned && op.Follow != plan.FollowChanges && !TakesChanges(in.Options)
	r := rowsOf(op.Columns.Fields, appendsOnly, ofConnector(in.Source.Name, n.Name, in.Datasets())...)
	r.records["value"] = op.Format != nil && op.Format.Name == record.Raw && op.Format.Fields[0].Name == "value"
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
