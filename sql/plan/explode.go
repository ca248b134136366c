package plan

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
)

// Explode is SQL's UNNEST: it emits a row for each element of an array column, or each entry of a map column, beside
// the columns of its input. Unlike Unnest it takes no variants.
type Explode struct {
	Column string `plan:"Column"`
	Outer  bool   `plan:"Outer"` // a row without elements is emitted too, with nulls
	// Discard makes Column null in the result. Copying an array once for each of its elements takes quadratic time.
	Discard bool `plan:"Discard"`

	// The names of the added columns: the element's position from 0, the key of a map, and the element or value.
	Position string `plan:"Position"`
	Key      string `plan:"Key"`
	Element  string `plan:"Element"`
}

func (o Explode) String() string {
	if o.Outer {
		return fmt.Sprintf("Explode %s AS %s, keeping rows without elements", o.Column, o.Element)
	}
	return fmt.Sprintf("Explode %s AS %s", o.Column, o.Element)
}

func (Explode) arity() int { return 1 }

func (o Explode) derive(n *Node) error {
	in := n.Inputs[0]
	at, err := in.Indexes([]string{o.Column})
	if err != nil {
		return err
	}
	t := in.Schema.Fields[at[0]].Type
	added := []column.Field{column.Col(o.Position, column.Of(column.KindInteger))}
	switch t.Kind {
	case column.KindList:
	case column.KindMap:
		added = append(added, column.Col(o.Key, t.Key))
	default:
		return fmt.Errorf("%s is a %s, and only arrays and maps have elements", o.Column, t)
	}
	err = n.addColumns(append(added, column.Col(o.Element, t.Elem))...)
	if n.Key != nil {
		n.Key = append(n.Key[:len(n.Key):len(n.Key)], o.Position)
	}
	return err
}
