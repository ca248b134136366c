package functions

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf16"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// sqlRegexps adds the functions of Java's regular expressions, in place of those of flows, which are RE2's.
func (s set) sqlRegexps() {
	add := func(name, takes string, returns *column.Type, row func(*expr.Call, *javaRegexp) error) {
		s.kernel(name, takes, returns, func(c *expr.Call) error {
			r, err := expr.Prepare(c, 1, javaPattern)
			if err != nil {
				return err
			}
			return row(c, r)
		})
	}
	add("regexp_like", "ss", boolean, func(c *expr.Call, r *javaRegexp) error {
		if r.isLinear(c.Text(0)) {
			return c.SetBool(r.linear.Match(c.Text(0)))
		}
		found, err := r.matches(c.Text(0), 1)
		if err != nil {
			return err
		}
		return c.SetBool(found != nil)
	})
	add("regexp_count", "ss", long, func(c *expr.Call, r *javaRegexp) error {
		found, err := r.matches(c.Text(0), -1)
		if err != nil {
			return err
		}
		return c.SetInt(int64(len(found)))
	})
	add("regexp_instr", "ss?i", long, func(c *expr.Call, r *javaRegexp) error {
		found, err := r.matches(c.Text(0), 1)
		switch {
		case err != nil:
			return err
		case found == nil:
			return c.SetInt(0)
		}
		return c.SetInt(int64(len(utf16.Encode(bytes.Runes(c.Text(0)[:found[0][0]])))) + 1)
	})
	add("regexp_extract", "ss?i", text, func(c *expr.Call, r *javaRegexp) error { return r.extract(c, false) })
	add("flink_regexp_extract", "ssi", text, func(c *expr.Call, r *javaRegexp) error { return r.extract(c, true) })
	add("regexp_extract_all", "ss?i", column.ListOf(text), func(c *expr.Call, r *javaRegexp) error { return r.extractAll(c) })
	add("regexp_replace", "sss?i", text, func(c *expr.Call, r *javaRegexp) error { return r.replace(c, false) })
	add("flink_regexp_replace", "sss", text, func(c *expr.Call, r *javaRegexp) error { return r.replace(c, true) })
	add("split_array", "ss?i", column.ListOf(text), func(c *expr.Call, r *javaRegexp) error {
		limit := -1
		if c.Len() == 3 && c.Int(2) > 0 {
			limit = int(min(c.Int(2), maxText))
		}
		if err := r.split(c.Text(0), limit, c.Building().Children[0].AppendBytes); err != nil {
			return err
		}
		return c.SetBuilt()
	})
}

func groupText(text []byte, bounds []int, g int) []byte {
	return text[max(bounds[2*g], 0):max(bounds[2*g+1], 0)]
}

// wantedGroup is the group that the third argument names, or the first.
func (r *javaRegexp) wantedGroup(c *expr.Call) (int, error) {
	g := int64(1)
	if c.Len() == 3 {
		g = c.Int(2)
	}
	if g < 0 || g > int64(len(r.groups)) {
		return 0, fmt.Errorf("%q has %d groups, and no group %d", r.source, len(r.groups), g)
	}
	return int(g), nil
}

func (r *javaRegexp) extract(c *expr.Call, orNull bool) error {
	g, err := r.wantedGroup(c)
	if err != nil {
		return err
	}
	var found []byte
	var ok bool
	if text := c.Text(0); r.isLinear(text) {
		found, ok = r.linear.group(text, g)
	} else if all, err := r.matches(text, 1); err != nil {
		return err
	} else if all != nil {
		found, ok = groupText(text, all[0], g), all[0][2*g] >= 0
	}
	if orNull && !ok {
		return c.SetNull()
	}
	return c.SetText(found)
}

func (r *javaRegexp) extractAll(c *expr.Call) error {
	g, err := r.wantedGroup(c)
	if err != nil {
		return err
	}
	all, err := r.matches(c.Text(0), -1)
	if err != nil {
		return err
	}
	for _, bounds := range all {
		c.Building().Children[0].AppendBytes(groupText(c.Text(0), bounds, g))
	}
	return c.SetBuilt()
}

// mended replaces each half of a character by a question mark, as Java does. See matches.
func mended(text []byte) []byte { return bytes.ToValidUTF8(text, []byte("?")) }

// replace replaces the matches from a position on. A plain replacement has no $1 and no escapes.
func (r *javaRegexp) replace(c *expr.Call, plain bool) error {
	text := c.Text(0)
	var out []byte
	if c.Len() == 4 && c.Int(3) < 1 {
		return fmt.Errorf("positions count from 1, not from %d", c.Int(3))
	}
	if c.Len() == 4 && c.Int(3) > 1 {
		skipped, _ := prefix(text, c.Int(3)-1)
		if len(skipped) == len(text) {
			return c.SetText(text)
		}
		out, text = slices.Clone(skipped), text[len(skipped):]
	}
	all, err := r.matches(text, -1)
	done := 0
	for i := 0; i < len(all) && err == nil; i++ {
		out, done = append(out, text[done:all[i][0]]...), all[i][1]
		if plain {
			out = append(out, c.Text(2)...)
		} else {
			out, err = r.expand(out, c.Text(2), text, all[i])
		}
	}
	if err != nil {
		return err
	}
	return c.SetText(mended(append(out, text[done:]...)))
}

// expand appends a replacement. $1 ends before the digit that would name no group.
func (r *javaRegexp) expand(out, template, text []byte, bounds []int) ([]byte, error) {
	for rest := template; len(rest) > 0; {
		first, g := rest[0], -1
		rest = rest[1:]
		switch {
		case first != '\\' && first != '$':
			out = append(out, first)
			continue
		case len(rest) == 0:
		case first == '\\':
			out, rest = append(out, rest[0]), rest[1:]
			continue
		case rest[0] == '{':
			name, after, closed := bytes.Cut(rest[1:], []byte("}"))
			if at := slices.Index(r.groups, string(name)); closed && len(name) > 0 && at >= 0 {
				g, rest = at+1, after
			}
		default:
			for len(rest) > 0 && rest[0]-'0' <= 9 && 10*max(g, 0)+int(rest[0]-'0') <= len(r.groups) {
				g, rest = 10*max(g, 0)+int(rest[0]-'0'), rest[1:]
			}
		}
		if g < 0 {
			return nil, fmt.Errorf(`the replacement %q names no group of %q: write \$ for a dollar sign and \\ for a backslash`, template, r.source)
		}
		out = append(out, groupText(text, bounds, g)...)
	}
	return out, nil
}

// split yields at most limit parts of a text, or all if that is negative.
func (r *javaRegexp) split(text []byte, limit int, yield func([]byte)) error {
	if len(text) == 0 {
		yield(nil)
		return nil
	}
	if r.linear != nil {
		if literal, _ := r.linear.LiteralPrefix(); literal == r.source {
			for _, part := range bytes.SplitN(text, []byte(literal), limit) {
				yield(part)
			}
			return nil
		}
	}
	all, err := r.matches(text, -1)
	done := 0
	for _, m := range all {
		if m[1] > 0 && limit != 1 {
			yield(mended(text[done:m[0]]))
			done, limit = m[1], limit-1
		}
	}
	yield(mended(text[done:]))
	return err
}
