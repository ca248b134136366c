package plan

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// LookupTable is a table that a LookupJoin asks for its rows, so that it is no stream and not in state. Only filters
// and projections stand between the two.
type LookupTable struct {
	Columns *column.Schema `plan:"Columns"`

	Table string `plan:"Table"` // a Delta table, of which each task manager keeps a copy

	// URL is an HTTP service in place of a table. It answers with the row whose key is the query parameter Parameter.
	URL       string `plan:"URL"`
	Parameter string `plan:"Parameter"`
	Bearer    string `plan:"Bearer"` // a token, or a reference to a secret

	Keep time.Duration `plan:"Keep"` // after which the table is loaded again, or an answer is asked for again
}

func (o LookupTable) String() string {
	return fmt.Sprintf("LookupTable %s, cached for %v", cmp.Or(o.Table, "of an HTTP service"), o.Keep)
}

func (LookupTable) arity() int { return 0 }

func (o LookupTable) derive(n *Node) error {
	if n.Schema = o.Columns; (o.Table == "") == (o.URL == "") {
		return errors.New("a lookup table is either a Delta table or an HTTP service")
	}
	return nil
}

// AskedTable returns the LookupTable that a node reads through filters and projections, or false.
func AskedTable(n *Node) (LookupTable, bool) {
	switch op := n.Op.(type) {
	case LookupTable:
		return op, true
	case Project, Filter:
		return AskedTable(n.Inputs[0])
	default:
		return LookupTable{}, false
	}
}

// Origin returns the column of the node below all filters and projections that a column of n passes on, or "".
func (n *Node) Origin(name string) string {
	switch op := n.Op.(type) {
	case Project:
		if e := op.Value(name); e != nil && nameOf(e) != "" {
			return n.Inputs[0].Origin(nameOf(e))
		}
		return ""
	case Filter:
		return n.Inputs[0].Origin(name)
	default:
		return name
	}
}
