package deltalake_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
)

type parcel struct {
	ID   int64
	Shop string
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// parcels opens or creates a table, and appends one commit for each id.
func parcels(t *testing.T, store deltalake.Store, ids ...int64) *deltalake.Table {
	t.Helper()
	schema, err := deltalake.SchemaOf[parcel]()
	noError(t, err)
	tbl, err := deltalake.Create(t.Context(), store, deltalake.CreateOptions{Schema: schema, PartitionColumns: []string{"shop"}, IfNotExists: true})
	noError(t, err)
	for _, id := range ids {
		noError(t, addParcel(t, tbl, parcel{id, "a"}, deltalake.WriteOptions{}))
	}
	return tbl
}

func parcelBatch(t *testing.T, tbl *deltalake.Table, p parcel) *deltalake.Batch {
	b, err := deltalake.BatchOf(tbl.Latest().Schema(), []parcel{p})
	noError(t, err)
	return b
}

func addParcel(t *testing.T, tbl *deltalake.Table, p parcel, o deltalake.WriteOptions) error {
	_, err := tbl.Append(t.Context(), deltalake.Batches(parcelBatch(t, tbl, p)), o)
	return err
}

func logNames(dir string) string {
	names, _ := filepath.Glob(filepath.Join(dir, "_delta_log", "*"))
	return strings.Join(names, " ")
}

// Whatever takes the place of an open table, nothing is read from it or written to it.
func TestReplacedTable(t *testing.T) {
	ctx := t.Context()
	for _, tt := range []struct {
		name, want string
		older      bool    // the folder comes back as it was at version 1
		ids        []int64 // are then committed there
	}{
		{"dropped", "no longer there", false, nil},
		{"shorter", "replaced by another table", false, []int64{7}},
		{"as long", "replaced by another table", false, []int64{7, 8}},
		{"longer", "replaced by another table", false, []int64{7, 8, 9, 10}},
		{"older copy", "went back from version 2 to 1", true, nil},
		{"older copy that went on", "different history", true, []int64{7, 8}},
	} {
		dir := filepath.Join(t.TempDir(), "t")
		store := deltalake.NewFolderStore(dir)
		parcels(t, store, 1)
		noError(t, os.CopyFS(dir+".copy", os.DirFS(dir)))
		tbl := parcels(t, store, 2)
		s := tbl.Latest()
		noError(t, os.Rename(dir, dir+".away"))
		if tt.older {
			noError(t, os.Rename(dir+".copy", dir))
		}
		if tt.ids != nil {
			parcels(t, store, tt.ids...)
		}
		before := logNames(dir)
		for name, op := range map[string]func() error{
			"refresh": func() error { _, err := tbl.Refresh(ctx); return err },
			"at":      func() error { _, err := tbl.At(ctx, 1); return err },
			"follow":  func() error { _, err := tbl.Follow(ctx, s.End(), deltalake.FollowOptions{}); return err },
			"read":    func() error { _, err := tbl.NewFollower(3).Read(ctx, 3); return err },
			"commit":  func() error { _, err := tbl.Commit(ctx, deltalake.Commit{Adds: s.Files()}); return err },
			"delete":  func() error { _, err := tbl.Delete(ctx, nil); return err },
			"vacuum":  func() error { _, err := tbl.Vacuum(ctx, deltalake.VacuumOptions{None: true, Force: true}); return err },
			"write":   func() error { return tbl.WriteCheckpoint(ctx, s) },
			"check":   func() error { return s.Fingerprint().Check(ctx, store) },
		} {
			if err := op(); !errors.As(err, new(*deltalake.ReplacedError)) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%s, %s: %v, want %q", tt.name, name, err, tt.want)
			}
		}
		if after := logNames(dir); after != before {
			t.Errorf("%s: the log was %s and is %s", tt.name, before, after)
		}
		noError(t, os.RemoveAll(dir))
		noError(t, os.CopyFS(dir, os.DirFS(dir+".away"))) // other times and inodes: only content counts
		noError(t, addParcel(t, tbl, parcel{3, "a"}, deltalake.WriteOptions{}))
	}
}

// racedStore runs something around the next write of a commit.
type racedStore struct {
	deltalake.Store
	before, after func()
}

func (s *racedStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	before, after := s.before, s.after
	if s.before, s.after = nil, nil; before != nil {
		before()
	}
	if after != nil {
		defer after()
	}
	return s.Store.PutIfAbsent(ctx, path, data)
}

// A table that is dropped in the middle of a commit leaves nothing at its path, and the commit says which it was.
func TestDropDuringCommit(t *testing.T) {
	for _, inTime := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "t")
		store := &racedStore{Store: deltalake.NewFolderStore(dir)}
		tbl := parcels(t, store, 1)
		drop := func() { noError(t, os.Rename(dir, dir+".away")) }
		if store.before = drop; inTime {
			store.before, store.after = nil, drop
		}
		err := addParcel(t, tbl, parcel{2, "a"}, deltalake.WriteOptions{})
		rows, _ := parcels(t, deltalake.NewFolderStore(dir+".away")).Latest().NumRows()
		if (err == nil) != inTime || (rows == 2) != inTime || logNames(dir) != "" {
			t.Errorf("in time %v: error %v, %d rows moved, and %q stays", inTime, err, rows, logNames(dir))
		}
	}
}

// A writer that slept while the log was cleaned up does not commit into the gap, where nobody would read it.
func TestCommitAfterLogCleanup(t *testing.T) {
	ctx, store := t.Context(), deltalake.NewMemoryStore(nil)
	sleeper := parcels(t, store, 1)
	busy := parcels(t, store, 2, 3, 4)
	noError(t, busy.WriteCheckpoint(ctx, busy.Latest()))
	for info, err := range store.List(ctx, "_delta_log/0", "") {
		noError(t, err)
		if !strings.Contains(info.Path, "0004.") {
			noError(t, store.Delete(ctx, info.Path))
		}
	}
	if r, err := sleeper.Commit(ctx, deltalake.Commit{AppID: "late", AppVersion: 1}); err == nil && r.Version != 5 {
		t.Fatalf("it committed version %d of a table at version 4", r.Version)
	}
	noError(t, addParcel(t, sleeper, parcel{5, "a"}, deltalake.WriteOptions{}))
	if rows, _ := parcels(t, store).Latest().NumRows(); rows != 5 {
		t.Errorf("%d rows, want 5", rows)
	}
}

// A write that was computed from the table conflicts with rows that came into what it read, and only with those.
func TestReadSet(t *testing.T) {
	ctx := t.Context()
	expr := func(text string) *deltalake.Expr {
		e, err := deltalake.ParseExpr(text)
		noError(t, err)
		return e
	}
	overwrite := func(o deltalake.OverwriteOptions) func(*deltalake.Table, deltalake.WriteOptions) error {
		return func(tbl *deltalake.Table, w deltalake.WriteOptions) error {
			o.WriteOptions = w
			_, err := tbl.Overwrite(ctx, deltalake.Batches(parcelBatch(t, tbl, parcel{9, "z"})), o)
			return err
		}
	}
	for name, write := range map[string]func(*deltalake.Table, deltalake.WriteOptions) error{
		"append": func(tbl *deltalake.Table, w deltalake.WriteOptions) error {
			return addParcel(t, tbl, parcel{9, "z"}, w)
		},
		"where":   overwrite(deltalake.OverwriteOptions{Where: expr("shop = 'z'")}),
		"dynamic": overwrite(deltalake.OverwriteOptions{Dynamic: true}),
		"merge": func(tbl *deltalake.Table, w deltalake.WriteOptions) error {
			_, err := tbl.Merge(ctx, deltalake.Merge{
				Source: deltalake.Batches(parcelBatch(t, tbl, parcel{9, "z"})), On: expr("target.shop = 'z' and target.id = source.id"),
				Clauses: []deltalake.MergeClause{{Action: deltalake.NotMatchedInsert}}, Options: w,
			})
			return err
		},
	} {
		for _, tt := range []struct {
			filter   *deltalake.Expr
			conflict bool
		}{{nil, true}, {expr("shop = 'a'"), false}, {deltalake.Or(expr("shop = 'a'"), expr("shop = 'b'")), true}} {
			tbl := parcels(t, deltalake.NewMemoryStore(nil), 1)
			read := &deltalake.ReadSet{Snapshot: tbl.Latest(), Filter: tt.filter}
			noError(t, addParcel(t, tbl, parcel{2, "b"}, deltalake.WriteOptions{}))
			err := write(tbl, deltalake.WriteOptions{Read: read})
			if errors.As(err, new(*deltalake.ConflictError)) != tt.conflict || !tt.conflict && err != nil {
				t.Errorf("%s after reading %v: %v", name, tt.filter, err)
			}
		}
	}
}

// A restore that loses a race keeps the old files that it was bringing back, and is made again.
func TestRestoreAfterConflict(t *testing.T) {
	ctx, store := t.Context(), &racedStore{Store: deltalake.NewMemoryStore(nil)}
	tbl := parcels(t, store, 1, 2)
	_, err := tbl.Delete(ctx, nil)
	noError(t, err)
	store.before = func() { parcels(t, store.Store, 3) }
	m, err := tbl.Restore(ctx, 2)
	noError(t, err)
	rows := 0
	for b, err := range tbl.Latest().Scan(ctx, deltalake.ScanOptions{}) {
		noError(t, err)
		rows += b.Len
	}
	if rows != 2 || m.ConflictTries != 1 {
		t.Errorf("%d rows after %d conflicts, want 2 after 1", rows, m.ConflictTries)
	}
}
