package kernel

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Only slices that are state and have elements of some size are followed.
func TestTailsOf(t *testing.T) {
	type state struct {
		Bytes []byte
		Empty []struct{}
		Param []int64 `state:"-"`
		In    struct{ A, B, C []int32 }
	}
	if got, want := tailsOf(nil, reflect.TypeFor[state](), 0), []tail{{72, 4}, {96, 4}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Tables that are large enough to be warmed, those of lists among them, hold what was put there.
func TestWarmTables(t *testing.T) {
	const keys, rounds = warmFrom + 100, 3
	type actor struct{ Rounds []int64 }
	list := &ListHandle[int64]{Name: "list"}
	r, _ := actorsOf(typedActors[*actor, bool]{
		Init: func() *actor { return new(actor) }, States: []Handle{list},
		Inputs: []ActorInput{inputOf(func(e event[string]) string { return e.Key },
			func(a *actor, r *Run, e *event[string]) {
				a.Rounds = append(a.Rounds, e.N)
				list.Append(&r.Core, e.N)
				Emit(r, len(a.Rounds) == int(e.N)+1 && slices.Equal(slices.Collect(list.All(&r.Core)), a.Rounds))
			})},
	}, new(Sides))
	states := append(actorStatesOf[*actor](false), spi.StateType{Name: list.Name, Kind: dataflow.ListState, Value: reflect.TypeFor[int64]()})
	h := &memHost{store: map[string][]byte{}, states: states, owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, room: 1 << 30}
	h.sent = func(_ int, b spi.Batch) {
		if slices.Contains(b.(*Rows[bool]).Values, false) {
			t.Fatal("a key has other values than it was given")
		}
	}
	if err := r.Open(h, nil); err != nil {
		t.Fatal(err)
	}
	in := NewRows[event[string]](0)
	for i := range keys * rounds {
		key := fmt.Sprint(i % keys)[1:] + fmt.Sprint(i % keys)[:min(1, i%keys)] // one is empty
		in.Add(event[string]{Key: key, N: int64(i / keys)}, 0)
		in.Meta.Hashes = append(in.Meta.Hashes, hashString(key))
	}
	if n, err := r.Step(0, in, 0); n != in.Len() || err != nil {
		t.Fatal(n, err)
	}
}
