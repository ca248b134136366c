package kernel

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// HoldMicros is the longest processing time for which a key is held while there is room for its results.
const HoldMicros = 200_000

// crampedMicros is that time for a lazy operator that lacks memory.
const crampedMicros = HoldMicros / 10

// A BlockSpec says what an operator is that processes blocks of keyed rows. Its functions belong to one subtask.
type BlockSpec struct {
	State   reflect.Type // of a key
	Out     RowType
	Keys    []*KeyFunc // of each input port
	Process func(r *Run, b *Block, port int, rows spi.Batch) error
	Full    func() bool                  // the keys that are held must be released now
	Release func(r *Run, b *Block) error // b has the held keys, in the order in which they were held
	Expire  func(r *Run, b *Block)       // b has one key; nil: keys do not expire
	Clocked bool                         // keys expire by the job's clock
	Barrier func()                       // nil: nothing happens at a barrier
	Idler   spi.Idler                    // nil: it needs every checkpoint if it has Barrier
	States  []Handle

	Seed func(r *Run, b *Block, part string) error // nil: it can have no Seed

	Conversion Conversion
	Loaded     func(state unsafe.Pointer) // as that of an ActorSpec

	UntilBarrier bool // HoldMicros does not apply
	Lazy         bool // likewise, until memory is short

	NewSorter func(dir string) *Sorter // nil: rows are never deferred, as with timers or Expire

	// Both are nil with Expire.
	Fire           func(r *Run, b *Block) error              // b has keys whose event-time timers are due; nil: there are none
	FireProcessing func(r *Run, b *Block, name string) error // b has one key; nil: there are no processing-time timers
}

func (s *BlockSpec) timed() bool { return s.Fire != nil || s.FireProcessing != nil }

// blocks is the runner of such an operator. It is an actor operator whose timers follow the clock, and each of whose
// calls runs in portions.
type blocks struct {
	*actors
	of     BlockSpec
	block  Block
	inputs []spi.Batch // by port: the rows of the call, which may outlast their Step
	latest int64       // event time of the latest row, which all results get unless there are timers
	due    dueKeys

	unconverted keyScan // the keys that Convert has yet to look at

	cramped bool // Evict has freed too little while the present keys were held
}

// NewBlocks makes the runner of one subtask.
func NewBlocks(of BlockSpec, sides *Sides) spi.Runner {
	x := &blocks{of: of, latest: dataflow.MinTime}
	spec := ActorSpec{State: of.State, Out: of.Out, Init: zeroInit(of.State), States: of.States, Loaded: of.Loaded}
	for _, keys := range of.Keys {
		spec.Inputs = append(spec.Inputs, ActorInput{Keys: keys})
		x.inputs = append(x.inputs, keys.rows.New(0))
	}
	if of.timed() {
		return newTimedBlocks(x, spec, sides)
	}
	if of.Expire != nil {
		spec.Timer = x.expire
	}
	x.attach(newActors(spec, sides))
	if of.Clocked {
		return newClockedBlocks(x)
	}
	if of.NewSorter != nil {
		return &deferringBlocks{blocks: x}
	}
	return x
}

// attach gives the runner the actors that keep its state.
func (x *blocks) attach(a *actors) {
	x.actors = a
	x.block.core, x.block.timers = &x.Core, x.of.Fire != nil
	if x.of.Seed != nil && !x.of.Clocked {
		x.visit = func(part string) error { return x.of.Seed(&x.Run, x.over(x.ids), part) }
	}
}

// Step implements spi.Runner.
func (x *blocks) Step(port int, batch spi.Batch, from int) (int, error) {
	if !x.resume() {
		return 0, x.err
	}
	in, i := viewOf(batch, x.inputs[port]), from
	if x.owed {
		x.owed = false
		x.settle(1)
		i++
	}
	for i < in.len() && x.err == nil && x.room() > x.out.len() {
		n := min(in.len()-i, outputRows)
		if err := x.resolve(&x.spec.Inputs[port], in, i, n); err != nil {
			return i - from, err
		}
		x.takeOverdue()
		x.inputs[port].Append(batch, i, i+n)
		x.latest = max(x.latest, slices.Max(in.Times[i:i+n]))
		if !x.call(func() error { return x.process(port) }) {
			x.owed = true // the last row stands for the call
			return i + n - 1 - from, x.err
		}
		x.settle(n)
		i += n
	}
	x.flush()
	return i - from, x.err
}

// call runs f as far as there is room for what it emits, and reports whether it has returned.
func (x *blocks) call(f func() error) bool {
	x.Now, x.Sides.At = x.latest, x.latest
	x.InPortions(func() {
		if err := f(); err != nil {
			x.fail(err)
		}
	})
	return x.goOn()
}

// over returns the block with other keys, the first of which is the current one.
func (x *blocks) over(ids []uint32) *Block { return x.overAt(ids, nil) }

// overAt is over with an event time for each key.
func (x *blocks) overAt(ids []uint32, times []int64) *Block {
	x.block.ids, x.block.times = ids, times
	x.block.choose(0)
	return &x.block
}

func (x *blocks) process(port int) error {
	if err := x.fireDue(x.passed); err != nil {
		return err
	}
	rows := x.inputs[port]
	var times []int64
	if x.of.timed() {
		times = rows.Head().Times
	}
	err := x.of.Process(&x.Run, x.overAt(x.ids, times), port, rows)
	rows.Reset()
	if err == nil && x.Holding() && x.of.Full() {
		return x.release()
	}
	return err
}

func (x *blocks) release() error {
	held := x.block.held
	for _, id := range held {
		x.table.head(id).ref = 1
	}
	x.block.held, x.cramped = nil, false
	err := x.of.Release(&x.Run, x.over(held))
	if x.Holding() {
		panic("stream: Hold in Release")
	}
	x.block.held = held[:0]
	return err
}

// expire is the timer function. A key that is held expires after its release.
func (x *blocks) expire(unsafe.Pointer, *Run, string, int64) {
	if (*head)(x.entry).ref == pinned {
		x.SetTimer(expiryTimer, x.host.Now()+HoldMicros)
		return
	}
	x.ids = append(x.ids[:0], x.id)
	x.of.Expire(&x.Run, x.over(x.ids))
}

// Holding implements spi.Releaser.
func (x *blocks) Holding() bool { return len(x.block.held) > 0 || x.actors.Holding() }

// Release implements spi.Releaser.
func (x *blocks) Release() (done bool, err error) {
	if x.actors.Holding() {
		return x.actors.Release()
	}
	defer x.flush()
	if !x.resume() || x.Holding() && !x.call(x.release) {
		return false, x.err
	}
	x.settle(0)
	return true, x.err
}

// releaseAt returns when the held keys are due.
func (x *blocks) releaseAt() int64 {
	switch {
	case len(x.block.held) == 0, x.of.UntilBarrier, x.of.Lazy && !x.cramped:
		return dataflow.MaxTime
	case x.of.Lazy:
		return x.block.since + crampedMicros
	}
	return x.block.since + HoldMicros
}

// Evict implements spi.Runner.
func (x *blocks) Evict(n int64) (freed int64) {
	freed = x.actors.Evict(n)
	x.cramped = x.cramped || freed < n && len(x.block.held) > 0
	return freed
}

// NextTick implements spi.Ticker.
func (x *blocks) NextTick() int64 { return min(x.releaseAt(), x.actors.NextTimer()) }

// Tick implements spi.Ticker.
func (x *blocks) Tick(budget int) (done bool, err error) {
	if done, err := x.releaseIfDue(); !done || err != nil {
		return false, err
	}
	return x.actors.Advance(x.host.Now(), budget)
}

func (x *blocks) releaseIfDue() (done bool, err error) {
	if x.Paused() || x.releaseAt() <= x.host.Now() {
		return x.Release()
	}
	return true, nil
}

// Extra implements spi.Runner.
func (x *blocks) Extra() []byte {
	if x.of.Barrier != nil {
		x.of.Barrier()
	}
	return x.actors.Extra()
}

// NeedsCheckpoint implements spi.Idler.
func (x *blocks) NeedsCheckpoint() bool {
	if x.of.Idler != nil {
		return x.of.Idler.NeedsCheckpoint()
	}
	return x.of.Barrier != nil
}

// End implements spi.Runner.
func (x *blocks) End() (done bool, err error) { return x.Release() }

// Advance implements spi.Runner: nothing waits for event time.
func (*blocks) Advance(int64, int) (done bool, err error) { return true, nil }

// NextTimer implements spi.Runner.
func (*blocks) NextTimer() int64 { return dataflow.MaxTime }

// Overtake implements spi.Overtaker: no timer is ever due before a row.
func (*blocks) Overtake(int64) bool { return false }
