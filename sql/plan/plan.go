package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// A Plan is a directed acyclic graph of nodes.
type Plan struct {
	Nodes  []*Node // each after its inputs
	Errors Errors  `plan:"Errors"`

	// TTL frees the state of a key when so much processing time has passed since its last change, as Flink's
	// table.exec.state.ttl does. It applies to operators that otherwise keep their state forever. 0: nothing expires.
	TTL time.Duration `plan:"TTL"`

	// Balanced names the nodes whose work further operators divide among all subtasks. See balanced.go.
	Balanced []string `plan:"Balanced"`
}

// A Node is an operator with its inputs, and what is known about the rows that it emits.
type Node struct {
	// Name identifies the node's state across restarts and upgrades.
	Name string
	// Step is what the user wrote, which may have become several nodes. Dead letters name it, and are replayed into its
	// first node. It is empty for a node that only connects others.
	Step string
	// Pos is the offset in an SQL text of what the node comes from, for messages.
	Pos int

	Op     Op
	Inputs []*Node

	Schema *column.Schema
	Key    []string // columns that identify a row; nil if none are known to
	Mode   Mode
	// Identity are columns that are the same in all changes of a row, and that its delete has too, such as the name of its
	// table. A condition on them holds for all versions of the row or for none.
	Identity []string

	times timeAttributes
	delay *time.Duration // see WatermarkDelay
}

// An Op is a relational operator. The types of this package are all that there are.
type Op interface {
	// String describes the operator in one line.
	String() string

	// arity returns the number of inputs, or -1 for one or more.
	arity() int

	// derive checks the operator against the inputs of n, and sets the schema, key and mode of n.
	derive(n *Node) error
}

// A Mode says how the result of a node changes over time.
type Mode uint8

// These numbers are stored, so they never change.
const (
	Append  Mode = 0 // rows are only added
	Upsert  Mode = 1 // a row replaces or deletes the earlier row with its key
	Retract Mode = 2 // a row is added, or an earlier row is taken back with all its values
)

func (m Mode) String() string { return m.Signature() }

// Add appends a node. It returns an error, and adds nothing, if the operator does not fit its inputs.
func (p *Plan) Add(name string, op Op, inputs ...*Node) (*Node, error) {
	return p.AddToStep(name, name, op, inputs...)
}

// AddToStep is Add for a node that is not a step of its own.
func (p *Plan) AddToStep(step, name string, op Op, inputs ...*Node) (*Node, error) {
	n, err := (&Node{Name: name, Step: step}).With(op, inputs...)
	if err == nil {
		p.Nodes = append(p.Nodes, n)
	}
	return n, err
}

// New returns a node that has no name and is in no plan yet. Package optimize makes a plan of such nodes.
func New(pos int, op Op, inputs ...*Node) (*Node, error) {
	return (&Node{Pos: pos}).With(op, inputs...)
}

// With returns a node with the name, step and position of n, and another operator or other inputs.
func (n *Node) With(op Op, inputs ...*Node) (*Node, error) {
	if want := op.arity(); want != len(inputs) && (want >= 0 || len(inputs) == 0) {
		return nil, fmt.Errorf("%s cannot have %d inputs", op, len(inputs))
	}
	other := &Node{Name: n.Name, Step: n.Step, Pos: n.Pos, Op: op, Inputs: inputs}
	if err := op.derive(other); err != nil {
		return nil, err
	}
	other.times, other.delay = other.deriveTimes(), other.deriveDelay()
	return other, nil
}

// keepRows gives n the schema, key and mode of its first input.
func (n *Node) keepRows() {
	in := n.Inputs[0]
	n.Schema, n.Key, n.Mode, n.Identity = in.Schema, in.Key, in.Mode, in.Identity
}

// ReadsOnlyIdentity reports whether an expression over the node's rows reads columns of Identity, and no others.
func (n *Node) ReadsOnlyIdentity(e *expr.Expr) bool {
	read := map[string]bool{}
	e.Columns(read)
	for name := range read {
		if !column.ContainsFold(n.Identity, name) {
			return false
		}
	}
	return len(read) > 0
}

// addColumns gives n the rows of its first input, with further columns.
func (n *Node) addColumns(fields ...column.Field) error {
	n.keepRows()
	n.Schema = column.NewSchema(slices.Clone(n.Schema.Fields)...)
	for _, f := range fields {
		if err := addField(n.Schema, f); err != nil {
			return err
		}
	}
	return nil
}

// A PartError says which column of a Project, or which case of a Route, is wrong.
type PartError struct {
	Index int
	Err   error
}

func (e *PartError) Error() string { return e.Err.Error() }
func (e *PartError) Unwrap() error { return e.Err }

// Indexes returns the positions of columns in the node's schema.
func (n *Node) Indexes(names []string) ([]int, error) {
	at := make([]int, len(names))
	for i, name := range names {
		if at[i] = n.Schema.Index(name); at[i] < 0 {
			return nil, fmt.Errorf("the rows of %q have no column %q", n.Name, name)
		}
	}
	return at, nil
}

// addField appends a column to a schema that is being derived.
func addField(to *column.Schema, f column.Field) error {
	if to.Index(f.Name) >= 0 {
		return fmt.Errorf("two columns are named %q: rename one", f.Name)
	}
	to.Fields = append(to.Fields, f)
	return nil
}
