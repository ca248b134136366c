package functions

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// A patternCache keeps the patterns that were compiled of late, as most calls have the same one for all rows.
type patternCache[T any] struct {
	mu  sync.Mutex // guards all
	all map[string]T
}

const maxCompiled = 256

func (c *patternCache[T]) get(text string, compile func(string) (T, error)) (T, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p, ok := c.all[text]; ok {
		return p, nil
	}
	p, err := compile(text)
	if err != nil {
		return p, err
	}
	if c.all == nil || len(c.all) == maxCompiled {
		c.all = map[string]T{}
	}
	c.all[text] = p
	return p, nil
}

var compiled patternCache[*regexp.Regexp]

func pattern(text string) (*regexp.Regexp, error) {
	r, err := compiled.get(text, regexp.Compile)
	if err != nil {
		return nil, fmt.Errorf("%q is no regular expression: %w", text, err)
	}
	return r, nil
}

func (s set) patterns() {
	match := func(names, takes string, returns *column.Type, fn func(r *regexp.Regexp, a []column.Scalar) (column.Scalar, error)) {
		s.add(names, takes, returns, func(a []column.Scalar) (column.Scalar, error) {
			r, err := pattern(a[1].Str)
			if err != nil {
				return a[0], err
			}
			return fn(r, a)
		})
	}
	s.kernel("regexp_like", "ss", boolean, func(c *expr.Call) error {
		r, err := expr.Prepare(c, 1, pattern)
		if err != nil {
			return err
		}
		return c.SetBool(r.Match(c.Text(0)))
	})
	match("regexp_count", "ss", long, func(r *regexp.Regexp, a []column.Scalar) (column.Scalar, error) {
		return ofInt(int64(len(r.FindAllStringIndex(a[0].Str, -1)))), nil
	})
	match("regexp_replace", "sss", text, func(r *regexp.Regexp, a []column.Scalar) (column.Scalar, error) {
		to, err := replacement(r, a[2].Str)
		return column.TextOf(replaceAll(r, a[0].Str, to)), err
	})
	s.kernel("regexp_extract", "ss?i", text, extract)
	match("regexp_extract_all", "ss?i", variant, func(r *regexp.Regexp, a []column.Scalar) (column.Scalar, error) {
		g, err := group(r, a)
		var all []column.Scalar
		for _, found := range r.FindAllStringSubmatch(a[0].Str, -1) {
			all = append(all, column.TextOf(found[g]))
		}
		return arrayOf(all), err
	})
}

// group is the group that the third argument names, or the first.
func group(r *regexp.Regexp, a []column.Scalar) (int, error) {
	g := int64(1)
	if len(a) == 3 {
		g = a[2].Int
	}
	return checkGroup(r, g)
}

func checkGroup(r *regexp.Regexp, g int64) (int, error) {
	if g < 0 || g > int64(r.NumSubexp()) {
		return 0, fmt.Errorf("%q has %d groups, and no group %d", r, r.NumSubexp(), g)
	}
	return int(g), nil
}

// replacement writes what Java puts for a match, where $1 ends before the digit that would
// name no group and a backslash takes a sign as it is, as package regexp wants it.
func replacement(r *regexp.Regexp, to string) (string, error) {
	var b strings.Builder
	for i := 0; i < len(to); i++ {
		switch {
		case to[i] == '\\' && i+1 < len(to):
			if i++; to[i] == '$' {
				b.WriteByte('$')
			}
			b.WriteByte(to[i])
		case to[i] == '$' && i+1 < len(to) && to[i+1] >= '0' && to[i+1] <= '9':
			i++
			g := int(to[i] - '0')
			if g > r.NumSubexp() {
				return "", fmt.Errorf("%q has %d groups, and no group %d", r, r.NumSubexp(), g)
			}
			for i+1 < len(to) && to[i+1] >= '0' && to[i+1] <= '9' && g*10+int(to[i+1]-'0') <= r.NumSubexp() {
				i++
				g = g*10 + int(to[i]-'0')
			}
			fmt.Fprintf(&b, "${%d}", g)
		default:
			b.WriteByte(to[i])
		}
	}
	return b.String(), nil
}
