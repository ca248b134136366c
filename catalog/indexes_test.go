package catalog

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// frozenIndexes is a stored format. Never change it.
const frozenIndexes = `{"indexes":[{"database":"gold","table":"a","name":"i","columns":["id"],"max_lag_ns":1000000000},
{"database":"gold","table":"a","name":"j","columns":["x","y"],"project":"shop"}]}`

// Wherever a rename stops, each name under which the table is found has its index. That of a project stays.
func TestIndexesSurviveInterruptedRename(t *testing.T) {
	ctx, from, to := t.Context(), moveFolders[0], Folder{"gold", "b"}
	owned := Index{Database: "gold", Table: "a", Name: "j", Columns: []string{"x", "y"}, Project: "shop"}
	on := func(f Folder) Index {
		return Index{Database: f.Database, Table: f.Name, Name: "i", Columns: []string{"id"}, MaxLag: time.Second}
	}
	for name, rename := range map[string]func(*Catalog) error{
		"MoveFolder": func(c *Catalog) error { return c.MoveFolder(ctx, from, to) },
		"Alter":      func(c *Catalog) error { return c.Alter(ctx, "gold", "a", Entry{Database: "gold", Name: "b"}) },
	} {
		for steps, broken := 0, true; broken; steps++ {
			m, left := newMovingTable(t, 1, nil), steps
			m.must(m.lake.store.Put(ctx, "_catalog/.indexes/00000000000000000001.json", []byte(frozenIndexes)))
			store := &watchedStore{Store: m.lake.store, before: func() error {
				if left--; left < 0 {
					return errBroken
				}
				return nil
			}}
			broken = errors.Is(rename(&Catalog{store: store, clock: m.lake.clock}), errBroken)
			all, err := m.lake.Indexes(ctx)
			m.must(err)
			for _, f := range []Folder{from, to} {
				if _, found, _, _ := m.lake.FindFolder(ctx, f); found && !slices.ContainsFunc(all, on(f).equal) {
					t.Errorf("%s, after %d steps: %v has no index in %v", name, steps, f, all)
				}
			}
			if !broken && !slices.EqualFunc(all, []Index{owned, on(to)}, Index.equal) {
				t.Errorf("%s ends with %v", name, all)
			}
		}
	}
}

func TestAnAnnouncedErasureOutlastsChangesOfIndexes(t *testing.T) {
	const frozen = `{"indexes":null,"erased":7}`
	ctx, m := t.Context(), newMovingTable(t, 1, nil)
	m.must(m.lake.store.Put(ctx, indexesPath(7), []byte(frozen)))
	m.must(m.lake.ChangeIndexes(ctx, Index{Name: "i"}.Put))
	for _, want := range []int64{7, 9} {
		if all, got, err := m.lake.IndexesAndErasure(ctx); len(all) != 1 || got != want || err != nil {
			t.Errorf("got %v and %d (%v), want one index and %d", all, got, err, want)
		}
		m.must(m.lake.AnnounceErasure(ctx))
	}
}
