package plan

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Aggregate computes aggregate functions over the rows of each group. Its columns are the keys, the start and the end
// of the window if it has one, and the calls.
//
// With a window, a group's row is emitted once, when the watermark has passed the window. Without one, the row is
// updated as rows come and go, and a group without rows has none.
type Aggregate struct {
	Keys   []string `plan:"Keys"`
	Window *Window  `plan:"Window"`
	Calls  []Call   `plan:"Calls"`

	// TextKeys makes the operators and the state those of a flow's window step, whose keys are texts.
	TextKeys bool `plan:"TextKeys"`
	// Added is how many of the last calls were added while windows were open. The guard of the state leaves them out.
	Added int `plan:"Added"`
}

// A Call is an aggregate function with its argument. Its state is kept under its name.
type Call struct {
	Name     string     `plan:"Name"`
	Function string     `plan:"Function"` // one of expr.AggregateNames
	Argument *expr.Expr `plan:"Argument"` // nil for count(*)
	Distinct bool       `plan:"Distinct"`
	Filter   *expr.Expr `plan:"Filter"` // nil: all rows count

	// Wide gives a sum of decimals 38 digits, as flows have it, in place of ten more than its argument.
	Wide bool `plan:"Wide"`
}

func (c Call) String() string { return c.Signature() + " AS " + c.Name }

// A CallError says which call of an Aggregate is wrong.
type CallError struct {
	Index int // in Calls
	Name  string
	Err   error
}

func (e *CallError) Error() string { return fmt.Sprintf("%s: %v", e.Name, e.Err) }
func (e *CallError) Unwrap() error { return e.Err }

// A KeyError says which column cannot be a key, or be sorted by.
type KeyError struct {
	Name string
	Err  error
}

func (e *KeyError) Error() string { return e.Err.Error() }
func (e *KeyError) Unwrap() error { return e.Err }

// ErrChanging is returned for an operator that cannot take the changes of its input.
var ErrChanging = errors.New("it cannot take rows that are updated or deleted")

// needMode refuses an input whose change mode is none of those given.
func needMode(in *Node, what string, modes ...Mode) error {
	if slices.Contains(modes, in.Mode) {
		return nil
	}
	return fmt.Errorf("%s reads %q, whose change mode is %s: %w", what, in.Name, in.Mode, ErrChanging)
}

// keyField returns a column whose values must be compared.
func keyField(in *Node, name string) (column.Field, error) {
	at, err := in.Indexes([]string{name})
	if err != nil {
		return column.Field{}, &KeyError{name, err}
	}
	f := in.Schema.Fields[at[0]]
	if !f.Type.Ordered() {
		return f, &KeyError{name, fmt.Errorf("column %s is a %s, whose values cannot be compared: cast it, or declare its type", f.Name, f.Type)}
	}
	return f, nil
}

// Bind returns the function of a call over the rows of a node. The argument of count(*) is a boolean.
func (c Call) Bind(in *Node) (*expr.Aggregate, error) {
	argument := column.Of(column.KindBoolean)
	var err error
	switch {
	case c.Argument != nil:
		argument, err = TypeOf(c.Argument, in.Schema)
	case c.Distinct || c.Function != "count" && slices.Contains(expr.AggregateNames, c.Function):
		err = fmt.Errorf("%s needs an argument here", c.Function)
	}
	if err == nil && c.Filter != nil {
		err = checkCondition(c.Filter, in.Schema)
	}
	if err != nil {
		return nil, err
	}
	f, err := expr.NewAggregate(expr.AggregateCall{Function: c.Function, Argument: argument, Distinct: c.Distinct, Retracts: in.Mode != Append})
	if err == nil && c.Wide && c.Function == "sum" && f.Type.Kind == column.KindDecimal {
		f.Type = column.DecimalOf(column.MaxPrecision, f.Type.Scale)
	}
	return f, err
}

func (o Aggregate) String() string {
	text := "Aggregate " + list(o.Calls)
	if len(o.Keys) > 0 {
		text += " by " + list(o.Keys)
	}
	if o.Window != nil {
		text += " " + o.Window.String()
	}
	return text
}

func (Aggregate) arity() int { return 1 }

func (o Aggregate) derive(n *Node) error {
	in := n.Inputs[0]
	n.Schema, n.Key = new(column.Schema), []string{}
	for _, name := range o.Keys {
		f, err := keyField(in, name)
		if err != nil {
			return err
		}
		if err := addField(n.Schema, column.Col(f.Name, f.Type)); err != nil {
			return &KeyError{name, err}
		}
		n.Key = append(n.Key, f.Name)
	}
	if err := o.deriveWindow(n); err != nil {
		return err
	}
	var errs []error
	for i, c := range o.Calls {
		f, err := c.Bind(in)
		if err == nil {
			err = addField(n.Schema, column.Col(c.Name, f.Type))
		}
		if err != nil {
			errs = append(errs, &CallError{i, c.Name, err})
		}
	}
	if len(n.Schema.Fields)+len(o.Calls) == 0 {
		return errors.New("an aggregation needs keys or aggregate functions")
	}
	return errors.Join(errs...)
}

func (o Aggregate) deriveWindow(n *Node) error {
	switch {
	case o.Window == nil && o.TextKeys:
		return errors.New("only an aggregation in windows can have text keys")
	case o.Window == nil:
		n.Mode = Retract
		return needMode(n.Inputs[0], "an aggregation", Append, Retract)
	}
	bounds, err := o.Window.bounds(n.Inputs[0])
	if err != nil {
		return err
	}
	for i, f := range bounds {
		if err := addField(n.Schema, f); err != nil {
			return &KeyError{f.Name, err}
		}
		if i == 0 || o.Window.Step != 0 { // cumulative windows share their start
			n.Key = append(n.Key, f.Name)
		}
	}
	n.Mode, err = o.Window.mode(n.Inputs[0])
	return err
}

// Deduplicate emits the first row of each key, and drops those that follow it within a span of event time.
// Deletes pass, and the row after a delete is new.
type Deduplicate struct {
	Keys   []string      `plan:"Keys"`
	Within time.Duration `plan:"Within"`

	// TextKeys makes the keys texts, as those of a flow's dedupe step are. A key column may then be a variant.
	TextKeys bool `plan:"TextKeys"`
}

func (o Deduplicate) String() string {
	return fmt.Sprintf("Deduplicate by %s within %v", list(o.Keys), o.Within)
}

func (Deduplicate) arity() int { return 1 }

func (o Deduplicate) derive(n *Node) error {
	n.keepRows()
	for _, name := range o.Keys {
		f, err := keyField(n.Inputs[0], name)
		if err != nil && (f.Type == nil || !f.Type.IsVariant() || !o.TextKeys) {
			return err
		}
	}
	return needMode(n.Inputs[0], "deduplication", Append, Upsert)
}
