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

// This file detects that an external system is down, so that a job's status can show it. Connectors and operators retry
// failed requests on their own, so the job would otherwise just look slow. They report the outcome of each request
// here.
//
// Invariant: a system is reported only if its requests have failed for outageAfter without a single success. One
// success ends the outage at once.

const (
	// outageAfter is how long requests must keep failing before that is reported.
	outageAfter = 5 * time.Second
	// causeUpdateEvery limits how often the reported cause changes, because weir dev prints each new one.
	causeUpdateEvery = 30 * time.Second
)

// An outageTracker tracks the external systems of one operator whose last request has failed. It is safe for concurrent
// use.
type outageTracker struct {
	clock clock.Clock

	mu      sync.Mutex
	outages map[string]outage // by system; guarded by mu
}

type outage struct {
	began, updated time.Duration // monotonic times of the first failure and of cause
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

// failing describes the outages that have lasted for outageAfter, or returns "".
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
