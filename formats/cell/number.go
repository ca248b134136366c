package cell

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Numbers says how a column spells its numbers.
type Numbers uint8

// The spellings of numbers. Spaces, no-break spaces and apostrophes may stand
// between thousands in each.
const (
	// Plain is what programs write: 1.234 has a decimal point. A comma is taken only
	// where it must stand between thousands, as in 1,234.5.
	Plain Numbers = iota
	// Point has a decimal point and commas between thousands.
	Point
	// Comma has a decimal comma and points between thousands.
	Comma
	// Unclear is neither told nor seen: 1.5 and 1,5 are clear by themselves, 1.234
	// and 1,234 are refused.
	Unclear
)

// Number returns the number in text as JSON and Go write it: digits, perhaps a
// point with more of them, perhaps an exponent. The result is text itself or the
// bytes appended to dst.
func (n Numbers) Number(dst, text []byte) ([]byte, error) {
	p, ok := splitNumber(Trim(text))
	if !ok {
		return nil, fmt.Errorf("%q is not a number", Clip(text))
	}
	point, comma := p.readable('.'), p.readable(',')
	switch {
	case !point && !comma:
		return nil, fmt.Errorf("%q is not a number", Clip(text))
	case point && comma && p.marked():
		if n == Unclear || n == Plain && p.marks[0] == ',' {
			return nil, fmt.Errorf("%q has either decimals or thousands: set decimal to \".\" or \",\"", Clip(text))
		}
		point = n != Comma
	case !point && (n == Plain || n == Point):
		return nil, fmt.Errorf("%q has a decimal comma or points between thousands: set decimal to \",\"", Clip(text))
	case !comma && n == Comma:
		return nil, fmt.Errorf("%q has a decimal point, where numbers have a decimal comma", Clip(text))
	}
	if point {
		return p.append(dst, '.'), nil
	}
	return p.append(dst, ','), nil
}

// Whole returns the number in text as digits, if it is whole: 12.0 and 1.2e1 are 12.
func (n Numbers) Whole(dst, text []byte) ([]byte, error) {
	out, err := n.Exact(dst, text)
	if err != nil {
		return nil, err
	}
	whole, fraction, _ := bytes.Cut(out, []byte{'.'})
	if len(bytes.Trim(fraction, "0")) > 0 {
		return nil, fmt.Errorf("%q is not a whole number", Clip(text))
	}
	return whole, nil
}

// Exact is Number without an exponent, for types that keep every digit. Refused is
// what a spreadsheet shortened, as 1234567890123 to 1.23457E+12.
func (n Numbers) Exact(dst, text []byte) ([]byte, error) {
	plain, err := n.Number(dst, text)
	if err != nil {
		return nil, err
	}
	at := bytes.IndexAny(plain, "eE")
	if at < 0 {
		return plain, nil
	}
	exp, err := strconv.Atoi(string(plain[at+1:]))
	if err != nil || exp > 100 || exp < -100 {
		return nil, fmt.Errorf("%q has too many digits", Clip(text))
	}
	var out []byte
	whole, fraction, _ := bytes.Cut(plain[:at], []byte{'.'})
	if whole[0] == '-' {
		out, whole = append(out, '-'), whole[1:]
	}
	digits := slices.Concat(whole, fraction)
	point := len(whole) + exp
	if missing := point - len(digits); missing > 0 {
		// Spreadsheets write a capital E, a sign and two digits.
		if plain[at] == 'E' && plain[at+1] == '+' && len(plain) == at+4 {
			return nil, fmt.Errorf("%q lacks its last digits, a spreadsheet shortened it: format the column as a number there and save it again", Clip(text))
		}
		return append(append(out, digits...), bytes.Repeat([]byte{'0'}, missing)...), nil
	}
	if point <= 0 {
		out = append(append(out, "0."...), bytes.Repeat([]byte{'0'}, -point)...)
		return append(out, digits...), nil
	}
	if out = append(out, digits[:point]...); point < len(digits) {
		out = append(append(out, '.'), digits[point:]...)
	}
	return out, nil
}

// Special returns text as strconv reads it if it is NaN or an infinity, else "".
func Special(text []byte) string {
	if n := len(text); n < 3 || text[n-1] < 'A' {
		return ""
	}
	switch s := strings.ToLower(string(Trim(text))); s {
	case "nan", "inf", "+inf", "-inf", "infinity", "+infinity", "-infinity":
		return s
	}
	return ""
}

const maxRuns = 24 // of digits between marks: 10^69 with thousands

// A number is the text of one, cut at its marks.
type number struct {
	negative bool
	runs     [maxRuns][]byte // digits
	marks    [maxRuns]byte   // behind run i: '.', ',', ' ' or '\''
	n        int             // runs
	exponent []byte          // with its e
}

// splitNumber cuts a text that may be a number.
func splitNumber(b []byte) (p number, ok bool) {
	switch {
	case len(b) > 0 && (b[0] == '-' || b[0] == '+'):
		p.negative, b = b[0] == '-', b[1:]
	case len(b) > 3 && string(b[:3]) == "\u2212":
		p.negative, b = true, b[3:]
	}
	start := 0
	for i := 0; i < len(b); {
		c := b[i]
		if c-'0' <= 9 {
			i++
			continue
		}
		if c|0x20 == 'e' && i > 0 {
			p.exponent = b[i:]
			b = b[:i]
			break
		}
		mark, size := markOf(b[i:])
		if size == 0 || p.n == maxRuns-1 {
			return p, false
		}
		p.runs[p.n], p.marks[p.n] = b[start:i], mark
		p.n++
		i += size
		start = i
	}
	p.runs[p.n] = b[start:]
	p.n++
	return p, p.soundExponent()
}

func (p *number) soundExponent() bool {
	e := p.exponent
	if e == nil {
		return true
	}
	if e = e[1:]; len(e) > 0 && (e[0] == '-' || e[0] == '+') {
		e = e[1:]
	}
	for _, c := range e {
		if c-'0' > 9 {
			return false
		}
	}
	return len(e) > 0 && p.n <= 2
}

// markOf tells which mark begins b; size is 0 for none.
func markOf(b []byte) (mark byte, size int) {
	switch b[0] {
	case '.', ',', ' ', '\'':
		return b[0], 1
	}
	switch c, size := utf8.DecodeRune(b); c {
	case '\u00a0', '\u202f', '\u2009':
		return ' ', size
	case '\u2019':
		return '\'', size
	}
	return 0, 0
}

// readable reports whether p is a number if decimal stands before its fraction.
func (p *number) readable(decimal byte) bool {
	groups := p.n // runs before the fraction
	if p.n > 1 && p.marks[p.n-2] == decimal {
		groups--
	}
	if groups == 1 {
		return len(p.runs[0]) > 0 || p.n == 2 && len(p.runs[1]) > 0
	}
	if first := p.runs[0]; len(first) == 0 || len(first) > 3 || first[0] == '0' || p.exponent != nil {
		return false
	}
	for i := 1; i < groups; i++ {
		if len(p.runs[i]) != 3 || p.marks[i-1] != p.marks[0] || p.marks[0] == decimal {
			return false
		}
	}
	return true
}

// marked reports whether p has one point or comma: if it can be read with a decimal
// point and with a comma, that gives two numbers.
func (p *number) marked() bool { return p.n == 2 && (p.marks[0] == '.' || p.marks[0] == ',') }

func (p *number) append(dst []byte, decimal byte) []byte {
	if p.negative {
		dst = append(dst, '-')
	}
	for i := range p.n {
		if i > 0 && p.marks[i-1] == decimal {
			if i == 1 && len(p.runs[0]) == 0 {
				dst = append(dst, '0')
			}
			if len(p.runs[i]) == 0 {
				break // "5."
			}
			dst = append(dst, '.')
		}
		dst = append(dst, p.runs[i]...)
	}
	return append(dst, p.exponent...)
}

// Trim cuts spaces, no-break spaces among them, off both ends.
func Trim(b []byte) []byte {
	for len(b) > 0 {
		if b[0] == ' ' || b[0] == '\t' {
			b = b[1:]
		} else if len(b) > 1 && b[0] == 0xc2 && b[1] == 0xa0 {
			b = b[2:]
		} else {
			break
		}
	}
	for n := len(b); n > 0; n = len(b) {
		if b[n-1] == ' ' || b[n-1] == '\t' {
			b = b[:n-1]
		} else if n > 1 && b[n-2] == 0xc2 && b[n-1] == 0xa0 {
			b = b[:n-2]
		} else {
			break
		}
	}
	return b
}

// Clip shortens a text for a message.
func Clip(b []byte) string {
	const most = 40
	if len(b) <= most {
		return string(b)
	}
	cut := most - 3
	for cut > 0 && !utf8.RuneStart(b[cut]) {
		cut--
	}
	return string(b[:cut]) + "..."
}

// short reads the commonest numbers: up to 18 digits, perhaps with a minus and a decimal sign. Their value is
// unscaled / 10^scale.
func (n Numbers) short(text []byte) (unscaled int64, scale int, ok bool) {
	minus := len(text) > 1 && text[0] == '-'
	if minus {
		text = text[1:]
	}
	if len(text) == 0 || len(text) > 18 {
		return 0, 0, false
	}
	for i, c := range text {
		switch {
		case c-'0' <= 9:
			unscaled = unscaled*10 + int64(c-'0')
		case scale == 0 && i < len(text)-1 && (c == '.' && n <= Point || c == ',' && n == Comma):
			scale = len(text) - 1 - i
		default:
			return 0, 0, false
		}
	}
	if minus {
		unscaled = -unscaled
	}
	return unscaled, scale, true
}

// IsDigits reports whether text is digits, perhaps after a minus.
func IsDigits(text []byte) bool {
	text = bytes.TrimPrefix(text, []byte("-"))
	return len(text) > 0 && !slices.ContainsFunc(text, func(c byte) bool { return c-'0' > 9 })
}

// Int reads a whole number. An error names the type t.
func (n Numbers) Int(text []byte, t fmt.Stringer) (int64, error) {
	if value, scale, ok := n.short(text); ok && scale == 0 {
		return value, nil
	}
	whole, err := n.Whole(nil, text)
	if err != nil {
		return 0, err
	}
	value, err := strconv.ParseInt(string(whole), 10, 64)
	if err != nil {
		return 0, doesNotFit(text, t)
	}
	return value, nil
}

// Float reads the nearest floating-point number of 32 or 64 bits. An error names the type t.
func (n Numbers) Float(text []byte, bits int, t fmt.Stringer) (f float64, err error) {
	value, scale, ok := n.short(text)
	if ok && bits == 64 && value != 0 && max(value, -value) < 1<<53 {
		return float64(value) / math.Pow10(scale), nil // both are exact, so the result is rounded once
	}
	number := text
	if special := Special(text); special != "" {
		number = []byte(special)
	} else if n > Point || len(bytes.TrimLeft(text, "0123456789.-+eE")) > 0 {
		if number, err = n.Number(nil, text); err != nil {
			return 0, err
		}
	}
	switch f, err = strconv.ParseFloat(string(number), bits); {
	case err == nil:
		return f, nil
	case math.IsInf(f, 0):
		return 0, fmt.Errorf("%w: it is out of range", doesNotFit(text, t))
	}
	return 0, fmt.Errorf("%q is not a number", Clip(text))
}
