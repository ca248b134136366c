package background

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Every calls f at an interval, with the number of the call from 1, until end is called.
func Every(interval time.Duration, f func(ctx context.Context, n int)) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for n := 1; clock.Sleep(ctx, clock.Wall(), interval) == nil; n++ {
			f(ctx, n)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
