package ducksql

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// Spark pads the values of a CHAR(n) column with blanks when it writes and reads them, and also the
// constants that it compares them with.

// stored returns the value of a table's column.
func (p *printer) stored(text string, f column.Field) value {
	v := value{text: text, typ: f.Type, origin: &origin{name: f.Name}}
	if p.PadChars {
		v.origin.width = declaredWidth(f)
		v.text = p.padTo(v, v.origin.width)
	}
	return v
}

// declaredWidth returns n for a column of the type CHAR(n), and otherwise 0.
func declaredWidth(f column.Field) (n int) {
	if _, err := fmt.Sscanf(string(f.Metadata["__CHAR_VARCHAR_TYPE_STRING"]), `"char(%d)"`, &n); err != nil {
		return 0
	}
	return n
}

// padTo appends blanks to a string that is shorter than width.
func (p *printer) padTo(v value, width int) string {
	switch {
	case width == 0:
		return v.text
	case v.has(isRandom | hasSubquery):
		once := p.alias()
		return fmt.Sprintf("list_transform([%s], lambda %s: %s)[1]", v.text, once, p.padTo(value{text: once}, width))
	}
	return fmt.Sprintf("(%s || repeat(' ', %d - length(%[1]s)))", v.text, width)
}

// padded returns a comparison of CHAR columns and constants with operands of one length, or nil for anything else.
func (s *scope) padded(x syntax.Expr) syntax.Expr {
	switch x := x.(type) {
	case *syntax.Binary:
		if opposites[x.Op] == "" && !strings.HasSuffix(x.Op, "DISTINCT FROM") {
			break
		}
		if all := s.padAll(x.Left, x.Right); all != nil {
			return &syntax.Binary{Span: x.Span, Op: x.Op, Left: all[0], Right: all[1]}
		}
	case *syntax.In:
		if x.List == nil || slices.ContainsFunc(x.List, varies) {
			break
		}
		if all := s.padAll(append([]syntax.Expr{x.X}, x.List...)...); all != nil {
			return &syntax.In{Span: x.Span, Not: x.Not, X: all[0], List: all[1:]}
		}
	}
	return nil
}

func (s *scope) padAll(operands ...syntax.Expr) (all []syntax.Expr) {
	if !s.PadChars || !slices.ContainsFunc(operands, func(x syntax.Expr) bool { return s.charWidth(x) > 0 }) {
		return nil
	}
	longest := 0
	for _, x := range operands {
		width := s.charWidth(x)
		if width == 0 {
			if varies(x) {
				return nil
			}
			v := s.value(x)
			if v.constant == nil || v.typ.Kind != column.KindString && !v.typ.IsVoid() {
				return nil
			}
			width = utf8.RuneCountInString(v.constant.Str)
		}
		longest = max(longest, width)
	}
	for _, x := range operands {
		length := &syntax.Literal{Span: x.Pos(), Kind: syntax.Number, Value: strconv.Itoa(longest)}
		all = append(all, &syntax.Call{Span: x.Pos(), Name: syntax.NewName("rpad"), Args: []syntax.Expr{x, length}})
	}
	return all
}

func varies(x syntax.Expr) bool {
	return contains(x, func(n syntax.Node) bool {
		_, isColumn := n.(*syntax.Column)
		_, isQuery := n.(*syntax.Query)
		return isColumn || isQuery
	})
}

// charWidth returns n if an expression is a column of the type CHAR(n), and otherwise 0.
func (s *scope) charWidth(x syntax.Expr) int {
	name, ok := x.(*syntax.Column)
	for at := s; ok && at != nil; at = at.outer {
		if c, _ := at.find(name); c != nil {
			return cmp.Or(c.origin, &origin{}).width
		}
	}
	return 0
}
