package kernel

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

func stamped(t *testing.T, s *source[int64], split int, now int64, times ...int64) {
	t.Helper()
	b := NewRows[int64](0)
	for _, at := range times {
		b.Add(at, 0)
	}
	if err := s.Stamp(split, b, 0, now); err != nil {
		t.Fatal(err)
	}
	for i, at := range times {
		if s.o.At != nil && b.Meta.Times[i] != at {
			t.Errorf("row of time %d is stamped %d", at, b.Meta.Times[i])
		}
	}
}

// Time waits for splits that have rows or may have, also when they give none for long,
// and for dry ones until they are idle. It goes on without finished ones, and never back.
func TestWatermark(t *testing.T) {
	s := NewSource(SourceOptions[int64]{At: time.UnixMicro, Watermarks: true, Lag: 10, Idle: 100}).(*source[int64])
	const w, d, o = spi.Waiting, spi.Dry, spi.Over
	expect := func(now int64, want spi.EventTime, supply ...spi.Supply) {
		t.Helper()
		if got := s.Watermark(now, supply); got != want {
			t.Errorf("at %d event time is %+v, want %+v", now, got, want)
		}
	}
	least := dataflow.MinTime
	expect(1000, spi.EventTime{Low: least, High: least, Idle: true, Last: -1}) // no splits
	s.Assign([]string{"a", "b"}, nil)
	expect(1000, spi.EventTime{Low: least, High: least, Last: 0}, w, w)
	stamped(t, s, 0, 1010, 500, 400)
	expect(9000, spi.EventTime{Low: least, High: 489, Last: 1}, w, w) // b gave nothing yet, and is not idle
	stamped(t, s, 1, 9010, 300)
	expect(9010, spi.EventTime{Low: 289, High: 489, Last: 1}, w, w)
	stamped(t, s, 1, 9020, 200) // late
	expect(9020, spi.EventTime{Low: 289, High: 489, Last: 1}, w, d)
	expect(9119, spi.EventTime{Low: 289, High: 489, Last: 1}, w, d)
	expect(8000, spi.EventTime{Low: 289, High: 489, Last: 1}, w, d) // the clock was set back
	expect(8001, spi.EventTime{Low: 489, High: 489, Last: 0}, w, d)
	expect(8002, spi.EventTime{Low: 489, High: 489, Last: 1}, w, w) // b has rows again
	expect(8002, spi.EventTime{Low: 489, High: 489, Last: 1}, o, d)
	expect(8102, spi.EventTime{Low: 489, High: 489, Idle: true, Last: -1}, o, d)
	expect(8202, spi.EventTime{Low: 489, High: 500, Idle: true, Last: -1}, d, d) // nothing older than the newest row comes now
	stamped(t, s, 1, 8103, 450)
	if s.Mark(1) != 439 {
		t.Errorf("mark of b is %d, want 439", s.Mark(1))
	}
	s.Assign([]string{"b", "c"}, []int64{least, 700})
	if s.Mark(0) != 439 || s.Mark(1) != 700 {
		t.Errorf("marks after a change are %d and %d, want 439 and 700", s.Mark(0), s.Mark(1))
	}
	expect(8103, spi.EventTime{Low: 489, High: 700, Last: 0}, w, w)
}

// By default time waits for ever for a split that gave rows, and for a minute for the
// first row of one that is empty.
func TestDefaultIdle(t *testing.T) {
	s := NewSource(SourceOptions[int64]{At: time.UnixMicro, Watermarks: true}).(*source[int64])
	s.Assign([]string{"a", "b", "c"}, nil)
	stamped(t, s, 0, 1, 500)
	stamped(t, s, 2, 1, 400)
	dry := []spi.Supply{spi.Dry, spi.Dry, spi.Dry}
	for now, want := range map[int64]int{emptyIdle: 1, emptyIdle + 1: 2, 100 * emptyIdle: 2} {
		s.clock, s.now = 0, 1
		if got := s.Watermark(now, dry); got.Last != want {
			t.Errorf("after %d µs split %d holds time back, want %d", now, got.Last, want)
		}
	}
}

// A source without a rule keeps its rows' times and never holds back others.
func TestNoRule(t *testing.T) {
	s := NewSource(SourceOptions[int64]{}).(*source[int64])
	s.Assign([]string{"a"}, nil)
	b := NewRows[int64](0)
	b.Add(1, 77)
	if err := s.Stamp(0, b, 0, 5); err != nil || b.Meta.Times[0] != 77 {
		t.Errorf("time is %d, want 77 (%v)", b.Meta.Times[0], err)
	}
	if got := s.Watermark(10, []spi.Supply{spi.Waiting}); got.Low != dataflow.MinTime || !got.Idle {
		t.Errorf("event time is %+v", got)
	}
	if err := s.Generate(b, 0, 1, 0, 1); err == nil {
		t.Error("generated without a generator")
	}
}

func BenchmarkSource(b *testing.B) {
	type row struct {
		Key  string
		A, B int64
		At   time.Time
	}
	s := NewSource(SourceOptions[row]{
		At: func(r row) time.Time { return r.At }, Watermarks: true, Lag: 1000,
		Fill: func(dst []row, first, step int64) {
			for i := range dst {
				n := first + int64(i)*step
				dst[i] = row{Key: "key", A: n, B: n, At: time.UnixMicro(n)}
			}
		},
	})
	s.Assign([]string{"0"}, nil)
	rows := s.NewBatch(1024)
	at := int64(0)
	b.ReportAllocs()
	for b.Loop() {
		rows.Reset()
		if err := s.Generate(rows, 0, 1, at, 1024); err != nil {
			b.Fatal(err)
		}
		if err := s.Stamp(0, rows, 0, at); err != nil {
			b.Fatal(err)
		}
		at += 1024
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1024, "ns/row")
}

// Rows do not move a steered split, and it is idle only by its reader's word or by a declared timeout.
func TestSteer(t *testing.T) {
	s := NewSource(SourceOptions[int64]{At: time.UnixMicro, Watermarks: true, KeepLag: true}).(*source[int64])
	s.Assign([]string{"a"}, nil)
	s.Steer(spi.Steering{On: true, Watermark: dataflow.MinTime})
	stamped(t, s, 0, 1, 500)
	for i, step := range []struct {
		to            spi.Steering
		timeout, want int64
		idle          bool
	}{
		{spi.Steering{On: true, Watermark: dataflow.MinTime}, 0, dataflow.MinTime, false},
		{spi.Steering{On: true, Watermark: 100}, 0, 100, false},
		{spi.Steering{On: true, Watermark: 50, NoTimeout: true}, 1, 100, false},
		{spi.Steering{On: true, Watermark: 100}, 1, 100, true},
		{spi.Steering{On: true, Watermark: 200, Idle: true}, 0, 200, true},
		{spi.Steering{}, 0, 499, false},
	} {
		s.o.Idle = step.timeout
		s.Steer(step.to)
		if got := s.Watermark(int64(i+2)*emptyIdle, []spi.Supply{spi.Dry}); got.High != step.want || got.Idle != step.idle {
			t.Errorf("step %d: event time is %+v, want %d and idle %t", i, got, step.want, step.idle)
		}
	}
}

// A steered source may advance for as long as its writer waits for a silent input, which each start of that does anew.
func TestASourceOutwaitsItsWriter(t *testing.T) {
	const hour = 60 * emptyIdle
	s := NewSource(SourceOptions[int64]{At: time.UnixMicro, Watermarks: true}).(*source[int64])
	s.Assign([]string{"a"}, nil)
	for i, step := range []struct {
		writers int
		idle    bool
		want    int64
	}{{1, false, hour + emptyIdle}, {0, false, hour + emptyIdle}, {1, false, hour + 3*emptyIdle}, {1, true, 0}} {
		s.tick(int64(i+1) * emptyIdle)
		s.Steer(spi.Steering{On: true, Idle: step.idle, Writers: step.writers, WriterTimeout: hour})
		if got := s.IdleTimeout([]spi.Supply{spi.Dry}); got != step.want {
			t.Errorf("step %d: it waits %d µs, want %d", i, got, step.want)
		}
	}
}
