package maintenance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

func wait(d time.Duration) { <-clock.After(clock.Wall(), d) }

func newScheduler(t *testing.T, location string) *Scheduler {
	s := NewScheduler(t.Context(), location, nil, slog.New(slog.DiscardHandler))
	t.Cleanup(s.Close)
	return s
}

func TestCompactionsOfAllJobsShareFourSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int64
		for range 10 {
			newScheduler(t, "/lake/t").Add(Work{Rest: 1, Run: func(ctx context.Context) (time.Duration, error) {
				started.Add(1)
				return Done, clock.Sleep(ctx, clock.Wall(), time.Minute)
			}}).Schedule(0)
		}
		for _, want := range []int64{4, 8, 10, 10} {
			if wait(50 * time.Second); started.Load() != want {
				t.Fatalf("%d compactions have started, want %d", started.Load(), want)
			}
		}
	})
}

func TestAHangingStoreLeavesASlotToEachOtherStore(t *testing.T) {
	for rest, slots := range []int64{32, 4} {
		synctest.Test(t, func(t *testing.T) {
			hang := func(pattern string, want int64) {
				var started atomic.Int64
				run := func(ctx context.Context) (time.Duration, error) {
					started.Add(1)
					<-ctx.Done()
					return Done, ctx.Err()
				}
				for i := range 40 {
					newScheduler(t, fmt.Sprintf(pattern, i)).Add(Work{Rest: rest, Run: run}).Schedule(0)
				}
				if wait(time.Second); started.Load() != want {
					t.Errorf("%d tasks have started in %s, want %d", started.Load(), pattern, want)
				}
			}
			hang("s3://a/%d", slots)
			hang("s3://a/other/%d", 0)
			hang("s3://b/%d", 1)
			hang("s3://a/%d?endpoint=http://127.0.0.1:9000", 1)
			hang("/lake/%d", 1)
			hang("file:///other/%d", 0)
		})
	}
}

func TestFailuresBackOffAndSpacingHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seconds []float64
		s, began := newScheduler(t, "/lake/t"), time.Now()
		task := s.Add(Work{Spacing: time.Minute, Run: func(context.Context) (time.Duration, error) {
			switch seconds = append(seconds, time.Since(began).Seconds()); len(seconds) {
			case 1:
				panic("a bug")
			case 2:
				return Done, errors.New("the store is down")
			}
			return Done, nil
		}})
		task.Schedule(0)
		wait(10 * time.Second)
		task.Schedule(0)
		wait(time.Hour)
		if s.Close(); !slices.Equal(seconds, []float64{0, 1, 3, 63}) {
			t.Errorf("the task ran at %v", seconds)
		}
	})
}

func TestCloseWaitsOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for finish, want := range map[bool]time.Duration{false: 0, true: closeGrace} {
			s, began := newScheduler(t, "/lake/t"), time.Now()
			s.Add(Work{FinishOnClose: finish, Run: func(ctx context.Context) (time.Duration, error) {
				<-ctx.Done()
				return Done, ctx.Err()
			}}).Schedule(0)
			if s.Close(); time.Since(began) != want {
				t.Errorf("FinishOnClose %v: Close took %v, want %v", finish, time.Since(began), want)
			}
		}
	})
}
