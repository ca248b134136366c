package catalog

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Of many who lock a table one has it at a time, until he gives it back or his time is over.
func TestLock(t *testing.T) {
	t.Parallel()
	now := clock.NewFake(time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC))
	c, err := Open(t.Context(), t.TempDir(), now)
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	var inside, times atomic.Int32
	for i := range 8 {
		all.Go(func() {
			by := fmt.Sprint(i)
			for done := 0; done < 10; {
				got, err := c.Lock(t.Context(), "a", "t", by, time.Minute)
				if err != nil {
					t.Error(err)
					return
				}
				if !got {
					continue
				}
				if inside.Add(1) != 1 {
					t.Error("two have the table")
				}
				done++
				times.Add(1)
				inside.Add(-1)
				if err := c.Unlock(t.Context(), "a", "t", by); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if times.Load() != 80 {
		t.Errorf("locked %d times", times.Load())
	}
	lock := func(by string) bool {
		got, err := c.Lock(t.Context(), "a", "t", by, time.Minute)
		return got && err == nil
	}
	if !lock("x") || lock("y") || !lock("x") {
		t.Error("x does not keep what he has")
	}
	if now.Advance(time.Hour); !lock("y") || lock("x") {
		t.Error("y does not get what x forgot")
	}
}
