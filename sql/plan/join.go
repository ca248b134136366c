package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Join combines the rows of two inputs that have equal keys and meet a condition. A null key equals nothing. Its
// columns are those of the left input and then those of the right, whose names must differ. A semi or anti join has
// only the left ones.
type Join struct {
	Kind       JoinKind   `plan:"Kind"`
	LeftKeys   []string   `plan:"LeftKeys"`
	RightKeys  []string   `plan:"RightKeys"`
	NullsMatch []bool     `plan:"NullsMatch"` // by key: a null equals a null, as with <=>; nil: for none
	Residual   *expr.Expr `plan:"Residual"`   // over the columns of both inputs; nil: the keys decide alone

	// Unique is an input that has at most one row of each key. The rows of the other are kept only until that is there.
	Unique JoinInput `plan:"Unique"`
}

// A JoinInput is one of the inputs of a join, or none.
type JoinInput uint8

// These numbers are stored, so they never change.
const (
	NoInput    JoinInput = 0
	LeftInput  JoinInput = 1
	RightInput JoinInput = 2
)

// Is reports whether it is the input with an index.
func (i JoinInput) Is(side int) bool { return int(i) == side+1 }

// A JoinKind says which rows a join emits.
type JoinKind uint8

// These numbers are stored, so they never change.
const (
	InnerJoin JoinKind = 0 // the pairs
	LeftJoin  JoinKind = 1 // and left rows without a match
	RightJoin JoinKind = 2 // and right rows without a match
	FullJoin  JoinKind = 3 // and both
	SemiJoin  JoinKind = 4 // left rows that have a match
	AntiJoin  JoinKind = 5 // left rows that have none
)

func (k JoinKind) String() string { return k.Signature() }

func (o Join) String() string { return o.Signature() }

func (Join) arity() int { return 2 }

// Pairs returns the columns of both inputs, which the residual condition reads.
func Pairs(left, right *Node) (*column.Schema, error) {
	pairs := new(column.Schema)
	for _, f := range slices.Concat(left.Schema.Fields, right.Schema.Fields) {
		if err := addField(pairs, column.Col(f.Name, f.Type)); err != nil {
			return nil, err
		}
	}
	return pairs, nil
}

func (o Join) derive(n *Node) error {
	left, right := n.Inputs[0], n.Inputs[1]
	pairs, err := Pairs(left, right)
	if err != nil {
		return err
	}
	if err := o.check(left, right, pairs); err != nil {
		return err
	}
	n.Schema, n.Key = pairs, o.key(left, right)
	if o.Kind >= SemiJoin {
		n.Schema = left.Schema
	}
	if n.Mode = max(left.Mode, right.Mode); o.Kind != InnerJoin && o.Kind != SemiJoin {
		n.Mode = Retract
	}
	return errors.Join(needMode(left, "this join", Append, Retract), needMode(right, "this join", Append, Retract))
}

func (o Join) check(left, right *Node, pairs *column.Schema) error {
	switch {
	case o.Kind > AntiJoin:
		return fmt.Errorf("a join of %s is unknown", o.Kind)
	case o.Unique > RightInput, o.Unique != NoInput && (o.Kind >= SemiJoin || max(left.Mode, right.Mode) != Append):
		return errors.New("only an inner or outer join of rows that are only added can rely on a unique input")
	case len(o.LeftKeys) != len(o.RightKeys):
		return fmt.Errorf("the join has %d keys on the left and %d on the right", len(o.LeftKeys), len(o.RightKeys))
	}
	for i, name := range o.LeftKeys {
		l, leftErr := keyField(left, name)
		r, rightErr := keyField(right, o.RightKeys[i])
		if err := errors.Join(leftErr, rightErr); err != nil {
			return err
		}
		if !l.Type.Equal(r.Type) && (numberClass(l.Type) == 0 || numberClass(l.Type) != numberClass(r.Type)) {
			return &KeyError{name, fmt.Errorf("the join key %s is a %s, and %s is a %s: cast one of them", l.Name, l.Type, r.Name, r.Type)}
		}
	}
	if o.Residual == nil {
		return nil
	}
	return checkCondition(o.Residual, pairs)
}

// numberClass is the same for numeric types whose equal values have equal keys, and 0 for other types.
func numberClass(t *column.Type) column.Kind {
	switch t.Kind {
	case column.KindByte, column.KindShort, column.KindInteger, column.KindLong:
		return column.KindLong
	case column.KindFloat, column.KindDouble:
		return column.KindDouble
	case column.KindDecimal:
		return column.KindDecimal
	}
	return 0
}

func (o Join) key(left, right *Node) []string {
	switch {
	case o.Kind >= SemiJoin, (o.Kind == InnerJoin || o.Kind == LeftJoin) && right.uniqueBy(o.RightKeys):
		return left.Key
	case (o.Kind == InnerJoin || o.Kind == RightJoin) && left.uniqueBy(o.LeftKeys):
		return right.Key
	case o.Kind != FullJoin && left.Key != nil && right.Key != nil:
		return append(slices.Clone(left.Key), right.Key...)
	}
	return nil
}

// uniqueBy reports whether the named columns include the node's key.
func (n *Node) uniqueBy(names []string) bool {
	return n.Key != nil && !slices.ContainsFunc(n.Key, func(key string) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return n.Schema.Index(name) == n.Schema.Index(key) })
	})
}
