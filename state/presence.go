package state

import (
	"sync"

	"github.com/weirstream/weir/dataflow"
)

// Empty reports whether the store surely holds no row of the state in the group.
// False may mean that it did once, or that restored files were not looked at yet.
func (s *Store) Empty(state dataflow.StateID, group int) bool { return !s.presence.has(state, group) }

// presence knows in which groups a state may have rows.
type presence struct {
	mu       sync.RWMutex
	states   map[dataflow.StateID][]uint64 // bitmap of groups
	anyState []uint64                      // groups in which any state may have rows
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

// A stateGroup is a state in a group.
type stateGroup struct {
	state dataflow.StateID
	group int
}

// add says that there are rows at these places.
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

// addAll says that any state may have rows in these groups.
func (p *presence) addAll(r dataflow.KeyGroups) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for g := r.From; g < r.To; g++ {
		p.anyState = setBit(p.anyState, g)
	}
}

// replace says that there are rows at these places only.
func (p *presence) replace(stateGroups []stateGroup) {
	states := map[dataflow.StateID][]uint64{}
	for _, x := range stateGroups {
		states[x.state] = setBit(states[x.state], x.group)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.anyState, p.states = nil, states
}

// clear says that the groups are empty.
func (p *presence) clear(r dataflow.KeyGroups) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for g := r.From; g < r.To; g++ {
		if g>>6 < len(p.anyState) {
			p.anyState[g>>6] &^= 1 << (g & 63)
		}
		for _, b := range p.states {
			if g>>6 < len(b) {
				b[g>>6] &^= 1 << (g & 63)
			}
		}
	}
}
