package view_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/connectors/view/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/internal/clock"
)

// tracesOf returns the objects with a value in their bytes or in a row, deleted or not.
func (l *lake) tracesOf(value string) (paths []string) {
	for info, err := range l.store.List(l.t.Context(), "", "") {
		check(l.t, err)
		data, err := l.store.Get(l.t.Context(), info.Path)
		check(l.t, err)
		text := string(data)
		if strings.HasSuffix(info.Path, ".parquet") {
			for rows, err := range deltalake.ReadParquet(l.t.Context(), l.store, info.Path) {
				check(l.t, err)
				for all := slices.Clone(rows.Columns); len(all) > 0; all = append(all[1:], all[0].Children...) {
					text += string(all[0].Data)
				}
			}
		}
		if strings.Contains(text, value) {
			paths = append(paths, info.Path)
		}
	}
	return paths
}

func TestAJobContinuesAnErasedView(t *testing.T) {
	const canary, note = "zz-canary", "_weir_readers/gold.in/0"
	ctx, l := t.Context(), newLake(t)
	l.clock = clock.NewFake(clock.Wall().Now()) // or notes would have expired
	ann, bob, hidden := fact{K: 1, V: "ann"}, fact{K: 3, V: "bob"}, fact{K: 4, V: canary}
	j := l.run(view.Declaration{Retracts: true, Key: []string{"k"}, Properties: feed})
	j.step(ann, fact{K: 2, V: canary})
	j.step(hidden, bob)
	j.step(hidden.gone())
	check(t, j.pin())
	j.stop()
	var seal int64
	for range 2 {
		rows, version, build, err := driver.EraseView(ctx, l.store, 1, erasuretest.Equals{Column: "v", Value: canary})
		if rows != 1 || build == "" || err != nil {
			t.Fatalf("%d rows of the build %q: %v", rows, build, err)
		}
		seal = version
	}
	check(t, j.start())
	l.has(ann, bob)

	check(t, l.store.Put(ctx, note, []byte(`{"version":1}`)))
	behind, err := delta.CutHistory(ctx, l.store, seal, time.Time{})
	if !slices.Equal(behind, []string{"gold.in"}) || err != nil || l.tracesOf(canary) == nil {
		t.Fatalf("with a reader: %v are behind (%v), and the canary is in %v", behind, err, l.tracesOf(canary))
	}
	check(t, l.store.Delete(ctx, note))
	behind, err = delta.CutHistory(ctx, l.store, seal, time.Time{})
	if behind != nil || err != nil || l.tracesOf(canary) != nil {
		t.Fatalf("%v are behind (%v), and the canary is in %v", behind, err, l.tracesOf(canary))
	}

	j.step(bob.gone())
	j.idle(day)
	l.has(ann)
	if paths := l.objects(); len(paths) != 1 {
		t.Errorf("the sweep has left %v", paths)
	}
}

// A racedStore calls a function before the next commit.
type racedStore struct {
	deltalake.Store
	before func()
}

func (s *racedStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	if f := s.before; f != nil && strings.HasSuffix(path, ".json") {
		s.before = nil
		f()
	}
	return s.Store.PutIfAbsent(ctx, path, data)
}

func TestPurgeBesideTheJob(t *testing.T) {
	u := newLake(t).load(byKey, 1500)
	u.change(50)
	for _, meanwhile := range []int{5, 0} {
		store := &racedStore{Store: u.store}
		if meanwhile > 0 {
			store.before = func() { u.change(meanwhile) }
		}
		m, err := driver.Purge(t.Context(), store, nil)
		check(t, err)
		u.has(u.rows...)
		hidden := 0
		for a := range u.newest().AllFiles() {
			if a.DeletionVector != nil {
				hidden += int(a.DeletionVector.Cardinality)
			}
		}
		if !m.Committed || hidden != meanwhile {
			t.Errorf("%+v leaves %d deleted rows, want %d", m, hidden, meanwhile)
		}
		u.change(50)
		u.has(u.rows...)
	}
}
