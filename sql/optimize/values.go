package optimize

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// Values is Meanings whatever the columns below a node are called. Its hashes are never stored.
//
//	Aggregate(sum(total) by n, Project(a AS total, b AS n))  =  Aggregate(sum(x) by y, Project(a AS x, b AS y))
func Values(nodes []*plan.Node) map[*plan.Node]Meaning {
	all := meanings{}
	for _, n := range nodes {
		switch op := n.Op.(type) {
		case plan.Aggregate:
			all[n] = all.complete(n, all.valuesOfAggregate(n, op))
		case plan.Watermark:
			op.Idle = 0
			all[n] = all.complete(n, all.valuesPassing(n, op))
		case plan.TopN, plan.Join, plan.Over, plan.Expect, plan.Windows, plan.WindowJoin, plan.IntervalJoin,
			plan.TemporalJoin, plan.LookupJoin, plan.Versions, plan.FirstRow, plan.Contenders, plan.Sort:
			all[n] = all.complete(n, all.valuesPassing(n, op))
		default:
			all[n] = all.of(n)
		}
	}
	return all
}

// Columns returns a hash of the values of each column. Nodes with equal Rows have equal values under equal hashes.
func (m Meaning) Columns() []string { return m.columns }

// columnFields matches the fields of operators that hold the name of an input's column.
var columnFields = regexp.MustCompile(`\.((Left|Right)?(Keys?|Time)|Partition|Column)(\[\d+\])?$`)

// operator returns a hash of an operator with the values of columns in place of their names.
func (known meanings) operator(op plan.Op, inputs []*plan.Node) string {
	return Hash(plan.FingerprintWith(op, func(path string, value any) any {
		switch v := value.(type) {
		case *expr.Expr:
			return known.value(v, inputs)
		case string:
			values := known.column(v, inputs)
			if values != "" && columnFields.MatchString(path) {
				return values
			}
			return v + values
		}
		return value
	}))
}

func (known meanings) valuesPassing(n *plan.Node, op plan.Op) (m Meaning) {
	if over, ok := op.(plan.Over); ok { // calls are named after their arguments
		over.Calls = slices.Clone(over.Calls)
		for i := range over.Calls {
			over.Calls[i].Name = ""
		}
		op = over
	}
	m.unfiltered = Hash(known.operator(op, n.Inputs), known.inputs(n, func(string) bool { return false }))
	added := 0
	for _, name := range n.Names() {
		value := known.column(name, n.Inputs)
		if value == "" {
			value, added = Hash(m.unfiltered, fmt.Sprint(added)), added+1
		}
		m.columns = append(m.columns, value)
	}
	return m
}

// valuesOfAggregate gives the columns hashes that do not depend on the rows, so that a renamed column is also
// recognized if a filter has changed.
func (known meanings) valuesOfAggregate(n *plan.Node, op plan.Aggregate) (m Meaning) {
	for _, key := range op.Keys {
		m.columns = append(m.columns, Hash("key", known.column(key, n.Inputs)))
	}
	window := known.operator(plan.Aggregate{Window: op.Window, TextKeys: op.TextKeys}, n.Inputs)
	m.unfiltered = Hash(append(slices.Sorted(slices.Values(m.columns)), window, known[n.Inputs[0]].Rows)...)
	for bound := range len(n.Schema.Fields) - len(op.Keys) - len(op.Calls) {
		m.columns = append(m.columns, Hash(window, fmt.Sprint(bound)))
	}
	for _, c := range op.Calls {
		function := c.Function // a column may have the same name
		c.Name, c.Function = "", ""
		m.columns = append(m.columns, Hash(function, known.operator(plan.Aggregate{Calls: []plan.Call{c}}, n.Inputs)))
	}
	return m
}
