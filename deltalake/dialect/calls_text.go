package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func textFunctions(f functionTable) {
	f.plain("upper ucase lower lcase url_encode url_decode", "s", text)
	f.add("reverse", "x", func(c *call) value {
		if t := c.args[0].t; t.Kind == column.KindList {
			return apply("array_reverse", t, c.args...)
		}
		return apply(c.name, text, c.argument(c.name, c.args[0], 's'))
	})
	f.plain("left", "si", text)
	f.plain("right repeat", "si", text)
	f.plain("translate", "sss", text)
	f.plain("split_part split_index substring_index", "ssi", text)
	f.plain("contains startswith endswith", "ss", boolean)
	f.plain("instr", "ss", integer)
	f.plain("octet_length", "b", integer)
	f.add("concat", "x+", func(c *call) value {
		return c.concat(c.name, c.args, func(texts []value) value { return apply(c.name, text, texts...) })
	})
	f.alias("chr char", "chr", "i", text)
	f.add("length char_length character_length", "b", func(c *call) value {
		if !isText(c.args[0].t) {
			return apply("octet_length", integer, c.args...)
		}
		return apply("length", integer, c.args...)
	})
	f.add("concat_ws", "s?x+", func(c *call) value {
		for i, a := range c.args {
			if c.batch && a.t.Kind == column.KindList {
				c.args[i] = c.to(a, column.ListOf(text))
			} else if a.t.Kind != column.KindList || !isText(a.t.Elem) {
				c.args[i] = c.argument(c.name, a, 'c')
			}
		}
		return apply(c.name, text, c.args...)
	})
	f.add("initcap", "s", func(c *call) value { return c.byDialect(c.name, text, wordStarts, false) })
	f.add("ascii", "s", func(c *call) value {
		return c.byDialect(c.name, integer, firstCharacter, c.args[0].isConstant(func(x column.Scalar) bool { return x.Str < "\x80" }))
	})
	f.add("replace", "ss?s", func(c *call) value {
		return c.byDialect(c.name, text, emptySearch, len(c.args) == 2 || c.args[1].isConstant(notEmpty))
	})
	f.add("lpad rpad", "ci?s", func(c *call) value {
		return c.byDialect(c.name, text, padding, len(c.args) == 2 || c.args[1].isConstant(notNegative) && c.args[2].isConstant(notEmpty))
	})
	f.add("substring substr", "si?i", func(c *call) value {
		if c.keywords["FOR"] != nil && len(c.args) == 2 {
			c.args = slices.Insert(c.args, 1, integerLiteral(1))
		}
		return c.byDialect("substring", text, substringBounds, !slices.ContainsFunc(c.args[1:], mayBeNegative))
	}).keywords = "FROM,FOR"
	f.add("overlay", "ssi?i", func(c *call) value { return c.byDialect(c.name, text, overlayBounds, false) }).keywords = "PLACING,FROM,FOR"
	f.add("locate position", "ss?i", func(c *call) value {
		switch {
		case len(c.args) == 2 || c.args[2].isConstant(positive):
		case c.asFlink(c.x, locateStart):
			c.args[2] = c.choose(c.name, []value{condition("<", c.args[2], integerLiteral(1))}, []value{integerLiteral(1), c.args[2]})
		default:
			return c.choose(c.name, []value{isNull(c.args[2])}, []value{integerLiteral(0), apply("locate", integer, c.args...)})
		}
		return apply("locate", integer, c.args...)
	}).keywords = "IN"
	for _, name := range strings.Fields("left lpad substring overlay reverse") {
		f[name].bytewise = true
	}
	trimFunctions(f)
	patternFunctions(f)

	f.plain("md5 sha sha1 sha256 base64 to_base64", "b", text)
	f.plain("sha2", "bi", text)
	f.plain("crc32", "b", bigint)
	f.add("xxhash64", "x+", func(c *call) value { return c.hash(bigint) })
	f.plain("unbase64", "s", binary)
	f.add("unhex", "s", func(c *call) value {
		if c.batch {
			return c.as("try_to_binary", c.args...)
		}
		return apply(c.name, binary, c.args...)
	})
	f.alias("from_base64", "unbase64", "s", text)
	f.add("hex", "x", func(c *call) value {
		if isNumber(c.args[0].t) {
			c.args[0] = c.argument(c.name, c.args[0], 'i')
		} else {
			c.args[0] = c.argument(c.name, c.args[0], 'b')
		}
		return apply(c.name, text, c.args...)
	})
	f.add("uuid", "", func(c *call) value { return random(apply(c.name, text)) })
}

// mayBeNegative is false for a constant that is not negative, and for a length or a position plus such constants.
func mayBeNegative(v value) bool {
	var natural func(e *expr.Expr) bool
	natural = func(e *expr.Expr) bool {
		return slices.Contains([]string{"fn:length", "fn:locate", "fn:instr"}, e.Op) || e.Op == "lit" && e.Val.Int >= 0 || e.Op == "+" && natural(e.Args[0]) && natural(e.Args[1])
	}
	return !natural(v.e) && !v.isConstant(notNegative)
}

func random(v value) value {
	v.varies, v.random = true, true
	return v
}

func trimFunctions(f functionTable) {
	f.add("trim", "s?s", func(c *call) value {
		side := "both"
		for keyword := range c.keywords {
			if keyword != "FROM" {
				side = strings.ToLower(keyword)
			}
		}
		return trim(side, c.args[len(c.args)-1], c.args[:len(c.args)-1])
	}).keywords = "BOTH,LEADING,TRAILING,FROM"
	f.add("btrim", "s?s", func(c *call) value { return trim("both", c.args[0], c.args[1:]) })
	for name, side := range map[string]string{"ltrim": "leading", "rtrim": "trailing"} {
		f.add(name, "s?s", func(c *call) value {
			if len(c.args) == 2 && !c.asFlink(c.x, trimOrder) {
				slices.Reverse(c.args)
			}
			return trim(side, c.args[0], c.args[1:])
		})
	}
}

// trim removes the given characters, or spaces if there are none.
func trim(side string, v value, characters []value) value {
	if len(characters) == 0 {
		return apply(map[string]string{"both": "trim", "leading": "ltrim", "trailing": "rtrim"}[side], text, v)
	}
	return apply("trim_"+side, text, v, characters[0])
}

func patternFunctions(f functionTable) {
	f.alias("regexp regexp_like rlike", "regexp_like", "sr", boolean)
	f.plain("regexp_count", "sr", integer)
	f.plain("regexp_extract_all", "sr?i", column.ListOf(text))
	f.add("regexp_substr", "sr", func(c *call) value {
		if c.batch {
			return c.as("nullif", apply("regexp_extract", text, c.args[0], c.args[1], integerLiteral(0)), textLiteral(""))
		}
		return apply("flink_regexp_extract", text, c.args[0], c.args[1], integerLiteral(0))
	})
	f.add("regexp_extract", "sr?i", func(c *call) value {
		group := int64(1)
		if c.dialect == Flink {
			group = 0
		}
		c.orElse(2, integerLiteral(group))
		c.tryConstant(c.args[1], apply(c.name, text, textLiteral(""), c.args[1], c.args[2]))
		return c.byDialect(c.name, text, noMatch, false)
	})
	f.add("regexp_replace", "srs?i", func(c *call) value {
		return c.byDialect(c.name, text, replacement, len(c.args) == 4 || c.args[2].isConstant(lacks(`$\`)))
	})
	f.add("split", "ss?i", func(c *call) value {
		if len(c.args) == 2 && c.asFlink(c.x, splitting) {
			return apply("flink_split", column.ListOf(text), c.args...)
		}
		c.argument(c.name, c.args[1], 'r')
		return apply("split_array", column.ListOf(text), c.args...)
	})
	f.add("str_to_map", "s?rr", func(c *call) value {
		within := ":"
		if c.dialect == Flink {
			within = "="
		}
		c.orElse(1, textLiteral(","), textLiteral(within))
		return c.byDialect(c.name, column.MapOf(text, text), mapSplitting, false)
	})
}
