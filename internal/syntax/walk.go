package syntax

import "reflect"

var nodeType = reflect.TypeFor[Node]()

// Walk calls visit for n and, unless that returns false, walks the children of n in the order of its fields.
// n may be nil.
func Walk(n Node, visit func(Node) bool) {
	if absent(n) || !visit(n) {
		return
	}
	children(reflect.ValueOf(n).Elem(), false, func(slot reflect.Value) {
		Walk(slot.Interface().(Node), visit)
	})
}

// Rewrite returns a copy of the tree n in which every node is replaced by what change returns for it. Children come
// first. change gets a copy of the node, which it may modify and return, and its result is not rewritten again.
// The result must fit the place of the node, as any Expr does for an Expr; otherwise Rewrite panics. n may be nil.
func Rewrite[N Node](n N, change func(Node) Node) N {
	if absent(n) {
		return n
	}
	original := reflect.ValueOf(n).Elem()
	clone := reflect.New(original.Type())
	clone.Elem().Set(original)
	children(clone.Elem(), true, func(slot reflect.Value) {
		slot.Set(reflect.ValueOf(Rewrite(slot.Interface().(Node), change)))
	})
	return change(clone.Interface().(Node)).(N)
}

func absent(n Node) bool { return n == nil || reflect.ValueOf(n).IsNil() }

// children calls visit for every field and slice element of a node's struct that holds a node. It finds them by
// reflection, so that no field of a new node can be forgotten. With unshare it first replaces slices by copies.
func children(node reflect.Value, unshare bool, visit func(slot reflect.Value)) {
	for i := range node.NumField() {
		switch f := node.Field(i); f.Kind() {
		case reflect.Interface, reflect.Pointer:
			if !f.IsNil() && f.Type().Implements(nodeType) {
				visit(f)
			}
		case reflect.Slice:
			if f.Len() == 0 {
				continue
			}
			if unshare {
				f.Set(reflect.AppendSlice(reflect.Zero(f.Type()), f))
			}
			if kind := f.Type().Elem().Kind(); kind == reflect.Interface || kind == reflect.Pointer {
				for j := range f.Len() {
					visit(f.Index(j))
				}
			}
		default: // a scalar, a Span, an Ident or an Alias
		}
	}
}

// deeperThan returns a node that has more than limit ancestors within n, or nil.
func deeperThan(n Node, limit int) (found Node) {
	if limit < 0 {
		return n
	}
	children(reflect.ValueOf(n).Elem(), false, func(slot reflect.Value) {
		if found == nil {
			found = deeperThan(slot.Interface().(Node), limit-1)
		}
	})
	return found
}
