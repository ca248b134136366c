package functions

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// sparkFormats adds the functions that write and read numbers by a format.
func (s set) sparkFormats() {
	s.cells("format_string", "x?o+", formatString)
	s.cells("format_number", "xx", formatNumber)
	s.cells("to_char", "xx", func(out *column.Vector, a []cell) error {
		f, err := numberFormats.get(a[1].text(), parseNumberFormat)
		if err != nil {
			return err
		}
		return putText(out, f.write(a[0].scalar()))
	})
	s.cells("to_number", "xx", func(out *column.Vector, a []cell) error {
		f, err := numberFormats.get(a[1].text(), parseNumberFormat)
		if err != nil {
			return err
		}
		number, ok := f.read(a[0].text())
		if !ok {
			return fmt.Errorf("%q does not have the format %q; try_to_number is null there", a[0].text(), a[1].text())
		}
		return putScalar(out, column.TextOf(number))
	})
}

// grouped puts a comma between each size digits before the point of a number without a sign.
func grouped(number string, size int) string {
	whole, rest := spark.LeadingDigits(number)
	for ; size > 0 && len(whole) > size; whole = whole[:len(whole)-size] {
		rest = "," + whole[len(whole)-size:] + rest
	}
	return whole + rest
}

// rationalOf returns a finite number as its decimal digits say.
func rationalOf(x column.Scalar) *big.Rat {
	text := x.Text()
	if x.Kind == column.FloatScalar {
		text = spark.FloatDigits(x.Real, 64)
	}
	r, _ := new(big.Rat).SetString(text)
	return r
}

var formatVerb = regexp.MustCompile(`%(?:([1-9]\d{0,3})\$)?([-+ 0,(]*)(\d{0,6})(?:\.(\d{1,3}))?(.?)`)

// formatString has the common conversions of Java's Formatter.
func formatString(out *column.Vector, a []cell) (err error) {
	next := 0
	out.AppendString(formatVerb.ReplaceAllStringFunc(a[0].text(), func(verb string) string {
		switch verb {
		case "%%":
			return "%"
		case "%n":
			return "\n"
		}
		m := formatVerb.FindStringSubmatch(verb)
		at, f := spark.DigitsValue(m[1]), conversion{flags: m[2], width: spark.DigitsValue(m[3]), precision: m[4], letter: strings.ToLower(m[5])}
		if at == 0 {
			next++
			at = next
		}
		text, ok := f.write(cellAt(a, at))
		if !ok || at >= len(a) {
			err = fmt.Errorf("%s has no argument of its type: the conversions are %%s, %%b, %%d, %%x and %%o of integers, and %%f and %%e of doubles", verb)
		}
		if f.letter != m[5] {
			text = strings.ToUpper(text)
		}
		padding := strings.Repeat(" ", max(f.width-len(utf16.Encode([]rune(text))), 0))
		if f.has("-") {
			return text + padding
		}
		return padding + text
	}))
	return err
}

// A conversion is a part of a format such as %,8.2f.
type conversion struct {
	flags, precision, letter string
	width                    int
}

func (f conversion) has(flag string) bool { return strings.Contains(f.flags, flag) }

func (f conversion) write(c cell) (text string, ok bool) {
	if c.null() || f.letter == "s" || f.letter == "b" {
		whole := appendDisplay(nil, c)
		switch {
		case f.letter == "b":
			whole = strconv.AppendBool(nil, !c.null() && (c.v.Type.Kind != column.KindBoolean || c.isTrue()))
		case !c.null() && c.v.Type.Kind == column.KindDecimal:
			whole = appendBigDecimal(nil, string(whole))
		}
		if f.precision != "" {
			whole, _ = prefix(whole, int64(spark.DigitsValue(f.precision)))
		}
		return string(whole), c.null() || strings.Trim(f.flags, "-") == ""
	}
	x, digits := c.scalar(), spark.DigitsValue(cmp.Or(f.precision, "6"))
	switch {
	case x.Kind == column.IntScalar && f.letter == "d":
		return f.signed(strings.TrimPrefix(x.Text(), "-"), x.Int < 0), f.precision == ""
	case x.Kind == column.IntScalar && (f.letter == "x" || f.letter == "o"):
		return f.signed(fmt.Sprintf("%"+f.letter, unsigned(x.Int, c.v.Type)), false), f.precision == ""
	case x.Kind != column.FloatScalar && x.Kind != column.DecimalScalar || f.letter != "f" && f.letter != "e":
		return "", false
	case !isFinite(x.Real):
		return x.Text(), true
	}
	r, suffix := rationalOf(x), ""
	if f.letter == "e" {
		rounded := strconv.FormatFloat(math.Nextafter(x.Float(), 2*x.Float()), 'e', digits, 64) // halves go up
		suffix = rounded[strings.IndexByte(rounded, 'e'):]
		unit, _ := new(big.Rat).SetString("1" + suffix)
		r.Quo(r, unit)
	}
	return f.signed(r.Abs(r).FloatString(digits)+suffix, math.Signbit(x.Float())), true
}

// signed applies the flags to the digits of a number.
func (f conversion) signed(digits string, negative bool) string {
	if f.has(",") {
		digits = grouped(digits, 3)
	}
	sign := ""
	switch {
	case negative && f.has("("):
		sign, digits = "(", digits+")"
	case negative:
		sign = "-"
	case f.has("+"):
		sign = "+"
	case f.has(" "):
		sign = " "
	}
	if f.has("0") {
		sign += strings.Repeat("0", max(f.width-len(sign)-len(digits), 0))
	}
	return sign + digits
}

var decimalPattern = regexp.MustCompile(`^(\$?)([#,]*[0,]*)(?:\.(0*)(#*))?$`)

// formatNumber takes a number of digits after the point, or a pattern of Java's DecimalFormat.
func formatNumber(out *column.Vector, a []cell) error {
	x, by := a[0].scalar(), a[1].scalar()
	if by.Int < 0 {
		return putNull(out)
	}
	m := decimalPattern.FindStringSubmatch(cmp.Or(by.Str, "#,##0."+strings.Repeat("0", int(min(by.Int, 340)))))
	if m == nil {
		return fmt.Errorf("the pattern %q is not supported: write one such as #,##0.00", by.Str)
	}
	sign, most, size := m[1], len(m[3])+len(m[4]), 0
	if math.Signbit(x.Float()) {
		sign = "-" + sign
	}
	switch {
	case math.IsNaN(x.Real):
		return putText(out, "NaN")
	case math.IsInf(x.Real, 0):
		return putText(out, sign+"∞")
	}
	r := rationalOf(x)
	if digits, _ := r.FloatPrec(); x.Kind == column.FloatScalar && digits > most {
		r.SetFloat64(x.Real) // the binary value decides a tie
	}
	whole, fraction, _ := strings.Cut(roundRational(r.Abs(r), most, big.ToNearestEven).FloatString(most), ".")
	fraction = fraction[:max(len(strings.TrimRight(fraction, "0")), len(m[3]))]
	if zeros := strings.Count(m[2], "0"); zeros == 0 && whole == "0" && (m[3] != "" || m[2] == "" && fraction != "") {
		whole = ""
	} else {
		whole = strings.Repeat("0", max(zeros-len(whole), 0)) + whole
	}
	if comma := strings.LastIndexByte(m[2], ','); comma >= 0 {
		size = len(m[2]) - comma - 1
	}
	return putText(out, sign+strings.TrimSuffix(grouped(whole, size)+"."+fraction, "."))
}

// A numberFormat is a format of to_char and to_number, such as S$999,990.00.
type numberFormat struct {
	before, dollar, whole, point, fraction, after string

	input *regexp.Regexp
}

var (
	numberFormats    patternCache[*numberFormat]
	numberFormatForm = regexp.MustCompile(`^(S|MI)?(\$?)((?:[09]+,)*[09]+)?(?:(\.)([09]*))?(S|MI|PR)?$`)
)

func parseNumberFormat(text string) (*numberFormat, error) {
	m := numberFormatForm.FindStringSubmatch(strings.NewReplacer("G", ",", "D", ".").Replace(strings.ToUpper(text)))
	if m == nil || m[3]+m[5] == "" || m[1] != "" && m[6] != "" || len(m[3]+m[5])-strings.Count(m[3], ",") > column.MaxPrecision {
		return nil, fmt.Errorf("the number format %q is not supported: write one such as S$999,990.00 or 999MI, with at most 38 digits", text)
	}
	f := &numberFormat{before: m[1], dollar: m[2], whole: m[3], point: m[4], fraction: m[5], after: m[6]}
	signs := map[string]string{"S": "[+-]?", "MI": "-?", "PR": ">?"}
	start := signs[f.before]
	if f.after == "PR" {
		start = "<?"
	}
	f.input = regexp.MustCompile(`^` + start + regexp.QuoteMeta(f.dollar) + `([\d,\s]*)(?:(\.)([\d\s]*))?` + signs[f.after] + `$`)
	return f, nil
}

// NumberFormatType returns the type of to_number with a format.
func NumberFormatType(format string) (*column.Type, error) {
	f, err := parseNumberFormat(format)
	if err != nil {
		return nil, err
	}
	return column.DecimalOf(f.wholeDigits()+len(f.fraction), len(f.fraction)), nil
}

func (f *numberFormat) wholeDigits() int { return len(f.whole) - strings.Count(f.whole, ",") }

func (f *numberFormat) read(text string) (number string, ok bool) {
	m := f.input.FindStringSubmatch(text)
	if m == nil || len(m[2]) > len(f.point) || strings.Contains(text, "<") != strings.Contains(text, ">") {
		return "", false
	}
	whole, fraction := strings.Join(strings.Fields(m[1]), ""), strings.Join(strings.Fields(m[3]), "")
	groups, wanted := strings.Split(whole, ","), strings.Split(f.whole, ",")
	if len(groups) > len(wanted) || len(fraction) > len(f.fraction) || whole+fraction == "" {
		return "", false
	}
	groups = append(make([]string, len(wanted)-len(groups)), groups...)
	for k, w := range wanted {
		if len(groups[k]) > len(w) || strings.HasPrefix(w, "0") && len(groups[k]) < len(w) {
			return "", false
		}
	}
	number = "0" + strings.Join(groups, "") + "." + fraction
	if strings.ContainsAny(text, "-<") {
		number = "-" + number
	}
	return number, true
}

// write fills the format with # if the number has too many digits.
func (f *numberFormat) write(x column.Scalar) string {
	text, negative := strings.CutPrefix(x.Text(), "-")
	whole, fraction, _ := strings.Cut(text, ".")
	whole, fraction = strings.TrimLeft(whole, "0"), strings.TrimRight(fraction, "0")
	if whole == "" && f.whole != "" {
		whole = "0"
	}
	if len(whole) > f.wholeDigits() || len(fraction) > len(f.fraction) {
		whole, fraction = strings.Repeat("#", f.wholeDigits()), strings.Repeat("#", len(f.fraction))
	}
	whole = strings.Repeat(" ", f.wholeDigits()-len(whole)) + whole
	number := ""
	for k, group := range strings.Split(f.whole, ",") {
		digits := whole[:len(group)]
		if strings.HasPrefix(group, "0") {
			digits = strings.ReplaceAll(digits, " ", "0")
		}
		if k > 0 && number[len(number)-1]-'0' <= 9 {
			number += ","
		} else if k > 0 {
			number += " "
		}
		number, whole = number+digits, whole[len(group):]
	}
	number = f.dollar + number + f.point + fraction + strings.Repeat("0", len(f.fraction)-len(fraction))
	if f.fraction == "" {
		number = strings.Replace(number, ".", " ", 1)
	}
	signs := map[string]string{"S": "+", "MI": " ", "PR": "  "}
	if negative {
		signs = map[string]string{"S": "-", "MI": "-", "PR": ">"}
	}
	start, digits := signs[f.before], strings.TrimLeft(number, " ")
	if negative && f.after == "PR" {
		start = "<"
	}
	return number[:len(number)-len(digits)] + start + digits + signs[f.after]
}
