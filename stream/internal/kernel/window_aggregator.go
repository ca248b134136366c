package kernel

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// An Aggregator is the typed code that keeps the accumulators of a window operator. It is immutable.
type Aggregator struct {
	add   func(acc, row unsafe.Pointer)
	merge func(acc, other unsafe.Pointer)
	accType

	parts RowType // Part[In, Acc]
	// appendPart appends the part of one row to a batch of parts, and returns the batch's Base.
	appendPart func(b spi.Batch, row unsafe.Pointer, at int64) unsafe.Pointer
}

// An accType has the types and the code that depend on the accumulator alone.
type accType struct {
	acc, sessions, global reflect.Type

	newSum         func() unsafe.Pointer
	assign         func(to, from unsafe.Pointer)
	insertSession  func(s *sessionList, i int) // inserts a zero window
	deleteSessions func(s *sessionList, from, to int)
}

// NewAggregator returns the Aggregator of a job's functions.
func NewAggregator[In, Acc any](add func(*Acc, In), merge func(*Acc, Acc)) Aggregator {
	return Aggregator{
		add:     func(acc, row unsafe.Pointer) { add((*Acc)(acc), *(*In)(row)) },
		merge:   func(acc, other unsafe.Pointer) { merge((*Acc)(acc), *(*Acc)(other)) },
		accType: accTypeOf[Acc](),
		parts:   RowsOf[Part[In, Acc]](),
		appendPart: func(b spi.Batch, row unsafe.Pointer, at int64) unsafe.Pointer {
			parts := b.(*Rows[Part[In, Acc]])
			parts.Add(Part[In, Acc]{Row: *(*In)(row)}, at)
			return parts.Base()
		},
	}
}

// Acc returns the type of the accumulators.
func (t *accType) Acc() reflect.Type { return t.acc }

func accTypeOf[Acc any]() accType {
	return accType{
		acc: reflect.TypeFor[Acc](), sessions: reflect.TypeFor[Sessions[Acc]](), global: reflect.TypeFor[Global[Acc]](),
		newSum: func() unsafe.Pointer { return unsafe.Pointer(&Sum[Acc]{Rows: 1}) },
		assign: func(to, from unsafe.Pointer) { *(*Acc)(to) = *(*Acc)(from) },
		insertSession: func(list *sessionList, i int) {
			s := (*Sessions[Acc])(unsafe.Pointer(list))
			s.Open = append(s.Open, SessionWindow[Acc]{})
			copy(s.Open[i+1:], s.Open[i:])
			s.Open[i] = SessionWindow[Acc]{}
		},
		deleteSessions: func(list *sessionList, from, to int) {
			s := (*Sessions[Acc])(unsafe.Pointer(list))
			s.Open = slices.Delete(s.Open, from, to)
		},
	}
}

// offsetOf returns where a field lies in a struct.
func offsetOf(t reflect.Type, field string) uintptr {
	f, _ := t.FieldByName(field)
	return f.Offset
}
