package maintenance

import (
	"slices"
	"strings"
	"sync"
)

// The slots of the process. Compactions have their own, so that they cannot keep the short tasks waiting.
var (
	compactionSlots = &slotPool{size: 4}
	otherSlots      = &slotPool{size: 32}
)

// A slotPool limits how many tasks run at once. A store without a running task gets a slot beyond that limit, because
// the others may be held by a store that hangs.
type slotPool struct {
	size int

	mu      sync.Mutex
	holders []string // the store of each running task
}

func (p *slotPool) tryAcquire(store string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.holders) >= p.size && slices.Contains(p.holders, store) {
		return false
	}
	p.holders = append(p.holders, store)
	return true
}

func (p *slotPool) release(store string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.holders, store)
	p.holders = slices.Delete(p.holders, i, i+1)
}

// storeOf returns a location without its path. The options stay, because they may name the endpoint. All local folders
// count as one store.
func storeOf(location string) string {
	scheme, rest, isURL := strings.Cut(location, "://")
	if !isURL || scheme == "file" {
		return ""
	}
	rest, options, _ := strings.Cut(rest, "?")
	bucket, _, _ := strings.Cut(rest, "/")
	return scheme + "://" + bucket + "?" + options
}
