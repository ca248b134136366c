package spark

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/weirstream/weir/deltalake/column"
)

// AppendFloat writes a number as Java does, which uses an exponent below 0.001 and from 10 million on.
func AppendFloat(b []byte, x float64, bits int) []byte {
	if size := math.Abs(x); math.IsNaN(x) || math.IsInf(x, 0) || x == 0 || size >= 1e-3 && size < 1e7 {
		return append(b, column.FormatFloat(x, bits)...)
	}
	digits, exponent, _ := strings.Cut(FloatDigits(x, bits), "e")
	b = append(b, digits...)
	if !strings.Contains(digits, ".") {
		b = append(b, ".0"...)
	}
	b = append(b, 'E')
	if exponent[0] == '-' {
		b = append(b, '-')
	}
	return append(b, strings.TrimLeft(exponent[1:], "0")...)
}

// FloatDigits writes a finite number with an exponent. Java 17 gives a large whole number more digits than it needs.
func FloatDigits(x float64, bits int) string {
	_, exponent := math.Frexp(x)
	spare := exponent - 53
	if bits == 32 {
		spare = exponent - 24
	}
	if size := math.Abs(x); size > 0 && (size < 1e-323 || bits == 32 && size < 1e-43) { // Java writes two digits.
		return strconv.FormatFloat(x, 'e', 1, 64)
	}
	if spare <= 0 || exponent > 63 {
		return strconv.FormatFloat(x, 'e', -1, bits)
	}
	dropped := len(strconv.Itoa(1<<max(spare-2, 0))) - 1
	kept := len(strconv.FormatFloat(math.Abs(x), 'f', 0, 64)) - dropped
	digits, power, _ := strings.Cut(strconv.FormatFloat(x, 'e', kept-1, 64), "e")
	return strings.TrimSuffix(strings.TrimRight(digits, "0"), ".") + "e" + power
}

// lastDay is the last date whose year has no sign.
var lastDay = column.DateOf(9999, 12, 31)

// AppendText writes row i of a vector as Spark's cast to a string does, in UTC.
func AppendText(b []byte, v *column.Vector, i int) []byte {
	return Display{Zone: UTC}.AppendText(b, v, i)
}

// A Display has the settings on which the text of a value depends.
type Display struct {
	Zone   *LocalTime
	Legacy bool // without ANSI mode, a decimal below 0.000001 has an exponent
	Pretty bool // as DataFrame.show: NULL in capitals, bytes in hexadecimal, and variants as JSON
}

// AppendText writes row i of a vector as Spark's cast to a string does.
func (d Display) AppendText(b []byte, v *column.Vector, i int) []byte {
	if v == nil || v.Null(i) {
		if d.Pretty {
			return append(b, "NULL"...)
		}
		return append(b, "null"...)
	}
	switch t, x := v.Type, column.ScalarAt(v, i); {
	case d.Pretty && t.Kind == column.KindBinary:
		return fmt.Appendf(b, "[% X]", v.Bytes(i))
	case d.Pretty && t.IsVariant():
		return fmt.Append(b, v.Value(i))
	case x.Kind == column.FloatScalar:
		return AppendFloat(b, x.Real, FloatBits(t))
	case d.Legacy && t.Scale > 6 && x.Decimal.Fits(t.Scale-6):
		digits := x.Decimal.Abs().Text(0)
		return fmt.Appendf(b, "%sE%d", x.Decimal.Text(len(digits)-1), len(digits)-1-t.Scale)
	case t.Kind == column.KindTimestamp && d.Zone != UTC:
		if d.Zone.Date(x.Int) > lastDay {
			b = append(b, '+')
		}
		return d.Zone.wallClock(x.Int).AppendFormat(b, "2006-01-02 15:04:05.999999")
	case x.Kind == column.DateScalar && x.Int > lastDay, x.Kind == column.TimeScalar && x.Int/day > lastDay:
		return x.AppendText(append(b, '+'))
	case t.Primitive():
		return x.AppendText(b)
	case t.Kind == column.KindList:
		return append(d.appendElements(append(b, '['), v, i), ']')
	case t.Kind == column.KindMap:
		return append(d.appendElements(append(b, '{'), v, i), '}')
	}
	b = append(b, '{')
	for k, field := range v.Children {
		if k > 0 {
			b = append(b, ", "...)
		}
		b = d.AppendText(b, field, i)
	}
	return append(b, '}')
}

// appendElements writes the elements of an array or the entries of a map.
func (d Display) appendElements(b []byte, v *column.Vector, i int) []byte {
	for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
		if k > v.Offsets[i] {
			b = append(b, ", "...)
		}
		b = d.AppendText(b, v.Children[0], int(k))
		if v.Type.Kind == column.KindMap {
			b = d.AppendText(append(b, " -> "...), v.Children[1], int(k))
		}
	}
	return b
}

var (
	upperCasers = sync.Pool{New: func() any { return new(cases.Upper(language.Und)) }}
	lowerCasers = sync.Pool{New: func() any { return new(cases.Lower(language.Und)) }}
)

// AppendUpper writes a text in upper case, in which one letter may become several: ß is SS.
func AppendUpper(b, text []byte) ([]byte, error) { return appendInCase(b, text, 'a', &upperCasers) }

// AppendLower writes a text in lower case.
func AppendLower(b, text []byte) ([]byte, error) { return appendInCase(b, text, 'A', &lowerCasers) }

// appendInCase changes the letter case. The ASCII letters that change start at first.
func appendInCase(b, text []byte, first byte, casers *sync.Pool) (_ []byte, err error) {
	start, size := len(b), len(text)
	b = slices.Grow(b, 3*size+utf8.UTFMax)
	out, seen := b[start:start+size], byte(0)
	for i, c := range text {
		seen |= c
		out[i] = c ^ byte((uint32(c-first)-26)>>8)&32
	}
	if seen >= utf8.RuneSelf {
		caser, _ := casers.Get().(*cases.Caser)
		caser.Reset()
		size, _, err = caser.Transform(out[:cap(out)], text, true)
		casers.Put(caser)
	}
	return b[:start+size], err
}
