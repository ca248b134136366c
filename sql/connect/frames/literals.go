package frames

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

func null() syntax.Expr { return &syntax.Literal{Kind: syntax.Null} }

func text(s string) syntax.Expr { return sqltext.StringNode(s) }

func boolean(b bool) syntax.Expr {
	return &syntax.Literal{Kind: syntax.Bool, Value: strings.ToUpper(strconv.FormatBool(b))}
}

func number(written string) syntax.Expr {
	if digits, negative := strings.CutPrefix(written, "-"); negative {
		return &syntax.Unary{Op: "-", X: number(digits)}
	}
	return &syntax.Literal{Kind: syntax.Number, Value: written}
}

func integer[T int | int32 | int64](n T) syntax.Expr { return number(fmt.Sprint(n)) }

func double(f float64) syntax.Expr { return floating(f, 64, "D", column.KindDouble) }

func floating(f float64, bits int, suffix string, kind column.Kind) syntax.Expr {
	written := strconv.FormatFloat(f, 'g', -1, bits)
	if math.IsNaN(f) || math.IsInf(f, 0) {
		// Unlike CAST, double('NaN') has the name of the literal.
		return call(column.Of(kind).String(), text(strings.NewReplacer("+", "", "Inf", "Infinity").Replace(written)))
	}
	return number(written + suffix)
}

func typed(name, value string) syntax.Expr {
	return &syntax.TypedLiteral{Type: &syntax.Type{Name: name}, Value: value}
}

func interval(n int64, first, last column.IntervalUnit) syntax.Expr {
	return must(syntax.ParseExpr(column.IntervalOf(first, last).Interval(n).Text(), syntax.Spark))
}

const timestampLayout = "2006-01-02 15:04:05.999999"

func literal(m *wire.Literal) syntax.Expr {
	require(m != nil, "a literal")
	switch {
	case m.Null != nil && m.Null.Null != nil:
		return null()
	case m.Null != nil:
		return cast(null(), must(Type(m.Null)))
	case m.Boolean != nil:
		return boolean(*m.Boolean)
	case m.Byte != nil:
		return number(fmt.Sprint(*m.Byte, "Y"))
	case m.Short != nil:
		return number(fmt.Sprint(*m.Short, "S"))
	case m.Integer != nil:
		return integer(*m.Integer)
	case m.Long != nil:
		return number(fmt.Sprint(*m.Long, "L"))
	case m.Float != nil:
		return floating(float64(*m.Float), 32, "F", column.KindFloat)
	case m.Double != nil:
		return double(*m.Double)
	case m.Decimal != nil:
		return decimal(m.Decimal)
	case m.String != nil:
		return text(*m.String)
	case m.Date != nil:
		return typed("date", time.Unix(0, 0).UTC().AddDate(0, 0, int(*m.Date)).Format(time.DateOnly))
	case m.Timestamp != nil:
		return typed("timestamp", time.UnixMicro(*m.Timestamp).UTC().Format(timestampLayout)+"Z")
	case m.TimestampNTZ != nil:
		return typed("timestamp_ntz", time.UnixMicro(*m.TimestampNTZ).UTC().Format(timestampLayout))
	case m.YearMonthInterval != nil:
		return interval(int64(*m.YearMonthInterval), column.Years, column.Months)
	case m.DayTimeInterval != nil:
		return interval(*m.DayTimeInterval, column.Days, column.Seconds)
	case m.Array != nil:
		array := call("array")
		for _, element := range m.Array.Elements {
			array.Args = append(array.Args, literal(element))
		}
		if m.DataType != nil {
			return cast(array, must(Type(m.DataType)))
		}
		return cast(array, column.ListOf(must(Type(m.Array.ElementType))))
	}
	require(m.Binary != nil, "the value of a literal")
	return typed("x", hex.EncodeToString(m.Binary))
}

var decimalText = regexp.MustCompile(`^-?\d+\.?(\d*)(?:E([-+]?\d\d?))?$`)

// decimal takes the type from the digits, as spark-submit does. The client sends the same type for all values.
func decimal(m *wire.DecimalLiteral) syntax.Expr {
	parts := decimalText.FindStringSubmatch(m.Value)
	if parts == nil {
		check(wire.Errorf(wire.NumberFormatException, "", "%q is no decimal number: use a float", m.Value))
	}
	value, _ := new(big.Rat).SetString(m.Value)
	scale := len(parts[1]) - must(strconv.Atoi(cmp.Or(parts[2], "0")))
	return number(value.FloatString(max(scale, 0)) + "BD")
}
