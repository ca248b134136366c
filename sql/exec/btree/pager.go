package btree

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/stream"
)

// Stored: schemas have the name storedPage and its exported fields. Never rename them.
type storedPage struct{ Entries Page }

// HeapBytes is for the state budget.
func (p *storedPage) HeapBytes() int { return cap(p.Entries) }

// Pages has the pages of all trees of a key, but for their roots.
var Pages = stream.NewMap[int64, storedPage]("pages")

// A pageStore is a map state that has pages by their numbers.
type pageStore interface {
	read(s stream.Scope, id int64, cache bool) Page
	edit(s stream.Scope, id int64) *Page
	add(s stream.Scope, id int64, entries Page)
	delete(s stream.Scope, id int64)
}

// defaultPageStore is Pages as a pageStore.
type defaultPageStore struct{}

func (defaultPageStore) read(s stream.Scope, id int64, cache bool) Page {
	return getOrPeek(Pages, s, id, cache).Entries
}

func (defaultPageStore) edit(s stream.Scope, id int64) *Page { return &Pages.Edit(s, id).Entries }

func (defaultPageStore) add(s stream.Scope, id int64, entries Page) {
	Pages.Put(s, id, storedPage{entries})
}

func (defaultPageStore) delete(s stream.Scope, id int64) { Pages.Delete(s, id) }

func getOrPeek[V any](m *stream.MapState[int64, V], s stream.Scope, id int64, cache bool) (v V) {
	if cache {
		v, _ = m.Get(s, id)
	} else {
		v, _ = m.Peek(s, id)
	}
	return v
}

// RootPage stands for the root among the numbers of pages.
const RootPage = 0

// A pager finds the pages of the current key's trees.
type pager struct {
	store pageStore // nil: Pages
	scope stream.Scope
	reads int // from the map state, in this call

	// recent has pages that this call has used. A hot key needs the same few for most rows.
	recent [128]recentPage

	// spare has the memory of pages that have outgrown it, by the logarithm of its size.
	spare [pageBits][]Page
}

type recentPage struct {
	tree   *Tree
	id     int64
	read   Page
	edited *Page // nil unless it is open for writing
}

const (
	// maxCachedReads is how many pages one call may bring into memory, where nothing is evicted until the call returns.
	maxCachedReads = 4096

	maxSparePages = 256 // of each size
)

// Begin must be called at the start of each call of the processor.
func (p *pager) Begin(scope stream.Scope) {
	if p.reads > 0 {
		clear(p.recent[:])
	}
	if p.store == nil {
		p.store = defaultPageStore{}
	}
	p.scope, p.reads = scope, 0
}

// cacheSlot returns the place of a page in recent, and whether it is there.
func (p *pager) cacheSlot(t *Tree, id int64) (r *recentPage, hit bool) {
	mixed := (uint64(uintptr(unsafe.Pointer(t))) + uint64(id)) * 0x9e3779b97f4a7c15
	r = &p.recent[mixed>>32%uint64(len(p.recent))]
	return r, r.tree == t && r.id == id
}

func (p *pager) read(t *Tree, id int64) Page {
	if id == RootPage {
		return t.Root
	}
	r, hit := p.cacheSlot(t, id)
	switch {
	case hit && r.edited != nil:
		return *r.edited
	case hit:
		return r.read
	}
	p.reads++
	*r = recentPage{tree: t, id: id, read: p.store.read(p.scope, id, p.reads <= maxCachedReads)}
	return r.read
}

// Edit returns a page for writing.
func (p *pager) Edit(t *Tree, id int64) *Page {
	if id == RootPage {
		return &t.Root
	}
	r, hit := p.cacheSlot(t, id)
	if !hit || r.edited == nil {
		p.reads++
		*r = recentPage{tree: t, id: id, edited: p.store.edit(p.scope, id)}
	}
	return r.edited
}

// add stores a new page. Unlike edit, it does not look for one on disk.
func (p *pager) add(id int64, entries Page) { p.store.add(p.scope, id, entries) }

func (p *pager) delete(t *Tree, id int64) {
	r, hit := p.cacheSlot(t, id)
	if hit {
		*r = recentPage{}
	}
	p.store.delete(p.scope, id)
}

// grow returns a page with room for so many more bytes, if it is neither empty nor to be larger than PageBytes.
// Nothing may point into the old page afterwards.
func (p *pager) grow(old Page, more int) Page {
	size := len(old) + more
	if size <= cap(old) || len(old) == 0 || size > PageBytes {
		return old
	}
	var grown Page
	class := bits.Len(uint(size - 1))
	if class < pageBits && len(p.spare[class]) > 0 {
		last := len(p.spare[class]) - 1
		grown, p.spare[class] = p.spare[class][last], p.spare[class][:last]
	} else {
		grown = make(Page, 0, 1<<class)
	}
	grown = append(grown, old...)
	if class := bits.TrailingZeros(uint(cap(old))); cap(old) == 1<<class && len(p.spare[class]) < maxSparePages {
		p.spare[class] = append(p.spare[class], old[:0])
	}
	return grown
}
