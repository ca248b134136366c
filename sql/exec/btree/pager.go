package btree

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/stream"
)

// This file reads and writes the pages of B+ trees in keyed state. Every page but a root is one entry of a map state
// (Flink's MapState), under its page ID. The root is part of the Tree itself.
//
// A pager caches the pages that it has used, to save lookups in the map state. That cache is only valid during one call
// of the operator, because the state backend may evict pages between calls. Begin therefore clears it.

// Stored: schemas have the name storedPage and its exported fields. Never rename them.
type storedPage struct{ Entries Page }

// HeapBytes reports the memory that counts against the state budget.
func (p *storedPage) HeapBytes() int { return cap(p.Entries) }

// Pages is the default map state for the pages of all trees of a key, except their roots.
var Pages = stream.NewMap[int64, storedPage]("pages")

// A pageStore is a map state that holds pages by ID.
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

// StoredPages has the pages of one key, as a checkpoint has them in Pages.
type StoredPages map[int64]storedPage

// readOnlyPages is a pageStore outside of a job. Its other methods must not be called.
type readOnlyPages struct {
	pageStore
	pages StoredPages
}

func (r readOnlyPages) read(_ stream.Scope, id int64, _ bool) Page { return r.pages[id].Entries }

// getOrPeek reads an entry of a map state. Without cache, an entry that is read from disk is not kept in memory.
func getOrPeek[V any](m *stream.MapState[int64, V], s stream.Scope, id int64, cache bool) (v V) {
	if cache {
		v, _ = m.Get(s, id)
	} else {
		v, _ = m.Peek(s, id)
	}
	return v
}

// RootPage is the page ID that stands for the root.
const RootPage = 0

// A pager finds the pages of the current key's trees.
type pager struct {
	store pageStore // nil: Pages
	scope stream.Scope
	reads int // lookups in the map state during this call

	// recent is a direct-mapped cache of the pages that this call has used. Most rows of a hot key need the same few.
	recent [128]recentPage

	// spare has free lists of the buffers that pages have outgrown, indexed by the logarithm of their capacity.
	spare [pageBits][]Page
}

type recentPage struct {
	tree   *Tree
	id     int64
	read   Page
	edited *Page // nil unless it is open for writing
}

const (
	// maxCachedReads limits the pages that one call's reads keep in memory, since nothing is evicted during a call.
	maxCachedReads = 4096

	maxSparePages = 256 // in each free list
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

// BeginStored is Begin for reading the trees of a key of a checkpoint.
func (p *pager) BeginStored(pages StoredPages) {
	p.store = readOnlyPages{pages: pages}
	p.Begin(p.scope)
}

// cacheSlot returns the slot of a page in recent, and whether the page is in it.
func (p *pager) cacheSlot(t *Tree, id int64) (r *recentPage, hit bool) {
	// Page IDs repeat across keys, so the tree's address is part of the hash. The factor is that of Fibonacci hashing.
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

// add stores a new page. Unlike Edit, it does not look for an existing one on disk.
func (p *pager) add(id int64, entries Page) { p.store.add(p.scope, id, entries) }

func (p *pager) delete(t *Tree, id int64) {
	r, hit := p.cacheSlot(t, id)
	if hit {
		*r = recentPage{}
	}
	p.store.delete(p.scope, id)
}

// grow returns the page with capacity for more bytes, and recycles its old buffer, so nothing may point into the old
// page afterwards. An empty page, or one that would exceed PageBytes, is returned as it is.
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
	class = bits.TrailingZeros(uint(cap(old)))
	if cap(old) == 1<<class && len(p.spare[class]) < maxSparePages {
		p.spare[class] = append(p.spare[class], old[:0])
	}
	return grown
}
