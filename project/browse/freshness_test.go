package browse

import (
	"context"
	"iter"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// A countingStore counts the objects that are read, and the listings.
type countingStore struct {
	deltalake.Store
	gets, lists int
}

func (s *countingStore) Get(ctx context.Context, path string) ([]byte, error) {
	s.gets++
	return s.Store.Get(ctx, path)
}

func (s *countingStore) List(ctx context.Context, prefix, after string) iter.Seq2[deltalake.ObjectInfo, error] {
	s.lists++
	return s.Store.List(ctx, prefix, after)
}

func TestFreshnessOfATable(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, now, store := t.Context(), clock.NewFake(noon), new(countingStore)
	type row struct{ ID int64 }
	schema, err := deltalake.SchemaOf[row]()
	must(nil, err)
	create := func() *deltalake.Table {
		store.Store = deltalake.NewMemoryStore(now.Now)
		table, err := deltalake.Create(ctx, store.Store, deltalake.CreateOptions{Schema: schema, Table: deltalake.TableOptions{Now: now.Now}})
		must(nil, err)
		return table
	}
	table := create()
	mark, err := MarkTable(ctx, store)
	want := func(f Freshness) {
		t.Helper()
		if err != nil || mark.Freshness != f {
			t.Fatalf("got %+v, %v; want %+v", mark.Freshness, err, f)
		}
	}
	want(Freshness{Updated: noon, Empty: true})
	for range 2 {
		now.Advance(time.Hour)
		batch, err := deltalake.BatchOf(schema, []row{{1}})
		must(nil, err)
		must(table.Append(ctx, deltalake.Batches(batch), deltalake.WriteOptions{}))
	}
	written := Freshness{Updated: now.Now()}
	now.Advance(time.Hour)
	must(table.Optimize(ctx, deltalake.OptimizeOptions{}))
	mark, err = mark.Advance(ctx)
	want(written)
	must(table.SetProperties(ctx, map[string]*string{"owner": new("ada")}))
	mark, err = mark.Advance(ctx)
	want(written)

	store.gets, store.lists = 0, 0
	mark, err = mark.Advance(ctx)
	if want(written); mark.version != 4 || store.gets != 1 || store.lists != 0 {
		t.Errorf("version %d, unchanged, took %d reads and %d listings", mark.version, store.gets, store.lists)
	}
	create()
	if mark, err = mark.Advance(ctx); err != nil || mark.store != nil {
		t.Errorf("the mark of a table that was created again: %+v, %v", mark, err)
	}
}

func TestFreshnessOfATopic(t *testing.T) {
	hours := func(n int) time.Time { return noon.Add(time.Duration(n) * time.Hour) }
	for name, tt := range map[string]struct {
		record, grown time.Time
		want          Freshness
	}{
		"by its records":       {hours(-1), hours(-2), Freshness{Updated: hours(-1)}},
		"with old timestamps":  {hours(-99), hours(-2), Freshness{Updated: hours(-2)}},
		"with a future record": {hours(99), time.Time{}, Freshness{Updated: hours(-3), Earlier: true}},
	} {
		mark := TopicMark{End: 1, First: hours(-3), Seen: noon, Since: tt.grown}
		if got := mark.Freshness(map[int32]kadm.ListedOffset{0: {Timestamp: tt.record.UnixMilli()}}); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}
