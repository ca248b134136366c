package plan

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// A Window says how time is cut into windows. Fixed windows are aligned to 1970-01-01 00:00 UTC plus Offset.
type Window struct {
	Time string `plan:"Time"` // the column that is cut; "": the event time of the rows, as in a flow

	Size  time.Duration `plan:"Size"`
	Slide time.Duration `plan:"Slide"` // between the starts of two windows; 0: Size, for tumbling windows
	// If not 0, windows are cumulative: they share a start and grow by Step up to Size.
	Step   time.Duration `plan:"Step"`
	Gap    time.Duration `plan:"Gap"` // if not 0, windows are sessions, which end that long after their last row
	Offset time.Duration `plan:"Offset"`
	// If Zone is not empty, the lengths and the offset count in its local time. In sets it.
	Zone string `plan:"Zone"`

	// Assigned says that each row has its window already. Time is the window's end and is one of the operator's keys.
	// There are no lengths, and the operator adds no columns.
	Assigned bool `plan:"Assigned"`

	// Open makes the result of a window visible, and changing, before the window closes.
	Open bool `plan:"Open"`
	// Lateness closes a window so much later. Its result appears at its end as before, and late rows then change it.
	Lateness time.Duration `plan:"Lateness"`

	// The names of the added columns. In an Aggregate they are "start" and "end" by default.
	Start string `plan:"Start"`
	End   string `plan:"End"`
}

// MaxOverlap is the number of windows that a row may be in.
const MaxOverlap = 1_000_000

// Tumbles reports whether each row is in exactly one window, which depends only on its time.
func (w *Window) Tumbles() bool { return w.Gap+w.Step == 0 && (w.Slide == 0 || w.Slide == w.Size) }

func (w *Window) String() string { return w.Signature() }

// A Cutter assigns times to the fixed windows of a Window.
type Cutter struct {
	*Window
	local *LocalWindows
}

// Cutter returns the Cutter of a checked Window.
func (w *Window) Cutter() Cutter { return Cutter{w, w.Local(0)} }

// Covering yields the start and the end of the fixed windows that contain a time, in microseconds.
func (w Cutter) Covering(at int64) iter.Seq2[int64, int64] {
	return func(yield func(start, end int64) bool) {
		if w.local != nil {
			w.local.covering(at, yield)
			return
		}
		size, slide, step := w.Size.Microseconds(), cmp.Or(w.Slide, w.Size).Microseconds(), w.Step.Microseconds()
		last := floorTo(at-w.Offset.Microseconds(), slide) + w.Offset.Microseconds()
		if step != 0 {
			for end := last + floorTo(at-last, step) + step; end <= last+size && yield(last, end); end += step {
			}
			return
		}
		for start := last; start > at-size && yield(start, start+size); start -= slide {
		}
	}
}

func floorTo(x, step int64) int64 {
	rest := x % step
	if rest < 0 {
		rest += step
	}
	return x - rest
}

// CheckLengths refuses lengths that make no windows, or too many.
func (w *Window) CheckLengths() error {
	period := cmp.Or(w.Step, w.Slide, w.Size)
	switch {
	case w.Assigned || w.Gap > 0:
		return nil
	case w.Size <= 0 || period <= 0:
		return errors.New("the lengths of windows must be positive")
	case w.Step != 0 && w.Size%w.Step != 0:
		return fmt.Errorf("cumulative windows cannot grow to %v in steps of %v: make the size a multiple of the step", w.Size, w.Step)
	case w.Size/period > MaxOverlap:
		return fmt.Errorf("a row would be in up to %d windows, and the limit is %d: make the slide or step longer than %v", w.Size/period, MaxOverlap, period)
	}
	return nil
}

// bounds checks the window against its input, and returns the columns that it adds.
func (w *Window) bounds(in *Node) ([]column.Field, error) {
	if _, err := spark.Zone(cmp.Or(w.Zone, "UTC")); err != nil {
		return nil, err
	}
	t := column.Of(column.KindTimestamp)
	if w.Time != "" {
		f, err := timeField(in, w.Time)
		if err = cmp.Or(err, w.CheckLengths()); err != nil || w.Assigned {
			return nil, err
		}
		t = f.Type
	}
	return []column.Field{column.Col(cmp.Or(w.Start, "start"), t), column.Col(cmp.Or(w.End, "end"), t)}, nil
}

// Lag returns how long after its end the watermark closes a window over the rows of a node. A fixed window is complete
// with its last microsecond, while a session still takes a row at its very end.
func (w *Window) Lag(in *Node) time.Duration {
	t := in.TimeAttribute(w.Time)
	t.Lag += max(0, w.Lateness-t.Lateness)
	if t.Kind == EventTimeKind && w.Gap == 0 {
		return t.Lag - time.Microsecond
	}
	return t.Lag
}

// mode returns the change mode of an operator that closes the windows, or an error if it cannot.
func (w *Window) mode(in *Node) (Mode, error) {
	if w.Time != "" && in.TimeOf(w.Time) == NotTime {
		return Append, fmt.Errorf("windows by %s never close, because no watermark bounds that column", w.Time)
	}
	if w.Changes() && w.Gap == 0 {
		return Retract, needMode(in, "a window", Append, Retract)
	}
	if w.Changes() {
		return Retract, needMode(in, "a session", Append)
	}
	return Append, needMode(in, "a window", Append)
}

// Windows adds the start and the end of its window to each row, as SQL's table functions TUMBLE, HOP, CUMULATE and
// SESSION do. A row in several windows is repeated, and one whose time is null is in none.
//
// Only sessions need state. Where they close, their rows are emitted then. Otherwise the rows of a session are
// retracted and emitted again whenever its bounds change.
type Windows struct {
	Window    Window   `plan:"Window"`
	Partition []string `plan:"Partition"` // the columns within whose values sessions form
}

func (o Windows) String() string { return o.Signature() }

func (Windows) arity() int { return 1 }

// Closes reports whether the watermark closes the windows of an input.
func (o Windows) Closes(in *Node) bool {
	kind := in.TimeOf(o.Window.Time)
	return kind != NotTime && (in.Mode == Append || kind == EventTimeKind && o.Window.Gap == 0)
}

func (o Windows) derive(n *Node) error {
	in, w := n.Inputs[0], &o.Window
	if w.Time == "" || w.Assigned {
		return errors.New("windows need a time column and a length")
	}
	if in.TimeOf(w.Time) == ProcessingTime && in.Mode != Append {
		return needMode(in, "a window of processing time", Append)
	}
	added, err := w.bounds(in)
	for _, name := range o.Partition {
		_, keyErr := keyField(in, name)
		err = cmp.Or(err, keyErr)
	}
	if err = cmp.Or(err, n.addColumns(added...), needMode(in, "a window", Append, Retract)); err != nil {
		return err
	}
	switch {
	case w.Gap != 0 && (w.Changes() || !o.Closes(in)):
		n.Mode = Retract
	case w.Gap == 0 && !w.Tumbles() && n.Key != nil:
		n.Key = append(append([]string{}, n.Key...), added[1].Name)
		if w.Zone != "" && w.Step == 0 { // windows that end within a gap share their end
			n.Key = append(n.Key, added[0].Name)
		}
	}
	return nil
}

// timeField returns a column that must be a timestamp.
func timeField(in *Node, name string) (column.Field, error) {
	f, err := keyField(in, name)
	if err == nil && f.Type.Kind != column.KindTimestamp && f.Type.Kind != column.KindTimestampNTZ {
		err = &KeyError{name, fmt.Errorf("column %s is a %s, and a timestamp is needed here: cast it", f.Name, f.Type)}
	}
	return f, err
}
