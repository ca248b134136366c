package stream

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"reflect"
	"runtime"
	"strings"
	"time"
	"unsafe"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A Window says how the rows of a key are cut into windows, by event time unless it is Rows.
// Make one with Tumbling, Sliding, Cumulative, Session, Days, Weeks, Months, Rows or AllTime. It is a plain value; its methods return a changed copy.
type Window struct {
	size, slide, gap time.Duration
	step             time.Duration // of cumulative windows
	rows             int           // -1: of a number that cannot be
	offset, late     time.Duration
	early            time.Duration // 0: there are no early results
	earlyRows        int
	unit             calendarUnit
	zone             *time.Location
	calendar         Calendar
	always           bool
}

// Tumbling cuts event time into windows of length d that touch each other,
// aligned to 1970-01-01 00:00 UTC.
func Tumbling(d time.Duration) Window { return Window{size: d, slide: d} }

// Sliding starts a window of length d every slide; a row belongs to each window
// that covers it, a million at most.
func Sliding(d, slide time.Duration) Window { return Window{size: d, slide: slide} }

// AllTime is one window for each key, which ends only with the input: the global window. Aggregate
// tells its result as it changes. Windowed needs a trigger, Early or EarlyRows, and emits the last result
// at the end of the input; Early counts from 1970-01-01 00:00 UTC. No row is late, a Pane has no Start
// and End, and an early result has the event time at which it was due.
func AllTime() Window { return Window{always: true} }

// Session puts the rows of a key into one window as long as they follow each other
// within gap of event time.
func Session(gap time.Duration) Window { return Window{gap: gap} }

// Cumulative cuts event time into windows of length d, like Tumbling, and emits a result for
// each step of them: of a day in steps of an hour, from midnight to 1:00, from midnight to 2:00
// and so on. The result of a step has all rows up to its End, and those that come too late
// for it are in the next. With Lateness, rows that come after the last step emit that anew.
func Cumulative(d, step time.Duration) Window {
	if step <= 0 {
		step = -1
	}
	return Window{size: d, slide: d, step: step}
}

// Rows puts each n rows of a key into a window, in the order in which they arrive, which is
// theirs if they come from one split of a source, and those that are left when the input ends. A window begins with the earliest event time of its rows
// and ends a microsecond behind the latest. No row is late.
func Rows(n int) Window {
	if n <= 0 {
		n = -1
	}
	return Window{rows: n}
}

// Offset moves all windows by d: Tumbling(24 * time.Hour).Offset(-2 * time.Hour)
// cuts days of UTC+2. Those of a calendar begin that much later by the clocks of their zone:
// Days(berlin).Offset(6 * time.Hour) from 6:00 to 6:00 there, in summer as in winter.
func (w Window) Offset(d time.Duration) Window { w.offset = d; return w }

// Lateness keeps windows open for d after they fired: a row that comes in that
// time is added, and the window's result is emitted anew. Rows that come later
// still are dropped and counted, or sent to the tag of LateTo.
func (w Window) Lateness(d time.Duration) Window { w.late = d; return w }

// Early also emits what a window has so far, whenever event time has gone on for every since
// the window began, or again, and rows have come: a continuous trigger. Each result is the whole result so far and
// the one at the window's end is the last, so a table that keeps the newest needs no more:
// delta.Upsert("orders", "shop", "start"), where orders counts the window's rows and so grows
// with each. Pane.Early tells early results. A session that rows join to an earlier one goes
// on under the Start of that.
func (w Window) Early(every time.Duration) Window {
	w.early = every
	if every <= 0 {
		w.early = -1
	}
	return w
}

// EarlyRows is Early after every n rows of a key in a window.
func (w Window) EarlyRows(n int) Window {
	w.earlyRows = n
	if n <= 0 {
		w.earlyRows = -1
	}
	return w
}

func (w Window) checkEarly() error {
	switch {
	case w.early < 0:
		return errors.New("early results come every so much event time: give Early a time above 0")
	case w.early%time.Microsecond != 0:
		return fmt.Errorf("early results every %v are finer than a microsecond, which event times are not: round it", w.early)
	case w.earlyRows < 0:
		return errors.New("early results come after so many rows: give EarlyRows 1 or more")
	case w.earlyRows > kernel.MostNews:
		return fmt.Errorf("early results after %d rows are more than can be counted: give EarlyRows at most %d, or use Early", w.earlyRows, kernel.MostNews)
	}
	return nil
}

func (w Window) check() error {
	if err := w.checkEarly(); err != nil {
		return err
	}
	switch {
	case w.calendar != nil && (w.size == 0 || w.early != 0):
		return errors.New("a calendar needs Tumbling, Sliding or Cumulative windows without Early: drop On")
	case w == AllTime():
		return errors.New("AllTime never ends, so that no result would come: give it Early or EarlyRows, or use Aggregate, which tells results as they change")
	case w.always && (w.late != 0 || w.offset != 0):
		return errors.New("AllTime never ends, so it has no lateness or offset: drop them")
	case w.always:
		return nil
	case w.rows < 0:
		return errors.New("windows of no rows are given: give Rows 1 or more")
	case w.rows > 0 && (w.late != 0 || w.offset != 0 || w.early != 0 || w.earlyRows != 0):
		return fmt.Errorf("windows of %v have no lateness, offset or early results: drop them", w)
	case w.rows > 0:
		return nil
	case w.step != 0 && (w.step < 0 || w.size <= 0 || w.size%w.step != 0):
		return fmt.Errorf("cumulative windows of %v cannot grow by %v: give a length that is a multiple of the step", w.size, max(w.step, 0))
	case w.step != 0 && (w.early != 0 || w.earlyRows != 0):
		return fmt.Errorf("windows of %v have a result for each step and no other early ones: drop those", w)
	case w.unit != 0 && w.zone == nil:
		return fmt.Errorf("windows of %ss need a time zone: give one such as time.UTC", w.unit)
	case w.unit != 0 && (w.offset.Abs() >= 24*time.Hour || w.offset%time.Second != 0):
		return fmt.Errorf("windows of %ss cannot begin %v from midnight: give Offset whole seconds, less than a day", w.unit, w.offset)
	case w.unit != 0 && w.late >= 0:
		return nil
	case w.gap != 0 && w.offset != 0:
		return fmt.Errorf("session windows have no offset: drop it")
	case w.gap < 0 || w.gap == 0 && (w.size <= 0 || w.slide <= 0):
		return fmt.Errorf("window %v has a length that is not positive: give lengths above 0", w)
	case w.gap%time.Microsecond != 0 || w.size%time.Microsecond != 0 || w.slide%time.Microsecond != 0 || w.step%time.Microsecond != 0 || w.offset%time.Microsecond != 0:
		return fmt.Errorf("window %v is finer than a microsecond, which event times are not: round its lengths", w)
	case w.late < 0:
		return fmt.Errorf("lateness %v is negative: give 0 or more", w.late)
	case w.gap == 0 && w.slide > w.size:
		return fmt.Errorf("windows of %v every %v leave gaps, whose rows would be lost: make the slide at most the length", w.size, w.slide)
	case w.gap == 0 && w.size/w.slide > mostOverlap:
		return fmt.Errorf("each row would be in %d windows of %v, more than the %d that it may: give a longer slide than %v", w.size/w.slide, w.size, mostOverlap, w.slide)
	}
	return nil
}

// mostOverlap is how many sliding windows a row may be in: each of them is a result.
const mostOverlap = 1_000_000

// checkFixed is check for operators that tell results as rows come.
func (w Window) checkFixed() error {
	switch {
	case w == AllTime():
		return nil
	case w.calendar != nil:
		return errCalendar
	case w.always:
		return errors.New("AllTime never ends, so it has no lateness, offset or early results: drop them")
	case w.gap != 0 || w.rows != 0 || w.step != 0:
		return fmt.Errorf("its windows have fixed times, which those of %v have not: take Tumbling, Sliding, Days, Weeks or Months, or use Windowed", w)
	case w.early != 0 || w.earlyRows != 0:
		return errors.New("it tells its results at once, so there are no early results: drop Early and EarlyRows")
	}
	return w.check()
}

// String describes the window for people.
func (w Window) String() string {
	switch {
	case w.calendar != nil:
		return fmt.Sprintf("%v in %v", w.On(nil), w.calendar)
	case w.always:
		return "all time"
	case w.unit != 0:
		return fmt.Sprintf("each %s in %v", w.unit, w.zone)
	case w.gap != 0:
		return fmt.Sprintf("session of gap %v", w.gap)
	case w.rows != 0:
		return fmt.Sprintf("%d rows", w.rows)
	case w.step != 0:
		return fmt.Sprintf("cumulative %v by %v", w.size, w.step)
	case w.size == w.slide:
		return fmt.Sprintf("tumbling %v", w.size)
	}
	return fmt.Sprintf("sliding %v every %v", w.size, w.slide)
}

// covering yields the windows of fixed times that cover t, in microseconds, the latest first.
func (w Window) covering(t int64) iter.Seq2[int64, int64] {
	return func(yield func(start, end int64) bool) {
		if w.unit != 0 {
			yield(w.cut(t))
			return
		}
		size, slide, offset := w.size.Microseconds(), w.slide.Microseconds(), w.offset.Microseconds()
		for start := floorDiv(t-offset, slide)*slide + offset; start > t-size && yield(start, start+size); start -= slide {
		}
	}
}

// open yields the windows that cover t and take rows at watermark wm.
func (w Window) open(t, wm int64) iter.Seq2[int64, int64] {
	return func(yield func(int64, int64) bool) {
		for start, end := range w.covering(t) {
			if w.closes(end) > wm && !yield(start, end) {
				return
			}
		}
	}
}

// closes returns the watermark at which a window that ends at end takes no more rows.
func (w Window) closes(end int64) int64 {
	if late := w.late.Microseconds(); end < math.MaxInt64-late {
		return end + late
	}
	return math.MaxInt64
}

// kept is what the windows of kept state depend on. Lateness may change.
func (w Window) kept() string {
	if w.offset != 0 {
		return fmt.Sprintf("%v, offset %v", w, w.offset)
	}
	return w.String()
}

// A Pane is one window of one key.
type Pane[K comparable] struct {
	Key        K
	Start, End time.Time // [Start, End), UTC
	Early      bool      // the window is still open: see Window.Early
}

// LateTo lists the tag to which a window operator sends the rows that came after
// their windows had closed.
func LateTo[T any](t *Tag[T]) Use { return lateUse[T]{t} }

type lateUse[T any] struct{ tag *Tag[T] }

func (l lateUse[T]) use(g *Graph, o *opSpec) { l.tag.use(g, o) }

func (lateUse[T]) String() string { return fmt.Sprintf("LateTo of a tag of %v", reflect.TypeFor[T]()) }

// checkOneLateTo refuses a second tag for late rows, for operators that emit them to only one.
func checkOneLateTo[T any](uses []Use) error {
	var first *Tag[T]
	for _, u := range uses {
		if l, ok := u.(lateUse[T]); ok && first != nil && l.tag != first {
			return errors.New("it is given two tags for late rows: list one, and read it twice with Side")
		} else if ok {
			first = l.tag
		}
	}
	return nil
}

// useName is what people call a Use.
func useName(u Use) string {
	switch u := u.(type) {
	case combineUse:
		return "CombineFirst"
	case fmt.Stringer:
		return u.String()
	}
	return fmt.Sprintf("%T", u)
}

// windowType is the type of a window operator, for people.
const windowType = "window"

// Windowed keeps one accumulator per key and window and emits one result per
// window when the watermark reaches its end, with the window's last microsecond as
// event time. add adds a row to an accumulator, which begins as the zero Acc; merge
// adds the second accumulator to the first: what two sessions have, or slices of sliding
// windows. Package agg has accumulators' usual fields, and a merge for them.
//
// With Lateness and early results an accumulator grows on after result has seen it: what is
// returned must not share its maps, or slices that add writes to. Each of those results is whole, so
// Build refuses a later window that it finds to add them up: use Aggregate for the first window then.
func Windowed[K comparable, In, Acc, Out any](s Keyed[K, In], name string, w Window, add func(*Acc, In), merge func(*Acc, Acc), result func(Pane[K], Acc) Out, uses ...Use) Stream[Out] {
	always := w.always
	spec := kernel.WindowSpec{Aggregator: kernel.NewAggregator(add, merge), Out: kernel.RowsOf[Out]()}
	spec.Result = func(out spi.Batch, key, acc unsafe.Pointer, start, end, at int64, early bool) {
		p := Pane[K]{Key: *(*K)(key), Early: early}
		if !always {
			p.Start, p.End = time.UnixMicro(start).UTC(), time.UnixMicro(end).UTC()
		}
		out.(*kernel.Rows[Out]).Add(result(p, *(*Acc)(acc)), at)
	}
	return Stream[Out]{g: s.s.g, edge: s.s.g.addWindowed(s.edge, name, w, spec, add, merge, result, uses)}
}

// addWindowed completes spec and adds its operator. It gets the functions of Windowed only to check them.
func (g *Graph) addWindowed(in *edge, name string, w Window, spec kernel.WindowSpec, add, merge, result any,
	uses []Use) *edge {
	op := &opSpec{name: name, typ: windowType, describe: w.String(), window: w.kept(), ins: []input{in.keyedIn(name)}}
	op.repeats = repeatsOf(w, result)
	if err := cmp.Or(w.check(), w.checkTime(name, op.ins[0])); err != nil {
		g.fault("operator %q: %w", name, err)
	}
	if reflect.ValueOf(add).IsNil() || reflect.ValueOf(merge).IsNil() || reflect.ValueOf(result).IsNil() {
		g.fault("operator %q lacks one of its functions: pass add, merge and result", name)
	} else if err := cmp.Or(checkMerge(merge), checkRepeats(op.ins[0], w, add, result)); err != nil {
		g.fault("operator %q: %w", name, err)
	}
	spec.Keys, spec.Global, spec.Rows, spec.News = op.ins[0].keys, w.always, w.rows, w.earlyRows
	spec.Size, spec.Slide, spec.Offset = w.size.Microseconds(), w.slide.Microseconds(), w.offset.Microseconds()
	spec.Gap, spec.Step = w.gap.Microseconds(), w.step.Microseconds()
	spec.Late, spec.Early = w.late.Microseconds(), w.early.Microseconds()
	if w.unit != 0 {
		spec.Cut = w.cut
	}
	if c := w.calendar; c != nil {
		spec.Size, spec.Slide, spec.Cut, spec.WindowEnd, spec.CutStep = 0, 0, c.Starts, c.End, c.Slice
	}
	spec.Loaded = op.onLoad(g, spec.Acc(), uses)
	combined := false
	for _, u := range uses {
		_, loads := u.(loadUse)
		if _, ok := u.(combineUse); ok {
			combined = true
		} else if !loads && !addLate(&spec, u, op.ins[0].elem) {
			g.fault("operator %q is given %s, which a window operator has no use for: list LateTo of a tag of %v", name, useName(u), op.ins[0].elem)
		}
	}
	op.states = spec.States()
	op.runner = func(sides *kernel.Sides) (spi.Runner, error) { return kernel.NewWindowed(spec, sides), nil }
	if combined {
		if err := w.combines(spec.TooLate != nil); err != nil {
			g.fault("operator %q: %w", name, err)
		}
		combine(op, spec)
	}
	return g.addOp(op, spec.Out, uses)
}

// checkMerge returns what agg.Merge has against the accumulators of merge. Other functions
// are not called before there is something to merge.
func checkMerge(merge any) (err error) {
	if f := runtime.FuncForPC(reflect.ValueOf(merge).Pointer()); f == nil || !strings.HasSuffix(f.Name(), "/stream/agg.Merge[...]") {
		return nil
	}
	defer func() { err, _ = recover().(error) }()
	acc := reflect.TypeOf(merge).In(1)
	reflect.ValueOf(merge).Call([]reflect.Value{reflect.New(acc), reflect.Zero(acc)})
	return nil
}
