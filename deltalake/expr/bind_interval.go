package expr

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// bindInterval binds INTERVAL '1' DAY, INTERVAL -2 HOURS, INTERVAL '1 02:03' DAY TO MINUTE and INTERVAL '1 day 2 hours'.
func bindInterval(x *syntax.Interval) (*Expr, error) {
	value, negative := x.Value, false
	if sign, ok := value.(*syntax.Unary); ok && (sign.Op == "-" || sign.Op == "+") {
		value, negative = sign.X, sign.Op == "-"
	}
	amount, ok := value.(*syntax.Literal)
	if !ok || amount.Kind != syntax.Number && amount.Kind != syntax.String {
		return nil, errorAt(Unsupported, x.From, "", "the amount of an INTERVAL must be a literal; multiply instead, as in n * INTERVAL '1' DAY")
	}
	parts := []column.IntervalPart{{Amount: amount.Value, Unit: x.Unit, To: x.ToUnit}}
	if x.Unit == "" {
		words := strings.Fields(amount.Value)
		if len(words) == 0 || len(words)%2 == 1 {
			return nil, errorAt(BadLiteral, x.From, "", "an INTERVAL needs amounts with units, as in INTERVAL '1' DAY or INTERVAL '1 day 2 hours'")
		}
		parts = nil
		for pair := range slices.Chunk(words, 2) {
			parts = append(parts, column.IntervalPart{Amount: pair[0], Unit: pair[1]})
		}
	}
	v, err := column.ParseInterval(parts...)
	if err == nil && negative {
		v, err = negated(v)
	}
	if err != nil {
		return nil, errorAt(BadLiteral, x.From, "", "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	}
	return &Expr{Op: "lit", Val: v}, nil
}
