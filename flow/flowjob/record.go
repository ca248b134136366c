package flowjob

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/nifi"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// flowFunctions has the functions of all flows.
var flowFunctions = nifi.With(dialect.FlowKernels())

// readsRecord reports whether an expression is the call that returns the whole row as JSON.
func readsRecord(e *expr.Expr) bool { return e.Op == "fn:"+nifi.Record && len(e.Args) == 0 }

// resolveRecord gives that call the names and values of all columns as arguments.
func (c *compiler) resolveRecord(n *yaml.Node, call *expr.Expr, in *shape) *expr.Expr {
	out := *call
	for _, f := range in.node.Schema.Fields {
		label := f.Name
		if label == plan.Rest && in.isValue() {
			label = nifi.WholeValue
		} else if label != plan.Rest && strings.HasPrefix(label, plan.Rest) {
			continue // provenance
		}
		name, err := flowFunctions.Parse(syntax.QuoteString(label, syntax.Spark))
		if err != nil {
			c.expressionFault(n, err)
			break
		}
		out.Args = append(out.Args, name, plan.Col(f.Name))
	}
	return &out
}
