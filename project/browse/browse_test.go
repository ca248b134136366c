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
