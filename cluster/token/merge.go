package token

import "slices"

// This file merges the tokens of a backup into those of a running cluster, for a restore that keeps the existing
// tokens. No token of the running cluster is replaced, and names and IDs stay unique. A token of the backup is added
// even if the running cluster has revoked it, or has reserved its name for another user. A session that was logged out
// on either side stays logged out.

// Names returns the names of all tokens, sorted.
func (b *Book) Names() (names []string) {
	for _, t := range b.list() {
		names = append(names, t.Name)
	}
	return names
}

// Merge adds the tokens of another Book whose names and IDs are not in use, its reserved names that are free, and its
// logged-out sessions.
func (b *Book) Merge(other *Book) {
	other.mu.Lock()
	defer other.mu.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, t := range other.tokens {
		i, found := b.searchName(t.Name)
		if !found && (t.ID == "" || b.indexOfID(t.ID) < 0) {
			b.tokens = slices.Insert(b.tokens, i, t)
		}
	}
	for name, id := range other.reserved {
		_, found := b.searchName(name)
		if !found && b.reserved[name] == "" {
			b.reserveName(Token{Name: name, ID: id})
		}
	}
	for hash, all := range other.loggedOut {
		for _, expires := range all {
			b.loggedOut.add(session{hash, expires})
		}
	}
}
