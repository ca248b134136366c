package plan

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
)

// CurrentWatermark adds a column with the watermark of a time attribute as it is when the row passes. It is null
// before the first watermark.
type CurrentWatermark struct {
	Of   string `plan:"Of"`
	Name string `plan:"Name"`
}

func (o CurrentWatermark) String() string {
	return fmt.Sprintf("CurrentWatermark of %s AS %s", o.Of, o.Name)
}
func (CurrentWatermark) arity() int { return 1 }

func (o CurrentWatermark) derive(n *Node) error {
	f, err := timeField(n.Inputs[0], o.Of)
	if err != nil {
		return err
	}
	if n.Inputs[0].TimeOf(o.Of) != EventTimeKind || n.Inputs[0].Mode != Append {
		return fmt.Errorf("CURRENT_WATERMARK needs a column with a watermark, of rows that are only added, and %s is none", o.Of)
	}
	return n.addColumns(column.Col(o.Name, f.Type))
}
