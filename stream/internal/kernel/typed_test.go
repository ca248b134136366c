package kernel

import (
	"reflect"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// The helpers in this file bind typed functions to operators, as package stream does.

func keyFuncOf[T any, K comparable](key func(T) K) *KeyFunc {
	f, err := NewKeyFunc(key)
	if err != nil {
		panic(err)
	}
	return f
}

type keyCoder[K comparable] struct{ *keyType }

func coderOf[K comparable]() (keyCoder[K], error) {
	t, err := newKeyType(reflect.TypeFor[K]())
	return keyCoder[K]{t}, err
}

func hasherOf[K comparable]() (func(K) uint32, error) {
	c, err := coderOf[K]()
	return c.hash, err
}

func (c keyCoder[K]) append(dst []byte, k K) []byte {
	return appendKey(dst, unsafe.Pointer(&k), c.steps)
}

func (c keyCoder[K]) decode(b []byte) (k K, ok bool) {
	ok = decodeKey(b, unsafe.Pointer(&k), c.steps)
	return k, ok
}

func (c keyCoder[K]) hash(k K) uint32 {
	var h [1]uint32
	c.keyType.hash(h[:], array{base: unsafe.Pointer(&k)})
	return h[0]
}

func mapOf(f func(int) int) spi.Runner { return NewLoop(RowsOf[int](), RowsOf[int](), Map(f)) }

func filterOf(f func(int) bool) spi.Runner { return NewLoop(RowsOf[int](), RowsOf[int](), Filter(f)) }

type typedActors[A, Out any] struct {
	Init   func() A
	Timer  func(a A, r *Run, name string, at int64)
	Inputs []ActorInput
	States []Handle
}

func inputOf[K comparable, A, In any](key func(In) K, call func(a A, r *Run, e *In)) ActorInput {
	return ActorInput{Keys: keyFuncOf(key), Call: func(a unsafe.Pointer, r *Run, e unsafe.Pointer) {
		call(*(*A)(unsafe.Pointer(&a)), r, (*In)(e))
	}}
}

func actorStatesOf[A any](timed bool) []spi.StateType {
	return ActorStates(reflect.TypeFor[A]().Elem(), timed)
}

func actorsOf[A, Out any](t typedActors[A, Out], sides *Sides) (spi.Runner, error) {
	spec := ActorSpec{State: reflect.TypeFor[A]().Elem(), Out: RowsOf[Out](), Inputs: t.Inputs, States: t.States}
	spec.Init = func() unsafe.Pointer { return reflect.ValueOf(t.Init()).UnsafePointer() }
	if t.Timer != nil {
		spec.Timer = func(a unsafe.Pointer, r *Run, name string, at int64) {
			t.Timer(*(*A)(unsafe.Pointer(&a)), r, name, at)
		}
	}
	return NewActors(spec, sides), nil
}

type typedWindows[K comparable, In, Acc, Out any] struct {
	Size, Slide, Offset, Gap, Step, Late, Early int64
	Rows, News                                  int

	Key     func(In) K
	Add     func(a *Acc, e In)
	Merge   func(a *Acc, b Acc)
	Result  func(k K, start, end int64, early bool, a *Acc) Out
	TooLate func(s *Sides, e *In)
}

func (t typedWindows[K, In, Acc, Out]) spec() WindowSpec {
	spec := WindowSpec{
		Aggregator: NewAggregator(t.Add, t.Merge), Keys: keyFuncOf(t.Key), Out: RowsOf[Out](),
		Size: t.Size, Slide: t.Slide, Offset: t.Offset, Gap: t.Gap, Step: t.Step,
		Late: t.Late, Early: t.Early, Rows: t.Rows, News: t.News,
		Result: func(out spi.Batch, key, acc unsafe.Pointer, start, end, at int64, early bool) {
			out.(*Rows[Out]).Add(t.Result(*(*K)(key), start, end, early, (*Acc)(acc)), at)
		},
	}
	if t.TooLate != nil {
		spec.TooLate = func(s *Sides, e unsafe.Pointer) { t.TooLate(s, (*In)(e)) }
	}
	return spec
}

func windowsOf[K comparable, In, Acc, Out any](t typedWindows[K, In, Acc, Out], sides *Sides) (spi.Runner, error) {
	return NewWindowed(t.spec(), sides), nil
}

// panesOf is windowsOf without slices.
func panesOf[K comparable, In, Acc, Out any](t typedWindows[K, In, Acc, Out], sides *Sides) (spi.Runner, error) {
	return newWindows(t.spec(), sides), nil
}

// The structs through which operators read generic states have the layouts of those states.
func TestUntypedLayouts(t *testing.T) {
	for untyped, typed := range map[reflect.Type]reflect.Type{
		reflect.TypeFor[session](): reflect.TypeFor[SessionWindow[byte]](),
		reflect.TypeFor[global]():  reflect.TypeFor[Global[byte]](),
	} {
		for i := range untyped.NumField() {
			if got, want := untyped.Field(i), typed.Field(i); !reflect.DeepEqual(got, want) {
				t.Errorf("%v has field %v, want %v", untyped, got, want)
			}
		}
		if untyped.Size() > offsetOf(typed, "Acc") {
			t.Errorf("%v overlaps the accumulator", untyped)
		}
	}
	s := Sessions[byte]{Open: make([]SessionWindow[byte], 2, 3)}
	if list := (*sessionList)(unsafe.Pointer(&s)); list.len != 2 || list.base != unsafe.Pointer(&s.Open[0]) {
		t.Errorf("two sessions are read as %+v", *list)
	}
	if unsafe.Offsetof(Part[byte, byte]{}.Row) != 0 || unsafe.Offsetof(Sum[byte]{}.Acc) != 0 {
		t.Error("Part.Row and Sum.Acc must be the first fields")
	}
}

// Keys are compared and copied by address as they are by value.
func TestKeysByAddress(t *testing.T) {
	type key struct {
		A bool
		B int64
		C uint16
		D string
		E [2]int32
	}
	keys := []key{{}, {A: true}, {B: 1 << 60}, {C: 1 << 15}, {D: "a"}, {D: "b"}, {E: [2]int32{0, 1 << 30}}}
	c, _ := coderOf[key]()
	for _, a := range keys {
		for _, b := range keys {
			if got := c.equal(unsafe.Pointer(&a), unsafe.Pointer(&b)); got != (a == b) {
				t.Errorf("equal(%v, %v) = %v", a, b, got)
			}
			c.copy(unsafe.Pointer(&b), unsafe.Pointer(&a))
			if a != b {
				t.Errorf("the copy of %v is %v", a, b)
			}
		}
	}
}
