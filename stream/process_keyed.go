package stream

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A KeyedProcessor is the code of one subtask of ProcessKeyed. S is the state of a key: a struct as that of an Actor,
// which begins as its zero value. Calls come one after the other, and an error fails the attempt.
//
// If *S, or a pointer to the value of a MapState, has the method HeapBytes() int, the state budget counts that for
// the memory behind its pointers. Otherwise it estimates that memory from the size of the stored value.
//
// If the processor has the method Barrier(), that is called at each checkpoint barrier, after Release. The job then
// skips no checkpoint, unless the processor is also a spi.Idler.
type KeyedProcessor[S, In, Out any] interface {
	// Process handles rows of one input. Key i is that of row i. It must not change or keep the slice.
	Process(keys Keys[S, Out], input int, rows []In) error

	// Full reports whether the keys that are held must be released now. It is asked after Process.
	Full() bool

	// Release emits the results of the keys that were held, which come in the order of Keys.Hold. It is called before
	// each checkpoint, at the end of the input, and 200 ms after the first of them was held.
	Release(keys Keys[S, Out]) error

	// Expire is called with one key whose Keys.SetExpiry has come. It may emit only with KeyedSpec.Clocked.
	Expire(key Keys[S, Out])
}

// Keys are the keys of one call of a KeyedProcessor, and must not be kept. One of them is the current key, to which
// state handles and KeyOf refer. The pointers to their states are valid until the call returns.
type Keys[S, Out any] struct {
	r *kernel.Run
	b *kernel.Block
}

// Len returns the number of keys.
func (k Keys[S, Out]) Len() int { return k.b.Len() }

// Read makes key i the current one. It returns its state, which must not be changed, or nil if it has none.
func (k Keys[S, Out]) Read(i int) *S { return (*S)(k.b.Read(i)) }

// Change makes key i the current one, and returns its state for writing.
func (k Keys[S, Out]) Change(i int) *S { return (*S)(k.b.Change(i)) }

// Hold adds the current key, which must have a state, to those of the next Release. It returns false if it is there
// already.
func (k Keys[S, Out]) Hold() bool { return k.b.Hold() }

// Held reports whether the current key is held.
func (k Keys[S, Out]) Held() bool { return k.b.Held() }

// Drop removes the state and the timers of the current key, which must not be held. The entries of state handles stay.
func (k Keys[S, Out]) Drop() { k.b.Drop() }

// SetExpiry sets or moves the processing time at which Expire is called for the current key, which must have a state.
func (k Keys[S, Out]) SetExpiry(at time.Time) { k.b.SetExpiry(at.UnixMicro()) }

// Emit sends v to the output, with the event time Time. It waits while there is no room, so a call may emit any number
// of rows.
func (k Keys[S, Out]) Emit(v Out) { kernel.Emit(k.r, v) }

// Reserve counts the memory of rows that are about to be emitted, as Emitter.Reserve does.
func (k Keys[S, Out]) Reserve(bytes int64) bool { return k.r.Reserve(bytes) }

// Scope returns what state handles and KeyOf take. It stays valid for the subtask.
func (k Keys[S, Out]) Scope() Scope { return Context[Out]{k.r} }

// ProcessingTime is as that of a Context.
func (k Keys[S, Out]) ProcessingTime() time.Time { return Context[Out]{k.r}.ProcessingTime() }

// Clock returns the time of the job's last checkpoint, or in Expire of the next. It needs KeyedSpec.Clocked.
func (k Keys[S, Out]) Clock() time.Time { return time.UnixMicro(k.r.Clock()).UTC() }

// Count is as that of a Context.
func (k Keys[S, Out]) Count(metric string, n int64) { Context[Out]{k.r}.Count(metric, n) }

// A KeyedSpec describes an operator of ProcessKeyed.
type KeyedSpec[S, In, Out any] struct {
	New     func() KeyedProcessor[S, In, Out] // called for each subtask
	Expires bool                              // the processor calls Keys.SetExpiry
	Uses    []Use                             // its state handles and tags

	// Conversion converts restored keys of an earlier layout. It may be zero.
	Conversion Conversion

	// OptionalOutput allows that only its side outputs are read.
	OptionalOutput bool

	// UntilBarrier holds keys beyond 200 ms, until the next checkpoint or until the processor is full.
	UntilBarrier bool
	// Lazy does so only while the state budget allows it, because a key that is held cannot be evicted.
	Lazy bool

	// Clocked is Expires by the job's clock in place of processing time. That clock has one value for each checkpoint,
	// in all subtasks, and keys expire just before the barrier. The operator runs until all sources of the job have
	// ended. In streamtest, Harness.Wait moves the clock, and Stress has none.
	Clocked bool

	// Timers needs a TimedProcessor, and ProcessingTimers a ProcessingTimedProcessor. They exclude Expires and Clocked.
	// The timers are stored as those of Actors, so the operator can take over from actors with one timer for each key.
	Timers, ProcessingTimers bool

	// NewSorter, if it is set, lets a subtask whose state grows quickly or keeps spilling defer its rows, at most until
	// the next checkpoint, and process them key by key. Watermarks and the rows of other keys or inputs overtake them.
	// dir is for temporary files, as in ProcessBuffered. It excludes timers, expiry and ConnectKeyed. In streamtest,
	// rows are deferred with EvictAlways.
	NewSorter func(dir string) RowSorter[In]
}

// ProcessKeyed is Actors for code that gains from many rows at once, as code that computes over columns does. It can
// hold a key's result back, and so emit it once for many changes. Watermarks overtake the results that it holds.
func ProcessKeyed[K comparable, S, In, Out any](name string, spec KeyedSpec[S, In, Out], first Keyed[K, In], more ...Keyed[K, In]) Stream[Out] {
	ins := []*edge{first.edge}
	for _, in := range more {
		ins = append(ins, in.edge)
	}
	return spec.add(first.s.g, name, ins, nil)
}

// ConnectKeyed is ProcessKeyed for two inputs of different types. Process gets the left rows, and the processor needs
// this method too:
//
//	ProcessRight(keys Keys[S, Out], rows []R) error
func ConnectKeyed[K comparable, S, L, R, Out any](name string, spec KeyedSpec[S, L, Out], l Keyed[K, L],
	r Keyed[K, R]) Stream[Out] {
	right := func(processor any, keys Keys[S, Out], rows spi.Batch) error {
		p, ok := processor.(interface{ ProcessRight(Keys[S, Out], []R) error })
		if !ok {
			return fmt.Errorf("stream: %T needs a method ProcessRight for rows of %v", processor, reflect.TypeFor[R]())
		}
		return p.ProcessRight(keys, rows.(*kernel.Rows[R]).Values)
	}
	return spec.add(l.s.g, name, []*edge{l.edge, r.edge}, right)
}

// add adds the operator. right handles the rows of the second input, unless it is nil.
func (spec KeyedSpec[S, In, Out]) add(g *Graph, name string, ins []*edge,
	right func(processor any, keys Keys[S, Out], rows spi.Batch) error) Stream[Out] {
	bind := func(of *kernel.BlockSpec) {
		p := spec.New()
		spec.bindTimers(of, p)
		of.Full, of.UntilBarrier, of.Lazy = p.Full, spec.UntilBarrier, spec.Lazy
		of.Process = func(r *kernel.Run, b *kernel.Block, port int, rows spi.Batch) error {
			if port == 1 && right != nil {
				return right(p, Keys[S, Out]{r, b}, rows)
			}
			return p.Process(Keys[S, Out]{r, b}, port, rows.(*kernel.Rows[In]).Values)
		}
		of.Release = func(r *kernel.Run, b *kernel.Block) error { return p.Release(Keys[S, Out]{r, b}) }
		if b, ok := p.(interface{ Barrier() }); ok {
			of.Barrier = b.Barrier
		}
		if s, ok := p.(seededProcessor[S, Out]); ok {
			of.Seed = func(r *kernel.Run, b *kernel.Block, part string) error { return s.Seed(Keys[S, Out]{r, b}, part) }
		}
		of.Idler, _ = p.(spi.Idler)
		if spec.Expires || spec.Clocked {
			of.Expire = func(r *kernel.Run, b *kernel.Block) { p.Expire(Keys[S, Out]{r, b}) }
		}
	}
	if spec.New == nil {
		bind = nil
	}
	of := kernel.BlockSpec{State: reflect.TypeFor[S](), Out: kernel.RowsOf[Out](), Clocked: spec.Clocked}
	timers := timerKinds{expiry: spec.Expires || spec.Clocked, event: spec.Timers, processing: spec.ProcessingTimers}
	err := spec.Conversion.addTo(&of)
	if spec.NewSorter != nil {
		of.NewSorter = spec.newSorter
		if right != nil || timers != (timerKinds{}) {
			err = errors.New("its rows cannot be deferred with timers, expiry or ConnectKeyed: remove KeyedSpec.NewSorter")
		}
	}
	out := g.addKeyedProcess(name, ins, of, bind, timers, spec.Uses)
	if spec.OptionalOutput {
		out.option("OptionalOutput", func(o *opSpec) { o.outs[0].read = true })
	}
	return Stream[Out]{g: g, edge: out}.Refuse(err)
}

// timerKinds says which timers the keys of a ProcessKeyed have.
type timerKinds struct{ expiry, event, processing bool }

// addKeyedProcess adds a ProcessKeyed. bind sets the functions of one subtask, and is nil if there is no processor.
func (g *Graph) addKeyedProcess(name string, ins []*edge, of kernel.BlockSpec, bind func(*kernel.BlockSpec),
	timers timerKinds, uses []Use) *edge {
	op := &opSpec{name: name, typ: "keyed process"}
	if of.Clocked {
		op.typ = dataflow.ClockedType
	}
	for _, e := range ins {
		in := e.keyedIn(name)
		op.ins, of.Keys = append(op.ins, in), append(of.Keys, in.keys)
	}
	of.Loaded = op.onLoad(g, of.State, uses)
	err := kernel.CheckActor(reflect.PointerTo(of.State))
	if bind == nil {
		err = errors.Join(err, errors.New("it has no processor: set KeyedSpec.New"))
	}
	if timers.expiry && (timers.event || timers.processing) {
		err = errors.Join(err, errors.New("it has both timers and keys that expire: drop the keys in OnProcessingTimer"))
	}
	if err == nil {
		op.states, op.unsteady, of.States = kernel.ActorStates(of.State, timers.expiry || timers.event), true, handlesOf(uses)
		if timers.processing {
			op.states = append(op.states, kernel.ProcessingTimerStates()...)
		}
		op.runner = func(sides *kernel.Sides) (spi.Runner, error) {
			own := of
			bind(&own)
			if timers.event && own.Fire == nil || timers.processing && own.FireProcessing == nil {
				return nil, errors.New("its processor would never see its timers: give it OnTimers or OnProcessingTimer")
			}
			return kernel.NewBlocks(own, sides), nil
		}
	}
	out := g.addOp(op, of.Out, uses)
	out.refuse(err)
	return out
}
