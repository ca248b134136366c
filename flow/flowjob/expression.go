package flowjob

import (
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/extension"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// The compiler replaces these calls by columns.
const (
	originCall = "origin"
	tickCall   = "tick"
)

var provenanceColumns = map[string]string{originCall: plan.OriginColumn, tickCall: plan.TickColumn}

// An expression is one of the file. Its names are not resolved yet.
type expression struct {
	at   *yaml.Node
	tree syntax.Expr
	text string // which names it in messages and in the guards of state
}

func columnNamed(at *yaml.Node, name string) *expression {
	return &expression{at, &syntax.Column{Name: syntax.NewName(name)}, plan.Col(name).Text}
}

// callName returns the function that a node calls, in lower case, or "".
func callName(n syntax.Node) string {
	if call, ok := n.(*syntax.Call); ok {
		return strings.ToLower(call.Name.String())
	}
	return ""
}

// bareCall is callName for a call without arguments or clauses.
func bareCall(n syntax.Node) string {
	if call, ok := n.(*syntax.Call); ok && len(call.Args) == 0 && call.Filter == nil && call.Over == nil {
		return callName(n)
	}
	return ""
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
	tree, err := syntax.ParseExpr(n.Value, c.flow.grammar())
	if err != nil {
		c.expressionFault(n, err)
		return nil
	}
	return tree
}

// checked returns the expression of a tree that stands at n, if its functions exist. That can be said even where an
// earlier mistake hides the columns. It returns nil after a fault, or for a nil tree.
func (c *compiler) checked(n *yaml.Node, tree syntax.Expr) *expression {
	known := tree != nil
	syntax.Walk(tree, func(x syntax.Node) bool {
		if name := callName(x); known && name != "" && !c.scope().HasFunction(name) {
			known = false
			c.within(n, x.(*syntax.Call).Name[0].From, "there is no function %q: %s", name, c.unknownFunction(name))
		}
		return known
	})
	if !known {
		return nil
	}
	e := &expression{n, tree, syntax.Print(tree, syntax.Spark)}
	if c.flow.scope.Dialect != dialect.Flow { // where a record may have a field of such a name
		e.tree = syntax.Replace(tree, clockCall)
	}
	return e
}

// clockCall returns the call for a word such as CURRENT_DATE, and nil for any other node.
func clockCall(n syntax.Node) syntax.Node {
	words := []string{"current_date", "current_timestamp", "localtimestamp"}
	if x, ok := n.(*syntax.Column); ok && !x.Name[0].Quoted && column.ContainsFold(words, x.Name.String()) {
		return &syntax.Call{Span: x.Span, Name: x.Name}
	}
	return nil
}

// expression reads the text of a scalar. It returns nil after a fault.
func (c *compiler) expression(n *yaml.Node) *expression { return c.checked(n, c.syntaxTree(n)) }

// calls reports whether an expression calls a function without arguments.
func (e *expression) calls(name string) (found bool) {
	syntax.Walk(e.tree, func(n syntax.Node) bool {
		found = found || bareCall(n) == name
		return !found
	})
	return found
}

// scope returns what the flow's expressions mean with the compiler's parameters.
func (c *compiler) scope() dialect.Scope {
	s := c.flow.scope
	s.Records = &dialect.Records{Parameters: c.values}
	return s
}

// resolve returns an expression over the columns of rows. It returns nil after a fault.
func (c *compiler) resolve(e *expression, in *shape) *expr.Expr { return c.bind(c.scope().Expr, e, in) }

// A binding is a method of a dialect.Scope.
type binding func(syntax.Expr, *column.Schema) (*expr.Expr, error)

func (c *compiler) bind(with binding, e *expression, in *shape) *expr.Expr {
	var tree syntax.Expr
	if !c.clean(func() { tree = c.resolveNames(e, in) }) {
		return nil
	}
	out, err := with(tree, in.node.Schema)
	switch {
	case err != nil:
		c.expressionFault(e.at, err)
	case !out.Volatile() || in.node.Mode != plan.Retract:
		c.checkUnnamedDialect(e, tree, in.node.Schema)
		out.Text = e.text
		return out
	case out.Externals() != nil:
		c.at(e.at, "the query before this step takes rows back, and a Python function may give them other values then: "+
			"declare it DETERMINISTIC if it never does, or call it before the query")
	default:
		c.at(e.at, "the query before this step takes rows back, and the clock or a random value would differ then: "+
			"compute the value before the query")
	}
	return nil
}

// resolveNames returns the tree with the names that the columns have in the plan.
func (c *compiler) resolveNames(e *expression, in *shape) syntax.Expr {
	return syntax.Replace(e.tree, func(n syntax.Node) syntax.Node {
		x, isColumn := n.(*syntax.Column)
		switch call := bareCall(n); {
		case call == extension.RecordFunction:
			return &syntax.Call{Span: n.Pos(), Name: syntax.NewName(call), Args: recordArguments(in)}
		case provenanceColumns[call] != "":
			if !in.has(provenanceColumns[call]) {
				c.within(e.at, n.Pos().From,
					"%s() is allowed only in select and set, which make a column of it, such as {source: origin()}", call)
			}
			return &syntax.Column{Span: n.Pos(), Name: syntax.NewName(provenanceColumns[call])}
		case !isColumn || in.has(x.Name[0].Name):
		case in.isValue():
			return &syntax.Column{Span: x.Span, Name: append(syntax.NewName(plan.Rest), x.Name...)}
		case clockCall(x) != nil:
			return clockCall(x)
		default:
			c.noColumn(e.at, x.From, x.Name[0].Name, in)
		}
		return nil
	})
}

// recordArguments returns the names and values of all columns, for the call that returns the whole row as JSON.
func recordArguments(in *shape) (args []syntax.Expr) {
	for _, f := range in.node.Schema.Fields {
		label := f.Name
		if label == plan.Rest && in.isValue() {
			label = extension.WholeValue
		} else if label != plan.Rest && strings.HasPrefix(label, plan.Rest) {
			continue // provenance
		}
		args = append(args, &syntax.Literal{Kind: syntax.String, Value: label}, &syntax.Column{Name: syntax.NewName(f.Name)})
	}
	return args
}

// typed resolves an expression whose values form a column. untyped says that they are whatever the JSON had.
func (c *compiler) typed(e *expression, in *shape) (out *expr.Expr, untyped bool) {
	if out = c.bind(c.scope().Typed, e, in); out == nil {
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
	return out, !dialect.MakesVariant(out)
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
	c.at(n, "%s is cut off, because a comma ends a value within { } or [ ]: "+
		"quote the whole value, as in \"%s...\"", n.Value, n.Value)
	return true
}

// expressionFault reports an error in the SQL text of n, at its place.
func (c *compiler) expressionFault(n *yaml.Node, err error) {
	e, located := errors.AsType[*syntax.Error](err)
	switch {
	case c.cutShort(n, "()", "[]"):
	case !located:
		c.at(n, "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	case e.Code == expr.MissingParameter:
		c.noParameter(n, e.Pos, e.Name)
	default:
		c.within(n, e.Pos, "%s", e.Message)
	}
}
