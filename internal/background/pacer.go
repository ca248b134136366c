package background

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// restFactor makes paced work take half a percent of the time.
const restFactor = 200

// Rest returns how long to pause after work that took some time, between two bounds.
func Rest(took, least, most time.Duration) time.Duration {
	return min(max(restFactor*took, least), most)
}

// A Pacer runs one piece of work at a time, with a Rest after each. It has no timer, so nothing runs unless somebody asks.
type Pacer struct {
	mu          sync.Mutex
	running     bool
	ended, rest time.Duration // of the last run
}

// Pace says when work may run.
type Pace struct {
	Least, Most time.Duration // of the rest after it
	// Urgent ends the rest before it. Run then waits for the work until its context ends.
	Urgent bool
}

// Run starts work in a goroutine, unless earlier work is still running or the rest after it has not ended.
func (p *Pacer) Run(ctx context.Context, pace Pace, work func()) {
	began := clock.Wall().Monotonic()
	p.mu.Lock()
	starts := !p.running && (pace.Urgent || p.rest == 0 || began-p.ended >= p.rest)
	p.running = p.running || starts
	p.mu.Unlock()
	if !starts {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
		ended := clock.Wall().Monotonic()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.running, p.ended, p.rest = false, ended, Rest(ended-began, pace.Least, pace.Most)
	}()
	if pace.Urgent {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}
