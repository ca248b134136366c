package syntax

import "reflect"

// Replace returns a copy of the tree n in which a node is replaced by what with returns for it, unless that is nil.
// Unlike Rewrite it visits parents first, passes the original nodes, and does not look into a node that is replaced.
// The replacement must fit the place of the node; otherwise Replace panics. n may be nil.
func Replace[N Node](n N, with func(Node) Node) N {
	if absent(n) {
		return n
	}
	if other := with(n); other != nil {
		return other.(N)
	}
	original := reflect.ValueOf(n).Elem()
	clone := reflect.New(original.Type())
	clone.Elem().Set(original)
	children(clone.Elem(), true, func(slot reflect.Value) {
		slot.Set(reflect.ValueOf(Replace(slot.Interface().(Node), with)))
	})
	return clone.Interface().(N)
}

// Relocate gives all nodes and names of a tree one span, in place. It is for a tree that was parsed from generated
// text, whose errors belong to the clause that it stands for.
func Relocate(n Node, to Span) { relocate(reflect.ValueOf(n), reflect.ValueOf(to)) }

func relocate(v, span reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		relocate(v.Elem(), span)
	case reflect.Slice:
		for i := range v.Len() {
			relocate(v.Index(i), span)
		}
	case reflect.Struct:
		if v.Type() == span.Type() {
			v.Set(span)
			return
		}
		for i := range v.NumField() {
			relocate(v.Field(i), span)
		}
	default: // a scalar, or what a nil pointer points to
	}
}
