package subtask_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/stream/spi"
)

// loader is a head that loads the state of all rows that wait: that takes so many
// nanoseconds for a call and for each row.
type loader struct {
	*fake.Each
	call, row int64
	took      *int64
}

func (loader) Foresees() bool { return true }

func (l loader) Foresee(_ int, next []spi.Batch, _ int64) (int, error) {
	*l.took += l.call
	for _, b := range next {
		*l.took += l.row * int64(b.Len())
	}
	return len(next), nil
}

// large is a store whose rows all lie apart.
type large struct{ subtask.Store }

func (large) Sparse(int) bool { return true }

// What is let in, and so what a barrier may have to wait for, takes about 200 ms: few rows
// whose state is slow to load, but many where that of many takes little more than that of one.
// Where none lie together it is a fifth of that. It is so also behind a first window that is far too wide,
// and when rows that were foreseen wait at all times.
func TestWindowOfColdRows(t *testing.T) {
	for _, tt := range []struct {
		name         string
		call, row    int64
		first, batch int64
		sparse       bool
		least, most  int64
	}{
		{"each is slow", 0, 50_000, 100, 1000, false, 1500, 5500},
		{"many take as long as one", 50_000_000, 2000, 100, 1000, false, 4500, 150_000},
		{"none lie together", 0, 50_000, 100, 1000, true, 300, 1100},
		{"a wide first window", 0, 50_000, 8000, 300, false, 1500, 5500},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var took int64
			quiet := &fake.Each{F: func(fake.Row, int64, func(fake.Row, int64)) {}}
			b := newBench(t, 3, loader{quiet, tt.call, tt.row, &took}, func(c *subtask.Config) {
				if c.Window = (channel.Window{Rows: tt.first, Bytes: 1 << 20}); tt.sparse {
					c.Store = large{c.Store}
				}
			})
			sent, least, most := [3]int64{}, int64(1<<30), int64(0)
			for turn := range 900 {
				for in := range sent { // the senders have more rows than they may send
					for left := b.given[in] + tt.first - sent[in]; left > 0; {
						n := min(left, tt.batch*int64(in+1)/3)
						b.give(in, rows(make([]int64, n)...))
						sent[in], left = sent[in]+n, left-n
					}
				}
				if waits := b.m.Queued(); turn > 600 {
					least, most = min(least, waits), max(most, waits)
				}
				took = 0
				b.m.Turn(b.now, func() bool { return false })
				b.m.Measure(took + 1000)
			}
			if least < tt.least || most > tt.most {
				t.Errorf("%d to %d rows waited, want %d to %d", least, most, tt.least, tt.most)
			}
		})
	}
}

// reader is a head that tells its host.
type reader struct {
	*fake.Each
	host *spi.Host
}

func (r reader) Open(h spi.Host, extra []byte) error {
	*r.host = h
	return r.Each.Open(h, extra)
}

// Rows that crowd come before state that is read ahead, until they have crowded for three seconds.
func TestPatience(t *testing.T) {
	var h spi.Host
	quiet := &fake.Each{F: func(fake.Row, int64, func(fake.Row, int64)) {}}
	b := newBench(t, 1, reader{quiet, &h}, func(c *subtask.Config) { c.Window = channel.Window{Rows: 100, Bytes: 1 << 20} })
	want := func(settled bool, when string) {
		t.Helper()
		if h.Settled() != settled {
			t.Errorf("%s: state may be read ahead: %v", when, !settled)
		}
	}
	b.m.Measure(int64(time.Minute))
	b.give(0, rows(make([]int64, 10)...))
	want(true, "few rows wait")
	b.give(0, rows(make([]int64, 40)...))
	want(false, "rows crowd")
	b.m.Measure(int64(2 * time.Second))
	want(false, "for two seconds")
	b.m.Measure(int64(2 * time.Second))
	want(true, "for four")
}

// handed is a store that knows of handovers.
type handed struct {
	subtask.Store
	held bool
}

func (h *handed) Held() bool { return h.held }

// Behind a head start state is read ahead with time to spare only, and before a handover not at all. That ends
// with a minute or with the patience.
func TestEase(t *testing.T) {
	for _, end := range []string{"minute", "patience"} {
		var h spi.Host
		store, quiet, crowded := &handed{}, &fake.Each{F: func(fake.Row, int64, func(fake.Row, int64)) {}}, false
		b := newBench(t, 1, reader{quiet, &h}, func(c *subtask.Config) {
			c.CPUContended = func() bool { return crowded }
			store.Store, c.Store, c.Window = c.Store, store, channel.Window{Rows: 100, Bytes: 1 << 20}
		})
		b.m.StartStandby()
		after := func(passed, worked time.Duration, want bool) {
			t.Helper()
			b.turn(passed.Microseconds(), 1)
			if b.m.Measure(int64(worked)); h.Settled() != want {
				t.Errorf("after %v with %v of work state may be read ahead: %v", passed, worked, !want)
			}
		}
		after(0, 0, false)
		after(200*time.Millisecond, 0, false)
		after(50*time.Millisecond, 0, true)
		after(10*time.Millisecond, 0, false)
		after(20*time.Millisecond, time.Millisecond, true)
		after(100*time.Millisecond, 90*time.Millisecond, false)
		after(200*time.Millisecond, 190*time.Millisecond, true)
		crowded = true
		after(30*time.Millisecond, 0, false)
		crowded = false
		after(30*time.Millisecond, 0, false) // that slice was left out
		after(30*time.Millisecond, 0, true)
		crowded = true
		after(200*time.Millisecond, 0, false)
		after(60*time.Millisecond, 0, true) // it goes on however full the machine is
		store.held = true
		after(time.Second, 0, false)
		if store.held = false; end == "minute" {
			after(time.Minute, 0, true)
		} else {
			b.give(0, rows(make([]int64, 50)...))
			b.m.Measure(int64(4 * time.Second))
		}
		first, second := h.Settled(), h.Settled()
		if !first || !second {
			t.Errorf("the %s is over: state is still read ahead with pauses", end)
		}
	}
}

// handedLarge is both.
type handedLarge struct{ *handed }

func (handedLarge) Sparse(int) bool { return true }

// Rows of a large store stay throttled in its first half minute, though rows crowd. Before a handover few rows are loaded at once again.
func TestEaseOfLargeStore(t *testing.T) {
	var h spi.Host
	store, quiet := &handed{}, &fake.Each{F: func(fake.Row, int64, func(fake.Row, int64)) {}}
	b := newBench(t, 1, reader{quiet, &h}, func(c *subtask.Config) {
		store.Store, c.Store, c.Window = c.Store, handedLarge{store}, channel.Window{Rows: 100, Bytes: 1 << 20}
	})
	b.m.StartStandby()
	for _, tt := range []struct {
		passed       time.Duration
		held, atEase bool
	}{{time.Second, false, true}, {20 * time.Second, false, true}, {20 * time.Second, false, false}, {time.Second, true, true}} {
		store.held = tt.held
		b.turn(tt.passed.Microseconds(), 1000)
		b.give(0, rows(make([]int64, 50)...))
		b.m.Measure(int64(4 * time.Second))
		if atEase := h.(spi.Easy).AtEase(); atEase != tt.atEase {
			t.Errorf("%+v: at ease: %v", tt, atEase)
		}
	}
}

// An input of single rows gets as many of them read as one of full batches, and cannot save its share up.
func TestInputsShareRows(t *testing.T) {
	var read [2]int64
	count := &fake.Each{F: func(_ fake.Row, in int64, _ func(fake.Row, int64)) { read[in]++ }}
	b := newBench(t, 2, count, func(c *subtask.Config) { c.Window = channel.Window{Rows: 1 << 20, Bytes: 1 << 30} })
	for range 40 {
		b.give(0, rows(make([]int64, 50)...))
	}
	b.turn(0, 10)
	for range 1000 {
		b.give(1, rows(1))
	}
	for read[0] < 1400 {
		b.turn(0, 1)
		if d := read[0] - 500 - read[1]; d < -50 || d > 50 {
			t.Fatalf("since both have rows, %d of the batches were read and %d single ones", read[0]-500, read[1])
		}
	}
}
