package plan

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Element is the column by which a further array of an Unnest refers to an element of the array before it.
const Element = "*element"

// Unnest emits a row for each element of an array. A null array of a declared type has no elements. A variant that is
// not an array is an error.
type Unnest struct {
	// Arrays has one expression for each level of nesting. The first reads the input, and the others read Element.
	Arrays []*expr.Expr `plan:"Arrays"`

	// As is the column that holds the element, beside those of the input. Without it, the element replaces the row:
	// the fields of a struct become the columns, and a variant becomes the column Rest.
	As string `plan:"As"`
}

func (o Unnest) String() string {
	if o.As == "" {
		return "Unnest " + list(o.Arrays)
	}
	return fmt.Sprintf("Unnest %s AS %s", list(o.Arrays), o.As)
}

func (Unnest) arity() int { return 1 }

// ElementSchema returns the schema over which the next level is computed, given the type of an array.
func ElementSchema(array *column.Type) *column.Schema {
	if array.IsVariant() {
		return column.NewSchema(column.Col(Element, array))
	}
	return column.NewSchema(column.Col(Element, array.Elem))
}

func (o Unnest) derive(n *Node) error {
	schema := n.Inputs[0].Schema
	for _, array := range o.Arrays {
		t, err := TypeOf(array, schema)
		if err != nil {
			return err
		}
		if t.Kind != column.KindList && !t.IsVariant() {
			return fmt.Errorf("%s is a %s and not an array", array, t)
		}
		schema = ElementSchema(t)
	}
	n.Mode = n.Inputs[0].Mode
	switch element := schema.Fields[0].Type; {
	case o.As != "":
		err := n.addColumns(column.Col(o.As, element))
		n.Key = nil
		return err
	case element.IsVariant():
		n.Schema = column.NewSchema(column.Col(Rest, element))
	case element.Kind == column.KindStruct:
		n.Schema = new(column.Schema)
		for _, f := range element.Fields {
			n.Schema.Fields = append(n.Schema.Fields, column.Col(f.Name, f.Type))
		}
	default:
		return fmt.Errorf("the elements are of type %s and have no fields that could be columns: give the element a name", element)
	}
	return nil
}
