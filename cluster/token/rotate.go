package token

import (
	"cmp"
	"fmt"
	"time"
)

// This file rotates an access token: it issues a new token under the same name and ID, and lets the old one stay valid
// for an overlap, during which clients can switch. Keeper.Rotate proposes the change, and Book.applyRotate applies it
// on every replica.
//
// Invariants:
//   - A rotation never extends the life of an earlier token. Each ends at its own expiry, or with the earliest overlap.
//   - A rotation names the hash that it replaces, like a compare-and-swap. Of two concurrent rotations, one is refused.

// A rotateCommand is the log entry that replaces the token with the hash From.
type rotateCommand struct {
	From  string `json:"from"`
	To    Token  `json:"to"`
	Until int64  `json:"until_us"` // when the overlap ends for all earlier tokens of the name
}

// Rotate replaces a token, even an expired one, and returns the new one. Earlier tokens of the name stay valid for at
// most the overlap, and have the new role meanwhile. A zero role or lifetime means that of the old token.
func (k *Keeper) Rotate(name string, role Role, lifetime, overlap time.Duration) (string, error) {
	old, err := k.findByName(name)
	switch {
	case err != nil:
		return "", err
	case old.IsUser():
		return "", fmt.Errorf("%s uses single sign-on and has no token: weir token revoke ends their sessions", name)
	case overlap < 0:
		return "", fmt.Errorf("the overlap %v is negative: 0 ends the old token at once", overlap)
	case lifetime == 0 && old.Expires != 0:
		lifetime = time.Duration(max(1, old.Expires-old.Created)) * time.Microsecond
	}
	secret, t, err := k.mint(name, cmp.Or(role, old.Role), lifetime)
	if err != nil {
		return "", err
	}
	until := t.Created + overlap.Microseconds()
	return secret, k.append(entry{Rotate: &rotateCommand{From: old.Hash, To: t, Until: until}})
}

// applyRotate returns nil or a refusal. b.mu must be held.
func (b *Book) applyRotate(r *rotateCommand) any {
	i, found := b.searchName(r.To.Name)
	switch {
	case found && b.tokens[i].hasHash(r.To.Hash): // a duplicate of this entry was already applied
		return nil
	case !found || b.tokens[i].Hash != r.From:
		return refusal(fmt.Sprintf("the token of %s was rotated or revoked meanwhile: see weir token list", r.To.Name))
	}
	old, t := b.tokens[i], r.To
	limit := min(r.Until, cmp.Or(old.Expires, r.Until)) // an Expires of 0 means never
	t.ID, t.Expired, t.Replaced = old.ID, old.Expired, map[string]int64{old.Hash: limit}
	for hash, until := range old.Replaced {
		if until > t.Created { // hashes whose overlap has ended are dropped
			t.Replaced[hash] = min(until, limit)
		}
	}
	b.tokens[i] = t
	return nil
}
