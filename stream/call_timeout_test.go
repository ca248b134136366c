package stream

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/stream/spi"
)

func callsWithin(timeout time.Duration, tries int) callConfig {
	guard := newDeadlineGuard("test", timeout)
	guard.abandoned = new(atomic.Int64)
	return callConfig{timeout: timeout, tries: tries, guard: guard}
}

// A try that ignores its context fails, and its late answer is discarded.
func TestTimeoutAbandonsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, release := callsWithin(time.Minute, 3), make(chan struct{})
		var tries atomic.Int64
		call := retried(func(_ context.Context, hang int64) (int64, error) {
			n := tries.Add(1)
			if n <= hang {
				<-release
			}
			return n, nil
		}, c)
		if n, err := call(t.Context(), 2); n != 3 || err != nil {
			t.Errorf("got %d, %v, want the answer of the third try", n, err)
		}
		if _, err := call(t.Context(), 6); !errors.Is(err, errAbandoned) || !strings.Contains(err.Error(), "no answer within 1m0s") {
			t.Errorf("got %v when all tries hang", err)
		}
		if n := c.guard.abandoned.Add(mostAbandoned - 5); n != mostAbandoned {
			t.Errorf("%d calls count as abandoned, want 5", n-mostAbandoned+5)
		}
		if _, err := call(t.Context(), 0); err == nil || tries.Load() != 6 {
			t.Errorf("got %v after %d tries: a call was started beyond the limit", err, tries.Load())
		}
		close(release)
		synctest.Wait()
		if _, err := call(t.Context(), 0); err != nil {
			t.Errorf("got %v after the abandoned calls have returned", err)
		}
	})
}

// A function that watches its context may still return a fallback answer.
func TestTimeoutKeepsFallback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got, err := retried(func(ctx context.Context, _ int) (string, error) {
			<-ctx.Done()
			<-time.After(100 * time.Millisecond)
			return "unknown", nil
		}, callsWithin(time.Millisecond, 1))(t.Context(), 0)
		if got != "unknown" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestPanicOfCallReachesCaller(t *testing.T) {
	defer func() {
		if p, _ := recover().(spi.Panic); p.Value != "broken" || !strings.Contains(p.Stack, "call_timeout_test.go") {
			t.Errorf("got %v, want the panic with its stack", p)
		}
	}()
	_, _ = retried(func(context.Context, int) (int, error) { panic("broken") }, callsWithin(time.Hour, 1))(t.Context(), 0)
}

// A key that equals nothing would stay in the cache for ever.
func TestLookupDoesNotCacheNaN(t *testing.T) {
	c := &answers[float64, int]{Cache: Cached(1, time.Hour), of: map[float64]*answer[float64, int]{}, fetch: func(context.Context, float64) (int, error) { return 7, nil }}
	if v, err := c.ask(t.Context(), math.NaN()); v != 7 || err != nil || len(c.of) != 0 {
		t.Errorf("got %d, %v and %d cached keys", v, err, len(c.of))
	}
}
