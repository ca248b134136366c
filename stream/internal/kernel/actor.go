package kernel

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// The states of an actor operator, as named in StateTypes and manifests.
const (
	ActorState  = "actor"  // the actor's struct, with its timers
	ActorTimers = "timers" // the timer index
)

// A Core is what user code reaches through a Context, whatever the operator emits.
type Core struct {
	Sides *Sides
	Now   int64 // event time of the row or timer being handled

	host    spi.Host
	tab     *table
	queue   *timerQueue // nil: the operator has no timers
	entry   unsafe.Pointer
	id      uint32
	cleared bool
	passed  int64  // watermark that rows are behind, although not all that is due by it has fired
	firing  bool   // timers fire
	ending  bool   // they do at the end of the input
	at      int64  // watermark that user code sees then
	timer   string // stored name of the one being handled at the end
	full    bool   // memory was, once: nothing is read ahead any more
	moving  bool   // its tables have groups that the host has not: nothing is read that no row asks for
	asked   int    // questions of handles to the store since the last slice was read ahead
	handled int    // rows and timers since then
	keys    any    // a nil pointer to the type of the keys
	rawKeys bool   // see ActorSpec
	handles []boundHandle
	extra   []byte // what Open was given, for handles; nil afterwards
	err     error  // of a state handle, reported when the user call returns

	transaction *transaction // nil unless the operator has dead letters
	created     bool         // begin has made the entry; only a transaction reads and resets it
}

// A Run is one running actor operator as its user code sees it.
type Run struct {
	Core
	portions
	out  *Port
	sent int // counts the calls of flush that had rows
}

// Emit appends a row to the main output with the time of what is being handled.
func Emit[Out any](r *Run, v Out) {
	if r.wait != nil && r.out.len() >= r.most {
		r.portion()
	}
	rows := r.out.rows.(*Rows[Out])
	rows.Values = append(rows.Values, v)
	rows.Meta.Times = append(rows.Meta.Times, r.Now)
}

// EmitAs is Emit of a row that does k to the row of its key.
func EmitAs[Out any](r *Run, v Out, k dataflow.ChangeKind) {
	Emit(r, v)
	r.out.mark(r.out.len()-1, k)
}

// Watermark returns the watermark that the row is behind or, to a timer, the one that the
// operator is reaching.
func (c *Core) Watermark() int64 {
	if c.firing {
		return c.at
	}
	return max(c.host.Watermark(), c.passed)
}

// CountLate counts the row being handled in LateJoined if time has passed it.
func (c *Core) CountLate() {
	if c.Now <= c.Watermark() {
		c.host.Count(LateJoined, 1)
	}
}

// Count adds n to a counter of the operator.
func (c *Core) Count(metric string, n int64) { c.host.Count(metric, n) }

// Reserve implements spi.Reserver.
func (c *Core) Reserve(bytes int64) bool {
	r, limited := c.host.(spi.Reserver)
	return !limited || r.Reserve(bytes)
}

// SetTimer sets the named timer of the current key. Times are microseconds.
func (c *Core) SetTimer(name string, at int64) {
	if c.queue == nil {
		panic(fmt.Sprintf("stream: SetTimer(%q) on an operator that would never see it: give the actor an OnTimer method", name))
	}
	at = min(at, noTimer-1)
	if c.ending {
		c.setLast(name, at)
		return
	}
	c.tab.setTimer(c.entry, c.tab.intern(name), at)
}

// ClearTimer drops the named timer of the current key.
func (c *Core) ClearTimer(name string) {
	switch {
	case c.queue == nil:
	case c.ending:
		c.clearLast(name)
	default:
		c.tab.clearTimer(c.entry, c.tab.intern(name))
	}
}

// Clear drops all state of the current key and its timers, when the user call
// returns.
func (c *Core) Clear() { c.clear(true) }

// ClearExceptMaps is Clear without the entries of map states.
func (c *Core) ClearExceptMaps() { c.clear(false) }

func (c *Core) clear(maps bool) {
	c.cleared = true
	if c.queue != nil {
		c.tab.dropTimers(c.entry)
	}
	for _, b := range c.handles {
		if _, isMap := b.impl.(*mapImpl); maps || !isMap {
			b.impl.clear()
		}
	}
}

// CurrentKey returns the key being handled; ok is false if keys are not of type K.
func CurrentKey[K any](c *Core) (k K, ok bool) {
	if _, ok := c.keys.(*K); !ok {
		return k, false
	}
	return *(*K)(c.tab.keyAt(c.id)), true
}

// An ActorSpec says what an actor operator is. Its functions get the address of the actor's struct.
type ActorSpec struct {
	State reflect.Type // the struct
	Out   RowType
	Init  func() unsafe.Pointer // returns a struct to be copied for a new key
	Timer TimerCall             // nil: no timers
	// Bundle is called for every key whose rows were handled, behind a bundle of rows and
	// before a checkpoint can come: it tells what they changed on the whole. nil: nothing.
	Bundle func(a unsafe.Pointer, r *Run)
	Seed   SeedCall     // nil: it can have no Seed
	Inputs []ActorInput // the first has keys
	States []Handle     // in the order of the operator call
	// Loaded is called for each struct that is read from the store. It may be nil.
	Loaded func(a unsafe.Pointer)
	// RawKeys says that the keys of maps are stored as they come, not normalized.
	RawKeys bool
}

// A TimerCall handles a timer of an actor.
type TimerCall func(actor unsafe.Pointer, r *Run, name string, at int64)

// actors is the runner of an actor operator.
type actors struct {
	Run
	asleep reminders
	spec   ActorSpec
	table  table
	names  []string
	timer  timerQueue
	index  timerIndex
	ids    []uint32
	lookup keyBlock
	miss   misses

	seeds *seeding                // nil: it has none
	visit func(part string) error // emits a seed's rows for the keys ids

	expansion *expansion // of the wildcard that is the next input row; nil until it begins
}

// NewActors makes the runner of one subtask.
func NewActors(spec ActorSpec, sides *Sides) spi.Runner { return newActors(spec, sides) }

func newActors(spec ActorSpec, sides *Sides) *actors {
	x := &actors{spec: spec}
	x.passed, x.timer, x.asleep.woken = dataflow.MinTime, newTimerQueue(), dataflow.MinTime
	x.Sides, x.rawKeys = sides, spec.RawKeys
	x.out = NewPort(0, spec.Out)
	if spec.Seed != nil {
		x.visit = x.visitActors
	}
	return x
}

// Open implements spi.Runner.
func (x *actors) Open(h spi.Host, extra []byte) error {
	x.host, x.extra = h, extra
	defer func() { x.extra = nil }()
	if x.seeds != nil {
		x.host = x.seeds
		if err := x.seeds.open(h, extra); err != nil {
			return err
		}
	}
	id, _, codec, err := h.State(ActorState)
	if err != nil {
		return err
	}
	t := &x.table
	lay := newLayout(x.spec.Inputs[0].Keys.key, x.spec.State, x.spec.Timer != nil, false, false)
	lay.timers, lay.codec, lay.reset = true, onLoad(codec, x.spec.Loaded), resetOf(x.spec.State, x.spec.Init)
	x.names = nil
	t.init(lay, id, newGroupSet(h, id), &x.names)
	x.tab, x.keys = t, reflect.NewAt(lay.key.typ, nil).Interface()
	if x.spec.Timer != nil {
		x.queue = &x.timer
		id, _, _, err := h.State(ActorTimers)
		if err != nil {
			return err
		}
		if err := x.index.open(h, id); err != nil {
			return err
		}
	}
	x.handles = nil
	for _, s := range x.spec.States {
		impl, err := s.open(&x.Core, t)
		if err != nil {
			return err
		}
		x.handles = append(x.handles, boundHandle{s, impl})
	}
	return nil
}

// NewBatch implements spi.Runner.
func (x *actors) NewBatch(p, capacity int) spi.Batch {
	return x.spec.Inputs[p].rows().New(capacity)
}

// Step implements spi.Runner.
func (x *actors) Step(p int, in spi.Batch, from int) (n int, err error) {
	if !x.resume() {
		return 0, x.err
	}
	x.reached()
	if x.owed {
		x.owed = false
		n = 1
	}
	more, err := x.step(&x.spec.Inputs[p], in, from+n)
	return n + more, err
}

// outputRows is how many rows are collected before they are sent although there
// is room for more.
const outputRows = 1024

// Doing implements spi.Teller.
func (x *actors) Doing() string {
	key := x.table.keyValue(x.id)
	if show := x.spec.Inputs[0].Keys.Show; show != nil {
		return "key " + show(key)
	}
	return fmt.Sprintf("key %#v", key)
}

// room returns up to which length rows may be collected now; at most their length
// if there is no room.
func (r *Run) room() int { return r.out.limit(r.host, r.Sides) }

func (r *Run) flush() {
	r.sent += min(r.out.len(), 1)
	r.out.Flush(r.host)
	r.Sides.Flush(r.host)
}

// begin prepares a user call for an entry, which finish ends.
func (x *actors) begin(id uint32, at int64) unsafe.Pointer {
	p := x.table.at(id)
	h := (*head)(p)
	x.table.recent = id
	if h.gen != x.table.gen {
		x.table.touchGlance(p, id)
	}
	if h.flags&flagAbsent != 0 {
		x.create(p, h)
		x.created = true
	}
	x.entry, x.id, x.Now, x.Sides.At = p, id, at, at
	return x.table.stateOf(p)
}

func (x *actors) create(p unsafe.Pointer, h *head) {
	x.table.revive(h)
	copyState(x.table.lay, x.table.stateOf(p), x.spec.Init())
}

func (x *actors) finish() {
	if x.cleared {
		x.clear()
	}
	if x.queue != nil {
		x.timer.enqueue(x.table.timersOf(x.entry), x.id)
	}
	if x.table.looked {
		x.table.glanced(x.entry)
	}
}

// clear carries out Clear after the user call: the struct is as new, and the key
// is gone unless the call set a timer after it.
func (x *actors) clear() {
	x.cleared = false
	t := &x.table
	if x.queue != nil && t.timersOf(x.entry).at != noTimer {
		t.lay.zero(t.stateOf(x.entry))
		x.create(x.entry, (*head)(x.entry))
		return
	}
	t.kill(x.entry, x.id)
}

// Advance implements spi.Runner.
func (x *actors) Advance(wm int64, budget int) (done bool, err error) {
	if x.queue == nil {
		return true, nil
	}
	defer x.flush()
	left := budget
	defer func() { x.settle(left - budget) }()
	x.reach(wm)
	defer x.reached()
	if !x.resume() {
		return false, x.err
	}
	if more, err := x.popStored(wm); err != nil || more {
		return false, err
	}
	limit := x.room()
	for looked := 0; ; looked++ {
		if at := x.asleep.queue.next(); at <= wm && at < x.timer.next() {
			return false, x.recall(x.asleep.take(wm, wakeBatch))
		}
		if len(x.timer.items) == 0 || x.timer.next() > wm {
			break
		}
		if x.out.len() >= limit || len(x.Sides.ports) > 0 {
			if limit = x.room(); x.out.len() >= limit {
				return false, nil
			}
		}
		if budget <= 0 || looked == lookedRows {
			return false, nil
		}
		if x.popTimer() {
			budget--
		}
		if x.err != nil || x.next != nil {
			return false, x.err
		}
	}
	x.timer.reached(wm)
	return true, nil
}

// settle drops what died young; no user call runs. n rows or timers were handled since.
func (x *actors) settle(n int) {
	if x.next != nil {
		return
	}
	x.table.reap()
	x.timer.tidy(&x.table)
	x.handled += n
	if x.handled >= handledMost {
		x.readAhead()
	}
	x.settleHandles()
	if x.handled >= handledMost {
		x.handled = 0
	}
}

func (c *Core) settleHandles() {
	for _, b := range c.handles {
		b.impl.settle()
	}
	if c.asked >= askedMost {
		c.asked = 0
	}
}

// NextTimer implements spi.Runner.
func (x *actors) NextTimer() int64 {
	if x.queue == nil {
		return dataflow.MaxTime
	}
	at := x.pending()
	if b := x.index.earliest(); b != noTimer {
		at = min(at, bucketStart(b))
	}
	return at
}

// End implements spi.Runner.
func (x *actors) End() (done bool, err error) {
	x.flush()
	return true, nil
}

// Freeze implements spi.Runner.
func (x *actors) Freeze() (spi.Frozen, error) {
	f := &frozenRows{done: x.thaw}
	if r := x.table.freeze(false); r != nil {
		r.timerID, r.floor = x.index.id, x.index.floor
		f.runs = append(f.runs, r)
	} else if x.table.renew() {
		x.timer = newTimerQueue() // all of it is stale
	}
	for _, b := range x.handles {
		f.runs = b.impl.freeze(f.runs)
	}
	if x.queue != nil {
		f.drops = x.index.drops(x.pending())
	}
	if len(f.runs) == 0 && len(f.drops) == 0 {
		return nil, nil
	}
	return f, nil
}

func (x *actors) thaw(err error) {
	if x.next != nil {
		x.thawn = func() { x.thaw(err) }
		return
	}
	if x.queue != nil {
		if err != nil {
			x.index.undo()
		} else if x.table.frozen != nil {
			x.index.wrote(x.table.frozen.written)
		}
	}
	x.table.thaw(err)
	for _, b := range x.handles {
		b.impl.thaw(err)
	}
}

// Extra implements spi.Runner.
func (x *actors) Extra() []byte {
	if x.seeds != nil {
		return x.seeds.extra()
	}
	for _, b := range x.handles {
		if r, ok := b.impl.(interface{ extra() []byte }); ok { // at most one: see stream.WithBroadcast
			return r.extra()
		}
	}
	return nil
}

// Memory implements spi.Runner.
func (x *actors) Memory() (total, dirty int64) {
	total, dirty = x.table.memory()
	total += x.timer.memory() + x.asleep.memory()
	for _, b := range x.handles {
		t, d := b.impl.memory()
		total, dirty = total+t, dirty+d
	}
	return total, dirty
}

// Evict implements spi.Runner.
func (x *actors) Evict(n int64) (freed int64) {
	if x.next != nil {
		return 0
	}
	x.full = true
	for _, b := range x.handles {
		if freed >= n {
			return freed
		}
		freed += b.impl.evict(n - freed)
	}
	if x.queue == nil {
		return freed + x.table.evict(n-freed, nil)
	}
	before := x.asleep.memory()
	freed += x.table.evict(n-freed, x.stays)
	return freed - (x.asleep.memory() - before)
}
