package dialect

import (
	"bytes"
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
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
)

func formatFunctions() []*function {
	return []*function{{
		names: "format_string printf", args: "format string, [value any...]", returns: text, nulls: nullIfFirst,
		doc: "Formats values as Java's Formatter does.", example: "format_string('%05.1f', 2.5e0)",
		bind: func(c *call) value {
			for _, v := range c.args {
				if !isNumber(v.t) && !isText(v.t) && v.t.Kind != column.KindBoolean {
					c.fail(v.at, expr.Unsupported,
						"%s does not take a value of type %s, "+
							"of which Spark prints its internal form: cast it to STRING", c.name, typeName(v.t))
				}
			}
			return apply("format_string", text, c.args...)
		},
		kernel: ofCells("x?o+", formatString),
	}, {
		names: "format_number", args: "x any, digits_or_pattern any", returns: text,
		doc: "Formats a number with thousands separators, or by a pattern.", example: "format_number(1234.5, 2)",
		bind: func(c *call) value {
			if isText(c.args[0].t) {
				c.sparkRefuses(c.args[0].at, "format_number needs a number here, not a STRING: cast it")
			}
			c.args[0] = c.argument(c.name, c.args[0], 'n')
			if !isText(c.args[1].t) {
				c.args[1] = c.argument(c.name, c.args[1], 'I')
			}
			return apply(c.name, text, c.args...)
		},
		kernel: ofCells("xx", formatNumber),
	}, {
		names: "to_char to_varchar", args: "x any, format string", returns: text, nulls: nullsOfFormatted, label: toCharLabel,
		doc: "Formats a number, a time or a binary value.", example: "to_char(78.1, '$99.99')",
		bind:   (*call).toChar,
		kernel: ofCells("xx", toCharRow),
	}, {
		names: "to_number", args: "str string, format string", result: "decimal", nulls: nullIfAny,
		doc: "Parses a number by a format.", example: "to_number('$78.12', '$99.99')",
		bind:   func(c *call) value { return apply(c.name, c.numberFormat(), c.args...) },
		kernel: ofCells("xx", toNumberRow),
	}, {
		names: "try_to_number", args: "str string, format string", result: "decimal",
		doc: "Is to_number, but null where that fails.", example: "try_to_number('x', '99')",
		bind: (*call).triedByFormat,
	}, {
		names: "bin", args: "n bigint", returns: text, nulls: nullIfAny,
		doc: "Returns the binary digits.", example: "bin(13)",
		kernel: perRow("i", text, func(c *expr.Call) error {
			return c.SetText(strconv.AppendUint(nil, uint64(c.Int(0)), 2))
		}),
	}, {
		names: "conv", args: "digits string, from_base int, to_base int", returns: text,
		doc: "Converts a number from one base to another.", example: "conv('ff', 16, 10)",
		bind: func(c *call) value {
			if c.NonANSI {
				return apply("legacy_conv", text, c.args...)
			}
			return apply(c.name, text, c.args...)
		},
		kernel:  perRow("sii", text, func(c *expr.Call) error { return convertBase(c, false) }),
		kernels: kernels{"legacy_conv": perRow("sii", text, func(c *expr.Call) error { return convertBase(c, true) })},
	}}
}

func (c *call) numberFormat() *column.Type {
	if c.isNullConstant(1) {
		return column.DecimalOf(10, 0)
	}
	t, err := numberFormatType(c.word(1))
	c.check(c.args[1].at, InvalidConstant, err)
	return t
}

func (c *call) toChar() value {
	switch v := c.args[0]; {
	case isMoment(v.t):
		return c.as("date_format", c.args...)
	case v.t.Kind != column.KindBinary:
		c.numberFormat()
		return apply("to_char", text, c.asDecimal(c.argument(c.name, v, 'n')), c.args[1])
	case c.binaryEncoding() == "":
		return c.as("decode", v, textLiteral("UTF-8"))
	default:
		return apply(c.binaryEncoding(), text, v)
	}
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

var formatVerb = regex.Lazy(`%(?:([1-9]\d{0,3})\$)?([-+ 0,(]*)(\d{0,6})(?:\.(\d{1,3}))?(.?)`)

// formatString has the common conversions of Java's Formatter.
func formatString(out *column.Vector, a []cell) (err error) {
	next := 0
	out.AppendString(formatVerb().ReplaceAllStringFunc(a[0].text(), func(verb string) string {
		switch verb {
		case "%%":
			return "%"
		case "%n":
			return "\n"
		}
		m := formatVerb().FindStringSubmatch(verb)
		at, f := spark.DigitsValue(m[1]),
			conversion{flags: m[2], width: spark.DigitsValue(m[3]), precision: m[4], letter: strings.ToLower(m[5])}
		if at == 0 {
			next++
			at = next
		}
		text, ok := f.write(cellAt(a, at))
		if !ok || at >= len(a) {
			err = fmt.Errorf("%s has no argument of its type: the conversions are %%s, %%b, %%d, %%x and %%o of "+
				"integers, and %%f and %%e of doubles", verb)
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

var decimalPattern = regex.Lazy(`^([^#0,.;'¤‰]*)([#,]*[0,]*)(?:\.(0*)(#*))?((?:[^#0,.;'¤‰E][^#0,.;'¤‰]*)?)$`)

// formatNumber takes a number of digits after the point, or a pattern of Java's DecimalFormat.
func formatNumber(out *column.Vector, a []cell) error {
	x, by := a[0].scalar(), a[1].scalar()
	if by.Int < 0 {
		return putNull(out)
	}
	m := decimalPattern().FindStringSubmatch(cmp.Or(by.Str, "#,##0."+strings.Repeat("0", int(min(by.Int, 340)))))
	if m == nil || strings.HasSuffix(m[2], ",") || strings.Count(by.Str, "%") > 1 {
		return fmt.Errorf("the pattern %q is not supported: write one such as #,##0.00", by.Str)
	}
	sign, most, size := m[1], len(m[3])+len(m[4]), 0
	if math.Signbit(x.Float()) {
		sign = "-" + sign
	}
	percent := strings.Contains(by.Str, "%")
	if percent {
		x.Real *= 100
	}
	switch {
	case math.IsNaN(x.Real):
		return putText(out, "NaN")
	case math.IsInf(x.Real, 0):
		return putText(out, sign+"∞"+m[5])
	}
	r := rationalOf(x)
	if percent && x.Kind != column.FloatScalar {
		r.Mul(r, big.NewRat(100, 1))
	}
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
	return putText(out, sign+strings.TrimSuffix(grouped(whole, size)+"."+fraction, ".")+m[5])
}

// A numberFormat is a format of to_char and to_number, such as S$999,990.00.
type numberFormat struct {
	before, dollar, whole, point, fraction, after string

	input *regexp.Regexp
}

var (
	numberFormats    = regex.Cached(parseNumberFormat)
	numberFormatForm = regex.Lazy(`^(S|MI)?(\$?)((?:[09]+,)*[09]+)?(?:(\.)([09]*))?(S|MI|PR)?$`)
)

func parseNumberFormat(text string) (*numberFormat, error) {
	m := numberFormatForm().FindStringSubmatch(strings.NewReplacer("G", ",", "D", ".").Replace(strings.ToUpper(text)))
	if m == nil || m[3]+m[5] == "" || m[1] != "" && m[1] == m[6] ||
		len(m[3]+m[5])-strings.Count(m[3], ",") > column.MaxPrecision {
		return nil, fmt.Errorf("the number format %q is not supported: write one such as S$999,990.00 or "+
			"999MI, with at most 38 digits", text)
	}
	f := &numberFormat{before: m[1], dollar: m[2], whole: m[3], point: m[4], fraction: m[5], after: m[6]}
	signs := map[string]string{"S": "[+-]?", "MI": "-?", "PR": ">?"}
	start := signs[f.before]
	if f.after == "PR" {
		start = "<?" + start
	}
	f.input = regexp.MustCompile(`^` + start + regexp.QuoteMeta(f.dollar) + `([\d,\s]*)(?:(\.)([\d\s]*))?` +
		signs[f.after] + `$`)
	return f, nil
}

// numberFormatType returns the type of to_number with a format.
func numberFormatType(format string) (*column.Type, error) {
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
	if (strings.Count(text, "-")+strings.Count(text, "<"))%2 == 1 {
		number = "-" + number
	}
	return number, true
}

// write fills the format with # if the number has too many digits.
func (f *numberFormat) write(x column.Scalar) string {
	text, negative := strings.CutPrefix(x.Text(), "-")
	whole, fraction, _ := strings.Cut(text, ".")
	whole, fraction = strings.TrimLeft(whole, "0"), strings.TrimRight(fraction, "0")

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
	return f.signed(number, negative)
}

// signed puts the signs next to the digits, and leaves the spaces outside of them.
func (f *numberFormat) signed(number string, negative bool) string {
	signs := map[string]string{"S": "+", "MI": " ", "PR": "  "}
	if negative {
		signs = map[string]string{"S": "-", "MI": "-", "PR": ">"}
	}
	start, digits := signs[f.before], strings.TrimLeft(number, " ")
	if negative && f.after == "PR" {
		start = "<" + start
	}
	number = number[:len(number)-len(digits)] + start + digits
	number = strings.Replace(number, " .", "0.", 1)
	if f.fraction == "" {
		number = strings.Replace(number, ".", " ", 1)
	}
	digits = strings.TrimRight(number, " ")
	return digits + signs[f.after] + number[len(digits):]
}

// convertBase reads digits up to the first invalid one. The result is unsigned, unless its base is negative.
func convertBase(c *expr.Call, saturate bool) error {
	text, from, to := strings.Trim(string(c.Text(0)), " "), c.Int(1), max(c.Int(2), -c.Int(2))
	if text == "" || min(from, to) < 2 || max(from, to) > 36 {
		return c.SetNull()
	}
	text, negative := strings.CutPrefix(strings.ToLower(text), "-")
	invalid := strings.TrimLeft(text, "0123456789abcdefghijklmnopqrstuvwxyz"[:from])
	n, err := strconv.ParseUint("0"+text[:len(text)-len(invalid)], int(from), 64)
	switch signed := c.Int(2) < 0; {
	case err != nil && !saturate:
		return fmt.Errorf("%s overflows 64 bits", text)
	case signed && n > math.MaxInt64:
		c.Out, n = append(c.Out, '-'), -n
	case signed && negative:
		c.Out = append(c.Out, '-')
	case negative && n > math.MaxInt64:
		n = math.MaxUint64
	case negative:
		n = -n
	}
	return c.SetText(bytes.ToUpper(strconv.AppendUint(nil, n, int(to))))
}

func toCharRow(out *column.Vector, a []cell) error {
	f, err := numberFormats(a[1].text())
	if err != nil {
		return err
	}
	return putText(out, f.write(a[0].scalar()))
}

func toNumberRow(out *column.Vector, a []cell) error {
	f, err := numberFormats(a[1].text())
	if err != nil {
		return err
	}
	number, ok := f.read(a[0].text())
	if !ok {
		return fmt.Errorf("%q does not have the format %q; try_to_number is null there", a[0].text(), a[1].text())
	}
	return putScalar(out, column.TextOf(number))
}
