package ducksql

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// spelledOut returns a call with columns in place of stars, and with the names of the fields that it makes, which the
// dialect cannot see once the arguments are resolved. It returns nil for a call that needs neither.
func (s *scope) spelledOut(x *syntax.Call) *syntax.Call {
	call, name := *x, nameOf(x)
	call.Args = nil
	for _, arg := range x.Args {
		star, ok := arg.(*syntax.Star)
		if !ok || s.block == nil || name == "count" && !x.Distinct {
			call.Args = append(call.Args, arg)
			continue
		}
		for _, it := range s.starItems(star) {
			call.Args = append(call.Args, it.x)
		}
	}
	if s.isSparkBatch() && (name == "struct" || name == "arrays_zip") {
		for i, arg := range call.Args {
			unnamed := fmt.Sprint(i)
			if name == "struct" {
				unnamed = fmt.Sprint("col", i+1)
			}
			if _, ok := arg.(*syntax.Aliased); !ok {
				call.Args[i] = &syntax.Aliased{Span: arg.Pos(), X: arg, Names: syntax.NewName(cmp.Or(dialect.FieldName(arg), unnamed))}
			}
		}
	}
	if slices.Equal(call.Args, x.Args) {
		return nil
	}
	return &call
}
