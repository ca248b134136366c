package kernel

import (
	"errors"
	"math"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Sliding windows overlap, and a row belongs to many. So time is cut where a window begins or ends:
// rows are added up by these slices, and a window is put together from its slices when it ends. A
// slice stays until the last window that covers it is done. Rows whose slice is over are added to the
// windows themselves, and all are where that could tell: early results, and accumulators that share
// memory with what they were merged from.

// SliceState is the state of a sliding-window operator that has its slices: a row per slice and key.
const SliceState = "slices"

// slidingStates lists the states of an operator of sliding windows with accumulators of type acc.
func slidingStates(acc reflect.Type) []spi.StateType {
	states := append(windowStates(acc), windowStates(acc)...)
	states[1].Name = SliceState
	return append(states, spi.StateType{Name: ProgressState, Kind: dataflow.GroupState, Value: reflect.TypeFor[progress]()})
}

// sliding is the runner of a sliding-window operator.
type sliding struct {
	host   spi.Host
	slices *windows
	whole  *windows
	direct bool  // no slice takes rows
	shares bool  // accumulators may share memory
	err    error // of copying accumulators

	due     due
	reached int64 // windows that end by it are done
	until   int64 // those that end behind it have all their rows without slices
	tight   bool  // memory is short: what is read of slices is not kept
	passage
}

func newSliding(spec WindowSpec, sides *Sides) *sliding {
	x := &sliding{whole: newWindows(spec, sides), shares: hasPointers(spec.acc), until: math.MaxInt64}
	x.direct = x.shares || spec.Early > 0 || spec.News > 0
	sliced := WindowSpec{Aggregator: spec.Aggregator, Keys: spec.Keys, Out: spec.Out, Cut: spec.slice, weight: spec.weight}
	sliced.Loaded = spec.Loaded
	x.slices = newWindows(sliced, new(Sides))
	return x
}

// slice returns the longest time around t in which no window begins or ends.
func (s *WindowSpec) slice(t int64) (start, end int64) {
	start = floorTo(t-s.Offset, s.Slide) + s.Offset
	cut := start + s.Size%s.Slide
	switch {
	case cut == start:
		return start, start + s.Slide
	case t < cut:
		return start, cut
	}
	return cut, start + s.Slide
}

// last returns when the last window ends that covers the slice that begins at start.
func (s *WindowSpec) last(start int64) int64 {
	return floorTo(start-s.Offset, s.Slide) + s.Offset + s.Size
}

// own returns an accumulator whose value can be given to one of the several windows that get acc.
func (x *sliding) own(acc unsafe.Pointer) unsafe.Pointer {
	if !x.shares {
		return acc
	}
	return x.copyOf(acc)
}

// copyOf returns a deep copy of an accumulator.
func (x *sliding) copyOf(acc unsafe.Pointer) unsafe.Pointer {
	own := reflect.New(x.whole.spec.acc).UnsafePointer()
	b, err := x.whole.lay.codec.Append(nil, acc)
	if err == nil {
		err = x.whole.lay.codec.Decode(b, own, nil)
	}
	x.err = errors.Join(x.err, err)
	return own
}

// sliceHost is the host of the slices, which send nothing.
type sliceHost struct{ spi.Host }

func (h sliceHost) State(string) (dataflow.StateID, spi.Codec, spi.Codec, error) {
	return h.Host.State(SliceState)
}
func (h sliceHost) Room(int) int { return math.MaxInt32 }

// Open implements spi.Runner.
func (x *sliding) Open(h spi.Host, _ []byte) error {
	x.host = h
	if err := errors.Join(x.whole.Open(h, nil), x.slices.Open(sliceHost{h}, nil)); err != nil {
		return err
	}
	return x.goOn()
}

// goOn finds out how far the windows have got whose panes it has.
func (x *sliding) goOn() error {
	x.reached = x.host.Watermark()
	if err := x.passage.open(x.host); err != nil || !x.direct {
		return err
	}
	return x.spread()
}

// spread gives windows that are to have all their rows themselves what slices hold, which were made when
// the operator had other options. Windows that may be half done still take theirs from the slices.
func (x *sliding) spread() error {
	x.until = max(x.reached, x.furthest())
	for _, p := range x.whole.panes {
		if len(x.slices.panes) > 0 || x.begun != nil { // of key groups that have come
			p.restart()
		}
	}
	spec := x.whole.spec
	x.whole.passed, x.whole.ahead, x.whole.spec = x.until, true, x.merging(spec)
	for _, p := range x.slices.panes {
		if x.whole.spec.last(p.table.pane) <= x.until {
			continue
		}
		rows := NewRows[keyed](0)
		for i := range p.stored {
			err := x.slices.scan(p, i, func(_ uint32, k unsafe.Pointer, _ uint16, acc unsafe.Pointer) {
				rows.Add(x.slices.detach(k, acc), p.table.pane)
			})
			if err != nil {
				return err
			}
		}
		if _, err := x.whole.Step(0, rows, 0); err != nil {
			return err
		}
	}
	x.whole.passed, x.whole.ahead, x.whole.spec = dataflow.MinTime, false, spec
	x.forget()
	return x.err
}

// merging returns the spec of the same windows without lateness, whose rows are the accumulators of slices.
func (x *sliding) merging(spec WindowSpec) WindowSpec {
	key := spec.Keys.key
	spec.Late, spec.TooLate, spec.weight = 0, nil, nil
	spec.Keys = &KeyFunc{key: key, rows: RowsOf[keyed](), extract: func(keys unsafe.Pointer, rows array, n int) {
		for i := range n {
			key.copy(array{keys, key.size}.at(i), (*keyed)(rows.at(i)).key)
		}
	}}
	spec.add = func(acc, row unsafe.Pointer) { spec.merge(acc, x.own((*keyed)(row).acc)) }
	return spec
}

// NewBatch implements spi.Runner.
func (x *sliding) NewBatch(_, capacity int) spi.Batch { return x.whole.NewBatch(0, capacity) }

// Step implements spi.Runner.
func (x *sliding) Step(_ int, batch spi.Batch, from int) (int, error) {
	in := viewOf(batch, x.whole.spec.Keys.rows)
	open := int64(math.MaxInt64) // when the first slice begins that takes rows
	if wm := max(x.host.Watermark(), x.slices.passed); !x.direct && wm > math.MinInt64/2 {
		open, _ = x.slices.spec.Cut(wm)
	} else if !x.direct {
		open = math.MinInt64
	}
	i := from
	for i < in.len() {
		to, sliced := i+1, in.Times[i] >= open
		for to < in.len() && in.Times[to] >= open == sliced {
			to++
		}
		step := x.stepSingle
		if sliced {
			step = x.slices.stepTo
		}
		n, err := step(in, i, to)
		if i += n; err != nil || i < to {
			return i - from, err
		}
	}
	return i - from, nil
}

// Overtake implements spi.Overtaker.
func (x *sliding) Overtake(wm int64) bool {
	return x.whole.overtakes() && x.slices.Overtake(wm)
}

// stepSingle gives the windows the rows from from to to. Slices may belong to windows that are over for
// these rows.
func (x *sliding) stepSingle(in rowView, from, to int) (int, error) {
	x.whole.passed = x.slices.passed
	defer func() { x.whole.passed = dataflow.MinTime }()
	return x.whole.stepTo(in, from, to)
}

// Advance implements spi.Runner.
func (x *sliding) Advance(wm int64, budget int) (done bool, err error) {
	defer x.whole.flush()
	for {
		if !x.due.on {
			end := x.next()
			if end > wm || end == dataflow.MaxTime {
				break
			}
			x.begin(end)
		}
		if done, err := x.fire(&budget); err != nil || !done {
			return false, errors.Join(err, x.err)
		}
		x.finish()
	}
	if x.direct {
		done, err = x.whole.Advance(wm, budget)
		return done, errors.Join(err, x.err)
	}
	for _, p := range x.whole.panes { // those left have late rows alone, whose results are out
		if p.end > wm {
			break
		}
		p.fired = true
	}
	x.whole.drop(wm)
	x.reached = max(x.reached, wm)
	return true, x.err
}

// next returns when the first window ends that is to be put together, dataflow.MaxTime if there is none.
func (x *sliding) next() int64 {
	if x.due.on {
		return x.due.end
	}
	end := int64(dataflow.MaxTime)
	for _, p := range x.slices.panes {
		if last := x.whole.spec.last(p.table.pane); last > x.reached {
			end = last - floorTo(last-max(p.end, x.reached+1), x.whole.spec.Slide)
			break
		}
	}
	for _, p := range x.whole.panes {
		if !p.fired && p.end > x.reached {
			end = min(end, p.end)
			break
		}
	}
	if end > x.until {
		return dataflow.MaxTime
	}
	return end
}

// NextTimer implements spi.Runner.
func (x *sliding) NextTimer() int64 {
	if x.direct {
		return min(x.next(), x.whole.NextTimer())
	}
	return x.next()
}

// End implements spi.Runner.
func (x *sliding) End() (done bool, err error) { return x.whole.End() }

// Freeze implements spi.Runner.
func (x *sliding) Freeze() (spi.Frozen, error) {
	both := &frozenRows{}
	for _, freeze := range []func() (spi.Frozen, error){x.slices.Freeze, x.whole.Freeze} {
		f, err := freeze()
		if err != nil {
			return nil, err
		}
		if f, ok := f.(*frozenRows); ok {
			other := both.done
			both.runs, both.drops, both.done = append(both.runs, f.runs...), append(both.drops, f.drops...), func(err error) {
				if other != nil {
					other(err)
				}
				f.done(err)
			}
		}
	}
	return x.passage.freeze(both, x.progress)
}

// Extra implements spi.Runner.
func (x *sliding) Extra() []byte { return nil }

// Memory implements spi.Runner.
func (x *sliding) Memory() (total, dirty int64) {
	total, dirty = x.slices.Memory()
	t, d := x.whole.Memory()
	return total + t, dirty + d
}

// Evict implements spi.Runner. What the window that is due is made of stays.
func (x *sliding) Evict(n int64) (freed int64) {
	x.tight = true
	freed = x.whole.Evict(n)
	if freed < n {
		freed += x.slices.Evict(n - freed)
	}
	return freed
}
