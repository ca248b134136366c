package kernel

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Keys whose timers are in the bucket that time is in leave memory like others, with one reminder
// however often they come back. Their timers fire in order, a batch of keys at a time, and also
// after a restore from before that.
func TestRemindersStandForKeys(t *testing.T) {
	const keys = 3 * wakeBatch
	mk, states := newTestRunner[int64](func() *flatActor[int64] { return &flatActor[int64]{Param: 42} })
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	h := &memHost{store: map[string][]byte{}, states: states, owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, room: 1 << 30, away: true}
	var x *actors
	open := func() {
		r, _ := mk()
		x = r.(*actors)
		must(nil, x.Open(h, nil))
	}
	spill := func() {
		f, err := x.Freeze()
		if must(nil, err); f != nil {
			w, err := writeFrozen(f)
			must(nil, err)
			h.apply(w)
			f.Done(nil)
		}
		x.Evict(math.MaxInt64)
	}
	open()
	must(x.Advance(0, 1))
	var want []string
	for _, op := range []string{"set", "silent", "silent"} {
		in := NewRows[event[int64]](0)
		for k := range int64(keys) {
			in.Add(event[int64]{Key: k, Op: op, Name: "a", At: keys - k}, 0)
		}
		must(x.Step(0, in, 0))
		spill()
		if live, n := x.table.live(), len(x.asleep.queue.items); live != 0 || n != keys {
			t.Fatalf("after %s: %d keys are in memory and %d have reminders, want 0 and %d", op, live, n, keys)
		}
	}
	for k := keys - 1; k >= 0; k-- {
		want = append(want, fmt.Sprintf("%d timer a %d n=0", k, keys-k))
	}
	stored := maps.Clone(h.store)
	for _, run := range []string{"first", "restored"} {
		var got []string
		h.sent = func(_ int, b spi.Batch) { got = append(got, b.(*Rows[string]).Values...) }
		for done := false; !done; {
			var err error
			done, err = x.Advance(1<<bucketBits, popBatch)
			if must(nil, err); x.table.live() > 2*wakeBatch {
				t.Fatalf("%s: %d keys are in memory", run, x.table.live())
			}
			spill()
		}
		if !slices.Equal(got, want) || x.asleep.memory() != 0 {
			t.Fatalf("%s: %d of %d timers fired, or not in order; reminders hold %d bytes", run, len(got), keys, x.asleep.memory())
		}
		h.store, h.sorted = stored, nil
		open()
	}
}
