package kernel

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
)

// NormalizerOf returns the function that gives equal keys the same representation, or nil if keys of
// type K have only one. Decimals lose the zeros at the end of their fraction. A type that has the method
// NormalizedKey() K normalizes itself.
func NormalizerOf[K comparable]() func(K) K {
	t := reflect.TypeFor[K]()
	if m, ok := normalizedKeyMethod(t); ok {
		return m.Func.Interface().(func(K) K)
	}
	offsets := decimalsOf(nil, t, 0)
	if len(offsets) == 0 {
		return nil
	}
	return func(k K) K {
		for _, off := range offsets {
			d := (*dataflow.Decimal)(unsafe.Add(unsafe.Pointer(&k), off))
			*d = shortest(*d)
		}
		return k
	}
}

// normalizerOfMany is NormalizerOf for n keys, which it changes in place.
func normalizerOfMany[K comparable]() func(keys unsafe.Pointer, n int) {
	normalize := NormalizerOf[K]()
	if normalize == nil {
		return nil
	}
	return func(keys unsafe.Pointer, n int) {
		all := unsafe.Slice((*K)(keys), n)
		for i, k := range all {
			all[i] = normalize(k)
		}
	}
}

// Normalizes reports whether NormalizerOf returns a function for keys of type t.
func Normalizes(t reflect.Type) bool {
	_, ok := normalizedKeyMethod(t)
	return ok || len(decimalsOf(nil, t, 0)) > 0
}

func normalizedKeyMethod(t reflect.Type) (reflect.Method, bool) {
	m, ok := t.MethodByName("NormalizedKey")
	return m, ok && m.Type.NumIn() == 1 && m.Type.NumOut() == 1 && m.Type.Out(0) == t
}

// decimalsOf appends the offsets of the decimals in a value of type t that lies at off.
func decimalsOf(offsets []uintptr, t reflect.Type, off uintptr) []uintptr {
	switch {
	case t.Kind() == reflect.Array:
		inner := decimalsOf(nil, t.Elem(), 0)
		for i := 0; len(inner) > 0 && i < t.Len(); i++ {
			for _, at := range inner {
				offsets = append(offsets, off+uintptr(i)*t.Elem().Size()+at)
			}
		}
	case t.Kind() != reflect.Struct:
	case t.ConvertibleTo(reflect.TypeFor[dataflow.Decimal]()):
		offsets = append(offsets, off)
	default:
		for i := range t.NumField() {
			offsets = decimalsOf(offsets, t.Field(i).Type, off+t.Field(i).Offset)
		}
	}
	return offsets
}

// shortest returns d with the least scale that holds its value.
func shortest(d dataflow.Decimal) dataflow.Decimal {
	for d.Scale() > 0 {
		shorter, err := d.Round(d.Scale() - 1)
		if err != nil || !shorter.Equal(d) {
			break
		}
		d = shorter
	}
	return d
}

// EncoderOf returns the function that appends the encoding of a normalized key.
func EncoderOf[K comparable]() (func(dst []byte, k K) []byte, error) {
	c, err := newKeyType(reflect.TypeFor[K]())
	if err != nil {
		return nil, err
	}
	normalize := NormalizerOf[K]()
	return func(dst []byte, k K) []byte {
		if normalize != nil {
			k = normalize(k)
		}
		return appendKey(dst, unsafe.Pointer(&k), c.steps)
	}, nil
}
