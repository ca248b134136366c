package index

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// The clock is simulated, each request takes 30 ms, and the index has a bound of one second.
func TestCostAndDelayOnObjectStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, m, c := newRig(t, 1), meter.New(30*time.Millisecond), clock.Wall()
		for range 8 {
			r.append(100)
		}
		r.set.billed, r.set.opts.Clock, r.index.clock = true, c, c
		start := c.Monotonic()
		r.catchUp()
		table, err := deltalake.Open(t.Context(), meter.Table(m, r.writer.Store()), deltalake.TableOptions{})
		r.ok(nil, err)
		r.source.table = table
		ctx, stop := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer stop()
		go r.run(ctx)

		h := r.set.Find("db", "t", []string{"k"}, 0)
		// lookUp looks up a key for a while, and returns for how long it has not seen the newest version.
		lookUp := func(d time.Duration) (delay time.Duration) {
			const step = 10 * time.Millisecond
			for range d / step {
				version, ok := h.Lookup(longs(-1), Freshness{After: start}, ignore)
				if !ok {
					t.Fatal("the index is beyond its bound")
				}
				if version < r.writer.Latest().Version() {
					delay += step
				}
				r.ok(nil, clock.Sleep(ctx, c, step))
			}
			return delay
		}
		cost := func(what string, limit float64, f func()) {
			m.Take()
			began := c.Monotonic()
			f()
			got := float64(m.Take().Count()) / (c.Monotonic() - began).Seconds()
			t.Logf("%s: %.2f requests a second", what, got)
			if got > limit {
				t.Errorf("%s: want at most %v", what, limit)
			}
		}
		var delays []time.Duration
		cost("a commit about every second", 10, func() {
			for k := range keys {
				r.ok(r.writer.Update(ctx, map[string]*deltalake.Expr{"v": r.expr("2")}, r.expr("k = ", k)))
				delays = append(delays, lookUp(time.Duration(950+r.random.IntN(100))*time.Millisecond))
			}
		})
		t.Log("from commit to lookup:", delays)
		slices.Sort(delays)
		if delays[keys*3/4] > 200*time.Millisecond {
			t.Error("want three quarters within 200 ms")
		}
		lookUp(3 * time.Second)
		cost("no commits", 4.2, func() { lookUp(10 * time.Second) })
		r.ok(nil, clock.Sleep(ctx, c, idleAfter+time.Minute))
		cost("no lookups", 0.04, func() { r.ok(nil, clock.Sleep(ctx, c, 10*time.Minute)) })
		h.Lookup(longs(-1), Freshness{}, ignore)
		r.ok(nil, clock.Sleep(ctx, c, 100*time.Millisecond))
		lookUp(2 * time.Second)
	})
}
