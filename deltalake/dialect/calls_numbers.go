package dialect

import (
	"math"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func numberFunctions(f functionTable) {
	f.plain("sqrt cbrt exp sin cos tan asin acos atan sinh cosh tanh degrees radians", "n", double)
	f.plain("pow power atan2", "nn", double)
	f.add("pi", "", func(*call) value { return doubleLiteral(math.Pi) })
	f.add("e", "", func(*call) value { return doubleLiteral(math.E) })
	f.add("rand random", "", func(*call) value { return random(apply("rand", double)) })
	f.add("rand_integer", "i", func(c *call) value {
		return cast(operation("*", double, random(apply("rand", double)), c.args[0]), integer)
	})
	f.add("ln log10 log2", "n", func(c *call) value { return c.logarithm(c.name, c.args[0]) })
	f.add("log", "n?n", func(c *call) value {
		if len(c.args) == 1 {
			return c.logarithm("ln", c.args[0])
		}
		return apply("flink_divide", double, c.logarithm("ln", c.args[1]), c.logarithm("ln", c.args[0]))
	})
	f.add("abs", "x", func(c *call) value {
		v := c.args[0]
		if !v.t.IsInterval() {
			v = c.argument(c.name, v, 'n')
		}
		if c.roundsNegated(v) {
			return c.choose(c.name, []value{condition("<", v, integerLiteral(0))}, []value{c.negated(v), v})
		}
		return apply(c.name, v.t, v)
	})
	f.add("sign signum", "n", func(c *call) value {
		v := apply("sign", double, c.args...)
		if t := c.args[0].t; c.dialect == Flink && (!isDecimal(t) || t.Precision > t.Scale) {
			return cast(v, t)
		}
		v.retyped = c.args[0].integerInFlink()
		return v
	})
	f.add("mod", "nn", func(c *call) value { return c.arithmetic(c.x, "%", c.args[0], c.args[1]) })
	f.add("pmod", "nn", func(c *call) value {
		spark, divisor := c.spark(), c.repeatable(c.args[1])
		rest := spark.arithmetic(c.x, "%", c.repeatable(c.args[0]), divisor)
		moved := cast(spark.arithmetic(c.x, "%", spark.arithmetic(c.x, "+", rest, divisor), divisor), rest.t)
		return c.choose(c.name, []value{condition("<", rest, integerLiteral(0))}, []value{moved, rest})
	})
	f.add("floor ceil ceiling", "x?x", (*call).roundToWhole).keywords = "TO"
	f.add("round", "n?i", (*call).round)
	f.add("truncate", "n?i", (*call).truncate)
	f.add("shiftleft shiftright", "Ii", func(c *call) value { return shift(c.name, c.args[0], c.args[1]) })
	f.plain("bit_count", "I", integer)
}

func (c *call) logarithm(name string, v value) value {
	if !v.isConstant(positive) && c.asFlink(c.x, logarithm) {
		name = "flink_" + name
	}
	return apply(name, double, v)
}

// roundToWhole binds floor and ceil. Flink keeps the type of a number.
func (c *call) roundToWhole() value {
	name := strings.TrimSuffix(c.name, "ing")
	if len(c.args) == 2 && isInteger(c.args[1].t) {
		return c.roundAt(name+"_at", c.asDecimal(c.argument(c.name, c.args[0], 'n')))
	}
	if len(c.args) == 2 {
		return c.roundTime(c.argument(c.name, c.args[0], 't'), c.word(1), name == "ceil")
	}
	v := c.argument(c.name, c.args[0], 'n')
	switch t := v.t; {
	case isDecimal(t) && t.Scale == 0, isInteger(t) && c.dialect == Flink:
		return v
	case isDecimal(t) && c.dialect == Flink:
		return apply(name+"_decimal", column.DecimalOf(t.Precision, 0), v)
	case isDecimal(t):
		return apply(name+"_decimal", column.DecimalOf(t.Precision-t.Scale+1, 0), v)
	case c.dialect == Flink:
		return apply(name+"_double", t, v)
	}
	whole := apply(name, bigint, v)
	whole.retyped = !v.integerInFlink()
	return whole
}

// places returns the constant number of digits to which a call rounds.
func (c *call) places() int {
	c.orElse(1, integerLiteral(0))
	x, ok := c.args[1].constant()
	if !ok {
		c.fail(c.args[1].at, expr.WrongArguments, "the digits of %s must be a constant here, because they decide the type of the result", c.name)
	}
	return int(min(max(x.Int, -2*column.MaxPrecision), 2*column.MaxPrecision))
}

// roundedType is the type of a decimal that is rounded.
func (c *call) roundedType(t *column.Type, places int) *column.Type {
	whole, scale := t.Precision-t.Scale+1, min(max(places, 0), t.Scale)
	switch {
	case c.dialect == Flink && places >= t.Scale:
		return t
	case c.dialect != Flink:
		whole = max(whole, 1-places)
	}
	return column.DecimalOf(min(whole+scale, column.MaxPrecision), scale)
}

func (c *call) round() value {
	switch t := c.args[0].t; {
	case isDecimal(t):
		places := c.places()
		return apply("round", c.roundedType(t, places), c.args[0], integerLiteral(int64(places)))
	case isInteger(t):
		return cast(apply("round", bigint, c.args...), t)
	default:
		return cast(apply("round", double, c.args...), t)
	}
}

func (c *call) truncate() value {
	v, places := c.args[0], c.places()
	switch {
	case places < 0 || isFloating(v.t) && places > 18:
		c.fail(c.args[1].at, expr.Unsupported, "truncate takes 0 to 18 digits, not %d", places)
	case isFloating(v.t):
		exact := cast(cast(v, double), column.DecimalOf(column.MaxPrecision, 20))
		return cast(apply("truncate_decimal", column.DecimalOf(column.MaxPrecision, places), exact), v.t)
	case isDecimal(v.t) && places < v.t.Scale:
		return apply("truncate_decimal", c.roundedType(v.t, places), v)
	}
	return v
}
