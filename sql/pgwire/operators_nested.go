package pgwire

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// fieldsOf returns the values of (a, b) or ROW(a, b), and nil for other expressions.
func fieldsOf(x syntax.Expr) []syntax.Expr {
	if row, ok := x.(*syntax.Row); ok {
		return row.Items
	}
	if call := callOf(x, "row"); call != nil {
		return call.Args
	}
	return nil
}

// rowComparison compares rows field by field.
//
//	(a, b) <= (c, d)  =>  CASE WHEN a = c THEN b <= d ELSE a <= c END
func (w *exprRewriter) rowComparison(left []syntax.Expr, op string, right []syntax.Expr) string {
	a, b := "("+w.sql(left[0])+")", "("+w.sql(right[0])+")"
	first := a + " " + op + " " + b
	if len(left) == 1 {
		return first
	}
	rest := w.rowComparison(left[1:], op, right[1:])
	switch op {
	case "=":
		return first + " AND " + rest
	case "<>":
		return first + " OR " + rest
	}
	return fmt.Sprintf("CASE WHEN %s = %s THEN %s ELSE %s END", a, b, rest, first)
}

func negation(not bool) string {
	if not {
		return "NOT "
	}
	return ""
}

func (w *exprRewriter) rowIsNull(n *syntax.Is) {
	fields := fieldsOf(n.X)
	if fields == nil || n.What != "NULL" || !w.adoptsForNulls(rowNulls, fields...) {
		return
	}
	var tests []string
	for _, x := range fields {
		tests = append(tests, "("+w.sql(x)+") IS "+negation(n.Not)+"NULL")
	}
	w.set(n, "%s", strings.Join(tests, " AND "))
}

func (w *exprRewriter) rowIn(n *syntax.In) {
	fields := fieldsOf(n.X)
	unlike := func(x syntax.Expr) bool { return len(fieldsOf(x)) != len(fields) }
	if fields == nil || n.List == nil || slices.ContainsFunc(n.List, unlike) ||
		!w.adoptsForNulls(rowNulls, slices.Concat(fields, n.List)...) {
		return
	}
	var tests []string
	for _, row := range n.List {
		tests = append(tests, w.rowComparison(fields, "=", fieldsOf(row)))
	}
	w.set(n, "%s(%s)", negation(n.Not), strings.Join(tests, " OR "))
}

// quantified rewrites x = ANY (array) and its like. A constant array stays as it is, because it chooses files.
func (w *exprRewriter) quantified(n *syntax.Binary, array syntax.Expr) {
	x := array
	if cast, ok := x.(*syntax.Cast); ok {
		x = cast.X
	}
	switch x.(type) {
	case *syntax.Subquery, *syntax.List:
		return
	case *syntax.Param, *syntax.Literal:
		if w.dry || !w.isNull(x) {
			return
		}
	}
	if w.adoptsForNulls(nullArrayAny, array) {
		w.set(n, "CASE WHEN %s IS NOT NULL THEN %s END", array, n)
	}
}

func (w *exprRewriter) concatenate(n *syntax.Binary) {
	typed := n.Left
	if w.isNull(typed) {
		typed = n.Right
	}
	if w.evidentType(n) == "VARCHAR" || !isList(w.typeOf(typed)) {
		return
	}
	if w.adoptsForNulls(nullArrayJoined, n.Left, n.Right) {
		w.set(n, "invoke(lambda a, b: coalesce(a || b, a, b), %s, %s)", n.Left, n.Right)
	}
}

func (w *exprRewriter) contains(n *syntax.Binary, part syntax.Expr) {
	if _, constant := w.constant(part); constant {
		return
	}
	list, ok := part.(*syntax.List)
	if !ok && w.adopts(nullContained, true) || ok && w.adoptsForNulls(nullContained, list.Items...) {
		w.set(n, "CASE %[1]s WHEN true THEN list_count(%[2]s) = len(%[2]s) WHEN false THEN false END", n, part)
	}
}

// subscripts moves the negative subscripts of an array before its start. Those of a slice may be nil.
func (w *exprRewriter) subscripts(array syntax.Expr, all ...syntax.Expr) {
	for _, x := range all {
		at, known := w.constantNumber(x)
		if x == nil || known && at >= 0 {
			continue
		}
		if isList(w.typeOf(array)) && w.adopts(negativeIndex, true) {
			w.set(x, "CASE WHEN %[1]s < 0 THEN 0 ELSE %[1]s END", x)
		}
	}
}
