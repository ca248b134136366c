package exec

import "github.com/weirstream/weir/sql/plan"

// An aggBuilder adds the operators of the aggregates of one plan.
type aggBuilder struct {
	*opBuilder
	bypassed   map[*plan.Node]bool       // the nodes that an aggregate computes for its view, and that need no operator
	groupViews map[*plan.Node]*groupView // by aggregate; see findGroupViews
}
