package kernel

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

func TestLazyKeysAreHeldUntilMemoryIsShort(t *testing.T) {
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keys, err := NewKeyFunc(func(key int) int { return key })
	check(keys, err)
	state, released := reflect.TypeFor[struct{ Rows int }](), 0
	x := NewBlocks(BlockSpec{
		State: state, Out: RowsOf[int](), Keys: []*KeyFunc{keys}, Lazy: true, Full: func() bool { return false },
		Process: func(_ *Run, b *Block, _ int, _ spi.Batch) error {
			b.Change(0)
			b.Hold()
			return nil
		},
		Release: func(_ *Run, b *Block) error {
			released += b.Len()
			return nil
		},
	}, new(Sides)).(*blocks)
	h := &memHost{states: ActorStates(state, false), owned: dataflow.KeyGroups{To: 1}, total: 1, room: 100}
	check(nil, x.Open(h, nil))
	step := func(want int) {
		t.Helper()
		rows := RowsOf[int]().New(1).(*Rows[int])
		rows.Add(7, 0)
		check(x.Step(0, rows, 0))
		h.now += 2 * HoldMicros
		if x.NextTick() <= h.now {
			check(x.Tick(1))
		}
		if released != want {
			t.Fatalf("the key was released %d times, want %d", released, want)
		}
	}
	step(0)
	x.Evict(1 << 20)
	step(1)
	step(1)
}
