package dialect

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

func conditionalFunctions() []*function {
	return []*function{{
		names: "coalesce", args: "value any...", result: "common type", nulls: nullIfAll,
		doc: "Returns the first argument that is not null.", example: "coalesce(null, 5)",
		bind: (*call).coalesce,
	}, {
		names: "ifnull nvl", args: "a any, b any", result: "common type", nulls: nullIfAll,
		doc: "Returns a unless it is null, and otherwise b.", example: "ifnull(null, 5)",
		bind: (*call).coalesce,
	}, {
		names: "if", args: "condition boolean, a any, b any", result: "common type", nulls: nullsOfBranches,
		label: template("(IF($1, $2, $3))"),
		doc:   "Returns a if the condition is true, and otherwise b.", example: "if(1 > 2, 'a', 'b')",
		bind: func(c *call) value { return c.choose(c.name, c.args[:1], c.args[1:]) },
	}, {
		names: "nvl2", args: "x any, a any, b any", result: "common type", nulls: nullsOfBranches,
		doc: "Returns a if x is not null, and otherwise b.", example: "nvl2(null, 'a', 'b')",
		bind: func(c *call) value {
			return c.choose(c.name, []value{condition("not", isNull(c.args[0]))}, c.args[1:])
		},
	}, {
		names: "isnull", args: "x any", returns: boolean, nulls: neverNull, label: template("($1 IS NULL)"),
		doc: "Tests whether a value is null.", example: "isnull(null)",
		bind: func(c *call) value { return isNull(c.args[0]) },
	}, {
		names: "isnotnull", args: "x any", returns: boolean, nulls: neverNull, label: template("($1 IS NOT NULL)"),
		doc: "Tests whether a value is not null.", example: "isnotnull(1)",
		bind: func(c *call) value { return condition("not", isNull(c.args[0])) },
	}, {
		names: "nullif", args: "a any, b any", result: "type of a",
		doc: "Returns null if the arguments are equal, and otherwise a.", example: "nullif('-', '-')",
		bind: func(c *call) value {
			return nullWhere(c.compare(c.x, "=", c.repeatable(c.args[0]), c.args[1]), c.args[0])
		},
	}, {
		names: "nullifzero", args: "x any", result: "type of x",
		doc: "Returns null for zero, and otherwise x.", example: "nullifzero(0)",
		bind: func(c *call) value { return c.as("nullif", c.args[0], integerLiteral(0)) },
	}, {
		names: "zeroifnull", args: "x any", result: "common type of x and int", nulls: neverNull,
		doc: "Returns zero for null, and otherwise x.", example: "zeroifnull(null)",
		bind: func(c *call) value { return c.as("coalesce", c.args[0], integerLiteral(0)) },
	}, {
		names: "equal_null", args: "a any, b any", returns: boolean, nulls: neverNull,
		doc: "Tests whether two values are equal or both null.", example: "equal_null(null, null)",
		bind: func(c *call) value { return c.compare(c.x, "<=>", c.args[0], c.args[1]) },
	}, {
		names: "greatest", args: "a any, b any...", result: "common type", nulls: nullIfAll,
		doc: "Returns the largest argument that is not null.", example: "greatest(1, null, 3)",
		bind:   (*call).extreme,
		kernel: extremeKernel(1),
	}, {
		names: "least", args: "a any, b any...", result: "common type", nulls: nullIfAll,
		doc: "Returns the smallest argument that is not null.", example: "least(1, null, 3)",
		bind:   (*call).extreme,
		kernel: extremeKernel(-1),
	}, {
		names: "isnan", args: "x number", returns: boolean, nulls: neverNull,
		doc: "Tests whether a number is NaN.", example: "isnan(double('NaN'))",
		bind: func(c *call) value { return isNaN(c.args[0]) },
	}, {
		names: "nanvl", args: "x number, y number", result: "float or double", nulls: nullIfAny,
		doc: "Returns x unless it is NaN, and otherwise y.", example: "nanvl(double('NaN'), 0)",
		bind: func(c *call) value {
			if c.args[0].t.Kind != column.KindFloat {
				c.args[0] = cast(c.args[0], double)
			} else if c.bareNull {
				c.args[1] = null(float)
			}
			return c.choose(c.name, []value{isNaN(c.repeatable(c.args[0]))}, []value{c.args[1], c.args[0]})
		},
	}, {
		names: "typeof", args: "x any", returns: text, nulls: neverNull,
		doc: "Returns the name of the type.", example: "typeof(1.5)",
		bind: func(c *call) value { return textLiteral(sparkTypeName(c.args[0].t)) },
	}, {
		names: "collation", args: "str text", returns: text, nulls: neverNull,
		doc: "Returns the name of the only collation.", example: "collation('a')",
		bind: func(*call) value { return textLiteral("SYSTEM.BUILTIN.UTF8_BINARY") },
	}, {
		names: "current_catalog", returns: text, nulls: neverNull, varies: true,
		doc: "Returns Spark's name for the lake.", example: "current_catalog()",
		bind: func(*call) value { return textLiteral("spark_catalog") },
	}, {
		names: "raise_error", args: "message string", result: "void",
		label: template("raise_error(USER_RAISED_EXCEPTION, map(errorMessage, $1))"),
		doc:   "Fails with a message.", example: "if(true, 1, raise_error('no'))",
		bind:   func(c *call) value { return apply(c.name, column.VoidType(), c.args...) },
		kernel: ofCells("o", func(_ *column.Vector, a []cell) error { return errors.New(string(appendDisplay(nil, a[0]))) }),
	}, {
		names: "assert_true", args: "condition boolean, [message string]", result: "void",
		label: completed(1, "'$1' is not true!"),
		doc:   "Returns null if the condition is true, and otherwise fails.", example: "assert_true(1 < 2, 'order')",
		bind: func(c *call) value {
			c.orElse(1, textLiteral(syntax.Print(c.x.Args[0], syntax.Spark)+" is not true"))
			return nullWhere(c.args[0], c.as("raise_error", c.args[1]))
		},
		flow: withNulls(2, 2, boolean, assertTrue),
	}, {
		names: "boolean tinyint smallint int bigint float double decimal string binary timestamp", args: "x any",
		label:  template("$1"),
		result: "that type", nulls: nullsOfCast,
		doc: "Casts to the type of this name.", example: "int('7')",
		bind: func(c *call) value {
			t, err := Spark.Type(&syntax.Type{Name: c.name})
			c.check(c.x, expr.UnknownType, err)
			return c.to(c.args[0], t)
		},
	}}
}

func (c *call) coalesce() value {
	args, t := c.unify(c.name, c.args...)
	return apply("coalesce", t, args...)
}

func extremeKernel(order int) kernel {
	row := func(a []column.Scalar) (column.Scalar, error) { return most(a, order) }
	return withNulls(2, 64, nil, row).specialized(expr.Choice(extreme(order)))
}

func (b *binder) caseWhen(x *syntax.Case) value {
	var operand value
	if x.Operand != nil {
		operand = b.repeatable(b.bind(x.Operand))
	}
	var tests, results []value
	for _, w := range x.Whens {
		test := b.bind(w.If)
		if x.Operand != nil {
			test = b.compare(w.If, "=", operand, test)
		}
		tests, results = append(tests, b.argument("WHEN", test, 'B')), append(results, b.bind(w.Then))
	}
	otherwise := literal(column.Scalar{})
	if x.Else != nil {
		otherwise = b.bind(x.Else)
	}
	return b.choose("CASE", tests, append(results, otherwise))
}

// choose returns the result of the first test that holds, or else the last one.
func (b *binder) choose(what string, tests, results []value) value {
	results, t := b.unify(what, results...)
	var args []value
	for i, test := range tests {
		args = append(args, test, results[i])
	}
	return operation("case", nil, append(args, results[len(tests)])...).as(t)
}

func isZero(v value) value { return condition("=", v, integerLiteral(0)) }

func isNaN(v value) value { return condition("<=>", cast(v, double), cast(textLiteral("NaN"), double)) }

// assertTrue is assert_true. As in Spark, it returns null, and a condition that is null fails.
func assertTrue(a []column.Scalar) (column.Scalar, error) {
	if a[0] == column.BoolOf(true) {
		return column.Scalar{}, nil
	}
	message, err := argument(a[1], 's')
	if err != nil {
		return column.Scalar{}, err
	}
	return column.Scalar{}, errors.New(message.Str)
}

// extreme is the kernel of greatest, whose order is 1, and of least.
func extreme(order int) func(*expr.Call) error {
	return func(c *expr.Call) error {
		found := 0
		for k := 1; k < c.Len(); k++ {
			if !c.Null(k) && (c.Null(found) || c.Compare(k, found) == order) {
				found = k
			}
		}
		return c.SetArgument(found)
	}
}

// most returns the value that is before all others in the order, or behind them.
func most(a []column.Scalar, order int) (column.Scalar, error) {
	var found column.Scalar
	for _, x := range a {
		if x.Kind == column.NullScalar {
			continue
		}
		if found.Kind == column.NullScalar {
			found = x
			continue
		}
		c, ok := x.Compare(found)
		if !ok {
			return x, errors.New(x.Text() + " and " + found.Text() + " have no order")
		}
		if c == order {
			found = x
		}
	}
	return found, nil
}

func (c *call) extreme() value {
	args, t := c.unify(c.name, c.args...)
	isOther := func(v value) bool { return !isText(v.t) && !v.t.IsVoid() && !v.t.IsVariant() }
	if c.NonANSI && isText(t) && slices.ContainsFunc(c.args, isOther) { // They would be compared as strings.
		c.fail(c.x, TypeMismatch, "%s cannot compare strings with other values: cast them", c.name)
	}
	if !t.Primitive() && !t.Ordered() {
		c.fail(c.x, expr.Unsupported, "%s does not take values of type %s", c.name, typeName(t))
	}
	v := apply(c.name, t, args...)
	if !t.Primitive() {
		v = c.as(map[string]string{"greatest": "array_max", "least": "array_min"}[c.name], c.as("array", args...))
	}
	for _, a := range args {
		if a.mayBeNull() && c.asFlink(c.x, extremeNulls) {
			v = nullWhere(isNull(a), v)
		}
	}
	return v
}
