package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Input stands for a stream of rows that the caller of package lower supplies under the node's name.
type Input struct {
	Schema *column.Schema `plan:"Schema"`
	Key    []string       `plan:"Key"`
	Mode   Mode           `plan:"Mode"`
	Time   string         `plan:"Time"` // the column that holds the event time of the rows, if one does

	// Narrow says that the caller supplies only the columns that the node has in the optimized plan.
	Narrow bool `plan:"Narrow"`
}

func (Input) String() string { return "Input" }
func (Input) arity() int     { return 0 }

func (o Input) derive(n *Node) error {
	n.Schema, n.Key, n.Mode = o.Schema, o.Key, o.Mode
	_, err := n.Indexes(o.Key)
	return err
}

// Union emits the rows of all its inputs, which have the same columns.
type Union struct{}

func (Union) String() string { return "Union" }
func (Union) arity() int     { return -1 }

func (Union) derive(n *Node) error {
	n.Schema = n.Inputs[0].Schema
	for _, in := range n.Inputs {
		if !in.Schema.Struct().Equal(n.Schema.Struct()) {
			return fmt.Errorf("%q and %q have different columns, so their rows cannot be merged", n.Inputs[0].Name, in.Name)
		}
		n.Mode, n.Identity = max(n.Mode, in.Mode), append(n.Identity, in.Identity...)
	}
	return nil
}

// Filter emits the rows for which a condition is true. In the mode Upsert, an update for which it is not becomes a
// delete, and deletes always pass. The same holds for Sample, and for each output of a Route or a Spread.
type Filter struct {
	Condition *expr.Expr `plan:"Condition"`
}

func (o Filter) String() string { return fmt.Sprint("Filter ", o.Condition) }
func (Filter) arity() int       { return 1 }

func (o Filter) derive(n *Node) error {
	n.keepRows()
	return checkCondition(o.Condition, n.Schema)
}

// Sample keeps a share of the rows. Equal rows are kept or dropped together, in every run.
type Sample struct {
	Share float64 `plan:"Share"`
}

func (o Sample) String() string { return fmt.Sprintf("Sample %v%%", 100*o.Share) }
func (Sample) arity() int       { return 1 }

func (Sample) derive(n *Node) error {
	n.keepRows()
	return nil
}

// Project computes new columns for each row.
type Project struct {
	Columns []Column `plan:"Columns"`
	Hide    []string `plan:"Hide"` // fields that are removed from the column Rest, whatever their letter case
}

// A Column is a named expression.
type Column struct {
	Name  string     `plan:"Name"`
	Value *expr.Expr `plan:"Value"`
}

func (c Column) String() string {
	if c.Value.String() == c.Name {
		return c.Name
	}
	return fmt.Sprint(c.Value, " AS ", c.Name)
}

func (o Project) String() string {
	if o.Hide == nil {
		return "Project " + list(o.Columns)
	}
	return fmt.Sprintf("Project %s without %s", list(o.Columns), list(o.Hide))
}

func (Project) arity() int { return 1 }

func (o Project) derive(n *Node) error {
	in := n.Inputs[0]
	n.Schema, n.Mode = new(column.Schema), in.Mode
	var errs []error
	for i, c := range o.Columns {
		t, err := TypeOf(c.Value, in.Schema)
		if err == nil {
			err = addField(n.Schema, column.Col(c.Name, t))
		}
		if err != nil {
			errs = append(errs, &PartError{i, err})
		}
		if in.ReadsOnlyIdentity(c.Value) {
			n.Identity = append(n.Identity, c.Name)
		}
	}
	n.Key = o.key(in)
	return errors.Join(errs...)
}

// key returns the new names of the input's key columns, or nil if one of them is not kept.
func (o Project) key(in *Node) []string {
	key := slices.Clone(in.Key[:0]) // empty but not nil for an input of at most one row
	for _, name := range in.Key {
		i := slices.IndexFunc(o.Columns, func(c Column) bool { return columnOf(c.Value, in.Schema) == in.Schema.Index(name) })
		if i < 0 {
			return nil
		}
		key = append(key, o.Columns[i].Name)
	}
	return key
}

func list[T any](all []T) string {
	texts := make([]string, len(all))
	for i, x := range all {
		texts[i] = fmt.Sprint(x)
	}
	return strings.Join(texts, ", ")
}
