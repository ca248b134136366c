package plan

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
)

// Route sends each row to the first output whose condition is true, or with All to each of them. Other rows go to the
// output Otherwise, or are dropped if there is none. A Branch reads an output.
type Route struct {
	Cases     []Case `plan:"Cases"`
	Otherwise string `plan:"Otherwise"`
	All       bool   `plan:"All"`
}

// A Case is an output of a Route with its condition.
type Case struct {
	Output    string     `plan:"Output"`
	Condition *expr.Expr `plan:"Condition"`
}

func (c Case) String() string { return fmt.Sprintf("to %s if %s", c.Output, c.Condition) }

func (o Route) String() string {
	text := "Route " + list(o.Cases)
	if o.Otherwise != "" {
		text += ", otherwise to " + o.Otherwise
	}
	return text
}

func (Route) arity() int { return 1 }

func (o Route) derive(n *Node) error {
	n.keepRows()
	for i, c := range o.Cases {
		if err := checkCondition(c.Condition, n.Schema); err != nil {
			return &PartError{i, err}
		}
	}
	return nil
}

// Outputs returns the names of the outputs, with Otherwise last.
func (o Route) Outputs() (names []string) {
	for _, c := range o.Cases {
		names = append(names, c.Output)
	}
	if o.Otherwise != "" {
		names = append(names, o.Otherwise)
	}
	return names
}

// Spread sends each row to one output: by a hash of some columns, or without them in turn. A Branch reads an output.
type Spread struct {
	To []string `plan:"To"`
	By []string `plan:"By"`
}

func (o Spread) String() string {
	if o.By == nil {
		return "Spread over " + list(o.To)
	}
	return fmt.Sprintf("Spread over %s by %s", list(o.To), list(o.By))
}

func (Spread) arity() int { return 1 }

func (o Spread) derive(n *Node) error {
	n.keepRows()
	_, err := n.Indexes(o.By)
	return err
}

// Outputs returns the names of the outputs.
func (o Spread) Outputs() []string { return o.To }

// Branch emits the rows of one output of a Route or a Spread.
type Branch struct {
	Output string `plan:"Output"`
}

func (o Branch) String() string { return "Branch " + o.Output }
func (Branch) arity() int       { return 1 }

func (o Branch) derive(n *Node) error {
	n.keepRows()
	from, ok := n.Inputs[0].Op.(interface{ Outputs() []string })
	if !ok || !slices.Contains(from.Outputs(), o.Output) {
		return fmt.Errorf("%q has no output %q", n.Inputs[0].Name, o.Output)
	}
	return nil
}
