package functions

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// maxText bounds the texts that lpad, rpad and repeat make.
const maxText = 16 << 20

func (s set) text() {
	s.kernel("ltrim", "s", text, func(c *expr.Call) error { return c.SetText(bytes.TrimLeft(c.Text(0), " ")) })
	s.kernel("rtrim", "s", text, func(c *expr.Call) error { return c.SetText(bytes.TrimRight(c.Text(0), " ")) })
	s.kernel("initcap", "s", text, initcap)
	s.kernel("reverse", "s", text, func(c *expr.Call) error {
		for t := c.Text(0); len(t) > 0; {
			r, size := utf8.DecodeLastRune(t)
			c.Out, t = utf8.AppendRune(c.Out, r), t[:len(t)-size]
		}
		return c.SetText(nil)
	})
	s.kernel("lpad", "si?s", text, func(c *expr.Call) error { return pad(c, true) })
	s.kernel("rpad", "si?s", text, func(c *expr.Call) error { return pad(c, false) })
	s.kernel("left", "si", text, func(c *expr.Call) error {
		t, _ := prefix(c.Text(0), c.Int(1))
		return c.SetText(t)
	})
	s.kernel("right", "si", text, func(c *expr.Call) error {
		t := c.Text(0)
		at := len(t)
		for n := c.Int(1); n > 0 && at > 0; n-- {
			_, size := utf8.DecodeLastRune(t[:at])
			at -= size
		}
		return c.SetText(t[at:])
	})
	s.kernel("repeat", "si", text, func(c *expr.Call) error {
		if c.Int(1) > int64(maxText/max(1, len(c.Text(0)))) {
			return fmt.Errorf("the text would be longer than %d bytes", maxText)
		}
		for n := c.Int(1); n > 0 && len(c.Text(0)) > 0; n-- {
			c.Out = append(c.Out, c.Text(0)...)
		}
		return c.SetText(nil)
	})
	s.add("translate", "sss", text, func(a []column.Scalar) (column.Scalar, error) {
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
	})
	s.kernel("replace", "ss?s", text, func(c *expr.Call) error {
		t, old := c.Text(0), c.Text(1)
		for at := bytes.Index(t, old); at >= 0 && len(old) > 0; at = bytes.Index(t, old) {
			c.Out, t = append(c.Out, t[:at]...), t[at+len(old):]
			if c.Len() == 3 {
				c.Out = append(c.Out, c.Text(2)...)
			}
		}
		return c.SetText(t)
	})
	s.kernel("contains", "ss", boolean, func(c *expr.Call) error { return c.SetBool(bytes.Contains(c.Text(0), c.Text(1))) })
	s.kernel("endswith", "ss", boolean, func(c *expr.Call) error { return c.SetBool(bytes.HasSuffix(c.Text(0), c.Text(1))) })
	s.kernel("instr", "ss", long, func(c *expr.Call) error { return c.SetInt(find(c.Text(1), c.Text(0), 1)) })
	s.kernel("locate", "ss?i", long, func(c *expr.Call) error {
		from := int64(1)
		if c.Len() == 3 {
			from = c.Int(2)
		}
		return c.SetInt(find(c.Text(0), c.Text(1), from))
	})
	s.kernel("split_part", "ssi", text, splitPart)
	s.withNulls("concat_ws", 1, 64, text, joinValues)
	s.alsoKernels("concat_ws", func(args []*column.Type, _ *column.Type) *expr.Kernel {
		if slices.ContainsFunc(args, func(t *column.Type) bool { return t == nil || !t.Primitive() }) {
			return nil
		}
		return kernelOf("s", joinTexts)
	})
}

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
			if !isNull(x) {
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
