package state

import (
	"sync"

	"github.com/weirstream/weir/dataflow"
)

// This file tracks which states may have rows in which key groups, with one bit for each pair. Operators ask Empty to
// skip scans that cannot find anything.
//
// Invariant: the answer errs only towards "may have rows". A bit is set before a row becomes visible, and deleting rows
// does not clear it. A restore sets the bits of all states in the restored key groups, because it does not read the
// files. Rebuilding the absence filter scans all rows, and makes the bits exact again.

// Empty reports whether the store certainly has no row of a state in a key group. It may be false although all such
// rows were deleted, or because restored files have not been scanned yet.
func (s *Store) Empty(state dataflow.StateID, group int) bool { return !s.presence.has(state, group) }

// presence is a set of bitmaps that are indexed by key group. It is safe for concurrent use.
type presence struct {
	mu       sync.RWMutex
	states   map[dataflow.StateID][]uint64 // the key groups in which each state may have rows
	anyState []uint64                      // the key groups in which every state may have rows
}

func hasBit(b []uint64, g int) bool { return g>>6 < len(b) && b[g>>6]&(1<<(g&63)) != 0 }

func setBit(b []uint64, g int) []uint64 {
	for g>>6 >= len(b) {
		b = append(b, 0)
	}
	b[g>>6] |= 1 << (g & 63)
	return b
}

func (p *presence) has(state dataflow.StateID, group int) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return hasBit(p.anyState, group) || hasBit(p.states[state], group)
}

// A stateGroup identifies the rows of one state in one key group.
type stateGroup struct {
	state dataflow.StateID
	group int
}

// add records that these pairs have rows.
func (p *presence) add(stateGroups []stateGroup) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.states == nil {
		p.states = map[dataflow.StateID][]uint64{}
	}
	for _, x := range stateGroups {
		p.states[x.state] = setBit(p.states[x.state], x.group)
	}
}

// addAll records that every state may have rows in the key groups r.
func (p *presence) addAll(r dataflow.KeyGroups) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for g := r.From; g < r.To; g++ {
		p.anyState = setBit(p.anyState, g)
	}
}

// replace records that only these pairs have rows.
func (p *presence) replace(stateGroups []stateGroup) {
	states := map[dataflow.StateID][]uint64{}
	for _, x := range stateGroups {
		states[x.state] = setBit(states[x.state], x.group)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.anyState, p.states = nil, states
}
