package functions

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) sqlText() {
	for name, trim := range map[string]func([]byte, string) []byte{"trim_both": bytes.Trim, "trim_leading": bytes.TrimLeft, "trim_trailing": bytes.TrimRight} {
		s.kernel(name, "ss", text, func(c *expr.Call) error { return c.SetText(trim(c.Text(0), string(c.Text(1)))) })
	}
	s.kernel("octet_length", "s", long, func(c *expr.Call) error { return c.SetInt(int64(len(c.Text(0)))) })
	s.kernel("ascii", "s", long, func(c *expr.Call) error {
		r, size := utf8.DecodeRune(c.Text(0))
		return c.SetInt(int64(r) * int64(min(size, 1)))
	})
	s.kernel("flink_ascii", "s", long, func(c *expr.Call) error {
		if len(c.Text(0)) == 0 {
			return c.SetInt(0)
		}
		return c.SetInt(int64(int8(c.Text(0)[0])))
	})
	s.kernel("chr", "i", text, func(c *expr.Call) error {
		if c.Int(0) >= 0 {
			c.Out = utf8.AppendRune(c.Out, rune(c.Int(0)%256))
		}
		return c.SetText(nil)
	})
	s.kernel("to_base64", "s", text, func(c *expr.Call) error {
		c.Out = base64.StdEncoding.AppendEncode(c.Out, c.Text(0))
		return c.SetText(nil)
	})
	s.kernel("overlay", "ssi?i", text, func(c *expr.Call) error { return overlay(c, false) })
	s.kernel("flink_overlay", "ssi?i", text, func(c *expr.Call) error { return overlay(c, true) })
	s.kernel("substring_index", "ssi", text, substringIndex)
	s.kernel("split_index", "ssi", text, splitIndex)
	s.kernel("flink_substring", "si?i", text, flinkSubstring)
	s.kernel("flink_initcap", "s", text, flinkInitcap)
	s.kernel("flink_replace", "sss", text, func(c *expr.Call) error { return c.SetText(bytes.ReplaceAll(c.Text(0), c.Text(1), c.Text(2))) })
	for name, left := range map[string]bool{"flink_lpad": true, "flink_rpad": false} {
		s.kernel(name, "sis", text, func(c *expr.Call) error {
			if c.Int(1) < 0 || len(c.Text(2)) == 0 {
				return c.SetNull()
			}
			return pad(c, left)
		})
	}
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

func (s set) sqlPatterns() {
	s.add("like_pattern", "ss", text, func(a []column.Scalar) (column.Scalar, error) {
		return translatePattern(a[0].Str, a[1].Str, "%_", func(r rune, escaped bool) string {
			if escaped || r == '\\' {
				return `\` + string(r)
			}
			return string(r)
		})
	})
	s.add("similar_pattern", "ss", text, func(a []column.Scalar) (column.Scalar, error) { return similarPattern(a[0].Str, a[1].Str) })
}

// translatePattern rewrites each character of a pattern. The escape character, which may be absent, can precede itself
// and the special characters.
func translatePattern(p, escape, special string, translate func(r rune, escaped bool) string) (column.Scalar, error) {
	if utf8.RuneCountInString(escape) > 1 {
		return column.Scalar{}, fmt.Errorf("ESCAPE takes one character, not %q", escape)
	}
	var b strings.Builder
	escaped := false
	for _, r := range p {
		switch {
		case !escaped && string(r) == escape:
			escaped = true
			continue
		case escaped && !strings.ContainsRune(special+escape, r):
			return column.Scalar{}, fmt.Errorf("the pattern %q has the escape character before %q, which is not special", p, r)
		}
		b.WriteString(translate(r, escaped))
		escaped = false
	}
	if escaped {
		return column.Scalar{}, fmt.Errorf("the pattern %q ends with the escape character", p)
	}
	return column.TextOf(b.String()), nil
}

var namedClasses = strings.NewReplacer("[:ALPHA:]", "[:alpha:]", "[:UPPER:]", "[:upper:]", "[:LOWER:]", "[:lower:]", "[:DIGIT:]", "[:digit:]",
	"[:ALNUM:]", "[:alnum:]", "[:SPACE:]", " ", "[:space:]", " ", "[:WHITESPACE:]", `\s`, "[:whitespace:]", `\s`)

// similarPattern returns the regular expression of a pattern of SIMILAR TO. A dot is any character, as in Flink.
func similarPattern(p, escape string) (column.Scalar, error) {
	brackets := 0
	x, err := translatePattern(p, escape, "[]()|^-+*_%?{}", func(r rune, escaped bool) string {
		switch {
		case escaped && r == '-':
			return `\-`
		case escaped || r == '\\' || r == '$':
			return regexp.QuoteMeta(string(r))
		case r == '[':
			brackets++
		case r == ']':
			brackets--
		case r == '%' && brackets == 0:
			return "(?s:.*)"
		case r == '_' && brackets == 0:
			return "(?s:.)"
		}
		return string(r)
	})
	return column.TextOf("^(?:" + namedClasses.Replace(x.Str) + ")$"), err
}
