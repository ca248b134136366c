package expr

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// The compiler knows these functions by their identity.
var (
	coalesce     = &Function{Least: 1, Most: 64, Nulls: true, Nested: true, Row: firstValue}
	nvl          = &Function{Least: 2, Most: 2, Nulls: true, Nested: true, Row: firstValue}
	modulo       = &Function{Least: 2, Most: 2, Row: remainder}
	concat       = (&Kernel{Takes: []*column.Type{text}, Row: concatRow}).Function("concat", 1, 64, text)
	likeFunction = (&Kernel{Takes: []*column.Type{text}, Row: likeRow}).Function("like", 2, 2, boolean)
)

var builtin = newBuiltin()

func newBuiltin() Functions {
	builtin := Functions{"coalesce": coalesce, "nvl": nvl, "mod": modulo, "concat": concat}
	add := func(name string, least, most int, returns *column.Type, row func(*Call) error, takes ...*column.Type) {
		builtin[name] = (&Kernel{Takes: takes, Row: row}).Function(name, least, most, returns)
	}
	add("upper", 1, 1, text, changeCase(spark.AppendUpper), text)
	add("lower", 1, 1, text, changeCase(spark.AppendLower), text)
	add("trim", 1, 1, text, func(c *Call) error { return c.SetText(bytes.Trim(c.Text(0), " ")) }, text)
	add("length", 1, 1, long, func(c *Call) error { return c.SetInt(characters(c.Text(0))) }, text)
	add("startswith", 2, 2, boolean, func(c *Call) error { return c.SetBool(bytes.HasPrefix(c.Text(0), c.Text(1))) }, text)
	add("substring", 2, 3, text, substringRow, text, long)

	add("date_trunc", 2, 2, timestamp, dateTruncRow, text, timestamp)
	add("date_format", 2, 2, text, dateFormatRow, timestamp, text)
	part := func(name string, takes, returns *column.Type, of func(int64) int64) {
		builtin[name] = (&Kernel{Takes: []*column.Type{takes}, mapInts: of}).Function(name, 1, 1, returns)
	}
	part("to_date", date, date, func(days int64) int64 { return days })
	part("year", date, long, func(days int64) int64 { y, _, _ := column.CivilDate(days); return y })
	part("month", date, long, func(days int64) int64 { _, m, _ := column.CivilDate(days); return m })
	part("day", date, long, func(days int64) int64 { _, _, d := column.CivilDate(days); return d })
	part("hour", timestamp, long, func(t int64) int64 { return timeOfDay(t) / column.MicrosPerHour })
	part("minute", timestamp, long, func(t int64) int64 { return timeOfDay(t) / column.MicrosPerMinute % 60 })
	part("second", timestamp, long, func(t int64) int64 { return timeOfDay(t) / column.MicrosPerSecond % 60 })

	builtin["abs"] = Function{Least: 1, Most: 1, Row: absValue}.WithKernels(absKernel)
	builtin["nullif"] = Function{Least: 2, Most: 2, Nulls: true, Nested: true, Row: nullifValue}.WithKernels(Choice(func(c *Call) error {
		if !c.Null(0) && !c.Null(1) && c.Compare(0, 1) == 0 {
			return c.SetNull()
		}
		return c.SetArgument(0)
	}))
	for name, same := range map[string]string{"dayofmonth": "day", "date": "to_date", "substr": "substring", "ifnull": "nvl"} {
		builtin[name] = builtin[same]
	}
	return builtin
}

// Choice is for WithKernels and a function that returns one of its arguments. It chooses a kernel with the given Row
// if all arguments compare in the type of the result as they do in their own.
func Choice(row func(*Call) error) func([]*column.Type, *column.Type) *Kernel {
	return func(args []*column.Type, returns *column.Type) *Kernel {
		result, scale := kindOf(returns)
		if result == mixed || result == column.OtherScalar || result == column.NullScalar {
			return nil
		}
		for _, t := range args {
			kind, _ := kindOf(t)
			exact := result != column.DecimalScalar || t.Scale <= scale && max(t.Precision-t.Scale, 20*bit(kind == column.IntScalar)) <= column.MaxPrecision-scale
			if !exact || kind != result && kind != column.NullScalar && result == column.TextScalar {
				return nil
			}
		}
		return &Kernel{Takes: []*column.Type{returns}, Row: row}
	}
}

func integer(n int) column.Scalar { return column.Scalar{Kind: column.IntScalar, Int: int64(n)} }

func firstValue(a []column.Scalar, _ Mode) (column.Scalar, error) {
	for _, x := range a {
		if x.Kind != column.NullScalar {
			return x, nil
		}
	}
	return column.Scalar{}, nil
}

func remainder(a []column.Scalar, m Mode) (column.Scalar, error) {
	if isExact(a[0].Kind) && isExact(a[1].Kind) && (a[0].Kind == column.DecimalScalar || a[1].Kind == column.DecimalScalar) {
		return arithDecimal("%", a[0], a[1], max(a[0].Scale, a[1].Scale), m)
	}
	return arith("%", a[0], a[1], nil, m)
}

func nullifValue(a []column.Scalar, _ Mode) (column.Scalar, error) {
	if c, ok := a[0].Compare(a[1]); ok && c == 0 {
		return column.Scalar{}, nil
	}
	return a[0], nil
}

func absValue(a []column.Scalar, _ Mode) (column.Scalar, error) {
	x := a[0]
	switch {
	case x.Kind == column.FloatScalar:
		x.Real = math.Abs(x.Real)
	case x.Kind == column.DecimalScalar:
		x.Decimal = x.Decimal.Abs()
	case (x.Kind == column.IntScalar || x.Kind == column.IntervalScalar) && x.Int < 0:
		return negated(x)
	case x.Kind == column.TextScalar:
		x.Str = strings.TrimPrefix(strings.TrimSpace(x.Str), "-")
		if _, ok := x.Cast(double); !ok {
			return x, fmt.Errorf("deltalake: %s is not a number", a[0].Str)
		}
	}
	return x, nil
}

func absKernel(_ []*column.Type, t *column.Type) *Kernel {
	k := &Kernel{Takes: []*column.Type{t}}
	switch kind, _ := kindOf(t); kind {
	case column.FloatScalar:
		k.Row = func(c *Call) error { return c.SetFloat(math.Abs(c.Float(0))) }
	case column.DecimalScalar:
		k.Row = func(c *Call) error { return c.SetDecimal(c.Decimal(0).Abs()) }
	case column.IntScalar, column.IntervalScalar:
		least := [...]int64{column.KindByte: math.MinInt8, column.KindShort: math.MinInt16, column.KindInteger: math.MinInt32, column.KindLong: math.MinInt64}[t.Kind]
		k.Row = func(c *Call) error {
			x := c.Int(0)
			if x == least {
				return fmt.Errorf("-(%d) overflows the type %s", x, t)
			}
			return c.SetInt(max(x, -x))
		}
	default:
		return nil
	}
	return k
}

func changeCase(change func(out, text []byte) ([]byte, error)) func(*Call) error {
	return func(c *Call) (err error) {
		c.Out, err = change(c.Out, c.Text(0))
		if err != nil {
			return err
		}
		return c.SetText(nil)
	}
}

func concatRow(c *Call) error {
	for k := range c.Len() {
		c.Out = append(c.Out, c.Text(k)...)
	}
	return c.SetText(nil)
}

// characters counts the characters of a text. It checks eight bytes at a time for ASCII.
func characters(s []byte) int64 {
	if len(s) >= 8 {
		seen := binary.LittleEndian.Uint64(s[len(s)-8:])
		for i := 0; i+8 < len(s); i += 8 {
			seen |= binary.LittleEndian.Uint64(s[i:])
		}
		if seen&0x8080808080808080 == 0 {
			return int64(len(s))
		}
	}
	return int64(utf8.RuneCountInString(view(s)))
}

// skip returns the number of bytes of the first n characters.
func skip(s []byte, n int64) int {
	i := 0
	for ; n > 0 && i < len(s); n-- {
		if s[i] < utf8.RuneSelf {
			i++
			continue
		}
		_, size := utf8.DecodeRune(s[i:])
		i += size
	}
	return i
}

func substringRow(c *Call) error {
	s, from, length := c.Text(0), min(max(c.Int(1), math.MinInt32), math.MaxInt32), int64(math.MaxInt64)
	switch {
	case from > 0:
		from--
	case from < 0:
		from += characters(s)
	}
	if c.Len() == 3 {
		length = max(c.Int(2), 0) + min(from, 0)
	}
	s = s[skip(s, from):]
	if length < int64(len(s)) {
		s = s[:skip(s, length)]
	}
	return c.SetText(s)
}

func timeOfDay(micros int64) int64 {
	rest := micros % column.MicrosPerDay
	return rest + rest>>63&column.MicrosPerDay
}

func dateTruncRow(c *Call) error {
	truncate, err := Prepare(c, 0, column.Truncation)
	if err != nil {
		return err
	}
	return c.SetInt(truncate(c.Int(1)))
}

func dateFormatRow(c *Call) error {
	pattern, err := Prepare(c, 1, spark.ParsePattern)
	if err != nil {
		return err
	}
	c.Out = spark.AppendTime(c.Out, time.UnixMicro(c.Int(0)).UTC(), pattern)
	return c.SetText(nil)
}
