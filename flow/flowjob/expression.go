package flowjob

import (
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// These calls are no functions of values. The compiler replaces them by columns.
const (
	optionalCall = "fn:optional"
	originCall   = "fn:origin"
	tickCall     = "fn:tick"
)

var provenanceColumns = map[string]string{originCall: plan.OriginColumn, tickCall: plan.TickColumn}

// An expression is one of the file, with the values of its parameters. Its names are not resolved yet.
type expression struct {
	at   *yaml.Node
	tree *expr.Expr
}

// syntaxTree parses the text of a scalar. It returns nil after a fault.
func (c *compiler) syntaxTree(n *yaml.Node) syntax.Expr {
	if n.Kind != yaml.ScalarNode || n.Value == "" {
		c.at(n, "want an expression, such as price > 0")
		return nil
	}
	if i := strings.Index(n.Value, "${"); i >= 0 {
		c.within(n, i, "an expression names a parameter as :name")
		return nil
	}
	tree, err := syntax.ParseExpr(n.Value, syntax.Spark)
	if err != nil {
		c.expressionFault(n, err)
		return nil
	}
	return tree
}

// bind finds the functions and parameters of a tree that stands at n. It returns nil after a fault, or for a nil tree.
func (c *compiler) bind(n *yaml.Node, tree syntax.Expr) *expression {
	if tree == nil {
		return nil
	}
	e, err := c.flow.callable.Bind(tree)
	if err != nil {
		c.expressionFault(n, err)
		return nil
	}
	return &expression{n, e.With(c.values)}
}

// expression reads the text of a scalar. It returns nil after a fault.
func (c *compiler) expression(n *yaml.Node) *expression { return c.bind(n, c.syntaxTree(n)) }

// calls reports whether an expression has one of the calls that the compiler replaces.
func calls(e *expr.Expr, call string) bool {
	return e.Op == call || slices.ContainsFunc(e.Args, func(a *expr.Expr) bool { return calls(a, call) })
}

// resolve returns an expression over the columns of rows. It returns nil after a fault.
func (c *compiler) resolve(e *expression, in *shape) (out *expr.Expr) {
	if !c.clean(func() { out = c.resolveTree(e.at, e.tree, in, false) }) {
		return nil
	}
	out.Text = e.tree.Text
	if out.Volatile() && in.node.Mode == plan.Retract {
		c.at(e.at, "the query before this step takes rows back, and a Python function may give them other values then: declare it DETERMINISTIC if it never does, or call it before the query")
		return nil
	}
	if _, err := plan.Compile(out, in.node.Schema); err != nil {
		c.expressionFault(e.at, err)
		return nil
	}
	return out
}

func (c *compiler) resolveTree(n *yaml.Node, e *expr.Expr, in *shape, optional bool) *expr.Expr {
	if e.Op == optionalCall {
		if e.Args[0].Op != "col" {
			c.within(n, e.Pos, "optional(...) takes the name of a field")
		}
		return c.resolveTree(n, e.Args[0], in, true)
	}
	if readsRecord(e) {
		return c.resolveRecord(n, e, in)
	}
	if name, ok := provenanceColumns[e.Op]; ok {
		if !in.has(name) {
			c.within(n, e.Pos, "%s() is allowed only in select and set, which make a column of it, such as {source: origin()}", strings.TrimPrefix(e.Op, "fn:"))
		}
		return plan.Col(name)
	}
	out := *e
	out.Args = make([]*expr.Expr, len(e.Args))
	for i, a := range e.Args {
		out.Args[i] = c.resolveTree(n, a, in, false)
	}
	if e.Op != "col" {
		return &out
	}
	out.Maybe = optional
	switch {
	case in.has(e.Name[0]):
	case in.isValue():
		out.Name = append([]string{plan.Rest}, e.Name...)
	default:
		c.noColumn(n, e.Pos, e.Name[0], in)
	}
	return &out
}

// typed resolves an expression whose values form a column. untyped says that they are whatever the JSON had.
func (c *compiler) typed(e *expression, in *shape) (out *expr.Expr, untyped bool) {
	if out = c.resolve(e, in); out == nil {
		return nil, false
	}
	t, err := plan.TypeOf(out, in.node.Schema)
	switch {
	case err != nil:
		c.at(e.at, "the type of %q depends on the record: declare the fields that it reads, or write cast(... as double)", e.at.Value)
		return nil, false
	case !t.IsVariant():
		return out, false
	case out.Op == "col":
		return out, in.isUntyped(out.Name[0]) || len(out.Name) > 1
	}
	return out, out.Op != "fn:parse_json" // who calls that wants what JSON has
}

// noColumn reports a name that rows do not have, at an offset in the text of n.
func (c *compiler) noColumn(n *yaml.Node, offset int, name string, in *shape) {
	var known []string
	for _, f := range in.node.Schema.Fields {
		if !strings.HasPrefix(f.Name, plan.Rest) {
			known = append(known, f.Name)
		}
	}
	switch near := dataflow.Nearest(name, known); {
	case near != "":
		c.within(n, offset, "the rows have no %q here: did you mean %q?", name, near)
	case in.open:
		c.within(n, offset, "the rows have no %q here, because an earlier step removed it", name)
	default:
		c.within(n, offset, "the rows have no %q here, only %s", name, strings.Join(known, ", "))
	}
}

// cutShort reports a text that YAML has ended at a comma, within { } or [ ]. It has unclosed brackets then.
func (c *compiler) cutShort(n *yaml.Node, brackets ...string) bool {
	unclosed := func(pair string) bool { return strings.Count(n.Value, pair[:1]) > strings.Count(n.Value, pair[1:]) }
	if n.Style != 0 || !slices.ContainsFunc(brackets, unclosed) {
		return false
	}
	c.at(n, "%s ends too early: text with a comma or a bracket in it needs quotes here, \"%s...\"", n.Value, n.Value)
	return true
}

// expressionFault reports an error in the SQL text of n, at its place.
func (c *compiler) expressionFault(n *yaml.Node, err error) {
	e, located := errors.AsType[*syntax.Error](err)
	switch {
	case c.cutShort(n, "()", "[]"):
	case !located:
		c.at(n, "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	case e.Code == expr.UnknownFunction:
		c.within(n, e.Pos, "there is no function %q: %s", e.Name, unknownFunction(e.Name))
	case e.Code == expr.MissingParameter:
		c.noParameter(n, e.Pos, e.Name)
	default:
		c.within(n, e.Pos, "%s", e.Message)
	}
}
