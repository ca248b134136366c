package background

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

func pass(d time.Duration) {
	_ = clock.Sleep(context.Background(), clock.Wall(), d) // the context never ends
	synctest.Wait()
}

func TestALoadOutlastsItsCallerAndIsRetriedOnlyAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Values[string, int64]
		var loads atomic.Int64
		failure := errors.New("the store is down")
		want := func(value int64, failure error, load func() (int64, error)) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if got, err := c.Get(ctx, "a", load); got != value || !errors.Is(err, failure) {
				t.Errorf("got %d, %v; want %d, %v", got, err, value, failure)
			}
		}
		count := func() (int64, error) { return loads.Add(1), nil }
		want(0, context.DeadlineExceeded, func() (int64, error) {
			return 0, errors.Join(failure, clock.Sleep(t.Context(), clock.Wall(), 1500*time.Millisecond))
		})
		want(0, failure, count)
		pass(retryAfter)
		want(1, nil, count)
		pass(retryAfter)
		want(1, nil, count)
		c.Keep(nil)
		want(2, nil, count)
	})
}

func TestPacedWorkRestsInProportionToItsCost(t *testing.T) {
	for took, want := range map[time.Duration]int64{0: 50, 50 * time.Millisecond: 10, 5 * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			var p Pacer
			var runs atomic.Int64
			for range 1000 {
				p.Run(t.Context(), Pace{Least: 2 * time.Second, Most: time.Minute}, func() {
					runs.Add(1)
					_ = clock.Sleep(t.Context(), clock.Wall(), took) // it ends early only with the test
				})
				pass(100 * time.Millisecond)
			}
			if runs.Load() != want {
				t.Errorf("work of %v ran %d times in 100 s, want %d", took, runs.Load(), want)
			}
			p.Run(t.Context(), Pace{Urgent: true}, func() { runs.Add(1) })
			if runs.Load() != want+1 {
				t.Error("urgent work has not run")
			}
		})
	}
}
