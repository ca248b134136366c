package retry

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Pauses double up to their limit, and never overflow.
func TestPause(t *testing.T) {
	capped := Policy{First: time.Second, Max: time.Minute}
	for _, tt := range []struct {
		name   string
		policy Policy
		try    int
		want   time.Duration
	}{
		{"before the first try", capped, 0, time.Second},
		{"after the first try", capped, 1, time.Second},
		{"below the limit", capped, 6, 32 * time.Second},
		{"at the limit", capped, 7, time.Minute},
		{"after a long outage", capped, 1 << 30, time.Minute},
		{"without a limit", Policy{First: time.Second}, 100, math.MaxInt64},
		{"constant", Every(time.Second), 9, time.Second},
		{"spread without rounding the first pause", Spread(3, time.Second), 3, 4 * time.Second / 7},
	} {
		if got := tt.policy.Pause(tt.try); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

// Do tries at the times that the policy gives, and returns the last result without a further pause.
func TestDo(t *testing.T) {
	busy := errors.New("busy")
	half := func() float64 { return 0.5 }
	for _, tt := range []struct {
		name   string
		policy Policy
		third  error           // the result of the third try and of Do; all others are busy
		want   []time.Duration // the time of each try, and of the return
	}{
		{"success", Policy{First: 10}, nil, []time.Duration{0, 10, 30, 30}},
		{"a permanent error", Every(10), io.EOF, []time.Duration{0, 10, 20, 20}},
		{"a limit of tries", Policy{First: 10, Tries: 2}, busy, []time.Duration{0, 10, 10}},
		{"a limit of time", Policy{First: 10, Within: 25}, busy, []time.Duration{0, 10, 30, 30}},
		{"the context ends", Every(60), busy, []time.Duration{0, 60, 100}},
		{"spread", Spread(3, 70), busy, []time.Duration{0, 10, 30, 70, 70}},
		{"spread without retries", Spread(0, 70), busy, []time.Duration{0, 0}},
		{"jitter", Policy{First: 20, Jitter: half}, nil, []time.Duration{0, 15, 45, 45}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Nanosecond)
			defer cancel()
			wall := clock.Wall()
			began := wall.Now()
			var got []time.Duration
			err := tt.policy.Do(ctx, wall, func(err error) bool { return errors.Is(err, busy) }, func() error {
				got = append(got, wall.Now().Sub(began))
				if len(got) == 3 {
					return tt.third
				}
				return busy
			})
			got = append(got, wall.Now().Sub(began))
			if !errors.Is(err, tt.third) || !slices.Equal(got, tt.want) {
				t.Errorf("%s: got %v and %v, want %v and %v", tt.name, got, err, tt.want, tt.third)
			}
		})
	}
}

// A lower bound affects one wait, and Reset restores the first pause and all tries.
func TestLoop(t *testing.T) {
	var got []time.Duration
	record := func(_ context.Context, d time.Duration) error {
		got = append(got, d)
		return nil
	}
	loop := Policy{First: 10, Tries: 3, Sleep: record}.Start(clock.Wall())
	err := errors.Join(loop.WaitAtLeast(t.Context(), 99), loop.WaitAtLeast(t.Context(), 5))
	if err != nil || !slices.Equal(got, []time.Duration{99, 20}) || loop.Try() != 3 || !loop.Last() {
		t.Errorf("waited %v (%v), and is at try %d", got, err, loop.Try())
	}
	loop.Reset()
	if loop.Last() || loop.Pause() != 10 {
		t.Errorf("after Reset it is at try %d, and pauses for %v", loop.Try(), loop.Pause())
	}
}
