package catalog

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

func open(t *testing.T) (*Catalog, string) {
	t.Helper()
	dir := t.TempDir()
	c, err := Open(t.Context(), dir, clock.NewFake(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)))
	if err != nil {
		t.Fatal(err)
	}
	return c, dir
}

// table makes a Delta table as an engine does.
func table(t *testing.T, dir, engine string) {
	t.Helper()
	schema, err := deltalake.ParseColumns("id long")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := deltalake.Create(t.Context(), deltalake.NewFolderStore(dir), deltalake.CreateOptions{Schema: schema, Table: deltalake.TableOptions{Engine: engine}}); err != nil {
		t.Fatal(err)
	}
}

// A folder with a Delta table has its name at once, other folders have none.
func TestFolders(t *testing.T) {
	c, dir := open(t)
	table(t, filepath.Join(dir, "silver", "orders"), "weir")
	table(t, filepath.Join(dir, "plain"), "weir")
	table(t, filepath.Join(dir, "silver", "unnamed"), "Apache-Spark/4.2.0 Delta-Lake/4.4.0")
	for folder, first := range map[string]string{"other": "", "days-385a6ee6cc2543279d35cdc0efe3662d": `{"commitInfo":{"operation":"CREATE TABLE","clusterId":"trino-476-one"}}`} {
		log := filepath.Join(dir, "silver", folder, "_delta_log")
		if err := os.MkdirAll(log, 0o700); err != nil {
			t.Fatal(err)
		}
		if first == "" {
			continue
		}
		if err := os.WriteFile(filepath.Join(log, "00000000000000000000.json"), []byte(first), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	databases, err := c.Databases(t.Context())
	if err != nil || !slices.Equal(databases, []string{"default", "silver"}) {
		t.Errorf("%v, %v", databases, err)
	}
	for database, want := range map[string][]string{"default": {"plain"}, "silver": {"orders"}, "none": nil} {
		if got, err := c.Tables(t.Context(), database); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s has %v, %v; want %v", database, got, err, want)
		}
	}
	e, err := c.Table(t.Context(), "silver", "orders")
	if err != nil || e.Location != "file:"+dir+"/silver/orders" {
		t.Errorf("%+v, %v", e, err)
	}
	for _, name := range []string{"other", "unnamed", "..", "a/b", ""} {
		if _, err := c.Table(t.Context(), "silver", name); !errors.Is(err, ErrNotFound) {
			t.Errorf("%q: %v", name, err)
		}
	}
}

// Names are made, changed and dropped; files of the lake's own go to its trash, and those
// elsewhere stay.
func TestEntries(t *testing.T) {
	c, dir := open(t)
	ctx, outside := t.Context(), t.TempDir()
	table(t, outside, "weir")
	table(t, filepath.Join(dir, "gold", "mine"), "weir")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(c.Create(ctx, Entry{Database: "gold", Name: "theirs", Location: outside}))
	if err := c.Create(ctx, Entry{Database: "gold", Name: "theirs"}); !errors.Is(err, ErrExists) {
		t.Errorf("a second one: %v", err)
	}
	if err := c.Create(ctx, Entry{Database: "nowhere", Name: "x"}); !errors.Is(err, ErrNotFound) {
		t.Errorf("in no database: %v", err)
	}
	if err := c.DropDatabase(ctx, "gold"); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("a database with tables: %v", err)
	}
	must(c.Alter(ctx, "gold", "mine", Entry{Database: "gold", Name: "ours"}))
	if got, err := c.Tables(ctx, "gold"); err != nil || !slices.Equal(got, []string{"ours", "theirs"}) {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "gold", "ours", "_delta_log")); err != nil {
		t.Errorf("the folder did not move: %v", err)
	}
	if err := c.Drop(ctx, "gold", "ours", false); err == nil {
		t.Error("a folder lost its name and stayed")
	}
	must(c.Drop(ctx, "gold", "ours", true))
	must(c.Drop(ctx, "gold", "theirs", true))
	if _, err := os.Stat(filepath.Join(outside, "_delta_log")); err != nil {
		t.Errorf("files elsewhere went: %v", err)
	}
	if kept, err := filepath.Glob(filepath.Join(dir, "_trash", "*-gold.ours", "_delta_log")); err != nil || len(kept) != 1 {
		t.Errorf("the trash has %v, %v", kept, err)
	}
	must(c.DropDatabase(ctx, "gold"))
	if got, err := c.Databases(ctx); err != nil || !slices.Equal(got, []string{"default"}) {
		t.Errorf("%v, %v", got, err)
	}
}

// A name is free once its table has moved away, also when that was broken off before the entry went,
// and for the next table that is dropped at the same moment.
func TestNameAfterBreak(t *testing.T) {
	c, err := Open(t.Context(), t.TempDir(), clock.NewFake(time.UnixMilli(0)))
	if err != nil {
		t.Fatal(err)
	}
	create := func(mark string) error {
		return c.Create(t.Context(), Entry{Database: Default, Name: "t", Managed: true, Hive: []byte(mark)})
	}
	for _, broken := range []func() error{
		func() error { return c.Drop(t.Context(), Default, "t", true) },
		func() error {
			return c.Alter(t.Context(), Default, "t", Entry{Database: Default, Name: "u", Managed: true})
		},
	} {
		if err := create("1"); err != nil {
			t.Fatal(err)
		}
		whole := c.store
		c.store = &noDelete{whole}
		if err := broken(); !errors.Is(err, errBroken) {
			t.Fatal(err)
		}
		c.store = whole
		if err := create("2"); err != nil {
			t.Fatal(err)
		}
		if e, err := c.Table(t.Context(), Default, "t"); err != nil || string(e.Hive) != "2" {
			t.Errorf("%+v, %v", e, err)
		}
		if err := c.Drop(t.Context(), Default, "t", true); err != nil {
			t.Fatal(err)
		}
	}
}

type noDelete struct{ deltalake.Store }

func (noDelete) Delete(context.Context, string) error { return errBroken }

// A database is found in whatever letters it is named, on disk and in an object store, and no second one is made
// that differs in those alone. Of two that are there each name has its own.
func TestLetters(t *testing.T) {
	ctx := t.Context()
	onDisk, _ := open(t)
	objects := &Catalog{store: tablestore.Adapt(objstore.NewMem(nil), objstore.Backoff{}), uri: "s3://bucket/lake", clock: onDisk.clock}
	for _, c := range []*Catalog{onDisk, objects} {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("%s: %v", c.uri, err)
			}
		}
		must(c.Create(ctx, Entry{Database: "Silver"}))
		if err := c.Create(ctx, Entry{Database: "silver"}); !errors.Is(err, ErrExists) || !strings.Contains(err.Error(), "as Silver") {
			t.Errorf("%s: a second database: %v", c.uri, err)
		}
		must(c.Create(ctx, Entry{Database: "silver", Name: "away", Location: "/one"}))
		e, err := c.Table(ctx, "SILVER", "away")
		if err != nil || e.Database != "Silver" {
			t.Errorf("%s: %+v, %v", c.uri, e, err)
		}
		must(c.ChangeRights(ctx, Person{Admin: true}, "SILVER", func(g *Grants) { g.Grant([]string{"anna"}, AllRights) }))
		r, err := c.Rights(ctx)
		if must(err); r.May(Person{Name: "bob"}, "Silver", Modify) == nil || r.May(Person{Name: "anna"}, "silver", Modify) != nil {
			t.Errorf("%s: rights are %v", c.uri, r.Rows())
		}

		// An older version made a second one.
		must(c.store.Put(ctx, entryPath("SILVER", "away"), []byte(`{"database": "SILVER", "name": "away", "location": "/two"}`)))
		for name, want := range map[string]string{"Silver": "/one", "SILVER": "/two", "silver": ""} {
			e, err := c.Table(ctx, name, "away")
			if want == "" && (err == nil || !strings.Contains(err.Error(), "SILVER or Silver")) || want != "" && (err != nil || e.Location != want) {
				t.Errorf("%s: %s.away is %+v, %v", c.uri, name, e, err)
			}
		}
		must(c.DropTables(ctx, "SILVER"))
		if _, err := c.Table(ctx, "Silver", "away"); err != nil {
			t.Errorf("%s: what is dropped took the other with it: %v", c.uri, err)
		}
	}
}

func TestWriterOfAViewIsItsJob(t *testing.T) {
	for engine, want := range map[string]string{"weir": "orders", "Apache-Spark": "Apache-Spark"} {
		info := deltalake.CommitInfo{EngineInfo: engine, OperationParameters: map[string]string{"queryId": "orders"}}
		if got := Writer(&deltalake.HistoryEntry{Info: info}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A table that 0.5.0 wrote through a URL with a # is found where its files are. In a path, # is an ordinary character.
func TestStoredLocationWithAFragment(t *testing.T) {
	c, _ := open(t)
	for name, tc := range map[string]struct{ stored, want string }{
		"remote": {"s3://b/x#y", "s3://b/x"},
		"local":  {"/data/x#y", "/data/x#y"},
	} {
		if err := c.Create(t.Context(), Entry{Database: Default, Name: name, Location: tc.stored}); err != nil {
			t.Fatal(err)
		}
		if e, err := c.Table(t.Context(), Default, name); err != nil || e.Location != tc.want {
			t.Errorf("%s gives %+v, %v; want %s", tc.stored, e, err, tc.want)
		}
	}
}
