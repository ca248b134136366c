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

// rootPage stands for the root among the numbers of pages.
const rootPage = 0

// A pager finds the pages of the current key's trees.
type pager struct {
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
	var stored storedPage
	if p.reads++; p.reads <= cachedReads {
		stored, _ = treePages.Get(p.scope, id)
	} else {
		stored, _ = treePages.Peek(p.scope, id)
	}
	*r = recentPage{tree: t, id: id, read: stored.Entries}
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
		*r = recentPage{tree: t, id: id, edited: &treePages.Edit(p.scope, id).Entries}
	}
	return r.edited
}

// add stores a new page. Unlike edit, it does not look for one on disk.
func (p *pager) add(id int64, entries page) { treePages.Put(p.scope, id, storedPage{entries}) }

func (p *pager) delete(t *tree, id int64) {
	if r, hit := p.slot(t, id); hit {
		*r = recentPage{}
	}
	treePages.Delete(p.scope, id)
}

// roomy returns a page with room for so many more bytes, if it is neither empty nor to be larger than pageBytes. Nothing
// may point into the old page afterwards.
func (p *pager) roomy(old page, more int) page {
	size := len(old) + more
	if size <= cap(old) || len(old) == 0 || size > pageBytes {
		return old
	}
	var grown page
	if class := bits.Len(uint(size - 1)); class < pageBits && len(p.spare[class]) > 0 {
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
