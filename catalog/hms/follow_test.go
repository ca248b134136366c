package hms

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
)

// table makes a folder that looks like a Delta table.
func makeTable(t *testing.T, folder string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(folder, "_delta_log"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(folder, "_delta_log", "00000000000000000000.json"), []byte("{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Names of a lake and of another metastore are the same once a Follower has looked, and each
// side's tables go from the other when they are dropped.
func TestNamesFollowAMetastore(t *testing.T) {
	theirs, address := start(t, nil)
	lake := t.TempDir()
	ours, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	there := strings.TrimPrefix(theirs.Location(catalog.Default, ""), "file:")
	for _, folder := range []string{lake + "/silver/orders", lake + "/silver/both", there + "/gold/days", there + "/silver/both"} {
		makeTable(t, folder)
	}
	var log strings.Builder
	f := &Follower{Catalog: ours, Address: "thrift://" + address, Clock: clock.Wall(), Log: slog.New(slog.NewTextHandler(&log, nil))}
	step := func(of *catalog.Catalog, want ...string) {
		t.Helper()
		for range 2 { // the second changes nothing
			if err := f.Once(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		var got []string
		for _, d := range []string{"gold", "silver"} {
			names, err := of.Tables(t.Context(), d)
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range names {
				e, err := of.Table(t.Context(), d, n)
				if err != nil {
					t.Fatal(err)
				}
				at := strings.NewReplacer(lake, "OURS", there, "THEIRS").Replace(e.Location)
				got = append(got, d+"."+n+" "+at)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	step(ours, "gold.days file:THEIRS/gold/days", "silver.both file:OURS/silver/both", "silver.orders file:OURS/silver/orders")
	step(theirs, "gold.days file:THEIRS/gold/days", "silver.both file:THEIRS/silver/both", "silver.orders file:OURS/silver/orders")
	if n := strings.Count(log.String(), "another table of this name"); n != 1 {
		t.Errorf("the log tells %d times of the name that both have: %s", n, &log)
	}
	if err := ours.Drop(t.Context(), "silver", "orders", true); err != nil {
		t.Fatal(err)
	}
	if err := theirs.Drop(t.Context(), "gold", "days", true); err != nil {
		t.Fatal(err)
	}
	step(theirs, "silver.both file:THEIRS/silver/both")
	step(ours, "silver.both file:OURS/silver/both")
	if _, err := os.Stat(there + "/silver/both/_delta_log"); err != nil {
		t.Error(err)
	}

	f.Address = "thrift://127.0.0.1:1"
	if err := f.Once(t.Context()); err == nil || !strings.Contains(err.Error(), "no metastore answers at thrift://127.0.0.1:1") {
		t.Errorf("a metastore that is away: %v", err)
	}
}

// A name that the metastore uses for something other than a Delta table keeps no other table from being registered.
func TestFollowSkipsATakenName(t *testing.T) {
	theirs, address := start(t, nil)
	lake := t.TempDir()
	ours, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	makeTable(t, lake+"/a")
	makeTable(t, lake+"/b")
	view := &catalog.View{SQL: "SELECT 1 AS n", Schema: []byte(`{"type": "struct", "fields": []}`)}
	if err := theirs.Create(t.Context(), catalog.Entry{Database: catalog.Default, Name: "a", View: view}); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	f := &Follower{Catalog: ours, Address: "thrift://" + address, Clock: clock.Wall(), Log: slog.New(slog.NewTextHandler(&log, nil))}
	if err := f.Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := theirs.Table(t.Context(), catalog.Default, "b"); err != nil || !strings.Contains(log.String(), "table=default.a") {
		t.Errorf("got %v for the other table, and the log %q", err, &log)
	}
}
