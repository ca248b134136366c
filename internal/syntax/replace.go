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
