package dialect

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
)

func patternFunctions() []*function {
	return []*function{{
		names: "like", args: "str string, pattern string", returns: boolean, nulls: nullIfAny, label: template("$1 LIKE $2"),
		doc: "Is the operator LIKE.", example: "like('Spark', '_park')",
		bind: (*call).likeCall,
	}, {
		names: "ilike", args: "str string, pattern string", returns: boolean, nulls: nullIfAny,
		doc: "Is the operator ILIKE, which ignores case.", example: "ilike('Spark', 's%')",
		bind: (*call).likeCall,
	}, {
		names: "regexp_like regexp rlike", args: "str string, regexp regexp", returns: boolean, nulls: nullIfAny,
		label: upperCase,
		doc:   "Tests whether the pattern matches anywhere.", example: "regexp_like('a17', '[0-9]+')",
		bind:   callKernel("regexp_like"),
		kernel: ofRegexp("ss", boolean, regexpLike),
		flow:   perRow("ss", boolean, flowRegexpLike),
	}, {
		names: "regexp_count", args: "str string, regexp regexp", returns: integer, nulls: nullIfAny,
		doc: "Counts the matches.", example: "regexp_count('a17', '[0-9]')",
		kernel: ofRegexp("ss", bigint, regexpCountRow),
		flow: ofRE2("ss", bigint, func(r *regexp.Regexp, a []column.Scalar) (column.Scalar, error) {
			return ofInt(int64(len(r.FindAllStringIndex(a[0].Str, -1)))), nil
		}),
	}, {
		names: "regexp_instr", args: "str string, regexp regexp, [idx int = 0]", returns: integer, nulls: nullIfAny,
		doc: "Returns the position of the first match, or 0.", example: "regexp_instr('a17', '[0-9]')",
		kernel: ofRegexp("ss?i", bigint, regexpInstrRow),
		bind: func(c *call) value {
			beyondInt := func(x column.Scalar) bool { return x.Int != int64(int32(x.Int)) }
			if len(c.args) == 3 && c.args[2].isConstant(beyondInt) {
				c.sparkRefuses(c.args[2].at, "the index of regexp_instr must fit an INT")
			} else if len(c.args) == 3 {
				c.args[2] = c.to(c.args[2], integer)
			}
			return apply(c.name, integer, c.args...)
		},
	}, {
		names: "regexp_substr", args: "str string, regexp regexp", returns: text,
		doc: "Returns the first match, or null.", example: "regexp_substr('a17', '[0-9]+')",
		bind: func(c *call) value {
			if !c.emptyMatches {
				return c.as("nullif", apply("regexp_extract", text, c.args[0], c.args[1], integerLiteral(0)), textLiteral(""))
			}
			return apply("flink_regexp_extract", text, c.args[0], c.args[1], integerLiteral(0))
		},
	}, {
		names: "regexp_extract", args: "str string, regexp regexp, [idx int = 1]", returns: text, nulls: nullIfAny,
		doc: "Returns a group of the first match, or an empty string.", example: "regexp_extract('a17', 'a(.)')",
		bind: func(c *call) value {
			group := int64(1)
			if c.flinkValues {
				group = 0
			}
			c.orElse(2, integerLiteral(group))
			c.tryConstant(c.args[1], apply(c.name, text, textLiteral(""), c.args[1], c.args[2]))
			return c.byDialect(c.name, text, noMatch, false)
		},
		kernel: ofRegexp("ss?i", text, func(c *expr.Call, r *regex.Java) error { return regexpExtract(c, r, false) }),
		kernels: kernels{
			"flink_regexp_extract": ofRegexp("ssi", text, func(c *expr.Call, r *regex.Java) error {
				return regexpExtract(c, r, true)
			}),
		},
		flow: perRow("ss?i", text, flowExtract),
	}, {
		names: "regexp_extract_all", args: "str string, regexp regexp, [idx int = 1]", returns: texts, nulls: nullIfAny,
		doc: "Returns a group of every match.", example: "regexp_extract_all('a1a2', 'a(.)')",
		kernel: ofRegexp("ss?i", column.ListOf(text), regexpExtractAll),
		flow:   ofRE2("ss?i", variant, flowRegexpExtractAll),
	}, {
		names: "regexp_replace", args: "str string, regexp regexp, replacement string, [position int = 1]", returns: text,
		nulls:   nullIfAny,
		doc:     "Replaces every match, where $1 stands for the first group.",
		example: "regexp_replace('a17', '(1)(7)', '$2$1')",
		bind: func(c *call) value {
			return c.byDialect(c.name, text, replacement, len(c.args) == 4 || c.args[2].isConstant(lacks(`$\`)))
		},
		kernel: ofRegexp("sss?i", text, func(c *expr.Call, r *regex.Java) error { return regexpReplace(c, r, false) }),
		kernels: kernels{
			"flink_regexp_replace": ofRegexp("sss", text, func(c *expr.Call, r *regex.Java) error {
				return regexpReplace(c, r, true)
			}),
		},
		flow: ofRE2("sss", text, func(r *regexp.Regexp, a []column.Scalar) (column.Scalar, error) {
			to, err := regex.Template(r, a[2].Str)
			return column.TextOf(regex.ReplaceAll(r, a[0].Str, to)), err
		}),
	}, {
		names: "split", args: "str string, regexp string, [limit int = -1]", returns: texts, nulls: withoutNullElements,
		doc: "Splits at the matches, into at most limit parts.", example: "split('a,b', ',')",
		bind: func(c *call) value {
			if len(c.args) == 2 && c.asFlink(c.x, splitting) {
				return apply("flink_split", column.ListOf(text), c.args...)
			}
			c.argument(c.name, c.args[1], 'r')
			return apply("split_array", column.ListOf(text), c.args...)
		},
		kernels: kernels{
			"split_array": ofRegexp("ss?i", column.ListOf(text), splitArrayRow),
			"flink_split": perRow("ss", texts, flinkSplitRow),
		},
		flow: ofScalars("ss?i", variant, flowSplit),
	}, {
		names: "str_to_map", args: "str text, [pairDelim regexp = ','], [keyValueDelim regexp = ':']",
		returns: column.MapOf(text, text), nulls: nullIfAny,
		doc: "Splits a string into keys and values.", example: "str_to_map('a:1,b:2')",
		bind: func(c *call) value {
			within := ":"
			if c.flinkValues {
				within = "="
			}
			c.orElse(1, textLiteral(","), textLiteral(within))
			return c.byDialect(c.name, column.MapOf(text, text), mapSplitting, false)
		},
		kernel: perRow("sss", column.MapOf(text, text), func(c *expr.Call) error { return textToMap(c, false) }),
		kernels: kernels{
			"flink_str_to_map": perRow("sss", column.MapOf(text, text), func(c *expr.Call) error { return textToMap(c, true) }),
		},
	}}
}

// ofRegexp is a kernel whose second argument is one of Java's regular expressions.
func ofRegexp(takes string, returns *column.Type, row func(*expr.Call, *regex.Java) error) kernel {
	return perRow(takes, returns, func(c *expr.Call) error {
		r, err := expr.Prepare(c, 1, regex.CompileJava)
		if err != nil {
			return err
		}
		return row(c, r)
	})
}

// ofRE2 is ofRegexp for dynamic trees, which have RE2's syntax.
func ofRE2(
	takes string, returns *column.Type, row func(*regexp.Regexp, []column.Scalar) (column.Scalar, error),
) kernel {
	return ofScalars(takes, returns, func(a []column.Scalar) (column.Scalar, error) {
		r, err := regex.CompileRE2(a[1].Str)
		if err != nil {
			return a[0], err
		}
		return row(r, a)
	})
}

func regexpLike(c *expr.Call, r *regex.Java) error {
	found, err := r.Match(c.Text(0))
	if err != nil {
		return err
	}
	return c.SetBool(found)
}

func regexpExtract(c *expr.Call, r *regex.Java, orNull bool) error {
	g, err := wantedGroup(c, r)
	if err != nil {
		return err
	}
	found, ok, err := r.Group(c.Text(0), g)
	switch {
	case err != nil:
		return err
	case orNull && !ok:
		return c.SetNull()
	}
	return c.SetText(found)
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

// flowExtract is regexp_extract in dynamic trees.
func flowExtract(c *expr.Call) error {
	s, err := expr.Prepare(c, 1, regex.NewSearcher)
	if err != nil {
		return err
	}
	wanted := int64(1)
	if c.Len() == 3 {
		wanted = c.Int(2)
	}
	g, err := checkGroup(s.Regexp, wanted)
	if err != nil {
		return err
	}
	found, _ := s.Group(c.Text(0), g)
	return c.SetText(found)
}

// textToMap splits a text into entries, and each into a key and a value, at two regular expressions. Flink drops empty
// entries at the end and keeps the last value of a key.
func textToMap(c *expr.Call, flink bool) error {
	between, err := expr.Prepare(c, 1, regex.CompileRE2)
	if err != nil {
		return err
	}
	within, err := regex.CompileRE2(string(c.Text(2)))
	if err != nil {
		return err
	}
	entries := between.Split(string(c.Text(0)), -1)
	for flink && len(entries) > 0 && entries[len(entries)-1] == "" {
		entries = entries[:len(entries)-1]
	}
	var keys []string
	values := map[string][]string{}
	for _, entry := range entries {
		parts := []string{""}
		if entry != "" {
			parts = within.Split(entry, 2)
		}
		switch _, repeated := values[parts[0]]; {
		case !repeated:
			keys = append(keys, parts[0])
		case !flink:
			return fmt.Errorf("the key %q is given twice", parts[0])
		}
		values[parts[0]] = parts[1:]
	}
	out := c.Building()
	for _, key := range keys {
		out.Children[0].AppendString(key)
		if value := values[key]; len(value) > 0 {
			out.Children[1].AppendString(value[0])
		} else {
			out.Children[1].AppendNull()
		}
	}
	return c.SetBuilt()
}

// wantedGroup is the group that the third argument names, or the first.
func wantedGroup(c *expr.Call, r *regex.Java) (int, error) {
	g := int64(1)
	if c.Len() == 3 {
		g = c.Int(2)
	}
	if g < 0 || g > int64(len(r.Groups())) {
		return 0, fmt.Errorf("%q has %d groups, and no group %d", r, len(r.Groups()), g)
	}
	return int(g), nil
}

func regexpExtractAll(c *expr.Call, r *regex.Java) error {
	g, err := wantedGroup(c, r)
	if err != nil {
		return err
	}
	all, err := r.FindAll(c.Text(0), -1)
	if err != nil {
		return err
	}
	for _, bounds := range all {
		c.Building().Children[0].AppendBytes(regex.GroupText(c.Text(0), bounds, g))
	}
	return c.SetBuilt()
}

// regexpReplace replaces the matches from a position on. A plain replacement has no $1 and no escapes.
func regexpReplace(c *expr.Call, r *regex.Java, plain bool) error {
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
	all, err := r.FindAll(text, -1)
	done := 0
	for i := 0; i < len(all) && err == nil; i++ {
		out, done = append(out, text[done:all[i][0]]...), all[i][1]
		if plain {
			out = append(out, c.Text(2)...)
		} else {
			out, err = r.Expand(out, c.Text(2), text, all[i])
		}
	}
	if err != nil {
		return err
	}
	return c.SetText(regex.Mended(append(out, text[done:]...)))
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

var namedClasses = strings.NewReplacer("[:ALPHA:]", "[:alpha:]", "[:UPPER:]", "[:upper:]", "[:LOWER:]", "[:lower:]",
	"[:DIGIT:]", "[:digit:]",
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

func (c *call) likeCall() value {
	return c.spark().matches(&syntax.Like{Span: c.x.Span, Op: strings.ToUpper(c.name)}, c.args[0], c.args[1])
}

func flowRegexpLike(c *expr.Call) error {
	r, err := expr.Prepare(c, 1, regex.CompileRE2)
	if err != nil {
		return err
	}
	return c.SetBool(r.Match(c.Text(0)))
}

func regexpCountRow(c *expr.Call, r *regex.Java) error {
	found, err := r.FindAll(c.Text(0), -1)
	if err != nil {
		return err
	}
	return c.SetInt(int64(len(found)))
}

func regexpInstrRow(c *expr.Call, r *regex.Java) error {
	found, err := r.FindAll(c.Text(0), 1)
	switch {
	case err != nil:
		return err
	case found == nil:
		return c.SetInt(0)
	}
	return c.SetInt(int64(len(utf16.Encode(bytes.Runes(c.Text(0)[:found[0][0]])))) + 1)
}

func flowRegexpExtractAll(r *regexp.Regexp, a []column.Scalar) (column.Scalar, error) {
	g, err := group(r, a)
	var all []column.Scalar
	for _, found := range r.FindAllStringSubmatch(a[0].Str, -1) {
		all = append(all, column.TextOf(found[g]))
	}
	return arrayOf(all), err
}

func splitArrayRow(c *expr.Call, r *regex.Java) error {
	limit := -1
	if c.Len() == 3 && c.Int(2) > 0 {
		limit = int(min(c.Int(2), maxText))
	}
	if err := r.Split(c.Text(0), limit, c.Building().Children[0].AppendBytes); err != nil {
		return err
	}
	return c.SetBuilt()
}

func flinkSplitRow(c *expr.Call) error {
	if len(c.Text(0)) > 0 {
		for part := range bytes.SplitSeq(c.Text(0), c.Text(1)) {
			c.Building().Children[0].AppendBytes(part)
		}
	}
	return c.SetBuilt()
}

func flowSplit(a []column.Scalar) (column.Scalar, error) {
	r, err := regex.CompileRE2(a[1].Str)
	if err != nil {
		return a[0], err
	}
	n := -1
	if len(a) == 3 && a[2].Int > 0 {
		n = int(min(a[2].Int, maxText))
	}
	var parts []column.Scalar
	for _, t := range r.Split(a[0].Str, n) {
		parts = append(parts, column.TextOf(t))
	}
	return arrayOf(parts), nil
}
