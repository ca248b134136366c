package prune

import (
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// AnyList returns a node of DuckDB's tree as a list, or nil if it is none.
func AnyList(x any) []any { l, _ := x.([]any); return l }

// A Scan says which files of a table a statement reads.
type Scan struct {
	Table        string
	Files, Of    int
	Bytes, Whole int64
	Partitions   bool // files and of count partitions, and whole is not known
}

// Predicate returns a condition on some columns that holds for every row that passes, or nil if it knows none.
// The receiver may be nil.
func (w *Where) Predicate(schema *deltalake.Schema, s Session) *deltalake.Expr {
	if w == nil {
		return nil
	}
	t := Table{Session: s, Column: func(n syntax.Node) ([]string, *deltalake.Type) {
		c, ok := n.(*syntax.Column)
		if !ok {
			return nil, nil
		}
		i := schema.Index(w.columnOf(c))
		if i < 0 {
			return nil, nil
		}
		return []string{schema.Fields[i].Name}, schema.Fields[i].Type
	}}
	condition, reads := w.condition(), false
	syntax.Walk(condition, func(n syntax.Node) bool {
		path, _ := t.Column(n)
		reads = reads || path != nil
		return !reads
	})
	if !reads {
		return nil
	}
	f := t.Filter(condition)
	if f.Rows == nil {
		return nil
	}
	return f.Described(f.Rows.Format())
}

var (
	operators = map[any]string{
		"COMPARE_EQUAL": "=", "COMPARE_NOTEQUAL": "<>", "COMPARE_LESSTHAN": "<", "COMPARE_GREATERTHAN": ">",
		"COMPARE_LESSTHANOREQUALTO": "<=", "COMPARE_GREATERTHANOREQUALTO": ">=",
		"CONJUNCTION_AND": "AND", "CONJUNCTION_OR": "OR",
	}
	literalKinds = map[any]syntax.LiteralKind{
		"NULL_LITERAL": syntax.Null, "BOOLEAN": syntax.Bool, "INTEGER": syntax.Number, "NUMERIC": syntax.Number,
		"STRING": syntax.String,
	}
)

func object(x any) map[string]any { o, _ := x.(map[string]any); return o }
func text(x any) string           { s, _ := x.(string); return s }

// expression converts a node of DuckDB's tree. A node that no filter can use becomes an empty Raw.
func expression(tree any) syntax.Expr {
	node := object(tree)
	var children []syntax.Expr
	for _, child := range AnyList(node["children"]) {
		children = append(children, expression(child))
	}
	switch kind := node["type"]; kind {
	case "COLUMN_REF":
		var name syntax.Name
		for _, part := range AnyList(node["column_names"]) {
			name = append(name, syntax.NewName(text(part))...)
		}
		return &syntax.Column{Name: name}
	case "VALUE_CONSTANT":
		return literal(object(node["literal"]))
	case "VALUE_PARAMETER":
		if name, ok := strings.CutPrefix(text(node["identifier"]), "p_"); ok {
			return &syntax.Param{Name: name}
		}
	case "OPERATOR_CAST":
		return cast(node)
	case "FUNCTION":
		return call(node)
	case "OPERATOR_NOT":
		return &syntax.Unary{Op: "NOT", X: children[0]}
	case "OPERATOR_IS_NULL", "OPERATOR_IS_NOT_NULL":
		return &syntax.Is{X: children[0], Not: kind == "OPERATOR_IS_NOT_NULL", What: "NULL"}
	case "COMPARE_IN":
		return &syntax.In{X: children[0], List: children[1:]}
	case "COMPARE_BETWEEN":
		return &syntax.Between{X: expression(node["input"]), Low: expression(node["lower"]), High: expression(node["upper"])}
	case "CONJUNCTION_AND", "CONJUNCTION_OR":
		chain := children[0]
		for _, child := range children[1:] {
			chain = &syntax.Binary{Op: operators[kind], Left: chain, Right: child}
		}
		return chain
	default:
		if op := operators[kind]; op != "" {
			return &syntax.Binary{Op: op, Left: expression(node["left"]), Right: expression(node["right"])}
		}
	}
	return &syntax.Raw{}
}

func literal(node map[string]any) syntax.Expr {
	value := text(node["text"])
	kind, ok := literalKinds[node["kind"]]
	switch {
	case !ok:
		return &syntax.Raw{}
	case kind == syntax.Bool:
		value = strings.ToUpper(value)
	case kind == syntax.Number && strings.HasPrefix(value, "-"):
		return &syntax.Unary{Op: "-", X: &syntax.Literal{Kind: kind, Value: value[1:]}}
	}
	return &syntax.Literal{Kind: kind, Value: value}
}

// cast converts a cast to a primitive type.
func cast(node map[string]any) syntax.Expr {
	to := object(node["type_expr"])
	t := &syntax.Type{Name: strings.ToLower(sqltext.PlainType(strings.ToUpper(text(to["type_name"]))))}
	for _, child := range AnyList(to["children"]) {
		n, ok := expression(child).(*syntax.Literal)
		if !ok || n.Kind != syntax.Number {
			return &syntax.Raw{}
		}
		t.Args = append(t.Args, n.Value)
	}
	if to["schema"] != "" || strings.Trim(t.Name, "abcdefghijklmnopqrstuvwxyz0123456789_ ") != "" {
		return &syntax.Raw{}
	}
	return &syntax.Cast{X: expression(node["child"]), Type: t, Try: node["try_cast"] == true}
}

func call(node map[string]any) syntax.Expr {
	name := text(node["function_name"])
	var args []syntax.Expr
	for _, argument := range AnyList(node["arguments"]) {
		if object(argument)["name"] != "" {
			return &syntax.Raw{}
		}
		args = append(args, expression(object(argument)["expression"]))
	}
	switch {
	case node["schema"] != "":
		return &syntax.Raw{}
	case len(args) == 2 && (name == "+" || name == "-" || name == "*" || name == "||"):
		return &syntax.Binary{Op: name, Left: args[0], Right: args[1]}
	}
	return &syntax.Call{Name: syntax.Name{{Name: name}}, Args: args}
}
