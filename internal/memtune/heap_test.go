package memtune

import (
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// The limit rises above what lives, but not beyond what the process may have, and comes down again.
func TestHeapLimitFollowsWhatLives(t *testing.T) {
	const lives = 256 << 20
	var limit atomic.Int64
	h := &heapLimit{set: limit.Swap}
	await := func(what string, ok func(limit int64) bool) {
		t.Helper()
		testenv.Eventually(t, "the limit when "+what, func() bool {
			runtime.GC()
			return ok(limit.Load())
		})
	}
	runtime.GC()
	h.between(1, 1<<40)
	before := limit.Load()
	kept := make([]byte, lives)
	await("more lives", func(n int64) bool { return n > before+lives })
	h.between(1, lives/2)
	await("more lives than the process may have", func(n int64) bool { return n == lives/2 })
	h.between(1, 1<<40)
	runtime.KeepAlive(kept)
	await("less lives", func(n int64) bool { return n < before+lives/2 })
	h.between(1<<39, 1<<40)
	await("the budget is large", func(n int64) bool { return n == 1<<39 })
	h.lend(1 << 20)
	await("what was lent is taken back", func(n int64) bool { return n == 1<<39 })
}

// What is lent adds up to a quarter of the limit, and keeps to what the process may have.
func TestHeapLimitLends(t *testing.T) {
	for _, tt := range []struct{ now, most, want int64 }{{1000, 9000, 1200}, {400, 9000, 500}, {1000, 1050, 1050}, {0, 0, 0}} {
		var limit atomic.Int64
		h := &heapLimit{set: limit.Swap, now: tt.now, most: tt.most}
		h.lend(100)
		if h.lend(100); limit.Load() != tt.want {
			t.Errorf("twice 100 beyond %d, of %d at most: the limit is %d, want %d", tt.now, tt.most, limit.Load(), tt.want)
		}
	}
}
