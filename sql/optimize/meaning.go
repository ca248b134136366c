package optimize

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A Meaning has hashes of what a node computes. Nodes with equal hashes compute the same, whatever else their plans
// have: projections do not count, nor the order of filters, nor columns that no result depends on, nor the options of
// connectors. Equal queries may still get different hashes, which costs a rebuild and never a wrong row.
type Meaning struct {
	Rows string // which rows there are, whatever their columns
	All  string // the rows with the names, types and values of their columns, and their key

	unfiltered string   // Rows without the filters since the last other operator
	filters    []string // their conditions, sorted
	columns    []string // the values of each column
	layout     string   // the rows, the operator and the columns that reach it: all that its state depends on
	table      string   // the first that the rows come from
}

// Meanings returns the meaning of each node. A node comes after its inputs.
func Meanings(nodes []*plan.Node) map[*plan.Node]Meaning {
	all := meanings{}
	for _, n := range nodes {
		all[n] = all.of(n)
	}
	return all
}

// SameInput reports whether two scans read the same data.
func SameInput(a, b plan.Scan) bool {
	return a.Source.Name == b.Source.Name && slices.Equal(a.Datasets, b.Datasets)
}

type meanings map[*plan.Node]Meaning

func (known meanings) of(n *plan.Node) (m Meaning) {
	switch op := n.Op.(type) {
	case plan.Scan:
		m = scanMeaning(n, op)
	case plan.Input:
		m.unfiltered = Hash(n.Name, op.Mode.Signature(), op.Time)
		for _, f := range n.Schema.Fields {
			m.columns = append(m.columns, Hash(f.Name, f.Type.String()))
		}
	case plan.Filter:
		m = known[n.Inputs[0]]
		m.filters = slices.Clone(m.filters)
		for _, condition := range plan.Operands("and", op.Condition) {
			m.filters = append(m.filters, known.value(condition, n.Inputs))
		}
		slices.Sort(m.filters)
	case plan.Project:
		m = known[n.Inputs[0]]
		m.columns = nil
		for _, c := range op.Columns {
			m.columns = append(m.columns, known.value(c.Value, n.Inputs))
		}
	case plan.Write, plan.ViewSeed, plan.Seed:
		m = known[n.Inputs[0]]
	case plan.Materialize:
		m = known[n.Inputs[0]]
		m.unfiltered = Hash(append([]string{m.unfiltered}, op.PartitionBy...)...)
	case plan.Aggregate:
		m = known.ofAggregate(n, op)
	case plan.Watermark:
		op.Idle = 0
		m = known.passing(n, op)
	case plan.Explode:
		op.Discard = false
		m = known.passing(n, op)
	case plan.TopN, plan.Join, plan.Union, plan.Repeat, plan.Over, plan.Expect, plan.Normalize,
		plan.Periods, plan.During, plan.Stamp,
		plan.Windows, plan.WindowJoin, plan.IntervalJoin, plan.TemporalJoin, plan.LookupJoin, plan.Versions, plan.FirstRow, plan.Contenders, plan.Sort:
		m = known.passing(n, op)
	default: // it may depend on all its columns, and change any of them
		m.unfiltered = Hash(plan.Fingerprint(withoutLogin(op)), known.inputs(n, nil))
		for _, name := range n.Names() {
			m.columns = append(m.columns, Hash(m.unfiltered, name))
		}
	}
	return known.complete(n, m)
}

// complete adds the hashes that follow from the rows and the columns.
func (known meanings) complete(n *plan.Node, m Meaning) Meaning {
	m.Rows = Hash(append([]string{m.unfiltered}, m.filters...)...)
	m.All = Hash(m.Rows, m.describe(n, nil), fmt.Sprintf("%v %q", n.Key == nil, n.Key))
	m.layout, m.table = known.layoutOf(n, m.Rows), known.tableOf(n)
	return m
}

// withoutLogin returns an operator without the login of a lookup table's database, which does not change its rows.
// Neither does a new name of the table.
func withoutLogin(op plan.Op) plan.Op {
	table, ok := op.(plan.LookupTable)
	if table.FirstTable != "" {
		table.Table, table.FirstTable = table.FirstTable, ""
		return table
	}
	if !ok || table.Database.Name == "" {
		return op
	}
	options := table.Database.Options
	table.Database.Options = map[string][]string{"url": options["url"], "table": options["table"]}
	return table
}

func scanMeaning(n *plan.Node, op plan.Scan) (m Meaning) {
	rows := op
	rows.Source.Options, rows.Declared, rows.Columns, rows.Optional, rows.Order, rows.Identity = nil, nil, nil, nil, nil, nil
	rows.Format, rows.KeyFormat, rows.Zone = nil, nil, ""
	zone := op.Zone // it changes timestamps, and through the event time which rows are late
	if op.Format != nil {
		zone = op.Format.Zone
	} else if op.Follow != 0 { // a Delta table stores instants
		zone = ""
	}
	if op.Time != nil {
		rule := *op.Time
		rule.Lag, rule.Idle, rule.FollowClock, rule.MaxAhead = 0, 0, 0, 0
		rows.Time, rows.Zone = &rule, zone
	}
	m.unfiltered = Hash(BaseName(n.Name), plan.Fingerprint(rows))
	for _, f := range n.Schema.Fields {
		parts := append([]string{f.Name, f.Type.String()}, op.Source.Options["metadata."+f.Name]...)
		if zone != "" && strings.Contains(f.Type.String(), "timestamp") {
			parts = append(parts, zone)
		}
		m.columns = append(m.columns, Hash(parts...))
	}
	return m
}

// passing is for an operator that depends only on the columns that it names, and leaves those of its inputs as they are.
func (known meanings) passing(n *plan.Node, op plan.Op) (m Meaning) {
	m.unfiltered = Hash(plan.Fingerprint(op), known.inputs(n, NamedBy(op)))
	for _, name := range n.Names() {
		value := known.column(name, n.Inputs)
		if value == "" {
			value = Hash(m.unfiltered, name)
		}
		m.columns = append(m.columns, value)
	}
	return m
}

// ofAggregate lets each call depend on its own arguments, and not on the other calls.
func (known meanings) ofAggregate(n *plan.Node, op plan.Aggregate) (m Meaning) {
	groups := op
	groups.Calls, groups.Added = nil, 0
	m.unfiltered = Hash(plan.Fingerprint(groups), known.inputs(n, NamedBy(groups)))
	for _, name := range n.Names() {
		parts := []string{m.unfiltered, name}
		if i := slices.IndexFunc(op.Calls, func(c plan.Call) bool { return c.Name == name }); i >= 0 {
			call := plan.Aggregate{Calls: op.Calls[i : i+1]}
			parts = append(parts, plan.Fingerprint(call), known.inputs(n, NamedBy(call)))
		}
		m.columns = append(m.columns, Hash(parts...))
	}
	return m
}

// NamedBy returns a function that reports whether an operator names a column, in an expression or in any field.
func NamedBy(op plan.Op) func(column string) bool {
	read, fields := plan.Reads(plan.Exprs(op)...), strings.ToLower(plan.Fingerprint(op))
	return func(name string) bool {
		return read[strings.ToLower(name)] || strings.Contains(fields, strings.ToLower("="+strconv.Quote(name)))
	}
}

// inputs returns a hash of the rows of a node's inputs with some of their columns, or with all if counts is nil.
func (known meanings) inputs(n *plan.Node, counts func(column string) bool) string {
	var parts []string
	for _, in := range n.Inputs {
		parts = append(parts, known[in].Rows, known[in].describe(in, counts))
	}
	return Hash(parts...)
}

// describe returns a hash of the names, types and values of some columns of the node with this meaning. The order of
// the columns matters only if all count.
func (m Meaning) describe(n *plan.Node, counts func(column string) bool) string {
	var parts []string
	for i, f := range n.Schema.Fields {
		if counts == nil || counts(f.Name) {
			parts = append(parts, Hash(f.Name, f.Type.String(), m.columns[i]))
		}
	}
	if counts != nil {
		slices.Sort(parts)
	}
	return Hash(parts...)
}

// column returns the hash of the values of a column of the inputs, or "" if they have none of that name.
func (known meanings) column(name string, inputs []*plan.Node) string {
	var parts []string
	for side, in := range inputs {
		if i := in.Schema.Index(name); i >= 0 {
			parts = append(parts, strconv.Itoa(side), known[in].columns[i])
		}
	}
	switch {
	case parts == nil:
		return ""
	case len(inputs) == 1:
		return parts[1]
	}
	return Hash(parts...)
}

// value returns the hash of an expression. It is the same whether or not a part was computed by a projection below.
func (known meanings) value(e *expr.Expr, inputs []*plan.Node) string {
	if e.Op == "col" {
		value := known.column(e.Name[0], inputs)
		for _, field := range e.Name[1:] {
			value = Hash(value, field)
		}
		return value
	}
	own := *e
	own.Args = slices.Repeat([]*expr.Expr{{Op: "lit"}}, len(e.Args))
	t := own.Tree()
	var declared any // fmt prints a nil *column.Type alike, but only after it has recovered from a segmentation fault
	if t.Type != nil {
		declared = t.Type
	}
	parts := []string{own.Format(), fmt.Sprint(declared, t.Maybe)}
	for _, a := range e.Args {
		parts = append(parts, known.value(a, inputs))
	}
	return Hash(parts...)
}

func (known meanings) layoutOf(n *plan.Node, rows string) string {
	switch n.Op.(type) {
	case plan.Project, plan.Aggregate: // other columns do not reach them
		return Hash(rows, plan.Fingerprint(n.Op), known.inputs(n, NamedBy(n.Op)))
	}
	parts := []string{rows, plan.Fingerprint(withoutLogin(n.Op))}
	for _, in := range n.Inputs {
		parts = append(parts, known[in].All)
	}
	return Hash(parts...)
}

func (known meanings) tableOf(n *plan.Node) string {
	switch n.Op.(type) {
	case plan.Scan, plan.Input:
		return BaseName(n.Name)
	}
	for _, in := range n.Inputs {
		if known[in].table != "" {
			return known[in].table
		}
	}
	return ""
}
