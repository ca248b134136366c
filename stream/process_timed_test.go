package stream_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

type delayedRow struct{ Key, Second int64 }

type delayedRows struct{ Rows []delayedRow }

type delayKeys = stream.Keys[delayedRows, delayedRow]

// A delayer emits each row when the watermark has reached it. It forgets the keys that are idle for an hour.
type delayer struct{}

func (delayer) Full() bool              { return false }
func (delayer) Release(delayKeys) error { return nil }
func (delayer) Expire(delayKeys)        {}

func (delayer) Process(keys delayKeys, _ int, rows []delayedRow) error {
	for i, r := range rows {
		s := keys.Change(i)
		s.Rows = append(s.Rows, r)
		keys.SetTimer(keys.Time())
		keys.SetProcessingTimer("idle", keys.ProcessingTime().Add(time.Hour))
	}
	return nil
}

func (delayer) OnTimers(keys delayKeys) error {
	for i := range keys.Len() {
		s := keys.Change(i)
		s.Rows = slices.DeleteFunc(s.Rows, func(r delayedRow) bool {
			if r.Second > keys.Watermark().Unix() && !keys.Ended() {
				keys.SetTimer(time.Unix(r.Second, 0))
				return false
			}
			keys.Emit(r)
			return true
		})
		if len(s.Rows) == 0 {
			keys.Drop()
		}
	}
	return nil
}

func (delayer) OnProcessingTimer(key delayKeys, _ string) error {
	if !key.Ended() {
		key.Drop()
	}
	return nil
}

func delayRows(g *stream.Graph) error {
	rows := stream.Read(g, "rows", gen.Sequence(0, func(int64) delayedRow { return delayedRow{} }),
		stream.EventTime(func(r delayedRow) time.Time { return time.Unix(r.Second, 0) }, 10*time.Second))
	spec := stream.KeyedSpec[delayedRows, delayedRow, delayedRow]{Timers: true, ProcessingTimers: true}
	spec.New = func() stream.KeyedProcessor[delayedRows, delayedRow, delayedRow] { return delayer{} }
	keyed := stream.KeyBy(rows, func(r delayedRow) int64 { return r.Key })
	stream.Write(stream.ProcessKeyed("delay", spec, keyed), "out", delta.Table("delayed"))
	return nil
}

func TestProcessKeyedFiresTheEarliestTimerOfEachKey(t *testing.T) {
	h := streamtest.New(t, delayRows, nil, streamtest.EvictAlways(), streamtest.Room(1))
	streamtest.PushAll(h, "rows", []delayedRow{{1, 104}, {1, 102}, {2, 101}, {1, 109}})
	h.Watermark("rows", time.Unix(103, 0))
	h.Watermark("rows", time.Unix(105, 0))
	h.Wait(2 * time.Hour)
	h.Push("rows", delayedRow{1, 200})
	h.Drain()
	want := []delayedRow{{2, 101}, {1, 102}, {1, 104}, {1, 200}}
	if got := streamtest.Rows[delayedRow](h, "delay"); !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	for i, at := range streamtest.Times(h, "delay") {
		if at.Unix() != want[i].Second {
			t.Errorf("%v has the event time %d", want[i], at.Unix())
		}
	}
}

func TestProcessKeyedTimersSurviveFaults(t *testing.T) {
	streamtest.Stress(t, len(slices.Collect(testenv.Seeds(24))), delayRows, nil, func(h *streamtest.Harness) {
		for i := range int64(30) {
			h.Push("rows", delayedRow{i, 3 * i}, delayedRow{i % 4, 3*i + 2}, delayedRow{0, 3*i + 1})
		}
		h.Drain()
	})
}
