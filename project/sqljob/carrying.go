package sqljob

import (
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/plan"
)

// A job is carrying from an upgrade in which views continue until a checkpoint of the new plan is committed. Its plan
// then has the nodes that hand over state.

// IsCarrying reports whether an operator is the sink of a view that has yet to take over from its previous query.
func IsCarrying(op *dataflow.Operator) bool {
	d, isView := change.DeclarationOf(op)
	return isView && d.Carry != nil || switchOption(op, spec.CarryOption) != ""
}

// IsContinued reports whether an operator is the sink of a view that has rows of an earlier query.
func IsContinued(op *dataflow.Operator) bool {
	d, isView := change.DeclarationOf(op)
	return isView && d.Continued != nil
}

// Carrying reports whether the job's state is complete only in a checkpoint of its own plan.
func (j *Job) Carrying() bool { return change.Carrying(j.plan) }

// Carried returns the job as it runs on after such a checkpoint has been committed.
func (j *Job) Carried() (*Job, error) {
	if !j.Carrying() {
		return j, nil
	}
	plain, _ := change.WithoutInherits(j.plan)
	for _, o := range change.OutputsOf(plain) {
		if view, ok := o.Op.(plan.Materialize); ok {
			view.Carry = nil
			o.Op = view
		}
	}
	return store(j.connectors, j.header, plain, j.target)
}
