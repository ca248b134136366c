package functions

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

// sqlCasts adds the parts of SQL's casts that the CAST of package expr lacks. The functions that end in _input bring a
// string to a form which that CAST reads.
func (s set) sqlCasts() {
	s.declared("float_text", 1, 1, func(args []*column.Type, _ *column.Type) *expr.Kernel {
		bits := spark.FloatBits(args[0])
		return kernelOf("n", func(c *expr.Call) error {
			c.Out = spark.AppendFloat(c.Out, c.Float(0), bits)
			return c.SetText(nil)
		})
	})
	s.kernel("boolean_input", "s", text, func(c *expr.Call) error {
		switch strings.ToLower(string(bytes.TrimSpace(c.Text(0)))) {
		case "y", "yes":
			c.Out = append(c.Out, 't')
		case "n", "no":
			c.Out = append(c.Out, 'f')
		default:
			return c.SetText(c.Text(0))
		}
		return c.SetText(nil)
	})
	s.kernel("time_input", "s", text, func(c *expr.Call) error {
		t := bytes.TrimSpace(c.Text(0))
		if len(t) == 10 && t[7] == '-' && t[9] != ' ' || len(t) >= 19 && t[16] == ':' && t[18]-'0' <= 9 {
			return c.SetText(t)
		}
		c.Out = append(c.Out, paddedTime(string(t))...)
		return c.SetText(nil)
	})
	s.kernel("flink_integer_input", "s", text, func(c *expr.Call) error {
		whole, fraction, hasPoint := bytes.Cut(bytes.TrimSpace(c.Text(0)), []byte("."))
		if len(bytes.Trim(fraction, "0123456789")) > 0 {
			return c.SetText(c.Text(0))
		}
		c.Out = append(c.Out, whole...)
		if hasPoint && len(bytes.Trim(whole, "+-")) == 0 {
			c.Out = append(c.Out, '0')
		}
		return c.SetText(nil)
	})
	s.declared("cast_nested", 1, 1, always(asIs(func(c *expr.Call) error {
		from, row := c.Nested(0)
		if err := appendPartsAs(c.Building(), from, row); err != nil {
			return err
		}
		return c.SetBuilt()
	})))
}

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
