package token

import (
	"slices"
	"strings"
)

// logOutCommand ends a session.
type logOutCommand struct {
	session
	At int64 `json:"at_us"`
}

// LogOut ends a session and all copies of it. It does nothing for other credentials, or before the cluster is upgraded.
func (k *Keeper) LogOut(credential string) error {
	e := logOutCommand{At: k.now().UnixMicro()}
	signed, ok := strings.CutPrefix(credential, sessionPrefix)
	if ok && k.verify(sessionPurpose, signed, &e.session) && k.checkUpgraded() == nil {
		return k.append(entry{LogOut: &e})
	}
	return nil
}

// loggedOutSessions has the sessions that were logged out and have not expired: for each session.Hash, the sorted values of
// session.Expires. A list of maxEnded also ends all older sessions, so that no user can grow the state without a limit.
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
	(*e)[s.Hash] = all[max(0, len(all)-maxLoggedOut):]
}

// prune forgets the sessions that have expired at a time.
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

func (b *Book) isLoggedOut(s session) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.loggedOut[s.Hash]
	return slices.Contains(all, s.Expires) || len(all) == maxLoggedOut && s.Expires < all[0]
}
