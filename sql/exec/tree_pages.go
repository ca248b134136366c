package exec

import (
	"math/bits"
	"unsafe"

	"github.com/weirstream/weir/stream"
)

type storedPage struct{ Entries page }

// HeapBytes is for the state budget.
func (p *storedPage) HeapBytes() int { return cap(p.Entries) }

// treePages has the pages of all trees of a key, but for their roots.
var treePages = stream.NewMap[int64, storedPage]("pages")

// A pageStore is a map state that has pages by their numbers.
type pageStore interface {
	read(s stream.Scope, id int64, cache bool) page
	edit(s stream.Scope, id int64) *page
	add(s stream.Scope, id int64, entries page)
	delete(s stream.Scope, id int64)
}

// ownPages is treePages as a pageStore.
type ownPages struct{}

func (ownPages) read(s stream.Scope, id int64, cache bool) page {
	return getOrPeek(treePages, s, id, cache).Entries
}

func (ownPages) edit(s stream.Scope, id int64) *page { return &treePages.Edit(s, id).Entries }
func (ownPages) add(s stream.Scope, id int64, entries page) {
	treePages.Put(s, id, storedPage{entries})
}
func (ownPages) delete(s stream.Scope, id int64) { treePages.Delete(s, id) }

func getOrPeek[V any](m *stream.MapState[int64, V], s stream.Scope, id int64, cache bool) (v V) {
	if cache {
		v, _ = m.Get(s, id)
	} else {
		v, _ = m.Peek(s, id)
	}
	return v
}

// rootPage stands for the root among the numbers of pages.
const rootPage = 0

// A pager finds the pages of the current key's trees.
type pager struct {
	store pageStore // nil: treePages
	scope stream.Scope
	reads int // from the map state, in this call

	// recent has pages that this call has used. A hot key needs the same few for most rows.
	recent [128]recentPage

	// spare has the memory of pages that have outgrown it, by the logarithm of its size.
	spare [pageBits][]page
}

type recentPage struct {
	tree   *tree
	id     int64
	read   page
	edited *page // nil unless it is open for writing
}

const (
	// cachedReads is how many pages one call may bring into memory, where nothing is evicted until the call returns.
	cachedReads = 4096

	sparePages = 256 // of each size
)

// begin must be called at the start of each call of the processor.
func (p *pager) begin(scope stream.Scope) {
	if p.reads > 0 {
		clear(p.recent[:])
	}
	if p.store == nil {
		p.store = ownPages{}
	}
	p.scope, p.reads = scope, 0
}

// slot returns the place of a page in recent, and whether it is there.
func (p *pager) slot(t *tree, id int64) (r *recentPage, hit bool) {
	mixed := (uint64(uintptr(unsafe.Pointer(t))) + uint64(id)) * 0x9e3779b97f4a7c15
	r = &p.recent[mixed>>32%uint64(len(p.recent))]
	return r, r.tree == t && r.id == id
}

func (p *pager) read(t *tree, id int64) page {
	if id == rootPage {
		return t.Root
	}
	r, hit := p.slot(t, id)
	switch {
	case hit && r.edited != nil:
		return *r.edited
	case hit:
		return r.read
	}
	p.reads++
	*r = recentPage{tree: t, id: id, read: p.store.read(p.scope, id, p.reads <= cachedReads)}
	return r.read
}

// edit returns a page for writing.
func (p *pager) edit(t *tree, id int64) *page {
	if id == rootPage {
		return &t.Root
	}
	r, hit := p.slot(t, id)
	if !hit || r.edited == nil {
		p.reads++
		*r = recentPage{tree: t, id: id, edited: p.store.edit(p.scope, id)}
	}
	return r.edited
}

// add stores a new page. Unlike edit, it does not look for one on disk.
func (p *pager) add(id int64, entries page) { p.store.add(p.scope, id, entries) }

func (p *pager) delete(t *tree, id int64) {
	r, hit := p.slot(t, id)
	if hit {
		*r = recentPage{}
	}
	p.store.delete(p.scope, id)
}

// roomy returns a page with room for so many more bytes, if it is neither empty nor to be larger than pageBytes. Nothing
// may point into the old page afterwards.
func (p *pager) roomy(old page, more int) page {
	size := len(old) + more
	if size <= cap(old) || len(old) == 0 || size > pageBytes {
		return old
	}
	var grown page
	class := bits.Len(uint(size - 1))
	if class < pageBits && len(p.spare[class]) > 0 {
		last := len(p.spare[class]) - 1
		grown, p.spare[class] = p.spare[class][last], p.spare[class][:last]
	} else {
		grown = make(page, 0, 1<<class)
	}
	grown = append(grown, old...)
	if class := bits.TrailingZeros(uint(cap(old))); cap(old) == 1<<class && len(p.spare[class]) < sparePages {
		p.spare[class] = append(p.spare[class], old[:0])
	}
	return grown
}
