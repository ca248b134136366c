package kernel

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// WindowState is the state of a window operator: a row per pane and key.
const WindowState = "window"

// LateDropped counts rows that came after their windows had closed.
const LateDropped = "late_records_dropped_total"

// LateJoined counts rows that came when some that they are to be joined with may have been
// forgotten.
const LateJoined = "late_records_joined_total"

// A WindowSpec says what an operator of event-time windows is. Times are
// microseconds.
type WindowSpec struct {
	Aggregator
	Keys   *KeyFunc
	Out    RowType
	Global bool // the only window is all time
	Size   int64
	Slide  int64 // Size for tumbling windows
	Offset int64
	Cut    func(t int64) (start, end int64) // of windows that touch and differ in length, which have no Size, Slide and Offset
	Gap    int64                            // of session windows, which have no Size, Slide and Offset
	Step   int64                            // of cumulative windows, between their results
	Rows   int                              // of windows of so many rows, which have none of these
	Late   int64                            // how long a window stays open for late rows after it fired
	Early  int64                            // how much event time lies between early results; 0: they do not come by time
	News   int                              // how many new rows make an early result; 0: they do not come by rows
	// Result appends the result of a window to out, with event time at.
	Result  func(out spi.Batch, key, acc unsafe.Pointer, start, end, at int64, early bool)
	TooLate func(s *Sides, e unsafe.Pointer) // nil: dropped and counted
	// Loaded is called for each accumulator that is read from the store. It may be nil.
	Loaded func(acc unsafe.Pointer)
	// CountLate counts late rows although TooLate gets them.
	CountLate bool

	// Windows with Cut may have these. They then start where Cut says, and overlap or grow in steps.
	WindowEnd func(start int64) int64
	CutStep   func(t int64) (from, to int64)

	weight func(row unsafe.Pointer) int64 // how many rows of the job a row stands for; nil: one
}

// keyed reports whether the windows are kept in a list for each key, and not in panes.
func (s *WindowSpec) keyed() bool { return s.Gap > 0 || s.Step > 0 || s.Rows > 0 }

// States lists the states of the operator.
func (s *WindowSpec) States() []spi.StateType {
	switch {
	case s.Global:
		return ActorStates(s.global, true)
	case s.keyed():
		return ActorStates(s.sessions, true)
	case s.Slide < s.Size:
		return slidingStates(s.acc)
	}
	return windowStates(s.acc)
}

// NewWindowed makes the runner of one subtask of a window operator.
func NewWindowed(spec WindowSpec, sides *Sides) spi.Runner {
	switch {
	case spec.Global:
		return newGlobal(spec, sides)
	case spec.keyed():
		return newKeyedWindows(spec, sides)
	case spec.Slide < spec.Size:
		return newSliding(spec, sides)
	}
	return newWindows(spec, sides)
}

// tooLate handles a row whose windows had closed at watermark wm.
func (s *WindowSpec) tooLate(h spi.Host, sides *Sides, row unsafe.Pointer, wm int64) {
	if s.TooLate != nil {
		sides.Watermark = wm
		s.TooLate(sides, row)
	}
	switch {
	case s.TooLate != nil && !s.CountLate:
	case s.weight != nil:
		h.Count(LateDropped, s.weight(row))
	default:
		h.Count(LateDropped, 1)
	}
}

// A pane is one window's table: a value per key. Firing walks it; then it is
// dropped, and what the store has of it by a range per key group.
//
// A row begins with a mark: 1 when its result was emitted and the pane is kept for
// late rows. Where there are early results, it is above that: see news.
//
// A pane that is not kept for late rows takes none once it fires, so a freeze that
// meets it half fired needs no list of what was emitted: the writer deletes the
// stored rows of the entries up to the cursor, and a range per group covers what
// was emitted out of the store.
type pane struct {
	table
	end    int64
	fired  bool   // every entry was emitted
	cursor uint32 // entries up to it were emitted, while firing
	over   uint32 // cursor at the open freeze
	gone   uint32 // entries up to it are over for the store too: nothing of them is left there
	page   int    // group whose stored rows are next, while firing; from 0
	from   []byte // row key from which they are read
	stored []bool // by owned group: the store may have rows
	news   bool   // there may be entries for an early result
	away   bool   // and there may be some that only the store has

	used  bool     // a window that is due is made of it
	order []uint64 // hash and id of what is in memory, sorted; nil: not yet
	grown bool     // there is more by now
}

// Marks of a row. Those from told on count the rows that came since the last early result.
const (
	fired = 1
	told  = 2
)

// MostNews is the most rows that an early result can wait for.
const MostNews = math.MaxUint16 - told

// windows is the runner of a window operator.
type windows struct {
	spec    WindowSpec
	host    spi.Host
	sides   *Sides
	out     *Port
	lookup  keyBlock
	lay     *layout
	id      dataflow.StateID
	owned   dataflow.KeyGroups
	total   int
	panes   []*pane // by start
	recent  *pane
	firing  *pane
	passed  int64   // watermark that rows are behind, although not all windows by it have fired
	telling bool    // early results, and firing stays
	ahead   bool    // rows are all ahead of time, so that nothing comes of them yet
	frozen  []*pane // panes with a part in the open freeze
	dying   []*pane // dropped, but for what the store has of them
	buried  []*pane // dying ones whose ranges the open freeze drops
	hits    []hit
	miss    misses
	missed  []hit
	acc     unsafe.Pointer // of a stored row that is emitted
	from    int64          // [from, to) is the time that cut found last
	to      int64
	covers  [][2]int64 // with WindowEnd: starts and lengths of windows, back to the first that ends by from
}

// A hit is one row's place in one pane.
type hit struct {
	p   *pane
	id  uint32
	row int32
}

// windowStates lists the states of a window operator with accumulators of type acc.
func windowStates(acc reflect.Type) []spi.StateType {
	return []spi.StateType{{Name: WindowState, Kind: dataflow.PaneState, Panes: true, Value: acc}}
}

func newWindows(spec WindowSpec, sides *Sides) *windows {
	acc := reflect.New(spec.acc).UnsafePointer()
	return &windows{spec: spec, sides: sides, out: NewPort(0, spec.Out), acc: acc, passed: dataflow.MinTime}
}

// Open implements spi.Runner.
func (x *windows) Open(h spi.Host, _ []byte) error {
	x.host = h
	id, _, codec, err := h.State(WindowState)
	if err != nil {
		return err
	}
	x.id = id
	x.owned, x.total = h.Groups()
	x.lay = newLayout(x.spec.Keys.key, x.spec.acc, false, false, false)
	x.lay.marked, x.lay.codec = true, onLoad(codec, x.spec.Loaded)
	return x.findNew(dataflow.KeyGroups{})
}

// findNew makes the panes that the store has rows of in other groups than those that it had.
func (x *windows) findNew(had dataflow.KeyGroups) error {
	for g := x.owned.From; g < x.owned.To; g++ {
		if had.Contains(g) {
			continue
		}
		if err := x.findPanes(g); err != nil {
			return err
		}
	}
	return nil
}

// findPanes makes the panes that the store has rows of in group g.
func (x *windows) findPanes(g int) error {
	if x.host.Empty(x.id, g) {
		return nil
	}
	from := dataflow.AppendRowPrefix(nil, g, x.id)
	to := dataflow.AppendRowPrefix(nil, g, x.id+1)
	for {
		start, found := int64(0), false
		for row := range x.host.Scan(from, to) {
			k, ok := dataflow.ParseRowKey(row, true)
			if !ok {
				return fmt.Errorf("stream: pane row %x is too short", row)
			}
			start, found = k.Pane, true
			break
		}
		if err := x.host.ScanErr(); err != nil || !found {
			return err
		}
		p := x.pane(start)
		p.stored[g-x.owned.From] = true
		p.groups.complete[g-x.owned.From] = false
		p.news, p.away, p.fired = true, true, false
		if start == math.MaxInt64 {
			return nil
		}
		from = dataflow.AppendPane(dataflow.AppendRowPrefix(nil, g, x.id), start+1)
	}
}

// pane returns the pane that starts at start, making it if needed.
func (x *windows) pane(start int64) *pane {
	if x.recent != nil && x.recent.table.pane == start {
		return x.recent
	}
	i, ok := slices.BinarySearchFunc(x.panes, start, func(p *pane, s int64) int {
		switch {
		case p.table.pane < s:
			return -1
		case p.table.pane > s:
			return 1
		}
		return 0
	})
	if !ok {
		n := x.owned.Len()
		p := &pane{end: x.endOf(start), stored: make([]bool, n)}
		groups := groupSet{from: x.owned.From, total: x.total, complete: make([]bool, n)}
		for i := range groups.complete {
			groups.complete[i] = true
		}
		p.init(x.lay, x.id, groups, nil)
		p.table.pane = start
		x.panes = slices.Insert(x.panes, i, p)
	}
	x.recent = x.panes[i]
	return x.recent
}

// NewBatch implements spi.Runner.
func (x *windows) NewBatch(_, capacity int) spi.Batch { return x.spec.Keys.rows.New(capacity) }

// room is as for actors.
func (x *windows) room() int { return x.out.limit(x.host, x.sides) }

func (x *windows) flush() {
	x.out.Flush(x.host)
	x.sides.Flush(x.host)
}

// Step implements spi.Runner.
func (x *windows) Step(_ int, batch spi.Batch, from int) (int, error) {
	return x.stepTo(viewOf(batch, x.spec.Keys.rows), from, batch.Len())
}

// Overtake implements spi.Overtaker.
func (x *windows) Overtake(wm int64) bool {
	x.passed = max(x.passed, wm)
	return x.overtakes()
}

// overtakes reports whether rows need not wait for the windows that are due. None belongs to
// them, unless they take late ones; nor does it tell more than that it is late, unless there
// are early results.
func (x *windows) overtakes() bool {
	return x.spec.Late == 0 && x.spec.Early == 0 && x.spec.News == 0
}

// stepTo is Step for the rows before to.
func (x *windows) stepTo(in rowView, from, to int) (int, error) {
	wm := max(x.host.Watermark(), x.passed)
	i := from
	for i < to {
		if x.emits() && x.room() <= x.out.len() {
			break
		}
		n := blockRows
		if len(x.missed) > 0 {
			n = x.miss.block(&x.missed[0].p.table)
		}
		n = min(n, to-i)
		done, err := x.block(in, i, n, wm)
		i += done
		if err != nil {
			return i - from, err
		}
		if done < n {
			break
		}
	}
	x.flush()
	return i - from, nil
}

// emits reports whether rows may be emitted before the watermark moves.
func (x *windows) emits() bool {
	return !x.ahead && (x.spec.Late > 0 || x.spec.News > 0 || len(x.sides.ports) > 0)
}

// block handles rows [i, i+n).
func (x *windows) block(in rowView, i, n int, wm int64) (int, error) {
	x.hits, x.missed = x.hits[:0], x.missed[:0]
	x.miss.reset()
	for first := i; first < i+n; first += blockRows {
		for j, h := range x.lookup.read(x.spec.Keys, in, first, min(blockRows, i+n-first)) {
			x.assign(first+j, in.Times[first+j], h, x.lookup.at(j), wm)
		}
	}
	err := x.miss.load(x.host, func(j int, row []byte) error {
		if row == nil {
			return nil
		}
		h := x.missed[j]
		return h.p.load(h.p.at(h.id), row)
	})
	if err != nil {
		return 0, err
	}
	at := 0
	for j := range n {
		if x.emits() && x.room() <= x.out.len() {
			return j, nil
		}
		x.sides.At = in.Times[i+j]
		if at == len(x.hits) || x.hits[at].row != int32(i+j) {
			x.spec.tooLate(x.host, x.sides, in.at(i+j), wm)
			continue
		}
		for ; at < len(x.hits) && x.hits[at].row == int32(i+j); at++ {
			x.add(x.hits[at], in.at(i+j), wm)
		}
	}
	return n, nil
}

// assign appends to x.hits the places of a row with time t, hash h and key k.
func (x *windows) assign(row int, t int64, h uint32, k unsafe.Pointer, wm int64) {
	x.cut(t)
	size, slide := x.spec.Size, x.to-x.from
	if x.spec.Cut != nil {
		size = slide
	}
	for i, start := 0, x.from; ; i, start = i+1, start-slide {
		if x.covers != nil {
			start, size = x.covers[i][0], x.covers[i][1]
		}
		if start <= t-size || x.spec.plusLate(start+size) <= wm {
			return // and so are those before it
		}
		p := x.pane(start)
		id := p.find(h, k)
		if id == 0 {
			id = p.add(h, k)
			if !p.groups.known(h) {
				x.miss.add(&p.table, h, x.miss.key(&p.table, id))
				x.missed = append(x.missed, hit{p, id, int32(row)})
			}
		}
		x.hits = append(x.hits, hit{p, id, int32(row)})
	}
}

// cut finds the starts of the last window that covers t and of the next. They tend to be those of the row before.
func (x *windows) cut(t int64) {
	if t < x.from || t >= x.to {
		x.recut(t)
	}
}

func (x *windows) recut(t int64) {
	if x.spec.Cut != nil {
		x.from, x.to = x.spec.Cut(t)
		x.covers = x.covers[:0]
		for start, end := x.from, x.to; x.spec.WindowEnd != nil && end > x.from; start, _ = x.spec.Cut(start - 1) {
			end = x.spec.WindowEnd(start)
			x.covers = append(x.covers, [2]int64{start, end - start})
		}
		return
	}
	x.from = floorTo(t-x.spec.Offset, x.spec.Slide) + x.spec.Offset
	x.to = x.from + x.spec.Slide
}

// endOf returns the end of the window that begins at start.
func (x *windows) endOf(start int64) int64 {
	if x.spec.Cut == nil || x.spec.WindowEnd != nil {
		return x.spec.windowEnd(start)
	}
	x.cut(start)
	return x.to
}

// windowEnd is endOf for windows that have a Size or a WindowEnd.
func (s *WindowSpec) windowEnd(start int64) int64 {
	if s.WindowEnd != nil {
		return s.WindowEnd(start)
	}
	return start + s.Size
}

// floorTo returns the largest multiple of step that is at most t.
func floorTo(t, step int64) int64 {
	r := t % step
	if r < 0 {
		r += step
	}
	return t - r
}

// add adds a row to one pane; if that has fired, the new result goes out at once.
func (x *windows) add(h hit, e unsafe.Pointer, wm int64) {
	p := h.p.at(h.id)
	h.p.touch(p, h.id)
	hd := (*head)(p)
	h.p.revive(hd)
	hd.ref = 1
	acc := h.p.stateOf(p)
	x.spec.add(acc, e)
	if h.p.end <= wm {
		hd.name = fired
		x.emit(h.p, h.p.keyAt(h.id), false, acc)
		return
	}
	h.p.fired = false
	if x.spec.Early > 0 || x.spec.News > 0 {
		x.hear(h, hd, acc)
	}
}

func (x *windows) emit(p *pane, k unsafe.Pointer, early bool, acc unsafe.Pointer) {
	x.spec.Result(x.out.rows, k, acc, p.table.pane, p.end, p.end-1, early)
}

// NextTimer implements spi.Runner.
func (x *windows) NextTimer() int64 {
	for _, p := range x.panes {
		if !p.fired {
			return min(p.end, x.nextEarly())
		}
	}
	return dataflow.MaxTime
}

// End implements spi.Runner.
func (x *windows) End() (done bool, err error) {
	x.flush()
	return true, nil
}

// Extra implements spi.Runner.
func (x *windows) Extra() []byte { return nil }

// Memory implements spi.Runner.
func (x *windows) Memory() (total, dirty int64) {
	for _, p := range x.panes {
		t, d := p.table.memory()
		total, dirty = total+t, dirty+d
	}
	return total, dirty
}

// Evict implements spi.Runner. The panes that fire last go first.
func (x *windows) Evict(n int64) (freed int64) {
	for _, p := range slices.Backward(x.panes) {
		if freed >= n {
			break
		}
		if p != x.firing && !p.used {
			freed += p.table.evict(n-freed, nil)
			p.away, p.order = p.news, nil
		}
	}
	return freed
}
