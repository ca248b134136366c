package sqljob

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// DeletingInserts returns the tables from which the job's INSERTs may delete keys. Only its state knows those keys.
func (j *Job) DeletingInserts() (tables []string) {
	for _, o := range outputsOf(j.ownPlan()) {
		if !o.view && isKeyed(o) && mayDelete(queryOf(o), o.Inputs[0].Key) {
			tables = append(tables, o.table)
		}
	}
	return tables
}

// mayDelete reports whether the values that a row has in some columns may later be in no row of a node.
func mayDelete(n *plan.Node, key []string) bool {
	if n.Mode == plan.Append {
		return false
	}
	exceeds := func(columns []string) bool {
		return slices.ContainsFunc(key, func(name string) bool { return !column.ContainsFold(columns, name) })
	}
	switch op := n.Op.(type) {
	case plan.Project:
		var read []string
		for _, name := range n.Schema.Spelled(key) {
			read = slices.AppendSeq(read, maps.Keys(plan.Reads(op.Value(name))))
		}
		return mayDelete(n.Inputs[0], read)
	case plan.Expect:
		return mayDelete(n.Inputs[0], slices.AppendSeq(slices.Clip(key), maps.Keys(plan.Reads(op.Condition))))
	case plan.Aggregate:
		return exceeds(op.Keys) || mayDelete(n.Inputs[0], key)
	case plan.TopN:
		return exceeds(op.Partition) || n.Inputs[0].Mode != plan.Append
	case plan.Join:
		return op.Kind != plan.LeftJoin || exceeds(n.Inputs[0].Names()) || mayDelete(n.Inputs[0], key)
	}
	return true
}
