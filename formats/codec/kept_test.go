package codec

import (
	"fmt"
	"reflect"
	"runtime"
	"testing"

	"github.com/weirstream/weir/stream/spi"
)

// A state that keeps the text of one row in many is charged for that text, so it must not keep much of the others alive.
func TestKeptTextHoldsLittle(t *testing.T) {
	const rows, kept = 1000, 2000
	c, err := Of(reflect.TypeFor[string]())
	if err != nil {
		t.Fatal(err)
	}
	in, out := newSliceBatch(reflect.TypeFor[string]()), newSliceBatch(reflect.TypeFor[string]())
	in.Extend(rows)
	for i := range rows {
		in.rows.Index(i).SetString(fmt.Sprintf("%040d", i))
	}
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for name, encode := range map[string]func([]byte, spi.Batch, spi.Codec) ([]byte, error){"rows": AppendBatch, "columns": AppendColumns} {
		sent, err := encode(nil, in, c)
		if err != nil {
			t.Fatal(err)
		}
		state, arena, before := make([]string, kept), new(spi.Arena), live()
		for i := range state {
			out.Reset()
			if err := DecodeBatch(sent, out, c, arena); err != nil {
				t.Fatal(err)
			}
			state[i] = out.rows.Index(i % rows).String()
		}
		if each := (live() - before) / kept; each > 1<<10 {
			t.Errorf("by %s: a string of %d bytes keeps %d alive", name, len(state[0]), each)
		}
		runtime.KeepAlive(state)
	}
}
