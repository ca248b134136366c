package resolve

import (
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// This file inspects syntax, and makes the syntax to which other constructs are rewritten.

func nameOf(x *syntax.Call) string { return strings.ToLower(x.Name.String()) }

func textOf(x syntax.Node) string { return syntax.Print(x, syntax.Spark) }

func is[T syntax.Node](n syntax.Node) bool {
	_, ok := n.(T)
	return ok
}

func isStar(x syntax.Expr) bool { return is[*syntax.Star](x) }

func isKeywordAll(x syntax.Expr) bool {
	word, ok := x.(*syntax.Keyword)
	return ok && word.Word == "ALL"
}

// search returns the outermost nodes that match. It does not look into subqueries.
func search(match func(syntax.Node) bool, roots ...syntax.Node) (found []syntax.Node) {
	for _, root := range roots {
		syntax.Walk(root, func(n syntax.Node) bool {
			if match(n) {
				found = append(found, n)
				return false
			}
			return !is[*syntax.Query](n)
		})
	}
	return found
}

func contains(n syntax.Node, match func(syntax.Node) bool) bool { return search(match, n) != nil }

// splitAnd returns the operands of the ANDs of a condition, which may be nil.
func splitAnd(x syntax.Expr) (all []syntax.Expr) {
	for todo := []syntax.Expr{x}; x != nil && len(todo) > 0; {
		next := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if and, ok := next.(*syntax.Binary); ok && and.Op == "AND" {
			todo = append(todo, and.Right, and.Left)
		} else {
			all = append(all, next)
		}
	}
	return all
}

// itemsOf returns the items of a row, or any other expression alone.
func itemsOf(x syntax.Expr) []syntax.Expr {
	if row, ok := x.(*syntax.Row); ok {
		return row.Items
	}
	return []syntax.Expr{x}
}

func callOf(at syntax.Node, name string, args ...syntax.Expr) *syntax.Call {
	return &syntax.Call{Span: at.Pos(), Name: syntax.Name{{Name: name}}, Args: args}
}

func literalOf(at syntax.Node, kind syntax.LiteralKind, value string) syntax.Expr {
	return &syntax.Literal{Span: at.Pos(), Kind: kind, Value: value}
}

func stringOf(at syntax.Node, value string) syntax.Expr { return literalOf(at, syntax.String, value) }

func nullOf(at syntax.Node) syntax.Expr { return literalOf(at, syntax.Null, "") }

// infix returns left op right, or right alone if left is nil.
func infix(left syntax.Expr, op string, right syntax.Expr) syntax.Expr {
	if left == nil {
		return right
	}
	return &syntax.Binary{Span: left.Pos(), Op: op, Left: left, Right: right}
}

func itemOf(x syntax.Expr, alias string) *syntax.SelectItem {
	return &syntax.SelectItem{Span: x.Pos(), X: x, Alias: syntax.Ident{Name: alias}}
}

func selectAll(at syntax.Node) *syntax.Select {
	return &syntax.Select{Span: at.Pos(), Items: []*syntax.SelectItem{itemOf(&syntax.Star{Span: at.Pos()}, "")}}
}

// relocate returns a copy of another text's syntax, in which every node has the position of at.
func relocate[N syntax.Node](n N, at syntax.Node) N {
	span := reflect.ValueOf(at.Pos())
	return syntax.Rewrite(n, func(n syntax.Node) syntax.Node {
		reflect.ValueOf(n).Elem().FieldByName("Span").Set(span)
		return n
	})
}
