package plan

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Values emits constant rows, once.
type Values struct {
	Columns []column.Field `plan:"Columns"`
	Rows    [][]*expr.Expr `plan:"Rows"` // which read no column
}

func (o Values) String() string {
	if len(o.Rows) == 1 {
		return "Values " + list(o.Rows[0])
	}
	return fmt.Sprintf("Values of %d rows", len(o.Rows))
}

func (Values) arity() int { return 0 }

func (o Values) derive(n *Node) error {
	n.Schema = column.NewSchema(o.Columns...)
	if len(o.Rows) <= 1 {
		n.Key = []string{}
	}
	_, err := o.Batch()
	return err
}

// Batch computes the rows.
func (o Values) Batch() (*column.Batch, error) {
	all, one := column.NewBatch(column.NewSchema(o.Columns...)), &column.Batch{Schema: new(column.Schema), Len: 1}
	for _, row := range o.Rows {
		if len(row) != len(o.Columns) {
			return nil, fmt.Errorf("a row has %d values for %d columns", len(row), len(o.Columns))
		}
		for i, e := range row {
			program, err := Compile(e, one.Schema)
			if err != nil {
				return nil, err
			}
			v, err := program.Column(one, o.Columns[i].Type, o.Columns[i].Name)
			if err != nil {
				return nil, err
			}
			all.Columns[i].AppendFrom(v, 0)
		}
		all.Len++
	}
	return all, nil
}

// Repeat emits each row as often as a column of type long says, and not at all if that is less than 1.
type Repeat struct {
	Times string `plan:"Times"`
}

func (o Repeat) String() string { return "Repeat " + o.Times + " times" }
func (Repeat) arity() int       { return 1 }

func (o Repeat) derive(n *Node) error {
	n.keepRows()
	n.Key = nil
	if i := n.Schema.Index(o.Times); i < 0 || n.Schema.Fields[i].Type.Kind != column.KindLong {
		return fmt.Errorf("the rows have no column %q of type long", o.Times)
	}
	return nil
}
