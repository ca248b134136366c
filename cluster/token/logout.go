package token

import (
	"slices"
	"strings"
)

// logOut ends a session.
type logOut struct {
	session
	At int64 `json:"at_us"`
}

// LogOut ends a session and all copies of it. It does nothing for other credentials, or before the cluster is upgraded.
func (k *Keeper) LogOut(said string) error {
	e := logOut{At: k.now().UnixMicro()}
	signed, ok := strings.CutPrefix(said, sessionPrefix)
	if ok && k.verify(sessionPurpose, signed, &e.session) && k.upgraded() == nil {
		return k.append(entry{LogOut: &e})
	}
	return nil
}

// endedSessions has the sessions that were logged out and have not expired: for each session.Hash, the sorted values of
// session.Expires. A list of maxEnded also ends all older sessions, so that no user can grow the state without a limit.
type endedSessions map[string][]int64

const maxEnded = 100

func (e *endedSessions) add(s session) {
	if *e == nil {
		*e = endedSessions{}
	}
	all := (*e)[s.Hash]
	i, there := slices.BinarySearch(all, s.Expires)
	if !there {
		all = slices.Insert(all, i, s.Expires)
	}
	(*e)[s.Hash] = all[max(0, len(all)-maxEnded):]
}

// prune forgets the sessions that have expired at a time.
func (e *endedSessions) prune(at int64) {
	for hash, all := range *e {
		i, _ := slices.BinarySearch(all, at)
		if i < len(all) {
			(*e)[hash] = all[i:]
		} else {
			delete(*e, hash)
		}
	}
}

func (b *Book) hasEnded(s session) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.ended[s.Hash]
	return slices.Contains(all, s.Expires) || len(all) == maxEnded && s.Expires < all[0]
}
