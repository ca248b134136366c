package change

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file finds which columns of the lake's tables can affect which part of an output, so that exceptions upstream
// reach it. Unlike the lineage that users read, it counts the columns that only choose, join or group rows. Where it does
// not know an operator, every column affects the rows.

// A tableColumn is a column of a table of the lake, in lower case.
type tableColumn struct{ table, name string }

// An influence has the columns of tables on which the rows of a node depend, and those on which each column does.
type influence struct {
	rows    []tableColumn
	columns map[string][]tableColumn // by the name in lower case
}

// of returns the influence on the columns that a function chooses.
func (in influence) of(chooses func(name string) bool) (all []tableColumn) {
	for name, from := range in.columns {
		if chooses(name) {
			all = append(all, from...)
		}
	}
	return distinct(all)
}

func (in influence) ofExprs(all ...*expr.Expr) []tableColumn {
	read := plan.Reads(all...)
	return in.of(func(name string) bool { return read[name] })
}

func distinct(all []tableColumn) []tableColumn {
	slices.SortFunc(all, func(a, b tableColumn) int {
		return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.name, b.name))
	})
	return slices.Compact(all)
}

// InputsOf returns the lineage from each table of the lake that an output reads.
func InputsOf(output *plan.Node) (inputs []coverage.Input) {
	known := map[*plan.Node]influence{}
	for _, n := range Only(new(plan.Plan), output).Nodes {
		known[n] = influenceOn(n, known)
	}
	inputOf := func(c tableColumn) *coverage.Input {
		i := slices.IndexFunc(inputs, func(in coverage.Input) bool { return in.Table == c.table })
		if i < 0 {
			i, inputs = len(inputs), append(inputs, coverage.Input{Table: c.table, Columns: map[string][]string{}})
		}
		return &inputs[i]
	}
	top := known[output]
	for _, c := range top.rows {
		in := inputOf(c)
		if c.name != "" {
			in.Rows = append(in.Rows, c.name)
		}
	}
	for _, name := range output.Inputs[0].Names() {
		for _, c := range top.columns[strings.ToLower(name)] {
			if !slices.Contains(top.rows, c) {
				inputOf(c).Columns[c.name] = append(inputOf(c).Columns[c.name], name)
			}
		}
	}
	return inputs
}

// influenceOn returns the influence on a node from those on its inputs.
func influenceOn(n *plan.Node, known map[*plan.Node]influence) influence {
	in := influence{columns: map[string][]tableColumn{}}
	for _, input := range n.Inputs {
		in.rows = append(in.rows, known[input].rows...)
		for _, name := range input.Names() {
			name = strings.ToLower(name)
			in.columns[name] = distinct(slices.Concat(in.columns[name], known[input].columns[name]))
		}
	}
	out := influence{rows: in.rows, columns: maps.Clone(in.columns)}
	chooses := func(string) bool { return true } // the columns that decide the rows
	switch op := n.Op.(type) {
	case plan.Scan:
		out.readTable(LakeTableOf(op), op.Columns.Fields)
		if op.Time != nil { // the event time decides which rows are late
			out.rows = slices.Concat(out.rows, out.columns[strings.ToLower(op.Time.Field)], out.ofExprs(plan.Exprs(op.Time)...))
		}
	case plan.LookupTable:
		out.readTable(op.Table, op.Columns.Fields)
	case plan.Lookup:
		out.readTable(op.Table, append([]column.Field{{Name: op.Key}}, op.Add...))
		out.rows = append(out.rows, out.columns[strings.ToLower(op.Key)]...)
	case plan.Materialize, plan.Write, plan.Seed, plan.ViewSeed, plan.Inherit, plan.Idle, plan.Union:
		chooses = func(string) bool { return false }
	case plan.Project:
		chooses = func(string) bool { return false }
		for _, c := range op.Columns {
			out.columns[strings.ToLower(c.Name)] = in.ofExprs(c.Value)
		}
	case plan.Aggregate:
		chooses = optimize.NamedBy(plan.Aggregate{Keys: op.Keys, Window: op.Window})
		for _, c := range op.Calls {
			out.columns[strings.ToLower(c.Name)] = in.of(optimize.NamedBy(plan.Aggregate{Calls: []plan.Call{c}}))
		}
	case plan.Filter, plan.Expect, plan.TopN, plan.Over, plan.Join, plan.WindowJoin, plan.IntervalJoin, plan.TemporalJoin,
		plan.LookupJoin, plan.Windows, plan.Watermark, plan.Explode, plan.Normalize, plan.Upserts, plan.FirstRow, plan.Sort:
		chooses = optimize.NamedBy(op)
	}
	out.rows = distinct(slices.Concat(out.rows, in.of(chooses)))
	return out
}

// readTable adds some columns of a table of the lake. The name is empty for any other input.
func (in *influence) readTable(table string, fields []column.Field) {
	if table = view.WithoutQuery(table); table == "" {
		return
	}
	in.rows = append(in.rows, tableColumn{table, ""}) // so that the table is an input even if no column is read
	for _, f := range fields {
		name := strings.ToLower(f.Name)
		if f.Name == plan.Rest {
			in.rows = append(in.rows, tableColumn{table, coverage.AnyColumn})
			continue
		}
		in.columns[name] = append(slices.Clip(in.columns[name]), tableColumn{table, name})
	}
}
