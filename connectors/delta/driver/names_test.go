package driver

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake"
)

// A name with dots is the table that SQL knows by it, unless a table has its folder by that very name.
func TestFind(t *testing.T) {
	lake := t.TempDir()
	create := func(folder string) {
		t.Helper()
		schema := &deltalake.Schema{Fields: []deltalake.Field{{Name: "id", Type: deltalake.Of(deltalake.KindString)}}}
		if _, err := deltalake.Create(t.Context(), deltalake.NewFolderStore(filepath.Join(lake, folder)), deltalake.CreateOptions{Schema: schema}); err != nil {
			t.Fatal(err)
		}
	}
	create("bronze.old")
	create("bronze/both")
	create("bronze.both")
	for path, want := range map[string]string{
		"orders": "orders", "bronze/orders": "bronze/orders", "bronze.orders": "bronze/orders", "a.b.c": "a/b/c", "default.orders": "orders",
		"bronze.old": "bronze.old", "bronze.both": "bronze.both", "bronze/v1.5": "bronze/v1.5", ".orders": ".orders", "a..b": "a..b",
	} {
		if got, err := Find(t.Context(), nil, path, lake); err != nil || got != filepath.Join(lake, want) {
			t.Errorf("%s is %s, %v: want %s", path, got, err, want)
		}
	}
	if got, err := Find(t.Context(), nil, "s3://bucket/bronze.orders", lake); err != nil || got != "s3://bucket/bronze.orders" {
		t.Errorf("a URL is %s, %v", got, err)
	}
}

// The sinks and sources of Go jobs, which have no option named, find a table by its name in SQL.
func TestGoJobNamesTable(t *testing.T) {
	s := newStage(t)
	e := env[item](s, 0, 1, "path", "gold.t")
	w := s.writer(e, nil)
	write(s, w, items(0, 3)...)
	first, _ := s.prepare(w, 0, 1)
	s.commit(s.committer(e), 1, first)
	if got := s.ids(); !slices.Equal(got, upTo(0, 3)) {
		t.Errorf("the folder gold/t has %v", got)
	}
	r := openReader[item](s, e, nil)
	if got := take[item](s, r, 3); len(got) != 3 {
		t.Errorf("the source read %v", got)
	}
	ok(t, r.Close())
}

// A job that has written a folder with a dot in its name continues there, and never moves to another table.
func TestGoJobKeepsFolderWithDot(t *testing.T) {
	s := newStage(t)
	dotted, e := filepath.Join(s.folder, "gold.t"), env[item](s, 0, 1, "path", "gold.t")
	s.writer(env[item](s, 0, 1, "path", "./gold.t"), nil) // creates the table where older versions did
	s.lake(nil)                                           // gold/t is another table
	w := s.writer(e, nil)
	write(s, w, items(0, 3)...)
	first, state := s.prepare(w, 0, 1)
	s.commit(s.committer(e), 1, first)
	s.writer(e, map[int][]byte{0: state})
	if got := s.ids(); len(got) != 0 {
		t.Errorf("the folder gold/t has %v", got)
	}
	r := openReader[item](s, e, nil)
	if got := take[item](s, r, 3); len(got) != 3 {
		t.Errorf("the source read %v", got)
	}
	ok(t, r.Close())

	ok(t, os.Rename(dotted, dotted+"-away"))
	_, err := s.sink().OpenWriter(t.Context(), e, map[int][]byte{0: state})
	expectStop(t, err, "not the table that the job has written")

	ok(t, os.RemoveAll(filepath.Join(s.folder, "gold/t")))
	ok(t, os.Rename(dotted+"-away", filepath.Join(s.folder, "gold/t")))
	s.writer(e, map[int][]byte{0: state}) // it follows its own table to the folder that SQL reads
}
