package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
)

// Normalize turns changes by key into retractions: it keeps the row of each key, and takes that back when another row
// replaces or deletes it. The changes of one key must arrive in their order, or have one in their origins.
type Normalize struct {
	Key []string `plan:"Key"`
}

func (o Normalize) String() string { return "Normalize by " + list(o.Key) }
func (Normalize) arity() int       { return 1 }

func (o Normalize) derive(n *Node) error {
	if n.Inputs[0].Mode == Retract {
		return errors.New("the rows are retractions already")
	}
	n.Schema, n.Key, n.Mode = n.Inputs[0].Schema, o.Key, Retract
	_, err := n.Indexes(o.Key)
	return err
}

// Upserts turns a result into changes by key, for a sink that has that key. The key need not be unique in the result,
// and retractions may come in any order: of the rows that a key has, the one that was added last counts.
type Upserts struct {
	Key []string `plan:"Key"`
	// Volatile are columns, such as the current time, in which a retraction may differ from the row that it takes back.
	Volatile []string `plan:"Volatile"`
	// Deletes makes each row of an input that only appends delete its key.
	Deletes bool `plan:"Deletes"`
}

func (o Upserts) String() string { return "Upserts by " + list(o.Key) }
func (Upserts) arity() int       { return 1 }

func (o Upserts) derive(n *Node) error {
	n.Schema, n.Key, n.Mode = n.Inputs[0].Schema, o.Key, Upsert
	_, err := n.Indexes(slices.Concat(o.Key, o.Volatile))
	return err
}

// Updates appends, at each checkpoint, the rows that its input has gained since the last one. It drops retractions.
type Updates struct{}

func (Updates) String() string { return "Updates of each checkpoint" }
func (Updates) arity() int     { return 1 }

func (Updates) derive(n *Node) error {
	n.Schema, n.Mode = n.Inputs[0].Schema, Append
	return needMode(n.Inputs[0], "the output mode update", Append, Retract)
}

// Expect counts the rows for which a condition is not true, and treats them as OnViolation says.
type Expect struct {
	Name        string     `plan:"Name"`
	Condition   *expr.Expr `plan:"Condition"`
	OnViolation Violation  `plan:"OnViolation"`
}

// A Violation is what happens to a row that does not meet an expectation.
type Violation uint8

// What can happen to such a row.
// These numbers are stored, so they never change.
const (
	KeepRow   Violation = 0
	DropRow   Violation = 1 // it is no dead letter
	FailJob   Violation = 2 // whatever the error policy is
	RejectRow Violation = 3 // the error policy decides
)

func (v Violation) String() string { return v.Signature() }

func (o Expect) String() string {
	return fmt.Sprintf("Expect %s: %s, or else %s", o.Name, o.Condition, o.OnViolation)
}

func (Expect) arity() int { return 1 }

func (o Expect) derive(n *Node) error {
	n.keepRows()
	return checkCondition(o.Condition, n.Schema)
}

// VolatileColumns returns the columns that may differ between a row and its retraction. Only the last projections of a
// result can have any.
func (n *Node) VolatileColumns() (names []string) {
	for _, name := range n.Names() {
		if isVolatile(n, name) {
			names = append(names, name)
		}
	}
	return names
}

func isVolatile(n *Node, name string) bool {
	switch op := n.Op.(type) {
	case Expect, Inherit:
		return isVolatile(n.Inputs[0], name)
	case Project:
		if n.Mode == Append {
			return false
		}
		for read := range Reads(op.Value(name)) {
			if isVolatile(n.Inputs[0], read) {
				return true
			}
		}
		return op.Value(name).Volatile()
	default:
		return false
	}
}
