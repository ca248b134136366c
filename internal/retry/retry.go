package retry

import (
	"context"
	"math"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A Policy says how often and how far apart work is tried. A limit of zero means no limit.
type Policy struct {
	First  time.Duration // the pause after the first try; each later pause is twice the one before
	Max    time.Duration // the longest pause
	Tries  int           // the most tries, including the first
	Within time.Duration // a try that ends later than this after the start is the last

	// Jitter returns a number in [0, 1) that shortens a wait by up to a half. If it is nil, waits are exact.
	Jitter func() float64

	// Sleep waits in place of the clock, if it is not nil.
	Sleep func(context.Context, time.Duration) error

	shares float64 // if not zero, every pause is divided by it; see Spread
}

// Every returns a policy with a constant pause and no limits.
func Every(pause time.Duration) Policy { return Policy{First: pause, Max: pause} }

// Spread returns a policy with a number of retries after the first try, whose doubling pauses add up to total.
func Spread(retries int, total time.Duration) Policy {
	return Policy{First: total, Tries: retries + 1, shares: math.Ldexp(1, retries) - 1}
}

// Pause returns the pause after a try, without jitter. Tries are counted from 1.
func (p Policy) Pause(try int) time.Duration {
	limit := p.Max
	if limit <= 0 {
		limit = math.MaxInt64
	}
	pause := math.Ldexp(float64(p.First), max(try, 1)-1) / max(p.shares, 1)
	if pause >= float64(limit) {
		return limit
	}
	return time.Duration(pause)
}

// Do calls f until it succeeds, its error is not transient, a limit is reached, or ctx ends. It calls f at least
// once, and returns the result of the last call.
func (p Policy) Do(ctx context.Context, c clock.Clock, transient func(error) bool, f func() error) error {
	loop := p.Start(c)
	for {
		err := f()
		if err == nil || !transient(err) || loop.Last() || loop.Wait(ctx) != nil {
			return err
		}
	}
}

// Always tells Do that every error is transient.
func Always(error) bool { return true }

// A Loop counts the tries of one piece of work. It does not enforce the limits: a caller whose policy has any asks
// Last before it waits.
type Loop struct {
	policy Policy
	clock  clock.Clock
	try    int
	began  time.Duration // monotonic; set only if the policy has a time limit
}

// Start returns a loop that is at its first try.
func (p Policy) Start(c clock.Clock) Loop {
	l := Loop{policy: p, clock: c}
	l.Reset()
	return l
}

// Reset goes back to the first try, as a caller does when its work has made progress.
func (l *Loop) Reset() {
	l.try = 1
	if l.policy.Within > 0 {
		l.began = l.clock.Monotonic()
	}
}

// Try returns the number of the current try, counted from 1.
func (l *Loop) Try() int { return l.try }

// Last reports whether the policy allows no try after the current one.
func (l *Loop) Last() bool {
	p := &l.policy
	return p.Tries > 0 && l.try >= p.Tries || p.Within > 0 && l.clock.Monotonic()-l.began > p.Within
}

// Pause returns the pause after the current try, without jitter.
func (l *Loop) Pause() time.Duration { return l.policy.Pause(l.try) }

// Wait pauses, and begins the next try. If ctx ends first, Wait returns its cause.
func (l *Loop) Wait(ctx context.Context) error { return l.WaitAtLeast(ctx, 0) }

// WaitAtLeast is Wait with a lower bound, such as a server's Retry-After. Later pauses are not affected.
func (l *Loop) WaitAtLeast(ctx context.Context, least time.Duration) error {
	pause := l.Pause()
	if l.policy.Jitter != nil {
		pause -= time.Duration(float64(pause) / 2 * l.policy.Jitter())
	}
	pause = max(pause, least)
	l.try++
	if l.policy.Sleep != nil {
		return l.policy.Sleep(ctx, pause)
	}
	return clock.Sleep(ctx, l.clock, pause)
}
