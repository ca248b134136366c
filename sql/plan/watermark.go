package plan

import (
	"fmt"
	"maps"
	"time"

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

// Watermark makes a timestamp column the event time of the rows of a subquery or a view.
//
// If a watermark bounds the column already, that one stays, and the column lags by as much as Delay is longer than
// that watermark's. A job that reads the rows from a table does the same. Otherwise see AtSource and Assigns.
type Watermark struct {
	Column string        `plan:"Column"`
	Delay  time.Duration `plan:"Delay"`
	Idle   time.Duration `plan:"Idle"` // as in EventTime, if it Assigns
	// AtSource says that the scans below compute the same value as their event time. They have the delay.
	AtSource bool `plan:"AtSource"`
	// Batched gives it Spark's rules: it advances at checkpoints, a row may lack its time, and deduplications and interval
	// joins drop late rows. With ExpiresKeys, deduplications forget a key when the delay has passed.
	Batched     bool `plan:"Batched"`
	ExpiresKeys bool `plan:"ExpiresKeys"`
}

func (o Watermark) String() string {
	if o.AtSource {
		return fmt.Sprintf("Watermark for %s, kept by the source", o.Column)
	}
	return fmt.Sprintf("Watermark for %s, delay %v", o.Column, o.Delay)
}

func (Watermark) arity() int { return 1 }

func (o Watermark) derive(n *Node) error {
	n.keepRows()
	_, err := timeField(n.Inputs[0], o.Column)
	return err
}

// Assigns reports whether each subtask derives a watermark from its own rows, which replaces that of the input.
func (o Watermark) Assigns(in *Node) bool {
	return !o.AtSource && in.boundOf(Col(o.Column)).Kind != EventTimeKind
}

func (o Watermark) times(in *Node) timeAttributes {
	all, t := timeAttributes{}, TimeAttribute{Kind: EventTimeKind}
	maps.Copy(all, in.times)
	if o.Assigns(in) {
		maps.DeleteFunc(all, func(_ string, t TimeAttribute) bool { return t.Kind != ProcessingTime })
	} else if !o.AtSource {
		t = in.boundOf(Col(o.Column))
		t.Lag += max(0, o.Delay-in.WatermarkDelay())
	}
	all.set(o.Column, t)
	return all
}
