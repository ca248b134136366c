package driver

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// lagging is a job that takes watermarks from the source.
type lagging struct {
	spi.SourceRunner
	lag time.Duration
}

func (l lagging) Lag() (int64, bool) { return l.lag.Microseconds(), true }

// supplyBecomes waits until the reader says want.
func supplyBecomes(t *testing.T, r spi.Reader, want ...spi.Supply) {
	t.Helper()
	testenv.Within(t, testenv.Patience, "the supply", func() error {
		if got := r.(spi.Supplier).Supply(nil); !slices.Equal(got, want) {
			return fmt.Errorf("it is %v, want %v", got, want)
		}
		return nil
	})
}

// A partition is waiting until it is known to be read to its end, and again when it has
// records, whether or not there was room to fetch them. A new one is found within the lag,
// however rarely partitions are looked for otherwise.
func TestSupply(t *testing.T) {
	c := cluster(t, map[string]int32{"in": 2})
	cl := client(t, c.ListenAddrs())
	produce(t, cl, events("in", 1, 0, 10)...)
	w := newWorld()
	r, err := Source{}.Open(context.Background(), w.env("src", 0, 1, source("discovery_interval", "1h", "buffer_bytes", "1024"), c.ListenAddrs()), nil, lagging{lag: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	supplyBecomes(t, r, spi.Dry, spi.Waiting)
	drain[event](t, r, w, 10)
	supplyBecomes(t, r, spi.Dry, spi.Dry)

	// These fill the buffer: what comes to the other partition is not fetched.
	produce(t, cl, events("in", 1, 10, 10)...)
	supplyBecomes(t, r, spi.Dry, spi.Waiting)
	produce(t, cl, events("in", 0, 20, 10)...)
	supplyBecomes(t, r, spi.Waiting, spi.Waiting)
	drain[event](t, r, w, 20)
	supplyBecomes(t, r, spi.Dry, spi.Dry)

	if _, err := kadm.NewClient(cl).UpdatePartitions(context.Background(), 3, "in"); err != nil {
		t.Fatal(err)
	}
	supplyBecomes(t, r, spi.Dry, spi.Dry, spi.Dry)
}

// A bounded partition is over when it is read.
func TestSupplyOfBounded(t *testing.T) {
	c := cluster(t, map[string]int32{"in": 2})
	produce(t, client(t, c.ListenAddrs()), events("in", 1, 0, 10)...)
	w := newWorld()
	r := open(t, w.env("src", 0, 1, source("end", "latest"), c.ListenAddrs()), nil)
	supplyBecomes(t, r, spi.Over, spi.Waiting)
	drain[event](t, r, w, -1)
	supplyBecomes(t, r, spi.Over, spi.Over)
}

// Partitions are looked at twice within the lag, within the interval asked for, and
// never more often than every 100 ms.
func TestLookEvery(t *testing.T) {
	for _, tt := range []struct {
		lag, discovery, want time.Duration
	}{
		{0, time.Minute, 100 * time.Millisecond},
		{time.Second, time.Minute, 500 * time.Millisecond},
		{10 * time.Second, 2 * time.Second, 2 * time.Second},
		{time.Hour, 0, 30 * time.Second}, // no partition is looked for, but ends are
	} {
		if got, ends := (&sourceConfig{end: "never", discovery: tt.discovery}).lookEvery(lagging{lag: tt.lag}); got != tt.want || !ends {
			t.Errorf("with a lag of %v and an interval of %v it looks every %v, want %v", tt.lag, tt.discovery, got, tt.want)
		}
	}
	if got, ends := (&sourceConfig{end: "never", discovery: time.Minute}).lookEvery(nil); got != time.Minute || ends {
		t.Errorf("without event time it looks every %v, ends %v", got, ends)
	}
}

// A view that is rebuilt waits until no partition has records, also in a job without watermarks.
func TestAWatchedSourceKnowsEmptyPartitions(t *testing.T) {
	c := cluster(t, map[string]int32{"in": 2})
	env := newWorld().env("src", 0, 1, source(), c.ListenAddrs())
	env.Watched = true
	r, err := Source{}.Open(t.Context(), env, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	supplyBecomes(t, r, spi.Dry, spi.Dry)
}
