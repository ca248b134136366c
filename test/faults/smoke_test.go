package faults

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/failpoint"
)

// The built weir runs a Go job, is killed with SIGKILL between two steps of a commit and at
// a random moment, and still has every number once in the topic and in the table. This is the
// fault test of make test, so it needs no Python: Weir's own reader judges the table.
func TestSmoke(t *testing.T) {
	w := newWorld(t, 97)
	n := w.torture(plan{kills: 2, points: []failpoint.Point{failpoint.DeltaBeforePut}, rate: 1000, seed: 1})
	table := &tally{keys: w.keys}
	w.scanInto(table)
	for name, y := range map[string]*tally{"topic": w.again(n), "table": table} {
		if v := y.judge(n); n == 0 || !v.clean() || v.Rows != n {
			t.Errorf("the %s: %s; want %d rows, each once and right", name, v, n)
		}
	}
	// The negative control: the judge notices rows that come twice.
	w.scanInto(table)
	if v := table.judge(n); v.Twice != n {
		t.Errorf("the table read twice: %s; want %d rows twice", v, n)
	}
}

// scanInto adds the rows of the table to a tally, as if they were records of the topic.
func (w *world) scanInto(y *tally) {
	w.t.Helper()
	table, err := deltalake.Open(w.t.Context(), deltalake.NewFolderStore(w.at), deltalake.TableOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	type row struct{ ID, Key, Count, Sum int64 }
	for r, err := range deltalake.Read[row](w.t.Context(), table.Latest(), deltalake.ScanOptions{}) {
		if err != nil {
			w.t.Fatal(err)
		}
		y.add(&kgo.Record{Key: fmt.Append(nil, r.Key), Value: fmt.Appendf(nil, `{"id":%d,"key":%d,"count":%d,"sum":%d}`, r.ID, r.Key, r.Count, r.Sum)})
	}
}
