package agg

import (
	"fmt"
	"reflect"
	"sync"
)

// Merge merges b into a field by field. It is the merge of stream.Windowed for accumulators
// whose fields are aggregates of this package, or others with a method Merge that takes one
// of their own type, or structs of such. Fields tagged `state:"-"` are left as they are.
//
// A struct with another field is refused when the job is built.
func Merge[Acc any](a *Acc, b Acc) {
	x, y := reflect.ValueOf(a).Elem(), reflect.ValueOf(&b).Elem()
	for _, m := range mergersOf(x.Type()) {
		m.call(x.FieldByIndex(m.field).Addr(), y.FieldByIndex(m.field))
	}
}

// A merger merges one field of a struct.
type merger struct {
	field []int
	// method is the Merge of the field, with the receiver as its first argument. A call of reflect.Value.Method
	// would make the linker keep every exported method in the program.
	method reflect.Value
}

func (m merger) call(a, b reflect.Value) { m.method.Call([]reflect.Value{a, b}) }

var mergers sync.Map // []merger by reflect.Type

// mergersOf panics with a Fault if there is a field that cannot be merged.
func mergersOf(t reflect.Type) []merger {
	if m, ok := mergers.Load(t); ok {
		return m.([]merger)
	}
	if t.Kind() != reflect.Struct {
		panic(Fault(fmt.Sprintf("agg.Merge cannot merge %v: it takes structs whose fields are aggregates such as agg.Count", t)))
	}
	m := appendMergers(nil, t, t, nil)
	mergers.Store(t, m)
	return m
}

func appendMergers(ms []merger, in, t reflect.Type, at []int) []merger {
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Tag.Get("state") == "-" || f.Name == "_" {
			continue
		}
		field := append(at[:len(at):len(at)], i)
		m, ok := reflect.PointerTo(f.Type).MethodByName("Merge")
		switch {
		case ok && f.IsExported() && m.Type.NumIn() == 2 && m.Type.In(1) == f.Type:
			ms = append(ms, merger{field, m.Func})
		case f.IsExported() && f.Type.Kind() == reflect.Struct && f.Type.NumField() > 0 && f.Type.Field(0).IsExported():
			ms = appendMergers(ms, in, f.Type, field)
		default:
			panic(Fault(fmt.Sprintf("agg.Merge cannot merge field %s of %v, which is of type %v: make it an aggregate such as agg.Sum, or write a merge function",
				f.Name, in, f.Type)))
		}
	}
	return ms
}

// A Fault is what Merge panics with when it is given a struct that it cannot merge.
type Fault string

// Error implements error.
func (f Fault) Error() string { return string(f) }
