package driver

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/internal/erased"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
)

func TestErasedRecordsBeforeTheCutAreDropped(t *testing.T) {
	c, w := cluster(t, map[string]int32{"in": 1, "inner": 1}), newWorld()
	cl := client(t, c.ListenAddrs())
	produce(t, cl, slices.Concat(events("in", 0, 0, 3), events("inner", 0, 20, 2))...) // 1 and 21 are of u1
	produce(t, cl, record("in", 0, `{"user":"u1`), record("in", 0, `{"id":"u1","user":"u2"}`))
	connector := source("topic_pattern", "in.*", "end", "latest", "bad_records", "dead-letter")
	env := w.env("src", 0, 1, connector, c.ListenAddrs())
	cut, err := Source{}.Cut(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	produce(t, cl, events("in", 0, 10, 2)...)

	r, err := Source{}.Open(erasuretest.Erase(t, deltalake.NewMemoryStore(nil), "topic:in", "user", "u1", cut), env, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	rows, bad := drain[event](t, r, w, -1)
	if got, want := slices.Sorted(slices.Values(ids(rows))), []int{0, 2, 10, 11, 20, 21}; !slices.Equal(got, want) {
		t.Errorf("it read %v, want %v", got, want)
	}
	if len(bad) != 1 || bad[0].Offset != 4 || w.count(erased.Metric) != 2 {
		t.Errorf("it dropped %d records, and rejected %v", w.count(erased.Metric), bad)
	}
}
