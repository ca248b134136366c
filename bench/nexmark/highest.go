package nexmark

import (
	"slices"

	"github.com/weirstream/weir/stream"
)

// Highest returns the rows of each key and window that none of them is higher than.
// Its keys are few, so each sender picks among its own rows first.
func Highest[K comparable, T any](rows stream.Keyed[K, T], name string, w stream.Window, value func(T) int64) stream.Stream[T] {
	add := func(most *[]T, row T) {
		if len(*most) > 0 {
			switch v := value((*most)[0]); {
			case value(row) < v:
				return
			case value(row) > v:
				*most = (*most)[:0]
			}
		}
		*most = append(*most, row)
	}
	merge := func(most *[]T, others []T) {
		for _, row := range others {
			add(most, row)
		}
	}
	lists := stream.Windowed(rows, name, w, add, merge, func(_ stream.Pane[K], most []T) []T { return most }, stream.CombineFirst())
	return stream.FlatMap(lists, "rows of "+name, slices.Values)
}
