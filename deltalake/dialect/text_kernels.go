package dialect

import (
	"bytes"
	bin "encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func trimKernel(trim func([]byte, string) []byte) kernel {
	return perRow("ss", text, func(c *expr.Call) error { return c.SetText(trim(c.Text(0), string(c.Text(1)))) })
}

func flinkPad(left bool) kernel {
	return perRow("sis", text, func(c *expr.Call) error {
		if c.Int(1) < 0 || len(c.Text(2)) == 0 {
			return c.SetNull()
		}
		return pad(c, left)
	})
}

// joinKernel is concat_ws without arrays.
func joinKernel(args []*column.Type, _ *column.Type) *expr.Kernel {
	if slices.ContainsFunc(args, func(t *column.Type) bool { return t == nil || !t.Primitive() }) {
		return nil
	}
	return kernelOf("s", joinTexts)
}

// maxText bounds the texts that lpad, rpad and repeat make.
const maxText = 16 << 20

// joinValues is concat_ws for arguments that may be arrays.
func joinValues(a []column.Scalar) (column.Scalar, error) {
	var parts []string
	for _, x := range a[1:] {
		all := []column.Scalar{x}
		if x.Kind == column.OtherScalar {
			var err error
			if all, err = elements(x); err != nil {
				return x, err
			}
		}
		for _, x := range all {
			if !isNullScalar(x) {
				parts = append(parts, x.Text())
			}
		}
	}
	if a[0].Kind == column.NullScalar {
		return a[0], nil
	}
	return column.TextOf(strings.Join(parts, a[0].Text())), nil
}

func joinTexts(c *expr.Call) error {
	if c.Null(0) {
		return c.SetNull()
	}
	var separator []byte
	for k := 1; k < c.Len(); k++ {
		if !c.Null(k) {
			c.Out, separator = append(append(c.Out, separator...), c.Text(k)...), c.Text(0)
		}
	}
	return c.SetText(nil)
}

func splitPart(c *expr.Call) error {
	t, separator, n := c.Text(0), c.Text(1), c.Int(2)
	switch {
	case n == 0:
		return errors.New("parts count from 1, or from -1 at the end")
	case len(separator) == 0 && (n == 1 || n == -1):
		return c.SetText(t)
	case len(separator) == 0:
		return c.SetText(nil)
	case n < 0:
		n += int64(bytes.Count(t, separator)) + 2
	}
	for ; n > 0 && len(t) > 0; n-- {
		part, rest, _ := bytes.Cut(t, separator)
		if n == 1 {
			return c.SetText(part)
		}
		t = rest
	}
	return c.SetText(nil)
}

// prefix returns the first n characters of a text, and how many of them it lacks.
func prefix(t []byte, n int64) (first []byte, missing int64) {
	at := 0
	for ; n > 0 && at < len(t); n-- {
		_, size := utf8.DecodeRune(t[at:])
		at += size
	}
	return t[:at], max(n, 0)
}

// initcap writes the first letter of each word large and the others small. Words end at
// spaces alone.
func initcap(c *expr.Call) error {
	change := unicode.ToTitle
	for t := c.Text(0); len(t) > 0; {
		r, size := utf8.DecodeRune(t)
		c.Out, t, change = utf8.AppendRune(c.Out, change(r)), t[size:], unicode.ToLower
		if r == ' ' {
			change = unicode.ToTitle
		}
	}
	return c.SetText(nil)
}

var space = []byte(" ")

// pad brings a text to a length, with spaces or another text on its left or right.
func pad(c *expr.Call, left bool) error {
	if c.Int(1) > maxText {
		return fmt.Errorf("the text would be longer than %d signs", maxText)
	}
	with := space
	if c.Len() == 3 {
		with = c.Text(2)
	}
	t, missing := prefix(c.Text(0), c.Int(1))
	if !left {
		c.Out, t = append(c.Out, t...), nil
	}
	for missing > 0 && len(with) > 0 {
		var fill []byte
		fill, missing = prefix(with, missing)
		c.Out = append(c.Out, fill...)
	}
	return c.SetText(t)
}

// find returns where part is in t, counted from 1, or 0. It looks from a place on.
func find(part, t []byte, from int64) int64 {
	if from < 1 {
		return 0
	}
	skipped, missing := prefix(t, from-1)
	t = t[len(skipped):]
	at := bytes.Index(t, part)
	switch {
	case len(part) == 0:
		return 1
	case missing > 0 || at < 0:
		return 0
	}
	_, missing = prefix(t[:at], int64(at))
	return from + int64(at) - missing
}

func editDistance(a, b []rune) int64 {
	costs := make([]int64, len(b)+1)
	for k := range costs {
		costs[k] = int64(k)
	}
	for _, x := range a {
		diagonal := costs[0]
		costs[0]++
		for k, y := range b {
			if x != y {
				diagonal++
			}
			diagonal, costs[k+1] = costs[k+1], min(diagonal, costs[k]+1, costs[k+1]+1)
		}
	}
	return costs[len(b)]
}

// soundex returns a text as it is unless it starts with an ASCII letter.
func soundex(text []byte) []byte {
	const codes = "0123012-02245501262301-202" // H and W do not separate equal codes
	if len(text) == 0 || text[0]&^0x20-'A' >= 26 {
		return text
	}
	out, last := []byte{text[0] &^ 0x20}, byte(0)
	for i, b := range text {
		code := byte('0')
		if letter := b&^0x20 - 'A'; letter < 26 {
			code = codes[letter]
		}
		if i > 0 && code > '0' && code != last {
			out = append(out, code)
		}
		if code != '-' {
			last = code
		}
	}
	return append(out, "000"...)[:4]
}

// mask replaces upper-case letters, lower-case letters, digits and other UTF-16 units, unless the replacement is null.
func mask(out *column.Vector, a []cell) error {
	if slices.ContainsFunc(a[1:], func(c cell) bool { return !c.null() && utf8.RuneCountInString(c.text()) != 1 }) {
		return errors.New("each replacement must be one character or null")
	}
	var b strings.Builder
	for _, r := range a[0].text() {
		with := a[1+slices.Index([]bool{unicode.IsUpper(r), unicode.IsLower(r), unicode.IsDigit(r), true}, true)]
		if with.null() {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Repeat(with.text(), utf16.RuneLen(r)))
		}
	}
	return putText(out, b.String())
}

func overlay(c *expr.Call, flink bool) error {
	t, from, length := c.Text(0), c.Int(2), int64(utf8.RuneCount(c.Text(1)))
	if c.Len() == 4 && (flink || c.Int(3) >= 0) {
		length = c.Int(3)
	}
	head, missing := prefix(t, from-1)
	switch {
	case flink && (from < 1 || missing > 0 || len(head) == len(t)):
		return c.SetText(t)
	case from < 1: // the rest is substring(t, from + length)
		length += from - 1
		if length < -1 {
			length += int64(utf8.RuneCount(t)) + 1
		}
	}
	replaced, _ := prefix(t[len(head):], length)
	c.Out = append(append(c.Out, head...), c.Text(1)...)
	if flink && length <= 0 {
		return c.SetText(nil)
	}
	return c.SetText(t[len(head)+len(replaced):])
}

func substringIndex(c *expr.Call) error {
	t, separator, n := c.Text(0), c.Text(1), c.Int(2)
	if n == 0 || len(separator) == 0 {
		return c.SetText(nil)
	}
	if n > 0 {
		at := -1
		for ; n > 0; n-- {
			next := bytes.Index(t[at+1:], separator)
			if next < 0 {
				return c.SetText(t)
			}
			at += next + 1
		}
		return c.SetText(t[:at])
	}
	at := len(t) - len(separator) + 1
	for ; n < 0; n++ {
		at = bytes.LastIndex(t[:at+len(separator)-1], separator)
		if at < 0 {
			return c.SetText(t)
		}
	}
	return c.SetText(t[at+len(separator):])
}

// splitIndex returns a part, counted from 0. The empty text has none.
func splitIndex(c *expr.Call) error {
	t, separator, n := c.Text(0), c.Text(1), c.Int(2)
	switch {
	case n < 0 || len(t) == 0:
		return c.SetNull()
	case len(separator) == 0:
		return errors.New("the separator is empty")
	case len(separator) == 1:
		t, n = skipParts(t, separator[0], n)
	}
	for ; n > 0; n-- {
		at := bytes.Index(t, separator)
		if at < 0 {
			return c.SetNull()
		}
		t = t[at+len(separator):]
	}
	part, _, _ := bytes.Cut(t, separator)
	return c.SetText(part)
}

func flinkSubstring(c *expr.Call) error {
	t, from := c.Text(0), c.Int(1)
	if c.Len() == 3 && c.Int(2) < 0 {
		return c.SetNull()
	}
	if from < 0 {
		from += int64(utf8.RuneCount(t)) + 1
		if from < 1 {
			return c.SetText(nil)
		}
	}
	skipped, _ := prefix(t, from-1)
	t = t[len(skipped):]
	if c.Len() == 3 {
		t, _ = prefix(t, c.Int(2))
	}
	return c.SetText(t)
}

// flinkInitcap takes runs of ASCII letters and digits as words.
func flinkInitcap(c *expr.Call) error {
	inWord := false
	for _, b := range c.Text(0) {
		letter := b|0x20 >= 'a' && b|0x20 <= 'z'
		switch {
		case letter && inWord:
			b |= 0x20
		case letter:
			b &^= 0x20
		}
		c.Out, inWord = append(c.Out, b), letter || b >= '0' && b <= '9'
	}
	return c.SetText(nil)
}

func initcapRow(c *expr.Call) error {
	if utf8.RuneCount(c.Text(0)) == len(c.Text(0)) {
		return initcap(c)
	}
	for word := range bytes.SplitAfterSeq(cases.Lower(language.Und).Bytes(c.Text(0)),
		space) { // one letter may become several
		first, _ := prefix(word, 1)
		c.Out = append(append(c.Out, cases.Title(language.Und).Bytes(first)...), word[len(first):]...)
	}
	return c.SetText(nil)
}

func rightRow(c *expr.Call) error {
	t := c.Text(0)
	at := len(t)
	for n := c.Int(1); n > 0 && at > 0; n-- {
		_, size := utf8.DecodeLastRune(t[:at])
		at -= size
	}
	return c.SetText(t[at:])
}

func replaceRow(c *expr.Call) error {
	t, old := c.Text(0), c.Text(1)
	for at := bytes.Index(t, old); at >= 0 && len(old) > 0; at = bytes.Index(t, old) {
		c.Out, t = append(c.Out, t[:at]...), t[at+len(old):]
		if c.Len() == 3 {
			c.Out = append(c.Out, c.Text(2)...)
		}
	}
	return c.SetText(t)
}

func translateRow(a []column.Scalar) (column.Scalar, error) {
	from, to := []rune(a[1].Str), []rune(a[2].Str)
	return column.TextOf(strings.Map(func(r rune) rune {
		i := slices.Index(from, r)
		switch {
		case i < 0:
			return r
		case i < len(to):
			return to[i]
		}
		return -1
	}, a[0].Str)), nil
}

func repeatRow(c *expr.Call) error {
	if c.Int(1) > int64(maxText/max(1, len(c.Text(0)))) {
		return fmt.Errorf("the text would be longer than %d bytes", maxText)
	}
	for n := c.Int(1); n > 0 && len(c.Text(0)) > 0; n-- {
		c.Out = append(c.Out, c.Text(0)...)
	}
	return c.SetText(nil)
}

func reverseRow(c *expr.Call) error {
	for t := c.Text(0); len(t) > 0; {
		r, size := utf8.DecodeLastRune(t)
		c.Out, t = utf8.AppendRune(c.Out, r), t[:len(t)-size]
	}
	return c.SetText(nil)
}

func locateRow(c *expr.Call) error {
	from := int64(1)
	if c.Len() == 3 {
		from = c.Int(2)
	}
	return c.SetInt(find(c.Text(0), c.Text(1), from))
}

func levenshteinRow(c *expr.Call) error {
	n := editDistance(bytes.Runes(c.Text(0)), bytes.Runes(c.Text(1)))
	if c.Len() == 3 && n > c.Int(2) {
		n = -1
	}
	return c.SetInt(n)
}

func luhnCheckRow(c *expr.Call) error {
	digits, rest := spark.LeadingDigits(string(c.Text(0)))
	sum := 0
	for i := range len(digits) {
		n := int(digits[len(digits)-1-i]-'0') << (i % 2)
		sum += n/10 + n%10
	}
	return c.SetBool(digits != "" && rest == "" && sum%10 == 0)
}

// skipParts cuts up to n parts with their separators off a text, eight bytes at a time. It returns how many are left.
func skipParts(t []byte, separator byte, n int64) (rest []byte, left int64) {
	const ones, low = 0x0101010101010101, 0x7f7f7f7f7f7f7f7f
	i := 0
	for ; n > 0 && i+8 <= len(t); i += 8 {
		x := bin.LittleEndian.Uint64(t[i:i+8]) ^ ones*uint64(separator)
		found := ^((x&low + low) | x | low) // the high bit of each byte that is the separator
		count := int64(found >> 7 * ones >> 56)
		if count >= n {
			for ; n > 1; n-- {
				found &= found - 1
			}
			return t[i+bits.TrailingZeros64(found)/8+1:], 0
		}
		n -= count
	}
	return t[i:], n
}
