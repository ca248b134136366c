package dialect

import (
	"bytes"
	"fmt"
	"math"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

// castKernels are the parts of SQL's casts that the CAST of package expr lacks. Those that end in _input bring a
// string to a form which that CAST reads.
func castKernels() kernels {
	return kernels{
		"spark_cast":          caster{}.kernel(),
		"spark_try_cast":      caster{try: true}.kernel(),
		"legacy_cast":         caster{legacy: true}.kernel(),
		"float_text":          byTypes(1, 1, floatTextRow),
		"boolean_input":       perRow("s", text, booleanInputRow),
		"time_input":          perRow("s", text, timeInputRow),
		"flink_integer_input": perRow("s", text, flinkIntegerInputRow),
		"cast_nested":         byTypes(1, 1, always(asIs(castNestedRow))),
	}
}

// A caster is Spark's CAST for values of any type.
type caster struct {
	try    bool // each part that has no value of its new type is null
	legacy bool // without ANSI mode
	zone   *spark.LocalTime
}

// kernel takes a value and optionally a constant time zone.
func (k caster) kernel() kernel {
	return ofColumns(1, 2, func(c *expr.ColumnCall) (err error) {
		in := caster{k.try, k.legacy, spark.UTC}
		if len(c.Args) == 2 && c.Len > 0 {
			in.zone, err = spark.LocalTimeOf(c.Args[1].StringAt(0))
		}
		for i := 0; i < c.Len && err == nil; i++ {
			err = in.put(c.Out, cell{c.Args[0], i})
		}
		return err
	})
}

// put appends a value as one of the vector's type.
func (k caster) put(out *column.Vector, c cell) error {
	switch t := out.Type; {
	case c.null() || c.v.Type.Equal(t):
		return putCell(out, c)
	case t.Kind == column.KindBinary && isInteger(c.v.Type):
		var digits []byte
		for shift := spark.IntegerBits(c.v.Type) - 8; shift >= 0; shift -= 8 {
			digits = append(digits, byte(c.int()>>shift))
		}
		out.AppendBytes(digits)
		return nil
	case isBytes(t):
		out.AppendBytes(spark.Display{Zone: k.zone, Legacy: k.legacy}.AppendText(nil, c.v, c.i))
		return nil
	case t.Primitive():
		k.legacy = k.legacy && !t.IsInterval() && !c.v.Type.IsInterval()
		switch x, ok := k.primitive(c.scalar(), c.v.Type, t); {
		case ok && out.AppendScalar(x):
			return nil
		case k.try || k.legacy:
			return putNull(out)
		}
		return fmt.Errorf("%q is no %s", c.scalar().Text(), t)
	}
	for i, child := range out.Children {
		parts, inner := []cell{c.field(i)}, k
		if out.Type.Kind != column.KindStruct {
			parts = c.slots(i)
		}
		inner.try = k.try && (out.Type.Kind != column.KindMap || i == 1)
		for _, part := range parts {
			if err := inner.put(child, part); err != nil {
				return err
			}
		}
	}
	return putBuilt(out)
}

func (k caster) primitive(x column.Scalar, from, to *column.Type) (column.Scalar, bool) {
	switch {
	case isInstant(to) && isText(from):
		return k.zone.ReadText(x.Str, to)
	case isInstant(to) && isDate(from):
		return ofTime(k.zone.Reaches(x.Int * day)), true
	case isInstant(to) && from.Kind == column.KindTimestampNTZ:
		return ofTime(k.zone.Instant(x.Int)), true
	case isInstant(from) && isMoment(to) && !isInstant(to):
		return ofTime(k.zone.Local(x.Int)), true
	case k.legacy:
		return spark.LegacyCast(x, to)
	}
	return spark.Cast(x, to)
}

func isFinite(x float64) bool { return !math.IsNaN(x) && !math.IsInf(x, 0) }

// appendDisplay writes a value as Spark's cast to a string does.
func appendDisplay(b []byte, c cell) []byte { return spark.AppendText(b, c.v, c.i) }

// appendPartsAs casts the parts of an array, a map or a struct into the children of another. Fields match by position.
func appendPartsAs(to, from *column.Vector, row int) error {
	first, end := row, row+1
	if from.Type.Kind != column.KindStruct {
		first, end = int(from.Offsets[row]), int(from.Offsets[row+1])
	}
	for k, part := range from.Children {
		out := to.Children[k]
		for i := first; i < end; i++ {
			switch {
			case part.Null(i):
				out.AppendNull()
			case part.Type.Equal(out.Type):
				out.AppendFrom(part, i)
			case !part.Type.Primitive():
				if err := appendPartsAs(out, part, i); err != nil {
					return err
				}
				out.AppendElements()
			case !out.AppendScalar(column.ScalarAt(part, i)):
				return fmt.Errorf("%q is no %s", column.ScalarAt(part, i).Text(), out.Type)
			}
		}
	}
	return nil
}

func floatTextRow(args []*column.Type, _ *column.Type) *expr.Kernel {
	bits := spark.FloatBits(args[0])
	return kernelOf("n", func(c *expr.Call) error {
		c.Out = spark.AppendFloat(c.Out, c.Float(0), bits)
		return c.SetText(nil)
	})
}

func booleanInputRow(c *expr.Call) error {
	switch strings.ToLower(string(bytes.TrimSpace(c.Text(0)))) {
	case "y", "yes":
		c.Out = append(c.Out, 't')
	case "n", "no":
		c.Out = append(c.Out, 'f')
	default:
		return c.SetText(c.Text(0))
	}
	return c.SetText(nil)
}

func timeInputRow(c *expr.Call) error {
	t := bytes.TrimSpace(c.Text(0))
	if len(t) == 10 && t[7] == '-' && t[9] != ' ' || len(t) >= 19 && t[16] == ':' && t[18]-'0' <= 9 {
		return c.SetText(t)
	}
	c.Out = append(c.Out, paddedTime(string(t))...)
	return c.SetText(nil)
}

func flinkIntegerInputRow(c *expr.Call) error {
	whole, fraction, hasPoint := bytes.Cut(bytes.TrimSpace(c.Text(0)), []byte("."))
	if len(bytes.Trim(fraction, "0123456789")) > 0 {
		return c.SetText(c.Text(0))
	}
	c.Out = append(c.Out, whole...)
	if hasPoint && len(bytes.Trim(whole, "+-")) == 0 {
		c.Out = append(c.Out, '0')
	}
	return c.SetText(nil)
}

func castNestedRow(c *expr.Call) error {
	from, row := c.Nested(0)
	if err := appendPartsAs(c.Building(), from, row); err != nil {
		return err
	}
	return c.SetBuilt()
}
