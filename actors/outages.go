package actors

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

const (
	// outageAfter is how long after a failure a request must have succeeded for the failure to go unreported.
	outageAfter = 5 * time.Second
	// causeUpdateEvery limits how often the cause of an outage changes, because weir dev prints each new one.
	causeUpdateEvery = 30 * time.Second
)

// outageTracker tracks the external systems of one operator whose last request has failed. Any goroutine may use it.
type outageTracker struct {
	clock clock.Clock

	mu      sync.Mutex
	outages map[string]outage // by system; guarded by mu
}

type outage struct {
	began, updated time.Duration // monotonic
	cause          error
}

// report is a spi.RequestObserver.
func (r *outageTracker) report(system string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		delete(r.outages, system)
		return
	}
	if r.outages == nil {
		r.outages = map[string]outage{}
	}
	now := r.clock.Monotonic()
	switch o, known := r.outages[system]; {
	case !known:
		r.outages[system] = outage{now, now, err}
	case now-o.updated >= causeUpdateEvery:
		r.outages[system] = outage{o.began, now, err}
	}
}

// failing describes the outages that have lasted, or returns "".
func (r *outageTracker) failing() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []string
	for _, system := range slices.Sorted(maps.Keys(r.outages)) {
		o := r.outages[system]
		if r.clock.Monotonic()-o.began >= outageAfter {
			all = append(all, fmt.Sprintf("requests to %s fail: %v", system, o.cause))
		}
	}
	return strings.Join(all, "; ")
}
