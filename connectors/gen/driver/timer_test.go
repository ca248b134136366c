package driver

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// A timer that is restored before every poll completes its tick, keeps its schedule and skips what it missed.
func TestTimerAcrossRestarts(t *testing.T) {
	c := clock.NewFake(time.Unix(7, 0))
	var position []dataflow.SplitState
	var ticks []int64
	texts := map[string]bool{}
	for _, seconds := range []time.Duration{0, 1, 58, 1, 0, 0, 200, 0, 39} {
		c.Advance(seconds * time.Second)
		x, err := batchtest.Read(t, Timer{Clock: c}, nil, position, "every", "1m", "records", "2", "random_size", "9")
		if err == nil {
			_, _, err = x.Poll(&x.Got, 1, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		for i, text := range x.Got.Values {
			ticks, texts[text] = append(ticks, x.Got.Head().Times[i]/1e6), true
		}
		position = x.Snapshot()
	}
	if want := []int64{7, 7, 67, 67, 247, 247}; !slices.Equal(ticks, want) || len(texts) != len(want) {
		t.Errorf("got ticks %v with texts %v, want %v with different texts", ticks, texts, want)
	}
}

func TestTimerOptions(t *testing.T) {
	for i, options := range [][]gen.TimerOption{{gen.Text("a"), gen.Records(2)}, {gen.Text("a"), gen.RandomText(1)}, {gen.RandomText(1 << 30)}, {gen.Records(0)}} {
		c := dataflow.Connector{Options: gen.Timer(time.Second, options...).Options}
		if err := (Timer{}).Check(c, nil); (err == nil) != (i == 0) {
			t.Errorf("%v: %v", c.Options, err)
		}
	}
}

// A cron timer does not tick at its start, and makes up for only the latest of the times that it missed.
func TestCronTimer(t *testing.T) {
	c := clock.NewFake(time.Unix(0, 0))
	var position []dataflow.SplitState
	var hours []int64
	for _, pause := range []time.Duration{0, 2, 1, 0, 80, 1} {
		c.Advance(pause * time.Hour)
		x, err := batchtest.Read(t, Timer{Clock: c}, nil, position, "cron", "0 4 * * *", "time_zone", "Europe/Berlin")
		if err == nil {
			_, _, err = x.Poll(&x.Got, 1, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		for i := range x.Got.Values {
			hours = append(hours, x.Got.Head().Times[i]/time.Hour.Microseconds())
		}
		position = x.Snapshot()
	}
	if want := []int64{3, 75}; !slices.Equal(hours, want) {
		t.Errorf("got ticks at the hours %v, want %v", hours, want)
	}
	for i, options := range []map[string]string{
		gen.Cron("@daily", "").Options, gen.Cron("0 0 4 * * ?", "").Options, gen.Cron("@daily", "Mars").Options,
		{"cron": "@daily", "every": "1s"}, {"every": "1s", "time_zone": "UTC"}, {},
	} {
		if err := (Timer{}).Check(dataflow.Connector{Options: options}, nil); (err == nil) != (i == 0) {
			t.Errorf("%v: %v", options, err)
		}
	}
}
