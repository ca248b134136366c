package plan

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/expr"
)

// A Continuation is what a view remembers of the changes after which it has continued without a replay.
type Continuation struct {
	// Inputs are the tables of whose older records the view and its state are the only copy.
	Inputs []string `plan:"Inputs"`
	// Inherited names the inputs, as NODE/INDEX, of which a node has more rows than those inputs could emit again.
	Inherited []string `plan:"Inherited"`
	// Frozen says that some rows are only in the table, and in no state.
	Frozen bool `plan:"Frozen"`

	// IDs counts how often the state that finds rows by their ids has started empty.
	IDs int `plan:"IDs"`
}

// A Carry says how a view takes over from its previous query. It is removed once a checkpoint has been committed.
type Carry struct {
	// From is the fingerprint of the query whose stored rows stay. If it is empty, the result replaces them.
	From    string          `plan:"From"`
	Columns []CarriedColumn `plan:"Columns"`
}

// A CarriedColumn says which value a column of a view gets in its stored rows. The zero value means null.
type CarriedColumn struct {
	From  string     `plan:"From"`  // a stored column, which is converted as by TRY_CAST
	Value *expr.Expr `plan:"Value"` // or an expression over the stored columns
}

// Inherit stands before a stateful node. It emits the rows of its first input, and hands that node the state of its
// predecessor, which its second input, a Project of a Seed, emits once.
// It is removed together with the Carry of its view.
//
// For an Aggregate, the second input has the new keys and then the AccumulatorColumn. For a Materialize it has the
// IDSchema. For any other node it has the columns of the first.
type Inherit struct {
	// Calls has for each call of an Aggregate the name of the old call whose total it continues, or "".
	Calls []string `plan:"Calls"`
}

func (Inherit) String() string { return "Inherit" }
func (Inherit) arity() int     { return 2 }

func (Inherit) derive(n *Node) error {
	n.keepRows()
	return nil
}

// Predecessor returns the node whose state an Inherit hands over, or nil for any other node.
func (n *Node) Predecessor() *Node {
	if _, ok := n.Op.(Inherit); !ok {
		return nil
	}
	return n.Inputs[1].Inputs[0].Inputs[0]
}

// Idle has the columns and the mode of some rows, and emits none. It replaces the input of a node that only remains to
// hand over its state. Its own input keeps that node running.
type Idle struct {
	Rows Input `plan:"Rows"`
}

func (Idle) String() string { return "Idle" }
func (Idle) arity() int     { return 1 }

func (o Idle) derive(n *Node) error { return o.Rows.derive(n) }

func (c *Carry) check(n *Node) error {
	if c != nil && c.From != "" && len(c.Columns) != len(n.Schema.Fields) {
		return fmt.Errorf("it carries %d columns, and has %d", len(c.Columns), len(n.Schema.Fields))
	}
	return nil
}
