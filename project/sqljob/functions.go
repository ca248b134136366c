package sqljob

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// Functions returns the Python functions of the job's text.
func (h *header) Functions() udf.Bundle { return h.Used }

// Python returns the runtime of the job's functions.
func (j *Job) Python() *udf.Runtime { return j.python }

// allFunctions returns those that the stored plans may call.
func (h *header) allFunctions() udf.Bundle { return h.Used.With(h.Retired...) }

// forgetFunctions leaves only those retired functions that a plan still calls.
func (h *header) forgetFunctions(p *plan.Plan) {
	var called udf.Bundle
	for _, n := range p.Nodes {
		called = called.With(h.Retired.CalledBy(plan.Exprs(n.Op))...)
	}
	h.Retired = slices.DeleteFunc(called, func(f *udf.Function) bool { return len(h.Used.With(f)) == len(h.Used) })
}
