package dialect

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func textFunctions() []*function {
	return []*function{{
		names: "upper ucase", args: "str string", returns: text, nulls: nullIfAny,
		doc: "Converts to upper case.", example: "upper('a1')",
		duck:   "upper({ascii})",
		kernel: builtin("upper"),
	}, {
		names: "lower lcase", args: "str string", returns: text, nulls: nullIfAny,
		doc: "Converts to lower case.", example: "lower('A1')",
		duck:   "lower({ascii})",
		kernel: builtin("lower"),
	}, {
		names: "initcap", args: "str string", returns: text, nulls: nullIfAny,
		doc: "Capitalizes each word.", example: "initcap('hello WORLD')",
		bind:    func(c *call) value { return c.byDialect(c.name, text, wordStarts, false) },
		kernel:  perRow("s", text, initcapRow),
		kernels: kernels{"flink_initcap": perRow("s", text, flinkInitcap)},
		flow:    perRow("s", text, initcap),
	}, {
		names: "length char_length character_length len", args: "str bytes", returns: integer, nulls: nullIfAny,
		doc: "Counts the characters of a string, or the bytes of a binary value.", example: "length('abc')",
		duck: "length({string})",
		bind: func(c *call) value {
			if !isText(c.args[0].t) {
				return apply("octet_length", integer, c.args...)
			}
			return apply("length", integer, c.args...)
		},
		kernel: builtin("length"),
	}, {
		names: "octet_length", args: "str bytes", returns: integer, nulls: nullIfAny,
		doc: "Counts the bytes.", example: "octet_length('é')",
		kernel: perRow("s", bigint, func(c *expr.Call) error { return c.SetInt(int64(len(c.Text(0)))) }),
	}, {
		names: "bit_length", args: "str bytes", returns: integer, nulls: nullIfAny,
		doc: "Counts the bits.", example: "bit_length('é')",
		bind: func(c *call) value { return c.arithmetic(c.x, "*", c.as("octet_length", c.args...), integerLiteral(8)) },
	}, {
		names: "concat", args: "[value any...]", result: "string, binary or array", nulls: keepsParts,
		doc: "Concatenates strings, binary values or arrays.", example: "concat('a', 1)",
		bind: func(c *call) value {
			c.orElse(0, textLiteral(""))
			return c.concat(c.name, c.args, func(texts []value) value { return apply(c.name, text, texts...) })
		},
		kernels: kernels{"array_concat": selecting("x+", func(_, a []cell) []cell { return flattened(a) })},
	}, {
		names: "concat_ws", args: "separator string, [value any...]", returns: text, nulls: nullIfFirst,
		doc: "Joins strings and the elements of arrays, and skips nulls.", example: "concat_ws('-', 'a', null, 'b')",
		bind: func(c *call) value {
			for i, a := range c.args {
				if a.t.Kind == column.KindList {
					c.args[i] = c.to(a, column.ListOf(text))
				} else {
					c.args[i] = c.argument(c.name, a, 's')
				}
			}
			return apply(c.name, text, c.args...)
		},
		kernel: withNulls(1, 64, text, joinValues).specialized(joinKernel),
	}, {
		names: "substring substr", args: "str bytes, pos int, [len int = 2147483647]", returns: text, nulls: nullIfAny,
		doc:      "Returns the part from a position, which counts from 1 or from -1 at the end.",
		example:  "substring('Spark', 2, 3)",
		keywords: "FROM,FOR", bytewise: true,
		duck: "substring({string}, {positive}); substring({string}, {positive}, {positive})",
		bind: func(c *call) value {
			if c.keywords["FOR"] != nil && len(c.args) == 2 {
				c.args = slices.Insert(c.args, 1, integerLiteral(1))
			}
			return c.byDialect("substring", text, substringBounds, !slices.ContainsFunc(c.args[1:], mayBeNegative))
		},
		kernels: kernels{"flink_substring": perRow("si?i", text, flinkSubstring)},
	}, {
		names: "left", args: "str bytes, len int", returns: text, nulls: nullIfAny,
		doc: "Returns the first characters.", example: "left('Spark', 2)",
		bytewise: true,
		kernel: perRow("si", text, func(c *expr.Call) error {
			t, _ := prefix(c.Text(0), c.Int(1))
			return c.SetText(t)
		}),
	}, {
		names: "right", args: "str string, len int", returns: text,
		doc: "Returns the last characters.", example: "right('Spark', 2)",
		kernel: perRow("si", text, rightRow),
	}, {
		names: "lpad", args: "str bytes, len int, [pad bytes = ' ']", returns: text, nulls: nullIfAny, label: padLabel,
		doc: "Pads on the left, or cuts, to a length.", example: "lpad('7', 3, '0')",
		bytewise: true,
		bind:     (*call).pad,
		kernel:   perRow("si?s", text, func(c *expr.Call) error { return pad(c, true) }),
		kernels:  kernels{"flink_lpad": flinkPad(true)},
	}, {
		names: "rpad", args: "str bytes, len int, [pad bytes = ' ']", returns: text, nulls: nullIfAny, label: padLabel,
		doc: "Pads on the right, or cuts, to a length.", example: "rpad('7', 3, '0')",
		bytewise: true,
		bind:     (*call).pad,
		kernel:   perRow("si?s", text, func(c *expr.Call) error { return pad(c, false) }),
		kernels:  kernels{"flink_rpad": flinkPad(false)},
	}, {
		names: "trim", args: "characters_or_str string, [str string]", returns: text, nulls: nullIfAny, label: trimLabel,
		doc: "Removes spaces, or the given characters, from both ends.", example: "trim('  a ')",
		keywords: "BOTH,LEADING,TRAILING,FROM", duck: "trim({string}, ' ')",
		bind: func(c *call) value {
			side := "both"
			for keyword := range c.keywords {
				if keyword != "FROM" {
					side = strings.ToLower(keyword)
				}
			}
			return trim(side, c.args[len(c.args)-1], c.args[:len(c.args)-1])
		},
		kernels: kernels{"trim_both": trimKernel(bytes.Trim)},
	}, {
		names: "btrim", args: "str string, [characters string]", returns: text, nulls: nullIfAny,
		doc: "Removes spaces, or the given characters, from both ends.", example: "btrim('xax', 'x')",
		bind: func(c *call) value { return trim("both", c.args[0], c.args[1:]) },
	}, {
		names: "ltrim", args: "characters_or_str string, [str string]", returns: text, nulls: nullIfAny, label: trimLabel,
		doc: "Removes spaces, or the given characters, from the start.", example: "ltrim('  a')",
		duck:    "ltrim({string}, ' ')",
		bind:    trimSide("leading"),
		kernel:  perRow("s", text, func(c *expr.Call) error { return c.SetText(bytes.TrimLeft(c.Text(0), " ")) }),
		kernels: kernels{"trim_leading": trimKernel(bytes.TrimLeft)},
	}, {
		names: "rtrim", args: "characters_or_str string, [str string]", returns: text, nulls: nullIfAny, label: trimLabel,
		doc: "Removes spaces, or the given characters, from the end.", example: "rtrim('a  ')",
		duck:    "rtrim({string}, ' ')",
		bind:    trimSide("trailing"),
		kernel:  perRow("s", text, func(c *expr.Call) error { return c.SetText(bytes.TrimRight(c.Text(0), " ")) }),
		kernels: kernels{"trim_trailing": trimKernel(bytes.TrimRight)},
	}, {
		names: "replace", args: "str string, search string, [replacement string = '']", returns: text, nulls: nullIfAny,
		doc: "Replaces every occurrence.", example: "replace('a-b', '-', '+')",
		duck: "replace({string}, {string}, {string})",
		bind: func(c *call) value {
			return c.byDialect(c.name, text, emptySearch, len(c.args) == 2 || c.args[1].isConstant(notEmpty))
		},
		kernel: perRow("ss?s", text, replaceRow),
		kernels: kernels{
			"flink_replace": perRow("sss", text, func(c *expr.Call) error {
				return c.SetText(bytes.ReplaceAll(c.Text(0), c.Text(1), c.Text(2)))
			}),
		},
	}, {
		names: "translate", args: "str string, from string, to string", returns: text, nulls: nullIfAny,
		doc:     "Replaces each character of from by the one at the same position in to.",
		example: "translate('a1b2', '12', 'xy')",
		kernel:  ofScalars("sss", text, translateRow),
	}, {
		names: "overlay", args: "str bytes, replacement bytes, pos int, [len int = -1]", returns: text, nulls: nullIfAny,
		doc: "Replaces the part from a position.", example: "overlay('Spark', '_', 2)",
		keywords: "PLACING,FROM,FOR", bytewise: true,
		bind:    func(c *call) value { return c.byDialect(c.name, text, overlayBounds, false) },
		kernel:  perRow("ssi?i", text, func(c *expr.Call) error { return overlay(c, false) }),
		kernels: kernels{"flink_overlay": perRow("ssi?i", text, func(c *expr.Call) error { return overlay(c, true) })},
	}, {
		names: "repeat", args: "str string, n int", returns: text, nulls: nullIfAny,
		doc: "Repeats a string.", example: "repeat('ab', 2)",
		kernel: perRow("si", text, repeatRow),
	}, {
		names: "space", args: "n int", returns: text, nulls: nullIfAny,
		doc: "Returns n spaces.", example: "concat('a', space(1), 'b')",
		bind: func(c *call) value { return apply("repeat", text, textLiteral(" "), c.args[0]) },
	}, {
		names: "reverse", args: "x any", result: "string or array", nulls: keepsParts,
		doc: "Reverses a string or an array.", example: "reverse('abc')",
		bytewise: true,
		bind: func(c *call) value {
			if t := c.args[0].t; t.Kind == column.KindList {
				return apply("array_reverse", t, c.args...)
			}
			return apply(c.name, text, c.argument(c.name, c.args[0], 's'))
		},
		kernel:  perRow("s", text, reverseRow),
		kernels: kernels{"array_reverse": selecting("x", func(all, _ []cell) []cell { slices.Reverse(all); return all })},
	}, {
		names: "contains", args: "str string, part string", returns: boolean, nulls: nullIfAnyOrBinary,
		doc: "Tests whether a string contains another.", example: "contains('banana', 'nan')",
		duck:   "contains({string}, {string})",
		kernel: perRow("ss", boolean, func(c *expr.Call) error { return c.SetBool(bytes.Contains(c.Text(0), c.Text(1))) }),
	}, {
		names: "startswith", args: "str string, prefix string", returns: boolean, nulls: nullIfAnyOrBinary,
		doc: "Tests whether a string starts with another.", example: "startswith('banana', 'ba')",
		duck: "starts_with({string}, {string})",
	}, {
		names: "endswith", args: "str string, suffix string", returns: boolean, nulls: nullIfAnyOrBinary,
		doc: "Tests whether a string ends with another.", example: "endswith('banana', 'na')",
		duck:   "ends_with({string}, {string})",
		kernel: perRow("ss", boolean, func(c *expr.Call) error { return c.SetBool(bytes.HasSuffix(c.Text(0), c.Text(1))) }),
	}, {
		names: "instr", args: "str string, part string", returns: integer, nulls: nullIfAny,
		doc: "Returns the position of the first occurrence, or 0.", example: "instr('banana', 'an')",
		kernel: perRow("ss", bigint, func(c *expr.Call) error { return c.SetInt(find(c.Text(1), c.Text(0), 1)) }),
	}, {
		names: "locate position", args: "part string, str string, [start int = 1]", returns: integer, nulls: nullIfFirstTwo,
		label: locateLabel,
		doc:   "Returns the position of the first occurrence from start on, or 0.", example: "locate('an', 'banana', 3)",
		keywords: "IN",
		bind: func(c *call) value {
			switch {
			case len(c.args) == 2 || c.args[2].isConstant(positive):
			case c.asFlink(c.x, locateStart):
				c.args[2] = c.choose(c.name, []value{condition("<", c.args[2], integerLiteral(1))},
					[]value{integerLiteral(1), c.args[2]})
			default:
				return c.choose(c.name, []value{isNull(c.args[2])}, []value{integerLiteral(0), apply("locate", integer, c.args...)})
			}
			return apply("locate", integer, c.args...)
		},
		kernel: perRow("ss?i", bigint, locateRow),
	}, {
		names: "find_in_set", args: "str string, list string", returns: integer, nulls: nullIfAny,
		doc: "Returns the position of a string in a comma-separated list, or 0.", example: "find_in_set('b', 'a,b')",
		kernel: perRow("ss", bigint, func(c *expr.Call) error {
			return c.SetInt(int64(slices.Index(strings.Split(string(c.Text(1)), ","), string(c.Text(0))) + 1))
		}),
	}, {
		names: "split_part", args: "str string, delimiter string, n int", returns: text,
		doc: "Returns the nth part, where -1 is the last, or an empty string.", example: "split_part('a.b.c', '.', 2)",
		kernel: perRow("ssi", text, splitPart),
	}, {
		names: "split_index", args: "str string, delimiter string, n int", returns: text,
		doc: "Returns the part at an index from 0, or null.", example: "split_index('a.b.c', '.', 2)",
		kernel:     perRow("ssi", text, splitIndex),
		notInSpark: "split_index",
	}, {
		names: "substring_index", args: "str string, delimiter string, n int", returns: text, nulls: nullIfAny,
		doc:     "Returns what precedes the nth delimiter, or follows it if n is negative.",
		example: "substring_index('a.b.c', '.', 2)",
		kernel:  perRow("ssi", text, substringIndex),
	}, {
		names: "elt", args: "n int, str string...", returns: text,
		doc: "Returns the nth of the strings.", example: "elt(2, 'a', 'b')",
		bind: func(c *call) value {
			at := operation("-", bigint, c.args[0], integerLiteral(1))
			return c.member(c.x, c.as("array", c.args[1:]...), at, c.NonANSI)
		},
	}, {
		names: "ascii", args: "str string", returns: integer, nulls: nullIfAny,
		doc: "Returns the code point of the first character.", example: "ascii('A')",
		bind: func(c *call) value {
			return c.byDialect(c.name, integer, firstCharacter, c.args[0].isConstant(func(x column.Scalar) bool {
				return x.Str < "\x80"
			}))
		},
		kernel: perRow("s", bigint, func(c *expr.Call) error {
			r, size := utf8.DecodeRune(c.Text(0))
			return c.SetInt(int64(r) * int64(min(size, 1)))
		}),
		kernels: kernels{
			"flink_ascii": perRow("s", bigint, func(c *expr.Call) error {
				if len(c.Text(0)) == 0 {
					return c.SetInt(0)
				}
				return c.SetInt(int64(int8(c.Text(0)[0])))
			}),
		},
	}, {
		names: "chr char", args: "n bigint", returns: text, nulls: nullIfAny,
		doc: "Returns the character of a code, modulo 256.", example: "chr(65)",
		bind: callKernel("chr"),
		kernel: perRow("i", text, func(c *expr.Call) error {
			if c.Int(0) >= 0 {
				c.Out = utf8.AppendRune(c.Out, rune(c.Int(0)%256))
			}
			return c.SetText(nil)
		}),
	}, {
		names: "quote", args: "str string", returns: text,
		doc: "Encloses a string in single quotes, and escapes those within it.", example: "quote('a')",
		bind: func(c *call) value {
			return apply("concat", text, textLiteral("'"),
				apply("replace", text, c.args[0], textLiteral("'"), textLiteral(`\'`)), textLiteral("'"))
		},
	}, {
		names: "mask", args: "str text, [upperChar string = 'X'], [lowerChar string = 'x'], [digitChar " +
			"string = 'n'], [otherChar string = NULL]", returns: text,
		doc: "Replaces the characters of each class whose replacement is not null.", example: "mask('Ab-12')",
		bind: func(c *call) value {
			c.orElse(1, textLiteral("X"), textLiteral("x"), textLiteral("n"), null(text))
			return apply(c.name, text, c.args...)
		},
		kernel: ofCells("xoooo", mask),
	}, {
		names: "soundex", args: "str text", returns: text, nulls: nullIfAny,
		doc: "Returns the Soundex code.", example: "soundex('Miller')",
		kernel: perRow("s", text, func(c *expr.Call) error { return c.SetText(soundex(c.Text(0))) }),
	}, {
		names: "levenshtein", args: "a string, b string, [threshold int]", returns: integer, nulls: nullIfAny,
		doc: "Returns the edit distance, or -1 if it exceeds the threshold.", example: "levenshtein('kitten', 'sitting')",
		kernel: perRow("ss?i", bigint, levenshteinRow),
		bind: func(c *call) value {
			if len(c.args) == 3 && c.args[2].varies {
				c.args[2] = c.as("coalesce", c.args[2], integerLiteral(0))
			}
			return apply(c.name, integer, c.args...)
		},
	}, {
		names: "luhn_check", args: "str string", returns: boolean,
		doc: "Tests the check digit of a card number.", example: "luhn_check('79927398713')",
		kernel: perRow("s", boolean, luhnCheckRow),
	}}
}

// trimSide binds ltrim or rtrim.
func trimSide(side string) func(*call) value {
	return func(c *call) value {
		if len(c.args) == 2 && !c.asFlink(c.x, trimOrder) {
			slices.Reverse(c.args)
		}
		return trim(side, c.args[0], c.args[1:])
	}
}

// mayBeNegative is false for a constant that is not negative, and for a length or a position plus such constants.
func mayBeNegative(v value) bool {
	var natural func(e *expr.Expr) bool
	natural = func(e *expr.Expr) bool {
		return slices.Contains([]string{"fn:length", "fn:locate", "fn:instr"}, e.Op) || e.Op == "lit" && e.Val.Int >= 0 ||
			e.Op == "+" && natural(e.Args[0]) && natural(e.Args[1])
	}
	return !natural(v.e) && !v.isConstant(notNegative)
}

// trim removes the given characters, or spaces if there are none.
func trim(side string, v value, characters []value) value {
	if len(characters) == 0 {
		return apply(map[string]string{"both": "trim", "leading": "ltrim", "trailing": "rtrim"}[side], text, v)
	}
	return apply("trim_"+side, text, v, characters[0])
}

// concat joins arrays, binary values or strings. join makes the operation for strings.
func (b *binder) concat(what string, args []value, join func([]value) value) value {
	if slices.ContainsFunc(args, func(v value) bool { return v.t.Kind == column.KindList }) {
		if at := slices.IndexFunc(args, func(v value) bool { return v.t.IsVoid() }); at >= 0 {
			b.sparkRefuses(args[at].at, "%s cannot join an array and a NULL without a type: cast it", what)
		}
		args, t := b.unify(what, args...)
		return apply("array_concat", t, args...)
	}
	if !slices.ContainsFunc(args, func(v value) bool { return v.t.Kind != column.KindBinary }) {
		return apply("concat", binary, args...)
	}
	for i, v := range args {
		args[i] = b.argument(what, v, 's')
	}
	return join(args)
}

func (c *call) pad() value {
	return c.byDialect(c.name, text, padding, len(c.args) == 2 ||
		c.args[1].isConstant(notNegative) && c.args[2].isConstant(notEmpty))
}
