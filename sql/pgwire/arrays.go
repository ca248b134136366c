package pgwire

import (
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// array rewrites the constant arrays that DuckDB cannot read or compare.
//
//	'{7,8}'::int[]     =>  ['7', '8']::int[]
//	i = ANY ('{7,8}')  =>  i = ANY (CAST(['7', '8'] AS INTEGER[]))
func (w *exprRewriter) array(n, parent syntax.Node) {
	switch n := n.(type) {
	case *syntax.Literal, *syntax.Param:
		if cast, ok := parent.(*syntax.Cast); ok && !cast.Try && cast.Type.Name == "array" && cast.Type.Elem != nil {
			if values, ok := w.elements(cast.X); ok && w.paramOID(cast.X) != pgtype.NumericArrayOID {
				w.set(cast.X, "%s", w.listLiteral(values, cast.Type.Elem.Name == "bytea"))
			}
		}
	case *syntax.Binary:
		if right, ok := n.Right.(*syntax.Quantified); ok {
			w.comparedArray(n.Left, right.X)
		}
	}
}

// comparedArray gives the operands of ANY or ALL types that DuckDB compares.
func (w *exprRewriter) comparedArray(left, array syntax.Expr) {
	uuids := w.paramOID(array) == pgtype.UUIDArrayOID
	if cast, ok := array.(*syntax.Cast); ok {
		uuids = cast.Type.Elem != nil && cast.Type.Elem.Name == "uuid"
	}
	if uuids && w.typeOf(left) == "VARCHAR" {
		w.convert(left, "UUID") // as = does
	}
	values, ok := w.elements(array)
	if !ok || w.typeOf(left) == "" {
		return
	}
	of := w.typeOf(left)
	if whole, scale, exact := digitsOf(of); exact {
		before, after := mostDigits(values)
		if before > whole || after > scale || before == whole && isInteger(of) {
			whole, scale = max(whole, before), max(scale, after)
			of = fmt.Sprintf("DECIMAL(%d,%d)", min(whole+scale, maxDigits), scale)
		}
		if whole+scale > maxDigits { // DuckDB would round
			w.convert(left, of)
		}
	}
	w.set(array, "CAST(%s AS %s[])", w.listLiteral(values, of == "BLOB"), of)
}

// mostDigits returns the digits that some numbers need before and after the point.
func mostDigits(values []*string) (whole, scale int) {
	for _, text := range values {
		if text != nil {
			before, after, _ := strings.Cut(withoutExponent(*text), ".")
			whole = max(whole, len(strings.TrimLeft(before, "+-0")))
			scale = max(scale, len(strings.TrimRight(after, "0")))
		}
	}
	return whole, scale
}

// paramOID returns 0 unless an expression is a parameter with a type.
func (w *exprRewriter) paramOID(x syntax.Expr) uint32 {
	if p, ok := x.(*syntax.Param); ok {
		return w.param(p).oid
	}
	return 0
}

// elements returns those of a constant such as '{7,8}', or of a parameter of the type numeric[] or bytea[].
func (w *exprRewriter) elements(x syntax.Expr) ([]*string, bool) {
	var value any
	if oid := w.paramOID(x); oid == pgtype.NumericArrayOID || oid == pgtype.ByteaArrayOID {
		value = w.param(x.(*syntax.Param)).value
	} else if text, _ := w.constant(x); strings.HasPrefix(text, "{") {
		value, _ = decode(w.c.types, pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(text)) // or DuckDB refuses it
	}
	list, ok := value.(sql.List)
	return list.Values, ok
}

func (w *exprRewriter) listLiteral(values []*string, bytea bool) string {
	items := make([]string, len(values))
	for i, text := range values {
		switch {
		case text == nil:
			items[i] = "NULL"
		case bytea:
			raw, err := byteaOf(*text)
			if err != nil {
				w.err = faultf("22P02", "%.40q is not a bytea: write two hexadecimal digits for each byte", *text)
			}
			items[i] = fmt.Sprintf("unhex('%x')", raw)
		default:
			items[i] = quote(*text)
		}
	}
	return "[" + strings.Join(items, ", ") + "]"
}
