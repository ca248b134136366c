package state

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

const agingRows = 4000

// An aging is a store that is held, and what a map holds of the same rows.
type aging struct {
	*Store
	t     *testing.T
	r     *rand.Rand
	clock *clock.Fake
	last  dataflow.Epoch
	want  map[string][]byte
}

func newAging(t *testing.T) *aging {
	a := &aging{t: t, r: rand.New(rand.NewPCG(1, 3)), clock: clock.NewFake(time.Unix(0, 0)), want: map[string][]byte{}}
	a.Store = openStore(t, Options{Shared: newShared(t), Total: 128, RebaseBytes: 1 << 40, Clock: a.clock, NoBackground: true})
	a.add(sample(a.r, agingRows, agingRows, 16))
	a.Hold(true)
	a.asked()
	return a
}

// add writes an epoch.
func (a *aging) add(f *sorted, more ...spi.Frozen) {
	a.t.Helper()
	for i, key := range f.keys {
		a.want[string(key)] = f.rows[i]
	}
	a.last++
	if _, err := a.WriteEpoch(a.t.Context(), a.last, append(more, f)); err != nil {
		a.t.Fatal(err)
	}
}

// change writes an epoch of a few rows, of which one is deleted.
func (a *aging) change() {
	f := sample(a.r, agingRows, 20, 16)
	f.rows[len(f.rows)/2] = nil
	a.add(f)
}

// asked loads all rows, and returns how many filters of tables were asked for each.
func (a *aging) asked() float64 {
	a.t.Helper()
	probes, keys := spreadKeys(agingRows, agingRows)
	before := a.db.Metrics().Filter
	for i, row := range loadAll(a.t, a.Store, probes, keys) {
		if want := a.want[string(keys[i])]; !bytes.Equal(row, want) {
			a.t.Fatalf("epoch %d: row %d is %x, want %x", a.last, i, row, want)
		}
	}
	after := a.db.Metrics().Filter
	return float64(after.Hits+after.Misses-before.Hits-before.Misses) / agingRows
}

// The runs that a held store gains cost only the rows that lie in them.
func TestRunsThatPileUpAreNotAsked(t *testing.T) {
	const runs = 30
	a := newAging(t)
	for range runs {
		a.change()
		a.asked()
	}
	if n := a.asked(); n > runs/5 {
		t.Errorf("%.1f filters are asked for a row", n)
	}
	if a.endPast(); a.asked() < runs/2 {
		t.Error("without its past it asks hardly more: the test shows nothing")
	}
}

// dropping drops all rows.
type dropping struct{ sorted }

func (dropping) Drops() []spi.Span { return []spi.Span{{From: groupKey(0), To: groupKey(128)}} }

func TestPastEnds(t *testing.T) {
	for name, do := range map[string]func(a *aging){
		"rows are dropped": func(a *aging) {
			clear(a.want)
			a.add(sample(a.r, agingRows, 20, 16), &dropping{})
		},
		"newer rows are restored": func(a *aging) {
			other := newAging(a.t)
			other.add(sample(other.r, agingRows, agingRows, 24))
			a.want = other.want
			if err := a.Restore(a.t.Context(), other.Files()[1:]); err != nil {
				a.t.Fatal(err)
			}
		},
		"compactions have caught up": func(a *aging) {
			a.Hold(false)
			a.Hurry()
			a.change()
			if err := a.db.Compact(a.t.Context(), []byte{0}, []byte{0xff}, false); err != nil {
				a.t.Fatal(err)
			}
			a.change()
		},
		"its time is over": func(a *aging) {
			a.clock.Advance(easeFor)
			a.SetComplete(a.last)
		},
		"too many keys": func(a *aging) {
			p, key := a.past.Load(), make([]byte, 8)
			for n := 0; p != nil && n < 2*pastKeys; n++ {
				key[0], key[1], key[2] = byte(n), byte(n>>8), byte(n>>16)
				p = a.note(p, key)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAging(t)
			a.change()
			if a.asked(); a.past.Load() == nil {
				t.Fatal("it has no past")
			}
			if do(a); a.past.Load() != nil {
				t.Error("it still has its past")
			}
			a.asked()
		})
	}
}
