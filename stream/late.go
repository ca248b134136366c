package stream

import (
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/stream/internal/kernel"
)

// Late tells the function of OnLate about a late row. Tags emit through it. It must not be kept.
type Late struct{ s *kernel.Sides }

func (l Late) sides() *kernel.Sides { return l.s }

// Time returns the event time of the row, in UTC.
func (l Late) Time() time.Time { return time.UnixMicro(l.s.At).UTC() }

// Watermark returns the watermark that had closed the row's windows, in UTC.
func (l Late) Watermark() time.Time { return time.UnixMicro(l.s.Watermark).UTC() }

// OnLate lists a function that Windowed calls for each row that came after its windows had closed. The function
// may emit to the given tags. Unlike with LateTo, the row still counts in late_records_dropped_total.
//
//	stream.OnLate(func(late stream.Late, s Sale) {
//		audit.Emit(late, Delay{Sale: s.ID, By: late.Watermark().Sub(late.Time())})
//	}, audit)
func OnLate[T any](f func(late Late, row T), tags ...Use) Use { return onLateUse[T]{f, tags} }

type onLateUse[T any] struct {
	f    func(Late, T)
	tags []Use
}

func (l onLateUse[T]) use(g *Graph, o *opSpec) {
	if l.f == nil || o.typ != windowType {
		g.fault("operator %q cannot use this OnLate: give it a function, and list it in a call of Windowed", o.name)
	}
	for _, tag := range l.tags {
		if _, ok := tag.(interface{ isTag() }); !ok || isNil(tag) {
			g.fault("operator %q is given OnLate with %s, which is not a tag: list only tags there", o.name, useName(tag))
			continue
		}
		tag.use(g, o)
	}
}

func (onLateUse[T]) String() string {
	return fmt.Sprintf("OnLate of a function of %v", reflect.TypeFor[T]())
}

func (*Tag[T]) isTag() {}

// A lateHandler is a Use that takes the late rows of a window operator.
type lateHandler interface {
	// takes returns the type of its rows, and whether they still count as dropped.
	takes() (elem reflect.Type, counted bool)
	handleLate(late Late, row unsafe.Pointer)
}

func (lateUse[T]) takes() (reflect.Type, bool) { return reflect.TypeFor[T](), false }

func (l lateUse[T]) handleLate(late Late, row unsafe.Pointer) { l.tag.Emit(late, *(*T)(row)) }

func (onLateUse[T]) takes() (reflect.Type, bool) { return reflect.TypeFor[T](), true }

func (l onLateUse[T]) handleLate(late Late, row unsafe.Pointer) { l.f(late, *(*T)(row)) }

// addLate makes a window operator give u its late rows, after whatever it does with them already. It returns false if
// u takes no late rows of type elem.
func addLate(spec *kernel.WindowSpec, u Use, elem reflect.Type) bool {
	h, ok := u.(lateHandler)
	if !ok {
		return false
	}
	takes, counted := h.takes()
	if takes != elem {
		return false
	}
	before := spec.TooLate
	spec.CountLate = spec.CountLate || counted
	spec.TooLate = func(s *kernel.Sides, row unsafe.Pointer) {
		if before != nil {
			before(s, row)
		}
		h.handleLate(Late{s}, row)
	}
	return true
}
