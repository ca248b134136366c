package exec

import (
	"bytes"
	"iter"
	"slices"
)

// A tree is a B+ tree of entries in the state of a key. A small one is a single page within that state. The other
// pages of a large one are entries of a map state, so they are loaded, evicted and checkpointed one by one.
//
// An entry of an inner page is the number of a child, and a key that is above all keys of the children before it and
// not above any of its own. The key of the first entry is ignored. Pages are not merged, but none is empty.
type tree struct {
	Root   page
	Height int32 // levels below the root
	Pages  int64 // that were ever made
}

func (t *tree) empty() bool { return len(t.Root) == 0 }

// A forest works on one of the trees of each key of a subtask. Its methods are for the current key, and those that
// change a tree need a state that was opened for writing. An entry that they return is valid until the tree changes.
type forest struct {
	index, of int64 // of this tree among those of a key
	width     int   // of a payload
	leafBytes int   // the size beyond which a leaf is split
	unordered bool  // entries stay in the order in which they were added, and cannot be found by key
	pager
}

// leafBytes returns the size of leaves for an input. Retractions hit the leaves of a large tree at random, and a
// checkpoint writes a whole leaf for each, so those are small.
func leafBytes(retracts bool) int {
	if retracts {
		return pageBytes / 4
	}
	return pageBytes
}

// adopt stores a new page, and makes it child i of a parent.
func (f *forest) adopt(t *tree, parent *page, i int, key []byte, child page) {
	t.Pages++
	id := t.Pages*f.of + f.index
	*parent = parent.insert(i, counterBytes, key)
	setCounter(parent.entry(i), 0, id)
	f.add(id, child)
}

func childAt(p page, i int) int64 { return counter(p.entry(i), 0) }

// route returns the position of the child that a key belongs to.
func (f *forest) route(p page, key []byte) int {
	if f.unordered {
		return p.len() - 1
	}
	i, found := p.search(1, counterBytes, key)
	if found {
		return i
	}
	return i - 1
}

// find returns the entry of a key for reading, or nil.
func (f *forest) find(t *tree, key []byte) []byte {
	p := t.Root
	for range t.Height {
		p = f.read(t, childAt(p, f.route(p, key)))
	}
	i, found := p.search(0, f.width, key)
	if found {
		return p.entry(i)
	}
	return nil
}

// first returns the first entry of a tree that is not empty, for reading.
func (f *forest) first(t *tree) []byte {
	p := t.Root
	for range t.Height {
		p = f.read(t, childAt(p, 0))
	}
	return p.entry(0)
}

// last returns the last entry of a tree that is not empty, for reading.
func (f *forest) last(t *tree) []byte {
	p := t.Root
	for range t.Height {
		p = f.read(t, childAt(p, p.len()-1))
	}
	return p.entry(p.len() - 1)
}

// put returns the entry of a key for writing its payload, which is zero if the entry is new.
func (f *forest) put(t *tree, key []byte) []byte {
	if f.full(t.Root, t.Height, key) {
		old := t.Root
		t.Root = nil
		f.adopt(t, &t.Root, 0, nil, old)
		t.Height++
	}
	leaf := &t.Root
	if t.Height > 0 {
		leaf = f.descend(t, key)
	}
	i, found := leaf.len(), false
	if !f.unordered {
		i, found = leaf.search(0, f.width, key)
	}
	if !found {
		*leaf = f.roomy(*leaf, f.width+len(key)+4).insert(i, f.width, key)
	}
	return leaf.entry(i)
}

// full reports whether a page must be split before it can take the key.
func (f *forest) full(p page, height int32, key []byte) bool {
	if height > 0 {
		return len(p) > pageBytes-256 && p.len() >= 4
	}
	return len(p)+f.width+len(key)+4 > f.leafBytes && p.len() >= 2
}

// descend returns the leaf for a key, for writing. It splits the full pages on its way.
func (f *forest) descend(t *tree, key []byte) *page {
	parent, p, rightmost := int64(rootPage), t.Root, true
	for height := t.Height - 1; ; height-- {
		i := f.route(p, key)
		id := childAt(p, i)
		rightmost = rightmost && i == p.len()-1
		if height == 0 {
			leaf := f.edit(t, id)
			if !f.full(*leaf, 0, key) {
				return leaf
			}
		} else if child := f.read(t, id); !f.full(child, height, key) {
			parent, p = id, child
			continue
		}
		above := f.edit(t, parent)
		separator, right := f.split(f.edit(t, id), height, key, rightmost)
		f.adopt(t, above, i+1, separator, right)
		if f.unordered || bytes.Compare(key, separator) >= 0 {
			id = childAt(*above, i+1)
		} else {
			rightmost = false
		}
		if height == 0 {
			return f.edit(t, id)
		}
		parent, p = id, f.read(t, id)
	}
}

// split cuts the second half off a page. If the key comes after all others, a leaf stays full and the new one is empty.
func (f *forest) split(p *page, height int32, key []byte, rightmost bool) (separator []byte, right page) {
	n := p.len()
	if height == 0 && rightmost {
		if f.unordered {
			return nil, make(page, 0, f.leafBytes)
		}
		last := p.entry(n - 1)[f.width:]
		if bytes.Compare(key, last) > 0 {
			return between(last, key), nil
		}
	}
	right = slices.Clone(*p).remove(0, n/2)
	if height > 0 {
		separator = right.entry(0)[counterBytes:]
	} else {
		separator = between(p.entry(n/2 - 1)[f.width:], right.entry(0)[f.width:])
	}
	*p = p.remove(n/2, n)
	return separator, right
}

// between returns the shortest beginning of high that is above low.
func between(low, high []byte) []byte {
	n := 0
	for n < len(low) && low[n] == high[n] {
		n++
	}
	return high[:n+1]
}

// remove deletes the entry of a key, which must be there. The key may lie in the entry.
func (f *forest) remove(t *tree, key []byte) {
	f.removeFrom(t, rootPage, t.Height, key)
	f.lower(t)
}

// removeFrom reports whether the page has become empty.
func (f *forest) removeFrom(t *tree, id int64, height int32, key []byte) bool {
	var i int
	if p := f.read(t, id); height == 0 {
		i, _ = p.search(0, f.width, key)
	} else {
		i = f.route(p, key)
		if !f.removeFrom(t, childAt(p, i), height-1, key) {
			return false
		}
		f.delete(t, childAt(p, i))
	}
	p := f.edit(t, id)
	*p = p.remove(i, i+1)
	return len(*p) == 0
}

// lower replaces a root that has at most one child.
func (f *forest) lower(t *tree) {
	for t.Height > 0 && t.Root.len() == 1 {
		id := childAt(t.Root, 0)
		t.Root = *f.edit(t, id)
		t.Height--
		f.delete(t, id)
	}
	if t.empty() {
		t.Height = 0
	}
}

// removeIf deletes the entries for which gone is true. It asks once for each. If gone is nil, it deletes all.
func (f *forest) removeIf(t *tree, gone func(entry []byte) bool) {
	f.removeBelow(t, rootPage, t.Height, gone)
	f.lower(t)
}

// removeBelow reports whether the page has become empty.
func (f *forest) removeBelow(t *tree, id int64, height int32, gone func(entry []byte) bool) bool {
	if gone == nil && height == 0 && id != rootPage {
		return true
	}
	p := f.read(t, id)
	for i := p.len() - 1; i >= 0; i-- {
		switch {
		case height == 0 && gone != nil && !gone(p.entry(i)):
			continue
		case height > 0 && !f.removeBelow(t, childAt(p, i), height-1, gone):
			continue
		case height > 0:
			f.delete(t, childAt(p, i))
		}
		edited := f.edit(t, id)
		p = edited.remove(i, i+1)
		*edited = p
	}
	return len(p) == 0
}

// leaves yields the leaves in order, or in reverse order, with their numbers. Only payloads may change meanwhile.
func (f *forest) leaves(t *tree, reverse bool) iter.Seq2[int64, page] {
	return func(yield func(int64, page) bool) { f.leavesBelow(t, rootPage, t.Height, reverse, yield) }
}

func (f *forest) leavesBelow(t *tree, id int64, height int32, reverse bool, yield func(int64, page) bool) bool {
	p := f.read(t, id)
	if height == 0 {
		return yield(id, p)
	}
	for i := range p.len() {
		if reverse {
			i = p.len() - 1 - i
		}
		if !f.leavesBelow(t, childAt(p, i), height-1, reverse, yield) {
			return false
		}
	}
	return true
}

// entriesFrom calls yield for the entries below a page from a key on, or for all if that is nil, until it returns
// false. Only payloads may change meanwhile.
func (f *forest) entriesFrom(
	t *tree, id int64, height int32, from []byte, yield func(leaf int64, i int, entry []byte) bool,
) bool {
	p, i := f.read(t, id), 0
	if from != nil && height > 0 {
		i = f.route(p, from)
	} else if from != nil {
		i, _ = p.search(0, f.width, from)
	}
	for n := p.len(); i < n; i, from = i+1, nil {
		if height == 0 && !yield(id, i, p.entry(i)) || height > 0 && !f.entriesFrom(t, childAt(p, i), height-1, from, yield) {
			return false
		}
	}
	return true
}
