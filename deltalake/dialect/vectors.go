package dialect

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

func vectorFunctions() []*function {
	return []*function{{
		names: "vector_inner_product", args: "a vector, b vector", returns: float,
		doc: "Returns the dot product.", example: "vector_inner_product(array(2f), array(3f))",
		kernel: ofVectors(func(a, b []float32) column.Scalar { return ofFloat(float64(dot(a, b))) }),
	}, {
		names: "vector_cosine_similarity", args: "a vector, b vector", returns: float,
		doc:     "Returns the cosine of the angle, or null for a vector of zeros.",
		example: "vector_cosine_similarity(array(2f), array(3f))",
		kernel: ofVectors(func(a, b []float32) column.Scalar {
			lengths := root(dot(a, a) * dot(b, b))
			if lengths == 0 {
				return column.Scalar{}
			}
			return ofFloat(float64(dot(a, b) / lengths))
		}),
	}, {
		names: "vector_l2_distance", args: "a vector, b vector", returns: float,
		doc: "Returns the Euclidean distance.", example: "vector_l2_distance(array(2f), array(3f))",
		kernel: ofVectors(func(a, b []float32) column.Scalar {
			for i := range a {
				a[i] -= b[i]
			}
			return ofFloat(float64(root(dot(a, a))))
		}),
	}, {
		names: "vector_norm", args: "v vector, [degree number = 2.0]", returns: float,
		doc: "Returns the norm of degree 1, 2 or infinity.", example: "vector_norm(array(3f, 4f))",
		kernel: ofNorm(func(out *column.Vector, _ []float32, norm float32) error {
			return putScalar(out, ofFloat(float64(norm)))
		}),
	}, {
		names: "vector_normalize", args: "v vector, [degree number = 2.0]", returns: column.ListOf(float),
		doc: "Divides a vector by its norm, or is null if that is zero.", example: "vector_normalize(array(3f, 4f))",
		kernel: ofNorm(func(out *column.Vector, v []float32, norm float32) error {
			if norm == 0 && len(v) > 0 {
				return putNull(out)
			}
			for _, x := range v {
				out.Children[0].AppendFloat(x / norm)
			}
			return putBuilt(out)
		}),
	}}
}

// dot sums in blocks of eight, so that it rounds as Spark does.
func dot(a, b []float32) (sum float32) {
	for i := 0; i < len(a); {
		block, end := float32(0), i+8
		if end > len(a) {
			end = i + 1
		}
		for ; i < end; i++ {
			block += float32(a[i] * b[i])
		}
		sum += block
	}
	return sum
}

func root(x float32) float32 { return float32(math.Sqrt(float64(x))) }

// floats returns a copy of the elements, and whether none of them is null.
func (c cell) floats() (all []float32, complete bool) {
	from, to, elements := c.v.Offsets[c.i], c.v.Offsets[c.i+1], c.v.Children[0]
	return slices.Clone(elements.Floats[from:to]), elements.Valid == nil ||
		!slices.Contains(elements.Valid[from:to], false)
}

func ofVectors(compute func(a, b []float32) column.Scalar) kernel {
	return ofCells("xx", func(out *column.Vector, args []cell) error {
		a, aComplete := args[0].floats()
		b, bComplete := args[1].floats()
		switch {
		case len(a) != len(b):
			return fmt.Errorf("the vectors have %d and %d elements", len(a), len(b))
		case !aComplete || !bComplete:
			return putNull(out)
		}
		return putScalar(out, compute(a, b))
	})
}

func ofNorm(finish func(out *column.Vector, v []float32, norm float32) error) kernel {
	return ofCells("x?x", func(out *column.Vector, a []cell) error {
		v, complete := a[0].floats()
		degree := 2.0
		if len(a) == 2 {
			degree = a[1].scalar().Float()
		}
		signs, largest := make([]float32, len(v)), float32(0)
		for i, x := range v {
			signs[i], largest = float32(signOf(float64(x))), max(largest, x, -x)
		}
		switch {
		case !complete:
			return putNull(out)
		case degree == 1:
			return finish(out, v, dot(v, signs))
		case degree == 2:
			return finish(out, v, root(dot(v, v)))
		case math.IsInf(degree, 1):
			return finish(out, v, largest)
		}
		return fmt.Errorf("the degree is 1, 2 or infinity, not %v", degree)
	})
}
