package token

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/regex"
)

// This file records the users who log in by single sign-on (OpenID Connect). Each is stored as a Token whose ID is
// derived from the provider's issuer and subject. Every login updates the user's name, role and groups, and returns a
// session.
//
// Invariants:
//   - The ID identifies a user, and their name may change.
//   - No other user can log in under a name that a user has had, even after a rename or a revocation, until an admin
//     releases it. Views filter rows by name and projects grant rights by name, but the provider may give an email
//     address to somebody else, or let anybody enter it.
//   - A user cannot take the name of an access token.

const userPrefix = "user:"

// UserID returns the ID of a subject of an OpenID provider.
func UserID(issuer, subject string) string { return userPrefix + hash(issuer+"\n"+subject) }

// IsUser reports whether t is a user of single sign-on.
func (t *Token) IsUser() bool { return strings.HasPrefix(t.ID, userPrefix) }

var validUserName = regex.Lazy(`^[\pL\pN_][\pL\pN._@+'#-]{0,253}$`)

// SignOn records a user whom the OpenID provider has identified, and returns a session. Their other sessions and their
// DAGs get the new name, role and groups too. A user without a role is refused and revoked, so that those lose their
// rights.
func (k *Keeper) SignOn(who Caller) (string, error) {
	sameUser := func(t *Token) bool { return t.ID == who.ID }
	if who.Role == Anyone {
		err := fmt.Errorf("none of the groups %q of %s has a role in this cluster: ask its admin", who.Groups, who.Name)
		if t, ok := k.Book.findFirst(sameUser); ok {
			err = errors.Join(err, k.append(entry{Revoke: &revokeCommand{Name: t.Name, Hash: t.Hash}}))
		}
		return "", err
	}
	if !validUserName().MatchString(who.Name) || who.Name == anonymousName || who.Name == "public" {
		return "", fmt.Errorf("a user cannot be named %q: choose another claim with --oidc-name-claim", who.Name)
	}
	// The name is checked here and not in applySignOn, which must replay the entries of older versions as they were
	// first applied. The lock keeps two logins from both passing the check.
	k.Book.signOnMu.Lock()
	defer k.Book.signOnMu.Unlock()
	owner := k.Book.ownerOfName(who.Name)
	if owner != "" && owner != who.ID {
		return "", fmt.Errorf("the name %s belongs to another account of the OpenID provider: if it should be yours, "+
			"with its rows in views and its grants in projects, ask an admin to run weir token revoke %[1]s --release-name",
			who.Name)
	}
	t := Token{Name: who.Name, Role: who.Role, ID: who.ID, Groups: who.Groups}
	t.Hash, t.Created = hash(rand.Text()), k.now().UnixMicro() // nobody knows the text behind this hash
	if err := k.append(entry{SignOn: &t}); err != nil {
		return "", err
	}
	// Read the record back, because a returning user keeps their earlier hash.
	t, ok := k.Book.findFirst(sameUser)
	if !ok {
		return "", fmt.Errorf("%s was revoked during the login: log in again", who.Name)
	}
	return k.newSession(t.Hash)
}

// Release is like Revoke, but also lets another user take the name. It also accepts a name that is only reserved.
func (k *Keeper) Release(name string) error {
	t, err := k.findByName(name)
	if err != nil && k.Book.ownerOfName(name) == "" {
		return err
	}
	return k.append(entry{Revoke: &revokeCommand{Name: name, Hash: t.Hash, Release: true}})
}

// ownerOfName returns the ID of the user who has or had a name, or "".
func (b *Book) ownerOfName(name string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	i, found := b.searchName(name)
	if found && b.tokens[i].IsUser() {
		return b.tokens[i].ID
	}
	return b.reserved[name]
}

// reserveName reserves the name of a user who is about to lose it. It ignores access tokens. b.mu must be held.
func (b *Book) reserveName(t Token) {
	if !t.IsUser() {
		return
	}
	if b.reserved == nil {
		b.reserved = map[string]string{}
	}
	b.reserved[t.Name] = t.ID
}

// applySignOn adds or updates a user, and returns nil or a refusal. b.mu must be held.
func (b *Book) applySignOn(user Token) any {
	named, found := b.searchName(user.Name)
	if found && !b.tokens[named].IsUser() {
		return refusal(fmt.Sprintf("a token has the name %s: ask an admin to run weir token revoke %[1]s", user.Name))
	}
	known := b.indexOfID(user.ID)
	if known >= 0 { // a returning user keeps the hash to which their sessions refer
		user.Hash, user.Created = b.tokens[known].Hash, b.tokens[known].Created
		b.reserveName(b.tokens[known])
	}
	delete(b.reserved, user.Name)
	// The provider may have renamed this user, so their old record is found by ID. In an entry of an older version they
	// may also have another user's name, and then replace that user.
	b.tokens = slices.DeleteFunc(b.tokens, func(t Token) bool { return t.ID == user.ID || t.Name == user.Name })
	i, _ := b.searchName(user.Name)
	b.tokens = slices.Insert(b.tokens, i, user)
	return nil
}

func (b *Book) indexOfID(id string) int {
	return slices.IndexFunc(b.tokens, func(t Token) bool { return t.ID == id })
}
