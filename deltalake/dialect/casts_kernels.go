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
		"spark_cast":          ofCells("x", func(out *column.Vector, a []cell) error { return putCast(out, a[0], false) }),
		"spark_try_cast":      ofCells("x", func(out *column.Vector, a []cell) error { return putCast(out, a[0], true) }),
		"float_text":          byTypes(1, 1, floatTextRow),
		"boolean_input":       perRow("s", text, booleanInputRow),
		"time_input":          perRow("s", text, timeInputRow),
		"flink_integer_input": perRow("s", text, flinkIntegerInputRow),
		"cast_nested":         byTypes(1, 1, always(asIs(castNestedRow))),
	}
}

// putCast appends a value as one of the vector's type. With try, each part that has no such value is null.
func putCast(out *column.Vector, c cell, try bool) error {
	switch t := out.Type; {
	case c.null() || c.v.Type.Equal(t):
		return putCell(out, c)
	case isBytes(t):
		out.AppendBytes(appendDisplay(nil, c))
		return nil
	case t.Primitive():
		x, ok := spark.Cast(c.scalar(), t)
		switch {
		case ok && out.AppendScalar(x):
			return nil
		case try:
			return putNull(out)
		}
		return fmt.Errorf("%q is no %s", c.scalar().Text(), t)
	}
	for k, child := range out.Children {
		parts := []cell{c.field(k)}
		if out.Type.Kind != column.KindStruct {
			parts = c.slots(k)
		}
		for _, part := range parts {
			if err := putCast(child, part, try && (out.Type.Kind != column.KindMap || k == 1)); err != nil {
				return err
			}
		}
	}
	return putBuilt(out)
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
