package resolve

import (
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/sql/plan"
)

// PlanCalls returns basic calls as calls of a plan, without names.
func PlanCalls(calls []dialect.BasicCall) (all []plan.Call) {
	for _, c := range calls {
		all = append(all, plan.Call{
			Function: c.Function, Argument: c.Argument, Distinct: c.Distinct, Filter: c.Filter, Wide: c.Wide,
		})
	}
	return all
}
