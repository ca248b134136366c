package minicluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	wall "github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// With state of a constant size, the real engine stays within its requests per checkpoint, and the checkpoint store
// stops growing. Without input it only reads its journal, and afterwards it loses nothing.
func TestTier2Cost(t *testing.T) {
	const interval, round = 4 * time.Second, 64 // checkpoints: more than the number of state files that causes a merge
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		wait := func(d time.Duration) { must(wall.Sleep(t.Context(), wall.Wall(), d)) }
		c, err := newT2(1)
		must(err)
		defer func() { must(errors.Join(c.stopManager(), c.tm.Close())) }()
		c.o.calm.Store(true)
		c.o.every, c.o.burst, c.o.slow = interval, 1, 0
		must(c.submit(1, checkpoint.Options{Interval: interval}))

		var files, bytes [3]int64 // the most in each round
		for r := range files {
			c.requests.Take()
			for range round {
				wait(interval)
				var n, size int64
				for info, err := range objstore.All(t.Context(), c.mem, "", "") {
					must(err)
					n, size = n+1, size+info.Size
				}
				files[r], bytes[r] = max(files[r], n), max(bytes[r], size)
			}
		}
		log := c.requests.Take()
		taken := log.Matching("manifest.json").Count(meter.Put)
		writes, reads := log.Count(meter.Put, meter.List), log.Count(meter.Get, meter.Head)
		t.Logf("%d checkpoints: %d writes, %d reads; at most %d files, %d bytes", taken, writes, reads, files, bytes)
		if taken < round-1 || 2*writes > 7*taken || 2*reads > taken {
			t.Errorf("want at most 3.5 writes and 0.5 reads for each checkpoint:\n%v", log)
		}
		if files[2] > files[1]*5/4 || bytes[2] > bytes[1]*5/4 {
			t.Error("the checkpoint store keeps growing")
		}

		c.o.held.Store(true)
		wait(4 * time.Minute)
		c.requests.Take()
		wait(2 * time.Minute)
		if log := c.requests.Take(); log.Count() > 2 || log.Count() != log.Count(meter.Get) {
			t.Errorf("two idle minutes made these requests:\n%v", log)
		}
		c.o.held.Store(false)
		wait(3 * interval)
		c.o.mu.Lock()
		defer c.o.mu.Unlock()
		if last := rowID(0, c.o.arrived(0)-5); !c.o.seen[last] || len(c.o.problems) > 0 {
			t.Errorf("after the pause, row %s is missing, or: %v", rowName(last), c.o.problems)
		}
	})
}
