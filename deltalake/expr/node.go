package expr

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// chunk is how many rows are computed at once: few enough that intermediate results stay in the processor's cache.
const chunk = 1024

// A node is one operation of a program.
//
// Most nodes have a kernel, which is chosen from the static types of the arguments and loops over a chunk. An
// operator's kernel computes the ordinary rows and hands the others, such as an overflow or a division by zero, to the
// row form, which decides between a value, null and an error. Nodes without a kernel use the row form for all rows.
type node struct {
	typ  *column.Type // that all its values have; nil where they differ by row
	kind column.ScalarKind
	slot int // of its step in a frame
	args []*node

	run     func(f *frame, s *step, pick []int32) (*vec, error)
	casts   []*node // for each argument nil, or the conversion that the kernel needs
	kernel  func(s *step) error
	row     func(args []column.Scalar) (column.Scalar, error)
	nulls   bool // the kernel is given null arguments; otherwise they make the result null
	strict  bool // a null argument makes the result null, so the later ones are not needed
	divides bool // the second argument counts as computed first

	safe     bool           // it never fails, so it may be computed for rows that do not need it
	external bool           // it may call an external function, whose failure is final
	value    *column.Scalar // of a constant
}

// A frame is the memory of one run of a program.
type frame struct {
	batch  *column.Batch
	lo, n  int // the chunk
	steps  []*step
	chunks int64 // that were begun
}

// A step is the memory of one node in a frame. Its result is valid until the node is computed again.
type step struct {
	*node
	out     vec
	n       int    // rows
	raw, in []*vec // the arguments before and after their casts
	call    Call

	whole   *vec  // of a common subexpression: its last result, if that was for all rows
	wholeAt int64 // frame.chunks at that time

	masked  vec
	scalars []column.Scalar
	masks   [3][]bool
	picks   [3][]int32
}

func newStep(n *node) *step {
	s := &step{node: n, raw: make([]*vec, max(1, len(n.args)))}
	s.in = s.raw
	if n.casts != nil {
		s.in = make([]*vec, len(n.args))
	}
	s.out.kind, s.out.scale = kindOf(n.typ)
	if n.kind == column.OtherScalar {
		s.out.ownNested = column.NewVector(n.typ)
	}
	return s
}

func (f *frame) step(n *node) *step {
	for n.slot >= len(f.steps) {
		f.steps = append(f.steps, nil)
	}
	if f.steps[n.slot] == nil {
		f.steps[n.slot] = newStep(n)
	}
	return f.steps[n.slot]
}

// rows is how many rows of the chunk a selection has.
func (f *frame) rows(pick []int32) int {
	if pick == nil {
		return f.n
	}
	return len(pick)
}

// eval computes a node for a selection that is not empty.
func (f *frame) eval(n *node, pick []int32) (*vec, error) { return n.run(f, f.step(n), pick) }

// broadcast repeats a constant. The rows are filled once for all chunks.
func broadcast(f *frame, s *step, pick []int32) (*vec, error) {
	n, v := f.rows(pick), &s.out
	v.reset(n)
	switch {
	case s.value.Kind == column.NullScalar:
		v.valid = allFalse[:n]
	case v.kind == column.TextScalar && n > s.n:
		v.put(0, *s.value)
		for i := range v.to {
			v.to[i] = v.to[0]
		}
	case v.kind == column.TextScalar:
		v.data = v.data[:len(s.value.Str)]
	case n > s.n:
		for i := range n {
			v.put(i, *s.value)
		}
	}
	s.n = max(s.n, n)
	return v, nil
}

// operate computes all arguments, converts them and applies the operation.
func operate(f *frame, s *step, pick []int32) (*vec, error) {
	var err error
	for k, a := range s.args {
		s.raw[k], err = f.eval(a, pick)
		if err != nil && s.strict {
			s.raw[k], err = s.whereNeeded(f, k, pick, err)
		}
		if err != nil {
			return nil, err
		}
	}
	s.n = f.rows(pick)
	for k, cast := range s.casts {
		switch {
		case cast == nil:
			s.in[k] = s.raw[k]
		case cast.value != nil:
			s.in[k], err = f.eval(cast, pick)
		case cast.safe || s.nulls:
			s.in[k], err = f.convert(cast, s.raw[k], s.n)
		default:
			s.in[k], err = f.convert(cast, s.needed(k), s.n)
		}
		if err != nil {
			return nil, err
		}
	}
	return s.apply()
}

// whereNeeded computes an argument that has failed again, without the rows in which an earlier one is null. Spark does
// not compute it there.
func (s *step) whereNeeded(f *frame, k int, pick []int32, failure error) (*vec, error) {
	earlier := s.raw[:k]
	if s.divides {
		if k > 0 {
			return nil, failure
		}
		divisor, err := f.eval(s.args[1], pick)
		if err != nil {
			return nil, failure
		}
		earlier = []*vec{divisor}
	}
	again := newStep(s.args[k])
	rows, needed := again.begin(f, pick), slices.Clone(allTrue[:f.rows(pick)])
	for _, v := range earlier {
		and(needed, needed, v.mask(again.n))
	}
	if !anyFalse(needed) || s.args[k].external {
		return nil, failure
	}
	_, err := again.fill(f, s.args[k], pick, where(make([]int32, again.n), rows, needed, true))
	return &again.out, err
}

// needed returns argument k without the rows in which another one is null, so that its cast cannot fail there.
func (s *step) needed(k int) *vec {
	valid := room(&s.masks[0], s.n)
	copy(valid, s.raw[k].mask(s.n))
	for _, a := range s.raw {
		and(valid, valid, a.mask(s.n))
	}
	v := s.raw[k]
	s.masked.kind, s.masked.scale, s.masked.values, s.masked.nested, s.masked.valid = v.kind, v.scale, v.values, v.nested, valid
	return &s.masked
}

// convert applies a conversion to n rows. The result does not share its validity with a step's masks.
func (f *frame) convert(cast *node, v *vec, n int) (*vec, error) {
	s := f.step(cast)
	s.raw[0], s.n = v, n
	out, err := s.apply()
	if err == nil && out.valid != nil {
		out.valid = append(room(&s.masks[0], n)[:0], out.valid...)
	}
	return out, err
}

var errTextSize = errors.New("deltalake: the strings that an expression makes of 1,024 rows exceed 2 GiB")

// apply computes the operation from the arguments in the step.
func (s *step) apply() (*vec, error) {
	var err error
	s.out.reset(s.n)
	if s.kernel == nil {
		for i := 0; i < s.n && err == nil; i++ {
			err = s.byRow(i)
		}
		return &s.out, err
	}
	if !s.nulls {
		for _, a := range s.in {
			s.out.restrict(a.valid)
		}
	}
	return &s.out, s.kernel(s)
}

// byRow computes row i with the row form.
func (s *step) byRow(i int) error {
	var err error
	args := room(&s.scalars, len(s.args))
	for k := range args {
		args[k], err = s.raw[k].at(i)
		if err != nil {
			return err
		}
	}
	x, err := s.row(args)
	if err != nil {
		return err
	}
	return s.set(i, x)
}

// set stores a value in row i of the result, cast to the node's type.
func (s *step) set(i int, x column.Scalar) error {
	y, ok := x, true
	switch {
	case x.Kind == column.NullScalar:
		s.out.setNull(i, s.n)
	case s.kind == mixed:
		s.out.scalars[i] = x
	case s.kind == column.OtherScalar:
		s.out.from[i] = int32(s.out.nested.Len)
		ok = s.out.nested.AppendScalar(x)
	default:
		y, ok = x.Cast(s.typ)
		if len(s.out.data)+len(y.Str) > math.MaxInt32 {
			return errTextSize
		}
		if ok = ok && s.kind != column.NullScalar; ok {
			s.out.put(i, y)
		}
	}
	if !ok {
		return fmt.Errorf("deltalake: %q is no %s", x.Text(), s.typ)
	}
	return nil
}
