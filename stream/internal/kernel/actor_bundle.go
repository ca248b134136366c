package kernel

import "slices"

// bundle lets the keys of the rows that were driven tell what those changed on the whole. It
// runs before a checkpoint can come, so nothing of it is kept. It reports whether all have.
func (x *actors) bundle(ids []uint32, times []int64) bool {
	if x.spec.Bundle == nil {
		return true
	}
	for j, at := range times {
		if (*head)(x.table.at(ids[j])).flags&flagAbsent != 0 {
			continue // it cleared itself
		}
		x.spec.Bundle(x.begin(ids[j], at), &x.Run)
		if x.rest != nil && !x.goOn() {
			x.portions.ids, x.times = slices.Clone(ids[j+1:]), slices.Clone(times[j+1:])
			return false
		}
		x.finish()
	}
	return true
}
