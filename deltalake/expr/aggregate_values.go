package expr

import (
	"container/heap"
	"maps"
	"slices"
)

// count changes by n how often a value is there. It reports whether the value has appeared or vanished.
func (t *Tail) count(value string, n int64) bool {
	was := t.Values[value]
	if was+n <= 0 {
		delete(t.Values, value)
		return was > 0
	}
	if t.Values == nil {
		t.Values = map[string]int64{}
	}
	t.Values[value] = was + n
	if was == 0 && t.order != nil {
		heap.Push(t.order, value)
		if t.order.Len() > 2*len(t.Values)+16 { // most of it has vanished
			t.order = nil
		}
	}
	return was == 0
}

// first returns the smallest or the largest of the values.
func (t *Tail) first(largest bool) string {
	if t.order == nil {
		t.order = &valueHeap{slices.Collect(maps.Keys(t.Values)), largest}
		heap.Init(t.order)
	}
	for t.order.Len() > 0 {
		if value := t.order.values[0]; t.Values[value] > 0 {
			return value
		}
		heap.Pop(t.order)
	}
	return ""
}

// A valueHeap has the values of a Tail, and some that have vanished, with the minimum or maximum on top.
type valueHeap struct {
	values  []string
	largest bool
}

func (h *valueHeap) Len() int      { return len(h.values) }
func (h *valueHeap) Swap(i, j int) { h.values[i], h.values[j] = h.values[j], h.values[i] }
func (h *valueHeap) Push(x any)    { h.values = append(h.values, x.(string)) }

func (h *valueHeap) Less(i, j int) bool {
	if h.largest {
		i, j = j, i
	}
	return h.values[i] < h.values[j]
}

func (h *valueHeap) Pop() any {
	last := h.values[len(h.values)-1]
	h.values = h.values[:len(h.values)-1]
	return last
}
