package driver

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// The records of a partition are in the order of their rows, also over the end of an
// epoch, where another transaction begins: in a compacted topic the last one of a key
// stands.
func TestSinkKeepsOrder(t *testing.T) {
	t.Parallel()
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		topic := unique("order")
		makeTopic(t, client(t, brokers), topic, 1)
		wd := newWorld()
		env := wd.env("snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic), brokers)
		w, cm := openWriter(t, env, nil), openCommitter(t, env)
		const epochs, rows = 20, 3000
		type answer struct {
			epoch dataflow.Epoch
			p     spi.Prepared
			err   error
		}
		answers := make(chan answer, epochs)
		for n := range epochs {
			write(t, wd, w, people(n*rows, n*rows+rows)...)
			epoch := dataflow.Epoch(n + 1)
			w.Prepare(epoch, false, func(p spi.Prepared, err error) { answers <- answer{epoch, p, err} })
		}
		for range epochs {
			a := <-answers
			if a.err != nil {
				t.Fatal(a.err)
			}
			commit(t, cm, a.epoch, handles(0, a.epoch, a.p))
		}
		settle(t, client(t, brokers), topic)
		all, _ := visibleIn(t, brokers, topic, true)
		got := make([]int, len(all))
		for i, e := range all {
			got[i] = e.ID
		}
		if len(got) != epochs*rows {
			t.Fatalf("%d records are visible, want %d", len(got), epochs*rows)
		}
		if !slices.IsSorted(got) {
			n := 0
			for i := range got[1:] {
				if got[i+1] < got[i] {
					n++
				}
			}
			t.Errorf("records are out of order in %d places", n)
		}
	})
}
