package resolve

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// CharWidth returns n for a column of the type CHAR(n), and otherwise 0.
func CharWidth(f column.Field) (n int) {
	if _, err := fmt.Sscanf(string(f.Metadata["__CHAR_VARCHAR_TYPE_STRING"]), `"char(%d)"`, &n); err != nil {
		return 0
	}
	return n
}

func isComparison(x syntax.Expr) bool {
	if b, ok := x.(*syntax.Binary); ok {
		return opposites[b.Op] != "" || strings.HasSuffix(b.Op, "DISTINCT FROM")
	}
	return is[*syntax.In](x)
}

// padChars gives one length to the operands of a pinned comparison, if they are CHAR columns and constants.
//
//	code = 'ab' => rpad(code, 4) = rpad('ab', 4)
func (r *resolver) padChars(comparison syntax.Expr) syntax.Expr {
	switch x := comparison.(type) {
	case *syntax.Binary:
		all := r.padAll([]syntax.Expr{x.Left, x.Right})
		x.Left, x.Right = all[0], all[1]
	case *syntax.In:
		if x.List != nil && r.widthOf(x.X) > 0 && !slices.ContainsFunc(x.List, hasColumn) {
			all := r.padAll(append([]syntax.Expr{x.X}, x.List...))
			x.X, x.List = all[0], all[1:]
		}
	}
	return comparison
}

func hasColumn(x syntax.Expr) bool { return contains(x, is[*syntax.Column]) }

func (r *resolver) widthOf(x syntax.Expr) int {
	if name, ok := x.(*syntax.Column); ok && r.pinned(name) != nil {
		return r.pinned(name).Width
	}
	return 0
}

func (r *resolver) padAll(operands []syntax.Expr) []syntax.Expr {
	longest := 0
	for _, x := range operands {
		longest = max(longest, r.widthOf(x))
	}
	for _, x := range operands {
		if r.widthOf(x) > 0 {
			continue
		}
		var value column.Scalar
		if longest == 0 || r.try(func() { value = r.constant(x) }) != nil ||
			value.Kind != column.TextScalar && value.Kind != column.NullScalar {
			return operands
		}
		longest = max(longest, utf8.RuneCountInString(value.Str))
	}
	for i, x := range operands {
		operands[i] = callOf(x, "rpad", x, literalOf(x, syntax.Number, strconv.Itoa(longest)))
	}
	return operands
}
