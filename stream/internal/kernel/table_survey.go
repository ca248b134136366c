package kernel

import (
	"reflect"
	"slices"
	"unsafe"
)

const (
	// largeEntry is the size from which the largest entry of a table is counted on its own, outside the average.
	largeEntry = 1 << 20
	// writeCopies is how many more copies of an entry exist while it is encoded, buffered and compressed.
	writeCopies = 3
	// surveySamples is how many entries of a table, and elements of a slice or map, stand for all.
	surveySamples = 8
)

// surveyed is what a table knows of the entries that have grown since it measured them.
type surveyed struct {
	recent       uint32 // the entry that was changed last, which tends to be the hottest; 0: none since the last survey
	largest      uint32 // 0: none is known to have largeEntry bytes
	largestBytes int64
	average      int64 // of the others, behind their pointers
}

// Survey implements spi.Surveyor.
func (x *actors) Survey(pressure bool) (spillable, pinned int64) { return survey(x.tables(), pressure) }

// Survey implements spi.Surveyor.
func (x *windows) Survey(pressure bool) (spillable, pinned int64) {
	return survey(x.tables(), pressure)
}

// Survey implements spi.Surveyor.
func (x *sliding) Survey(pressure bool) (spillable, pinned int64) {
	return survey(slices.Concat(x.whole.tables(), x.slices.tables()), pressure)
}

func survey(tables []*table, pressure bool) (spillable, pinned int64) {
	var most int64
	for _, t := range tables {
		if t.n == 0 || !t.lay.deep {
			continue
		}
		t.survey(pressure)
		spillable += max(0, t.average-t.inner) * int64(t.live())
		pinned, most = pinned+t.largestBytes, max(most, t.largestBytes)
	}
	return spillable, pinned + writeCopies*most
}

func (t *table) survey(pressure bool) {
	t.largestBytes = t.heapBytes(t.largest, pressure)
	if t.recent != t.largest {
		if n := t.heapBytes(t.recent, pressure); n > t.largestBytes {
			t.largest, t.largestBytes = t.recent, n
		}
	}
	if t.largestBytes < largeEntry {
		t.largest, t.largestBytes = 0, 0
	}
	if t.recent != 0 {
		var sum, n int64
		step := max(1, t.n/surveySamples)
		for id := 1 + step/2; id <= t.n; id += step {
			if id != t.largest && t.holds(id) {
				sum, n = sum+t.heapBytes(id, false), n+1
			}
		}
		t.recent, t.average = 0, sum/max(n, 1)
	}
	if pressure {
		t.inner = max(t.inner, t.average)
	}
}

// holds reports whether an id, which may be stale, is that of an entry with a state.
func (t *table) holds(id uint32) bool {
	return id != 0 && id <= t.n && t.head(id).flags&(flagUsed|flagAbsent) == flagUsed
}

// heapBytes returns what the state of an entry has behind its pointers.
func (t *table) heapBytes(id uint32, exact bool) int64 {
	if !t.holds(id) {
		return 0
	}
	w := heapWalk{exact: exact}
	return w.bytes(reflect.NewAt(t.lay.state, t.stateOf(t.at(id))).Elem(), 0)
}

// A heapWalk measures a value without encoding it, which would take as much memory again.
type heapWalk struct {
	exact  bool
	fields map[reflect.Type][]int // of structs: those that are stored and have pointers
}

// maxWalkDepth ends the walk in recursive types.
const maxWalkDepth = 12

func (w *heapWalk) bytes(v reflect.Value, depth int) (n int64) {
	if depth++; depth > maxWalkDepth {
		return 0
	}
	switch v.Kind() {
	case reflect.String:
		return int64(v.Len())
	case reflect.Pointer:
		if !v.IsNil() {
			return int64(v.Type().Elem().Size()) + w.bytes(v.Elem(), depth)
		}
	case reflect.Struct:
		for _, i := range w.deepFields(v.Type()) {
			n += w.bytes(v.Field(i), depth)
		}
	case reflect.Slice:
		return int64(v.Len())*int64(v.Type().Elem().Size()) + w.elements(v, depth)
	case reflect.Array:
		return w.elements(v, depth)
	case reflect.Map:
		slot, seen := v.Type().Key().Size()+v.Type().Elem().Size()+unsafe.Sizeof(uintptr(0)), int64(0)
		for entries := v.MapRange(); (w.exact || seen < surveySamples) && entries.Next(); seen++ {
			n += int64(slot) + w.bytes(entries.Key(), depth) + w.bytes(entries.Value(), depth)
		}
		return n / max(seen, 1) * int64(v.Len())
	}
	return n
}

func (w *heapWalk) elements(v reflect.Value, depth int) int64 {
	if v.Len() == 0 || !hasPointers(v.Type().Elem()) {
		return 0
	}
	step := 1
	if !w.exact {
		step = max(1, v.Len()/surveySamples)
	}
	var sum, seen int64
	for i := 0; i < v.Len(); i += step {
		sum, seen = sum+w.bytes(v.Index(i), depth), seen+1
	}
	return sum / seen * int64(v.Len())
}

func (w *heapWalk) deepFields(t reflect.Type) []int {
	fields, known := w.fields[t]
	if known {
		return fields
	}
	for i := range t.NumField() {
		if f := t.Field(i); (f.IsExported() || f.Anonymous) && !isParam(f) && hasPointers(f.Type) {
			fields = append(fields, i)
		}
	}
	if w.fields == nil {
		w.fields = map[reflect.Type][]int{}
	}
	w.fields[t] = fields
	return fields
}
