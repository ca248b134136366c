package browse

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
)

func TestPagesOfRowsEndAtTheirSize(t *testing.T) {
	p, half := NewRowPage(10), strings.Repeat("x", MaxPageBytes/2)
	p.Columns = []api.Column{{Name: "a"}}
	value := func(int) any { return half }
	if first, second := p.Add(value), p.Add(value); first != nil || !errors.Is(second, ErrPageFull) || !p.More || len(p.Rows.Rows) != 1 {
		t.Errorf("%v, %v: %d rows", first, second, len(p.Rows.Rows))
	}
}

// A small old message does not take the place of a large one that had no room.
func TestNewestMessagesHaveNoGap(t *testing.T) {
	kept, large := tail{limit: 10}, make([]byte, MaxPageBytes/2+1)
	for _, m := range []api.Message{{Offset: 2, Value: large}, {Offset: 3, Value: large}, {Offset: 1}, {Offset: 4}} {
		kept.add(m)
	}
	if m := kept.messages; len(m) != 2 || m[0].Offset != 3 || m[1].Offset != 4 {
		t.Errorf("%d messages are kept, from offset %d", len(m), m[0].Offset)
	}
}
