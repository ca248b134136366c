package expr

import (
	"errors"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// The operations here compute an argument only for the rows that need it: AND, OR, CASE and coalesce.

// condition returns a as a boolean. Any other value is the given error, or false if that is empty.
func (c *compiler) condition(a *node, complaint string) *node {
	if a.kind == column.BoolScalar {
		return a
	}
	n := c.node(boolean, a)
	n.row = func(x []column.Scalar) (column.Scalar, error) {
		switch {
		case x[0].Kind == column.BoolScalar || x[0].Kind == column.NullScalar:
			return x[0], nil
		case complaint == "":
			return column.BoolOf(false), nil
		}
		return x[0], errors.New("deltalake: " + complaint)
	}
	return c.fold(n)
}

func negation(s *step) error {
	not(s.out.bools, s.in[0].bools)
	return nil
}

func isNull(s *step) error {
	not(s.out.bools, s.in[0].mask(s.n))
	return nil
}

// logic compiles AND, which false decides, or OR, which true decides.
func (c *compiler) logic(decisive bool, a, b *node) *node {
	const complaint = "AND and OR need conditions"
	n := c.node(boolean, c.condition(a, complaint), c.condition(b, complaint))
	n.safe = n.args[0].safe && n.args[1].safe
	n.run = func(f *frame, s *step, pick []int32) (*vec, error) {
		x, err := f.eval(s.args[0], pick)
		if err != nil {
			return nil, err
		}
		s.n = f.rows(pick)
		decided := combine(room(&s.masks[0], s.n), x.bools, x.mask(s.n), decisive, true, true)
		if !anyFalse(decided) {
			return x, nil
		}
		y, err := s.undecided(f, pick, decided)
		if err != nil {
			return nil, err
		}
		or(decided, decided, combine(room(&s.masks[1], s.n), y.bools, y.mask(s.n), decisive, true, true))
		s.out.reset(s.n)
		combine(s.out.bools, decided, decided, true, true, decisive)
		if x.valid != nil || y.valid != nil {
			valid := and(room(&s.out.ownValid, s.n), x.mask(s.n), y.mask(s.n))
			s.out.valid = or(valid, valid, decided)
		}
		return &s.out, nil
	}
	return n
}

// undecided computes the right side of AND or OR. Its values in the decided rows are arbitrary.
func (s *step) undecided(f *frame, pick []int32, decided []bool) (*vec, error) {
	if s.args[1].safe {
		return f.eval(s.args[1], pick)
	}
	open := where(room(&s.picks[0], s.n), allRows[:s.n], decided, false)
	y, err := s.evalAt(f, s.args[1], pick, open)
	if err != nil {
		return nil, err
	}
	s.masked.kind = column.BoolScalar
	s.masked.reset(s.n)
	s.masked.valid = room(&s.masked.ownValid, s.n)
	s.masked.scatter(y, open)
	return &s.masked, nil
}

// evalAt computes a node for some of the step's rows, which pick selected from the chunk.
func (s *step) evalAt(f *frame, a *node, pick, rows []int32) (*vec, error) {
	switch {
	case len(rows) == s.n:
		return f.eval(a, pick)
	case pick == nil:
		return f.eval(a, rows)
	}
	return f.eval(a, selected(pick, rows, &s.picks[2]))
}

// disjunction compiles a chain of ORs. Each list in it becomes a lookup.
func (c *compiler) disjunction(e *Expr) *node {
	var n *node
	add := func(term *node) {
		if n != nil {
			term = c.fold(c.logic(true, n, term))
		}
		n = term
	}
	for _, terms := range e.Lists() {
		if lookup := c.membership(terms); lookup != nil {
			add(lookup)
		} else {
			for _, t := range terms {
				add(c.compile(t))
			}
		}
	}
	return n
}

// Lists returns the operands of a chain of ORs in order, and groups neighbours that equate one value with constants.
// Stored plans have IN as such a chain.
//
//	a = 1 OR a = -2 OR b = 3 OR a > 4 => [a = 1, a = -2], [b = 3], [a > 4]
func (e *Expr) Lists() (lists [][]*Expr) {
	listed := func(t *Expr) bool { return t.Op == "=" && !t.Args[1].varies() }
	for terms := alternatives(e, nil); len(terms) > 0; {
		k := 1
		for k < len(terms) && listed(terms[0]) && listed(terms[k]) && sameTree(terms[0].Args[0], terms[k].Args[0]) {
			k++
		}
		lists, terms = append(lists, terms[:k]), terms[k:]
	}
	return lists
}

// varies reports whether an expression may have different values in two rows.
func (e *Expr) varies() bool {
	return e.Op == "col" || e.Op == "var" || e.fn != nil && (e.fn.Volatile || e.fn.external != nil) ||
		slices.ContainsFunc(e.Args, (*Expr).varies)
}

func alternatives(e *Expr, to []*Expr) []*Expr {
	if e.Op != "or" {
		return append(to, e)
	}
	return alternatives(e.Args[1], alternatives(e.Args[0], to))
}

// branches compiles CASE: pairs of a condition and a value, and a value for the rest.
func (c *compiler) branches(t *column.Type, args []*node) *node {
	values := []*node{args[len(args)-1]}
	for k := 1; k < len(args); k += 2 {
		values = append(values, args[k])
	}
	n := c.choice(t, values)
	for k, a := range args {
		if k%2 == 0 && k < len(args)-1 {
			n.args = append(n.args, c.condition(a, ""))
		} else {
			n.args = append(n.args, c.branch(a, n.typ))
		}
	}
	n.run, n.safe = chooseBranch, !slices.ContainsFunc(n.args, func(a *node) bool { return !a.safe })
	return n
}

// choice returns a node whose value is one of several, which have the common type t. Arithmetic with a variant only
// guesses its type, so a number that is chosen among such values keeps its own.
func (c *compiler) choice(t *column.Type, values []*node) *node {
	if kind, _ := kindOf(t); isExact(kind) && slices.ContainsFunc(values, func(a *node) bool { return a.kind == mixed }) {
		t = nil
	}
	return c.node(t)
}

func (c *compiler) coalesce(t *column.Type, args []*node) *node {
	n := c.choice(t, args)
	for _, a := range args {
		n.args = append(n.args, c.branch(a, n.typ))
	}
	n.run, n.safe = firstNotNull, !slices.ContainsFunc(n.args, func(a *node) bool { return !a.safe })
	return n
}

// branch returns a in the common type of all branches. A value that does not fit is an error in both modes.
func (c *compiler) branch(a *node, t *column.Type) *node {
	if holdsAs(a.typ, t) {
		return a
	}
	return c.fold(c.conversion(a, t, func(x column.Scalar) (column.Scalar, error) { return x, nil }))
}

// begin prepares a result that is filled branch by branch, and returns its rows.
func (s *step) begin(f *frame, pick []int32) []int32 {
	s.n = f.rows(pick)
	s.out.reset(s.n)
	s.out.valid = room(&s.out.ownValid, s.n)
	return allRows[:s.n]
}

// fill computes a branch for some rows of the result.
func (s *step) fill(f *frame, a *node, pick, rows []int32) (*vec, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	v, err := s.evalAt(f, a, pick, rows)
	if err != nil {
		return nil, err
	}
	s.out.scatter(v, rows)
	if len(s.out.data) > math.MaxInt32 {
		return nil, errTextSize
	}
	return v, nil
}

func chooseBranch(f *frame, s *step, pick []int32) (*vec, error) {
	left, last := s.begin(f, pick), len(s.args)-1
	for k := 0; k < last && len(left) > 0; k += 2 {
		v, err := s.evalAt(f, s.args[k], pick, left)
		if err != nil {
			return nil, err
		}
		holds := and(room(&s.masks[0], len(left)), v.bools, v.mask(len(left)))
		hit := where(room(&s.picks[0], s.n), left, holds, true)
		left = where(room(&s.picks[1], s.n), left, holds, false)
		if _, err := s.fill(f, s.args[k+1], pick, hit); err != nil {
			return nil, err
		}
	}
	_, err := s.fill(f, s.args[last], pick, left)
	return &s.out, err
}

func firstNotNull(f *frame, s *step, pick []int32) (*vec, error) {
	left := s.begin(f, pick)
	for _, a := range s.args {
		v, err := s.fill(f, a, pick, left)
		if err != nil {
			return nil, err
		}
		if !anyFalse(v.valid) {
			s.out.valid = nil
			break
		}
		left = where(room(&s.picks[0], s.n), left, v.valid, false)
	}
	return &s.out, nil
}
