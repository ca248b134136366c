package btree

import (
	"bytes"
	"iter"
	"slices"
)

// This file implements the B+ tree in which joins, aggregates and top-n keep the rows of one key. A small tree is a
// single page inside the key's state. The other pages of a large tree are entries of a map state (pager.go), so they
// are loaded, evicted and checkpointed one by one.
//
//	inner page        [ - | m ]           an entry is a child's page ID and a separator key
//	                   /     \
//	leaves      [a c f]       [mo p t]    an entry is a payload and a key
//
// Invariants:
//
//	- A separator is greater than all keys in the children before it, and not greater than any key in its own
//	  child. The separator of a page's first entry is ignored. An Unordered tree has no separators.
//	- All leaves are at the same depth.
//	- No page below the root is empty. Underfull pages are not merged; a page is deleted with its last entry.
//
// An insertion splits full pages on its way down, so a parent always has room for another child.

// A Tree is the part of a B+ tree that is kept in the state of its key. A Forest has the operations on it.
type Tree = tree

// Stored: schemas have the name tree and its exported fields. Never rename them.
type tree struct {
	Root   Page
	Height int32 // levels below the root
	Pages  int64 // how many pages were ever allocated, which gives the next page ID
}

// Empty reports whether the tree has no entry.
func (t *Tree) Empty() bool { return len(t.Root) == 0 }

// A Forest operates on the same tree of every key of a subtask, such as the left side of a join. Its methods apply to
// the current key, and those that change a tree need a state that was opened for writing. An entry that they return is
// valid until the tree changes.
type Forest struct {
	Index, Trees int64 // the index of this tree among a key's trees, and their number
	Width        int   // the bytes of a payload in a leaf
	LeafBytes    int   // the size beyond which a leaf is split
	Unordered    bool  // entries stay in the order in which they were added, and cannot be found by key
	pager
}

// LeafBytes returns the leaf size for an input. Leaves are small if the input has retractions, because those hit the
// leaves of a large tree at random, and a checkpoint writes the whole leaf for each.
func LeafBytes(retracts bool) int {
	if retracts {
		return PageBytes / 4
	}
	return PageBytes
}

// addChild stores a new page, and makes it child i of a parent.
func (f *Forest) addChild(t *Tree, parent *Page, i int, key []byte, child Page) {
	t.Pages++
	// The trees of a key can share a map state, so their page IDs are interleaved.
	id := t.Pages*f.Trees + f.Index
	*parent = parent.insert(i, CounterBytes, key)
	SetCounter(parent.Entry(i), 0, id)
	f.add(id, child)
}

func childAt(p Page, i int) int64 { return Counter(p.Entry(i), 0) }

// childIndex returns the position of the child that a key belongs to.
func (f *Forest) childIndex(p Page, key []byte) int {
	if f.Unordered {
		return p.Len() - 1
	}
	i, found := p.search(1, CounterBytes, key)
	if found {
		return i
	}
	return i - 1
}

// Find returns the entry of a key for reading, or nil.
func (f *Forest) Find(t *Tree, key []byte) []byte {
	p := t.Root
	for range t.Height {
		p = f.read(t, childAt(p, f.childIndex(p, key)))
	}
	i, found := p.search(0, f.Width, key)
	if found {
		return p.Entry(i)
	}
	return nil
}

// First returns the first entry of a tree that is not empty, for reading.
func (f *Forest) First(t *Tree) []byte {
	p := t.Root
	for range t.Height {
		p = f.read(t, childAt(p, 0))
	}
	return p.Entry(0)
}

// Last returns the last entry of a tree that is not empty, for reading.
func (f *Forest) Last(t *Tree) []byte {
	p := t.Root
	for range t.Height {
		p = f.read(t, childAt(p, p.Len()-1))
	}
	return p.Entry(p.Len() - 1)
}

// Put inserts a key unless it is present, and returns its entry for writing the payload. A new payload is zero. An
// unordered tree always appends a new entry.
func (f *Forest) Put(t *Tree, key []byte) []byte {
	if f.needsSplit(t.Root, t.Height, key) {
		// The full root becomes the only child of a new root. descendToLeaf then splits it like any other page.
		old := t.Root
		t.Root = nil
		f.addChild(t, &t.Root, 0, nil, old)
		t.Height++
	}
	leaf := &t.Root
	if t.Height > 0 {
		leaf = f.descendToLeaf(t, key)
	}
	i, found := leaf.Len(), false
	if !f.Unordered {
		i, found = leaf.search(0, f.Width, key)
	}
	if !found {
		*leaf = f.grow(*leaf, f.Width+len(key)+4).insert(i, f.Width, key)
	}
	return leaf.Entry(i)
}

// needsSplit reports whether a page must be split before it can take the key.
func (f *Forest) needsSplit(p Page, height int32, key []byte) bool {
	if height > 0 {
		// The next separator is not known yet, so 256 bytes are reserved for it. A longer one makes an oversized page.
		return len(p) > PageBytes-256 && p.Len() >= 4
	}
	return len(p)+f.Width+len(key)+4 > f.LeafBytes && p.Len() >= 2
}

// descendToLeaf returns the leaf for a key, for writing. It splits the full pages on its way.
func (f *Forest) descendToLeaf(t *Tree, key []byte) *Page {
	parent, p, rightmost := int64(RootPage), t.Root, true
	for height := t.Height - 1; ; height-- {
		i := f.childIndex(p, key)
		id := childAt(p, i)
		rightmost = rightmost && i == p.Len()-1
		if height == 0 {
			leaf := f.Edit(t, id)
			if !f.needsSplit(*leaf, 0, key) {
				return leaf
			}
		} else {
			child := f.read(t, id)
			if !f.needsSplit(child, height, key) {
				parent, p = id, child
				continue
			}
		}
		above := f.Edit(t, parent)
		separator, right := f.split(f.Edit(t, id), height, key, rightmost)
		f.addChild(t, above, i+1, separator, right)
		if f.Unordered || bytes.Compare(key, separator) >= 0 {
			id = childAt(*above, i+1)
		} else {
			rightmost = false
		}
		if height == 0 {
			return f.Edit(t, id)
		}
		parent, p = id, f.read(t, id)
	}
}

// split moves the second half of a page into a new one. If the key comes after all keys of the tree, the leaf stays
// full and the new one starts empty, so that ascending keys do not leave half-empty leaves behind.
func (f *Forest) split(p *Page, height int32, key []byte, rightmost bool) (separator []byte, right Page) {
	n := p.Len()
	if height == 0 && rightmost {
		if f.Unordered {
			return nil, make(Page, 0, f.LeafBytes)
		}
		last := p.Entry(n - 1)[f.Width:]
		if bytes.Compare(key, last) > 0 {
			return shortestSeparator(last, key), nil
		}
	}
	right = slices.Clone(*p).remove(0, n/2)
	if height > 0 {
		separator = right.Entry(0)[CounterBytes:]
	} else {
		separator = shortestSeparator(p.Entry(n/2 - 1)[f.Width:], right.Entry(0)[f.Width:])
	}
	*p = p.remove(n/2, n)
	return separator, right
}

// shortestSeparator returns the shortest prefix of high that is greater than low. low must be less than high.
func shortestSeparator(low, high []byte) []byte {
	n := 0
	for n < len(low) && low[n] == high[n] {
		n++
	}
	return high[:n+1]
}

// Remove deletes the entry of a key, which must exist. The key may point into that entry.
func (f *Forest) Remove(t *Tree, key []byte) {
	f.removeFrom(t, RootPage, t.Height, key)
	f.collapseRoot(t)
}

// removeFrom deletes a key from the subtree of a page, and reports whether the page has become empty.
func (f *Forest) removeFrom(t *Tree, id int64, height int32, key []byte) bool {
	var i int
	p := f.read(t, id)
	if height == 0 {
		i, _ = p.search(0, f.Width, key)
	} else {
		i = f.childIndex(p, key)
		if !f.removeFrom(t, childAt(p, i), height-1, key) {
			return false
		}
		f.delete(t, childAt(p, i))
	}
	edited := f.Edit(t, id)
	*edited = edited.remove(i, i+1)
	return len(*edited) == 0
}

// collapseRoot reduces the height of the tree while the root has at most one child.
func (f *Forest) collapseRoot(t *Tree) {
	for t.Height > 0 && t.Root.Len() == 1 {
		id := childAt(t.Root, 0)
		t.Root = *f.Edit(t, id)
		t.Height--
		f.delete(t, id)
	}
	if t.Empty() {
		t.Height = 0
	}
}

// RemoveIf deletes the entries for which shouldRemove, called once for each, is true. A nil function deletes all.
func (f *Forest) RemoveIf(t *Tree, shouldRemove func(entry []byte) bool) {
	f.removeBelow(t, RootPage, t.Height, shouldRemove)
	f.collapseRoot(t)
}

// removeBelow is RemoveIf for the subtree of a page. It reports whether the caller must delete the page as empty.
func (f *Forest) removeBelow(t *Tree, id int64, height int32, shouldRemove func(entry []byte) bool) bool {
	// The caller deletes the whole leaf, so it need not be loaded.
	if shouldRemove == nil && height == 0 && id != RootPage {
		return true
	}
	p := f.read(t, id)
	for i := p.Len() - 1; i >= 0; i-- {
		switch {
		case height == 0 && shouldRemove != nil && !shouldRemove(p.Entry(i)):
			continue
		case height > 0 && !f.removeBelow(t, childAt(p, i), height-1, shouldRemove):
			continue
		case height > 0:
			f.delete(t, childAt(p, i))
		}
		edited := f.Edit(t, id)
		p = edited.remove(i, i+1)
		*edited = p
	}
	return len(p) == 0
}

// Leaves yields the leaves with their page IDs, in order or in reverse. Only payloads may change meanwhile.
func (f *Forest) Leaves(t *Tree, reverse bool) iter.Seq2[int64, Page] {
	return func(yield func(int64, Page) bool) { f.leavesBelow(t, RootPage, t.Height, reverse, yield) }
}

func (f *Forest) leavesBelow(t *Tree, id int64, height int32, reverse bool, yield func(int64, Page) bool) bool {
	p := f.read(t, id)
	if height == 0 {
		return yield(id, p)
	}
	for i := range p.Len() {
		if reverse {
			i = p.Len() - 1 - i
		}
		if !f.leavesBelow(t, childAt(p, i), height-1, reverse, yield) {
			return false
		}
	}
	return true
}

// EntriesFrom calls yield for the entries in the subtree of a page, in order, until it returns false. It starts at the
// key from, or at the first entry if that is nil. Only payloads may change meanwhile.
func (f *Forest) EntriesFrom(
	t *Tree, id int64, height int32, from []byte, yield func(leaf int64, i int, entry []byte) bool,
) bool {
	p, i := f.read(t, id), 0
	if from != nil && height > 0 {
		i = f.childIndex(p, from)
	} else if from != nil {
		i, _ = p.search(0, f.Width, from)
	}
	for n := p.Len(); i < n; i, from = i+1, nil {
		if height == 0 && !yield(id, i, p.Entry(i)) ||
			height > 0 && !f.EntriesFrom(t, childAt(p, i), height-1, from, yield) {
			return false
		}
	}
	return true
}
