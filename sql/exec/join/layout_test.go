package join

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/sql/exec/btree"
)

// A job manager places a job by the names of these types.
func TestJobManagersKnowTheLayoutsOfJoins(t *testing.T) {
	for state, want := range map[reflect.Type]control.JoinLayout{
		reflect.TypeFor[btree.TimedState](): control.SortedLayout,
		reflect.TypeFor[rangeState]():       control.SortedLayout,
		reflect.TypeFor[joinState]():        control.ReleasedLayout,
	} {
		c, err := codec.Of(state)
		if err != nil {
			t.Fatal(err)
		}
		if got := control.JoinLayoutOf(c.Schema()); got != want {
			t.Errorf("%v has layout %d, want %d", state, got, want)
		}
	}
}
