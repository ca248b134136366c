package token

import (
	"slices"
	"strings"
)

// This file implements logout. A browser session is a signed text that is not stored (session.go), so deleting the
// cookie would leave any copy of it valid. A logout therefore adds the session to a deny list in the Raft state
// machine. A session is identified by the hash of its token and by its expiry time.
//
// Invariants:
//   - A session that was logged out is rejected until it expires. Only then is it pruned from the list.
//   - The list keeps only the newest maxLoggedOut sessions of each token, so that no user can grow the state without
//     limit. A full list also rejects all older sessions, so a session that is dropped from it stays logged out.

// A logOutCommand is the log entry that ends a session.
type logOutCommand struct {
	session
	At int64 `json:"at_us"` // the leader's time, by which all replicas prune the same sessions
}

// LogOut ends a session and all copies of it. It does nothing for other credentials.
func (k *Keeper) LogOut(credential string) error {
	e := logOutCommand{At: k.now().UnixMicro()}
	signed, ok := strings.CutPrefix(credential, sessionPrefix)
	if ok && k.verify(sessionPurpose, signed, &e.session) {
		return k.append(entry{LogOut: &e})
	}
	return nil
}

// loggedOutSessions is the deny list. It maps each session.Hash to the sorted values of session.Expires.
type loggedOutSessions map[string][]int64

const maxLoggedOut = 100

func (e *loggedOutSessions) add(s session) {
	if *e == nil {
		*e = loggedOutSessions{}
	}
	all := (*e)[s.Hash]
	i, found := slices.BinarySearch(all, s.Expires)
	if !found {
		all = slices.Insert(all, i, s.Expires)
	}
	(*e)[s.Hash] = all[max(0, len(all)-maxLoggedOut):] // keeps the newest
}

// prune forgets the sessions that expired before a time.
func (e *loggedOutSessions) prune(at int64) {
	for hash, all := range *e {
		i, _ := slices.BinarySearch(all, at)
		if i < len(all) {
			(*e)[hash] = all[i:]
		} else {
			delete(*e, hash)
		}
	}
}

// isLoggedOut reports whether a session is in the deny list, or is older than all sessions of a full list.
func (b *Book) isLoggedOut(s session) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.loggedOut[s.Hash]
	return slices.Contains(all, s.Expires) || len(all) == maxLoggedOut && s.Expires < all[0]
}
