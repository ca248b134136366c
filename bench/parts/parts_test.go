package parts

import (
	"testing"

	"github.com/weirstream/weir/bench/mainjob"
)

// The table keeps keys apart, also those of one hash, while it grows.
func TestTable(t *testing.T) {
	const keys = 5000
	tab := newTable[int, int]()
	for i := range 3 * keys {
		*tab.value(i%keys, uint32(i%keys/2)*2654435761) += i % keys
	}
	for id := range tab.len {
		if e := tab.entry(id); e.value != 3*e.key || tab.len != keys {
			t.Fatalf("%+v is one of %d entries, want three times the key and %d", *e, tab.len, keys)
		}
	}
}

// The steps get the workload's own rows, each once, and then hear of the end.
func TestRowsAreThoseOfTheJob(t *testing.T) {
	m, maker := &meter{ctx: t.Context(), events: textRows + 7}, mainjob.NewMaker(users)
	n, ends := int64(0), 0
	of(decoded, func(*meter) func([]record) {
		return func(rows []record) {
			if len(rows) == 0 {
				ends++
			}
			for _, got := range rows {
				var want record
				maker.Fill(n, &want)
				if want.Note, n = "", n+1; got != want {
					t.Fatalf("got %+v, want %+v", got, want)
				}
			}
		}
	})(m)
	if m.err != nil || n != m.events || ends != 1 {
		t.Errorf("%d of %d rows, %d ends, %v", n, m.events, ends, m.err)
	}
}
