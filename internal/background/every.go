package background

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Every calls f at an interval, with the number of the call from 1, until end is called. A call moves by up to half
// a second to a clock.Beat, so that all such work wakes an idle process once.
func Every(interval time.Duration, f func(ctx context.Context, n int)) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		beat := min(interval, time.Second)
		for n := 1; clock.Sleep(ctx, clock.Wall(), interval-beat+clock.InStep(clock.Wall(), beat)) == nil; n++ {
			f(ctx, n)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
