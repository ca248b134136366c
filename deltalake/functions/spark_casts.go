package functions

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// sparkCasts adds Spark's CAST and TRY_CAST, for the pairs of types in which those of package expr differ or are missing.
func (s set) sparkCasts() {
	s.cells("spark_cast", "x", func(out *column.Vector, a []cell) error { return putCast(out, a[0], false) })
	s.cells("spark_try_cast", "x", func(out *column.Vector, a []cell) error { return putCast(out, a[0], true) })
}

// putCast appends a value as one of the vector's type. With try, each part that has no such value is null.
func putCast(out *column.Vector, c cell, try bool) error {
	switch t := out.Type; {
	case c.null() || c.v.Type.Equal(t):
		return putCell(out, c)
	case isText(t):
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

// ReadSparkText is Spark's cast of a string to a primitive type.
func ReadSparkText(s string, t *column.Type) (x column.Scalar, ok bool) { return spark.ReadText(s, t) }

// appendDisplay writes a value as Spark's cast to a string does.
func appendDisplay(b []byte, c cell) []byte { return spark.AppendText(b, c.v, c.i) }
