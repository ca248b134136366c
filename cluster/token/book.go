package token

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file is the Raft state machine that stores a cluster's access tokens and its users of single sign-on. A Keeper
// proposes the changes, and every job manager applies them to its Book.
//
// Invariants:
//   - Only the SHA-256 hash of a token is stored, never the token.
//   - Names are unique, and the tokens are sorted by name.
//   - Apply is deterministic. It reads no clock: all times come from the entries.
//   - An entry may be applied twice, because an append with an unknown outcome may be repeated.
//   - A snapshot has the oldest format that can hold the state, so that older versions can read it during an upgrade.
//
// Format: docs/internals/format/raft.md.

// Machine is the name under which a Book is added to cluster.Machines.
const Machine = "tokens"

// A Token is the stored record of an access token. A user of single sign-on is a Token too. A user's Hash is that of a
// random text which nobody knows, so only sessions refer to it.
type Token struct {
	Name    string `json:"name"`
	Role    Role   `json:"role"`
	Hash    string `json:"hash"` // SHA-256, in hex
	Created int64  `json:"created_us"`
	Expires int64  `json:"expires_us,omitempty"` // 0: never

	ID     string   `json:"id,omitempty"` // see Caller.ID
	Groups []string `json:"groups,omitempty"`
	// Replaced has the hashes from before rotations, each with the time until which it is valid.
	Replaced map[string]int64 `json:"replaced,omitempty"`
	// Expired has the roles of the expired tokens whose name this one has taken, by their IDs. Their work goes on.
	Expired map[string]Role `json:"expired,omitempty"`
}

// hasHash reports whether a hash is the current one of t, or one that a rotation has replaced. It ignores expiry.
func (t *Token) hasHash(hash string) bool {
	_, replaced := t.Replaced[hash]
	return replaced || t.Hash == hash
}

// expired reports whether t has expired at a time, in microseconds since 1970.
func (t *Token) expired(at int64) bool { return t.Expires != 0 && at >= t.Expires }

// An entry is one command in the Raft log. Exactly one field is set.
type entry struct {
	Create *Token         `json:"create,omitempty"`
	Revoke *revokeCommand `json:"revoke,omitempty"`

	Issue  *Token         `json:"issue,omitempty"` // Create with an ID
	Rotate *rotateCommand `json:"rotate,omitempty"`
	SignOn *Token         `json:"sign_on,omitempty"`
	LogOut *logOutCommand `json:"log_out,omitempty"`
}

// A revokeCommand removes a token. It has the hash as well as the name, so that a duplicate does not remove a newer
// token of that name.
type revokeCommand struct {
	Name string `json:"name"`
	Hash string `json:"hash"`
	// Release lets another user take the name. An older version, which reserves no names, ignores it.
	Release bool `json:"release,omitempty"`
}

// A Book is the replicated store of tokens. It implements cluster.Applier.
type Book struct {
	mu        sync.Mutex
	tokens    []Token           // sorted by name; guarded by mu; their slices and maps are never modified
	loggedOut loggedOutSessions // guarded by mu
	// reserved maps the names that users had before they were renamed or revoked to their IDs. It is guarded by mu.
	reserved map[string]string

	// signOnMu is held by the leader from the check of a user's name until the entry is applied. It is taken before mu.
	signOnMu sync.Mutex
}

// Apply applies one entry. It returns nil, a refusal, or an error, which stops this replica from applying the log.
func (b *Book) Apply(raw []byte) any {
	var e entry
	if err := json.Unmarshal(raw, &e); err != nil {
		return fmt.Errorf("token: entry is damaged: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e.Create = cmp.Or(e.Create, e.Issue)
	switch {
	case e.Rotate != nil:
		return b.applyRotate(e.Rotate)
	case e.SignOn != nil:
		return b.applySignOn(*e.SignOn)
	case e.LogOut != nil:
		b.loggedOut.prune(e.LogOut.At)
		b.loggedOut.add(e.LogOut.session)
	case e.Create != nil:
		i, found := b.searchName(e.Create.Name)
		switch {
		case found && b.tokens[i].Hash == e.Create.Hash: // a duplicate of this entry was already applied
		case found && !b.tokens[i].expired(e.Create.Created):
			return refusal(fmt.Sprintf("there is a token named %s already: choose another --name, or replace it with weir token rotate %s", e.Create.Name, e.Create.Name))
		case found: // the name of an expired token can be reused
			b.tokens[i] = *e.Create
		default:
			b.tokens = slices.Insert(b.tokens, i, *e.Create)
		}
	case e.Revoke != nil:
		i, found := b.searchName(e.Revoke.Name)
		if found && b.tokens[i].hasHash(e.Revoke.Hash) {
			b.reserveName(b.tokens[i])
			b.tokens = slices.Delete(b.tokens, i, i+1)
		}
		if e.Revoke.Release {
			delete(b.reserved, e.Revoke.Name)
		}
	default:
		return errors.New("token: the log has an entry that this weir does not know: use the newer weir that wrote it")
	}
	return nil
}

// A refusal says why an entry was rejected. It is deliberately not an error, which would stop the replica.
type refusal string

// searchName returns the index at which a name is, or would be inserted. b.mu must be held.
func (b *Book) searchName(name string) (int, bool) {
	return slices.BinarySearchFunc(b.tokens, name, func(t Token, name string) int { return strings.Compare(t.Name, name) })
}

// Snapshot returns the encoded state in the oldest version that can hold it, and nothing while it is empty.
func (b *Book) Snapshot() ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := snapshot{Version: 1, Tokens: b.tokens, Ended: b.loggedOut, Reserved: b.reserved}
	switch {
	case len(b.loggedOut)+len(b.reserved) > 0,
		slices.ContainsFunc(b.tokens, func(t Token) bool { return t.ID != "" || t.Replaced != nil }):
		s.Version = 2
	case len(b.tokens) == 0:
		return nil, nil
	}
	return json.Marshal(s)
}

type snapshot struct {
	Version int               `json:"version"`
	Tokens  []Token           `json:"tokens"`
	Ended   loggedOutSessions `json:"ended,omitempty"`

	Reserved map[string]string `json:"reserved,omitempty"`
}

// Restore replaces the state.
func (b *Book) Restore(raw []byte) error {
	var s snapshot
	if len(raw) > 0 {
		if err := json.Unmarshal(raw, &s); err != nil {
			return fmt.Errorf("token: snapshot is damaged: %w", err)
		}
		if s.Version != 1 && s.Version != 2 {
			return fmt.Errorf("token: snapshot has version %d, this weir reads 1 and 2: use a newer weir", s.Version)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.tokens, b.loggedOut, b.reserved = s.Tokens, s.Ended, s.Reserved
	return nil
}

func (b *Book) list() []Token {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.tokens)
}

// findFirst returns the first token that matches.
func (b *Book) findFirst(matches func(*Token) bool) (Token, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.tokens {
		if matches(&b.tokens[i]) {
			return b.tokens[i], true
		}
	}
	return Token{}, false
}

// String returns the message for a token that has expired.
func (t *Token) String() string {
	return fmt.Sprintf("the token of %s expired at %s", t.Name, time.UnixMicro(t.Expires).UTC().Format(time.RFC3339))
}
