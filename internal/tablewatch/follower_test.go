package tablewatch

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
)

// A fakeTable counts the requests of polls, and how often its readers look at it.
type fakeTable struct {
	version, requests, looks atomic.Int64
	dropped                  atomic.Bool
	local                    bool
}

func (f *fakeTable) poll(_ context.Context, after int64, verify bool) (int64, error) {
	f.requests.Add(1)
	if !verify {
		return min(f.version.Load(), after+1), nil
	}
	f.requests.Add(1)
	if f.dropped.Load() {
		return 0, errors.New("dropped")
	}
	return f.version.Load(), nil
}

// read follows the table until the test ends, and returns the version that the reader has.
func (f *fakeTable) read(t *testing.T, c *Client) *atomic.Int64 {
	follower, has := c.Follow(FollowOptions{Table: "t", Poll: f.poll, Local: f.local}), new(atomic.Int64)
	go func() {
		defer follower.Close()
		for {
			if _, err := follower.Wait(t.Context(), has.Load()); err != nil {
				return
			}
			f.looks.Add(1)
			has.Store(f.version.Load())
		}
	}()
	return has
}

func notice(interval time.Duration, version int64, written bool) control.Notice {
	tables := map[string]control.Announcement{"t": {Version: version, Written: written}}
	return control.Notice{Interval: interval, Tables: tables}
}

func pass(d time.Duration) {
	<-clock.After(clock.Wall(), d)
	synctest.Wait()
}

// Ten jobs poll an idle table as often as one, and all find a commit that nobody announces within one pause.
func TestPollsAreSharedAndBackOff(t *testing.T) {
	for name, tt := range map[string]struct {
		interval, pause time.Duration
		written, local  bool
		perMinute       int64
	}{
		"written by a job":     {interval: 10 * time.Second, written: true, pause: time.Minute, perMinute: 2},
		"written outside":      {interval: 10 * time.Second, pause: 10 * time.Second, perMinute: 7},
		"a long interval":      {interval: time.Hour, pause: time.Minute, perMinute: 2},
		"on demand":            {interval: -1, pause: 10 * time.Second, perMinute: 7},
		"an older job manager": {pause: time.Second, perMinute: 61},
		"a folder":             {interval: time.Hour, written: true, local: true, pause: time.Second, perMinute: 72},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, table := New(clock.Wall()), &fakeTable{local: tt.local}
				for range 10 {
					c := w.NewClient()
					table.read(t, c)
					if tt.interval != 0 {
						c.Notice(notice(tt.interval, 0, tt.written))
					}
				}
				pass(5 * time.Minute)
				table.requests.Store(0)
				pass(10 * time.Minute)
				if got := table.requests.Load(); got != 10*tt.perMinute || table.looks.Load() != 0 {
					t.Errorf("%d requests and %d looks in 10 minutes, want %d and 0", got, table.looks.Load(), 10*tt.perMinute)
				}
				for _, within := range []time.Duration{tt.pause, max(2*time.Second, min(tt.pause, tt.interval.Abs()))} {
					table.version.Add(1)
					for waited := time.Duration(0); table.looks.Load() == 0 && waited < within; waited += time.Second {
						pass(time.Second)
					}
					if got := table.looks.Swap(0); got != 10 {
						t.Fatalf("%d of 10 readers saw version %d within %v", got, table.version.Load(), within)
					}
				}
				table.dropped.Store(true)
				pass(2 * LongestPause)
				if got := table.looks.Load(); got < 10 {
					t.Errorf("%d of 10 readers looked at the dropped table", got)
				}
			})
		})
	}
}

func TestNoticesReplacePollsAndMayBeWrong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, table := New(clock.Wall()).NewClient(), new(fakeTable)
		has := table.read(t, c)
		for range 30 {
			c.Notice(notice(10*time.Second, table.version.Add(1), true))
			synctest.Wait()
			if has.Load() != table.version.Load() {
				t.Fatalf("the reader has version %d after the notice of %d", has.Load(), table.version.Load())
			}
			pass(10 * time.Second)
		}
		c.Notice(notice(10*time.Second, 1000, true))
		synctest.Wait()
		if table.requests.Load() != 0 || table.looks.Load() != 31 {
			t.Errorf("%d requests and %d looks, want 0 and 31", table.requests.Load(), table.looks.Load())
		}
		table.version.Add(1)
		pass(LongestPause + time.Second)
		if has.Load() != 31 {
			t.Errorf("the reader has version %d after a wrong notice, want 31", has.Load())
		}
	})
}

// An older job manager sends no notice, and must get no message that it does not know.
func TestChangesWaitForTheFirstNotice(t *testing.T) {
	w := New(clock.Wall())
	c := w.NewClient()
	f := c.Follow(FollowOptions{Table: "t", Source: "in"})
	f.Reached(3, true)
	f.Reached(4, false)
	c.Announce("u", "out", func() int64 { return 7 })
	if got := c.Changes(); got != nil {
		t.Errorf("before a notice: %+v", got)
	}
	c.Notice(notice(time.Second, 4, true))
	if got := c.Changes(); got.Reads[0].Version != 4 || got.Reads[0].Changed != 3 || got.Writes[0].Version != 7 {
		t.Errorf("after a notice: %+v", got)
	}
	if got := c.Changes(); got != nil || !f.Announced(4) || f.Announced(5) {
		t.Errorf("sent again: %+v; announced: %t and %t", got, f.Announced(4), f.Announced(5))
	}
	f.Close()
	if got := c.Report(); got.Reads != nil || len(got.Writes) != 1 || len(w.tables) != 0 {
		t.Errorf("after Close: %+v, with %d tables", got, len(w.tables))
	}
}
