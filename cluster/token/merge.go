package token

import "slices"

// Names returns the names of all tokens, sorted.
func (b *Book) Names() (names []string) {
	for _, t := range b.list() {
		names = append(names, t.Name)
	}
	return names
}

// Merge adds the tokens of another Book whose names and IDs are free, its reserved names and its ended sessions.
func (b *Book) Merge(other *Book) {
	other.mu.Lock()
	defer other.mu.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, t := range other.tokens {
		i, there := b.find(t.Name)
		if !there && (t.ID == "" || b.indexOfID(t.ID) < 0) {
			b.tokens = slices.Insert(b.tokens, i, t)
		}
	}
	for name, id := range other.reserved {
		_, there := b.find(name)
		if !there && b.reserved[name] == "" {
			b.reserve(Token{Name: name, ID: id})
		}
	}
	for hash, all := range other.ended {
		for _, expires := range all {
			b.ended.add(session{hash, expires})
		}
	}
}
