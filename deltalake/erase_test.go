package deltalake_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/storetest"
)

const canary = "zz-canary" // it sorts last, so statistics have it

type isCanary struct{}

func (isCanary) Columns() []string { return []string{"name"} }

func (isCanary) Rows(b *deltalake.Batch) (rows []int32, _ error) {
	for i := range b.Len {
		if b.Column("name").StringAt(i) == canary {
			rows = append(rows, int32(i))
		}
	}
	return rows, nil
}

// A guestList is a table with ann, bob and the canary.
type guestList struct {
	*testing.T
	table *deltalake.Table
}

func newGuestList(t *testing.T, store deltalake.Store, o deltalake.CreateOptions) guestList {
	text := deltalake.Of(deltalake.KindString)
	o.Schema = deltalake.NewSchema(deltalake.Col("name", text), deltalake.Col("mail", text))
	table, err := deltalake.Create(t.Context(), store, o)
	g := guestList{t, table}
	g.ok(nil, err)
	g.ok(g.add("ann", canary, "bob"))
	return g
}

func (g guestList) ok(_ any, err error) {
	g.Helper()
	if err != nil {
		g.Fatal(err)
	}
}

func (g guestList) add(names ...string) (any, error) {
	b := deltalake.NewBatch(g.table.Latest().Schema())
	for _, name := range names {
		b.Columns[0].AppendString(name)
		b.Columns[1].AppendString(name + "@example.test")
		b.Len++
	}
	return g.table.Append(g.Context(), deltalake.Batches(b), deltalake.WriteOptions{})
}

func (g guestList) has(want ...string) {
	g.Helper()
	table, err := deltalake.Open(g.Context(), g.table.Store(), deltalake.TableOptions{})
	g.ok(nil, err)
	var got []string
	for b, err := range table.Latest().Scan(g.Context(), deltalake.ScanOptions{}) {
		g.ok(nil, err)
		for i := range b.Len {
			got = append(got, b.Columns[0].StringAt(i))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		g.Fatalf("the table has %v, want %v", got, want)
	}
}

// traces returns the objects that have the canary in their name, their bytes or their decoded rows.
func (g guestList) traces() (paths []string) {
	store := g.table.Store()
	for info, err := range store.List(g.Context(), "", "") {
		g.ok(nil, err)
		data, err := store.Get(g.Context(), info.Path)
		g.ok(nil, err)
		text := info.Path + string(data)
		if strings.HasSuffix(info.Path, ".parquet") {
			for b, err := range deltalake.ReadParquet(g.Context(), store, info.Path) {
				g.ok(nil, err)
				for all := slices.Clone(b.Columns); len(all) > 0; all = append(all[1:], all[0].Children...) {
					text += string(all[0].Data)
				}
			}
		}
		if strings.Contains(text, canary) {
			paths = append(paths, info.Path)
		}
	}
	return paths
}

// eraseCanary takes all steps through a Table of its own, and leaves recent orphans.
func eraseCanary(ctx context.Context, store deltalake.Store) (rows int64, err error) {
	table, err := deltalake.Open(ctx, store, deltalake.TableOptions{Patience: time.Nanosecond})
	if err != nil {
		return 0, err
	}
	m, err := table.Erase(ctx, 1, isCanary{})
	if err != nil {
		return 0, err
	}
	seal, err := table.SealHistory(ctx)
	if err != nil {
		return 0, err
	}
	return m.RowsDeleted, table.CutHistory(ctx, seal, time.Unix(1, 0))
}

func TestErasureLeavesNoTrace(t *testing.T) {
	for _, tt := range []struct {
		property, value string
		partitions      []string
		deleted         bool // earlier, by a condition that names the canary
	}{
		{"delta.appendOnly", "true", nil, false},
		{"delta.enableDeletionVectors", "true", nil, false},
		{"delta.enableDeletionVectors", "true", nil, true},
		{"delta.enableChangeDataFeed", "true", []string{"name"}, false},
		{"delta.columnMapping.mode", "name", nil, false},
		{"delta.checkpointPolicy", "v2", []string{"name"}, true},
		{"weir.logCompactionInterval", "2", nil, false},
	} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			ctx, store := t.Context(), deltalake.NewFolderStore(t.TempDir())
			g := newGuestList(t, store, deltalake.CreateOptions{
				Properties: map[string]string{tt.property: tt.value}, PartitionColumns: tt.partitions,
			})
			g.ok(nil, g.table.WriteCheckpointWith(ctx, g.table.Latest(), deltalake.CheckpointOptions{SidecarFiles: 1}))
			if tt.partitions != nil {
				g.ok(nil, g.table.Latest().WriteManifest(ctx, store.Root()))
			}
			if tt.deleted {
				where, err := deltalake.ParseExpr("name = '" + canary + "'")
				g.ok(nil, err)
				g.ok(g.table.Delete(ctx, where))
			}
			if found := g.traces(); len(found) < 3 {
				t.Fatalf("at first the search finds only %v, want a data file, a commit and a checkpoint", found)
			}
			g.ok(g.table.Erase(ctx, 1, isCanary{}))
			seal, err := g.table.SealHistory(ctx)
			g.ok(nil, err)
			g.ok(nil, g.table.CutHistory(ctx, seal, time.Unix(1, 0)))
			g.ok(g.add("cy"))
			g.ok(nil, g.table.WriteCheckpoint(ctx, g.table.Latest())) // with the removed files in its memory
			g.has("ann", "bob", "cy")
			if problems, err := g.table.Fsck(ctx); problems != nil || err != nil {
				t.Errorf("fsck finds %v (%v)", problems, err)
			}
			folders, err := fs.Glob(os.DirFS(store.Root()), "*"+canary)
			if found := append(g.traces(), folders...); len(found) > 0 || err != nil {
				t.Errorf("the canary is in %v (%v)", found, err)
			}
		})
	}
}

func TestErasureContinuesAfterAnyRequest(t *testing.T) {
	for at := 1; ; at++ {
		store := deltalake.NewMemoryStore(nil)
		g := newGuestList(t, store, deltalake.CreateOptions{})
		dying := storetest.New(store, storetest.Faults{DieAt: at, DieAfter: true})
		if _, err := eraseCanary(t.Context(), dying); dying.Calls() < at {
			g.ok(nil, err)
			return
		}
		if rows, err := eraseCanary(t.Context(), store); rows != 1 || err != nil || g.traces() != nil {
			t.Fatalf("after request %d: %d rows, %v, and the canary is in %v", at, rows, err, g.traces())
		}
		g.has("ann", "bob")
	}
}

func TestFollowersOfAnErasure(t *testing.T) {
	feed := deltalake.CreateOptions{Properties: map[string]string{"delta.enableChangeDataFeed": "true"}}
	ctx, g := t.Context(), newGuestList(t, deltalake.NewMemoryStore(nil), feed)
	from := g.table.Latest().End()
	g.ok(g.table.Erase(ctx, 1, isCanary{}))
	for _, on := range []deltalake.OnChange{deltalake.RefuseChanges, deltalake.SkipChanges, deltalake.AppendsOnly} {
		step, err := g.table.Follow(ctx, from, deltalake.FollowOptions{OnChange: on})
		if err != nil || len(step.Files) > 0 || step.Next.Version != from.Version+1 {
			t.Errorf("mode %d: %+v, %v", on, step, err)
		}
	}
	var got []string
	for b, err := range g.table.Changes(ctx, deltalake.ChangeOptions{From: from.Version}) {
		g.ok(nil, err)
		for i := range b.Len {
			got = append(got, b.Column(deltalake.ChangeType).StringAt(i), b.Columns[0].StringAt(i))
		}
	}
	if !slices.Equal(got, []string{"delete", canary}) {
		t.Errorf("the feed has %v", got)
	}
}

// An interruptedStore calls a function before the next commit.
type interruptedStore struct {
	deltalake.Store
	before func()
}

func (s *interruptedStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	if f := s.before; f != nil && strings.HasSuffix(path, ".json") {
		s.before = nil
		f()
	}
	return s.Store.PutIfAbsent(ctx, path, data)
}

func TestAWriterFromBeforeTheCutLosesNoCommit(t *testing.T) {
	store := &interruptedStore{Store: deltalake.NewMemoryStore(nil)}
	g := newGuestList(t, store, deltalake.CreateOptions{})
	store.before = func() { g.ok(eraseCanary(t.Context(), store.Store)) }
	if _, err := g.add("lost"); err == nil {
		t.Fatal("a commit into the deleted part of the log has succeeded")
	}
	g.ok(g.add("cy"))
	g.has("ann", "bob", "cy")
}

// A slow writer's files look like orphans. Its commit would make the table unreadable.
func TestAWriterWhoseFilesWereCutIsRefused(t *testing.T) {
	for _, old := range []bool{false, true} {
		ctx, g := t.Context(), newGuestList(t, deltalake.NewMemoryStore(nil), deltalake.CreateOptions{})
		store, add := g.table.Store(), *g.table.Latest().Files()[0]
		data, err := store.Get(ctx, add.Path)
		add.Path = "slow.parquet"
		g.ok(nil, errors.Join(err, store.Put(ctx, add.Path, data)))
		eraser, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
		g.ok(nil, err)
		g.ok(eraser.Erase(ctx, 1, isCanary{}))
		seal, err := eraser.SealHistory(ctx)
		g.ok(nil, err)
		g.ok(nil, eraser.CutHistory(ctx, seal, map[bool]time.Time{true: time.Unix(1<<40, 0)}[old]))
		_, err = g.table.Commit(ctx, deltalake.Commit{Adds: []*deltalake.AddFile{&add}})
		if !old {
			g.ok(nil, err)
			g.has("ann", "ann", "bob", "bob", canary)
		} else if g.has("ann", "bob"); !errors.As(err, new(*deltalake.ConflictError)) {
			t.Errorf("got %v, want a conflict", err)
		}
	}
}

// The cut may have listed the files already, and delete them after the commit.
func TestAWriterFromBeforeTheSealIsRefusedDuringTheCut(t *testing.T) {
	var ticks atomic.Int64
	store := &interruptedStore{Store: deltalake.NewMemoryStore(func() time.Time { return time.Unix(ticks.Add(1), 0) })}
	g := newGuestList(t, store, deltalake.CreateOptions{})
	eraser, err := deltalake.Open(t.Context(), store.Store, deltalake.TableOptions{})
	g.ok(nil, err)
	store.before = func() { g.ok(eraser.SealHistory(t.Context())) }
	if _, err := g.add("early"); !errors.As(err, new(*deltalake.ConflictError)) {
		t.Fatalf("got %v, want a conflict", err)
	}
	g.ok(eraser.SealHistory(t.Context()))
	g.ok(g.add("cy"))
	g.has("ann", "bob", "cy", canary)
}

// A writer appends between any two requests of an erasure, and once more after it.
func TestAppendsBesideAnErasure(t *testing.T) {
	for at := 1; ; at++ {
		store := deltalake.NewMemoryStore(nil)
		g := newGuestList(t, store, deltalake.CreateOptions{})
		dying := storetest.New(store, storetest.Faults{DieAt: at})
		if _, err := eraseCanary(t.Context(), dying); err == nil {
			return
		}
		g.ok(g.add("cy"))
		g.ok(eraseCanary(t.Context(), store))
		g.ok(g.add("di"))
		g.has("ann", "bob", "cy", "di")
	}
}

func TestCommitsCostNoMoreAfterACut(t *testing.T) {
	store := storetest.New(deltalake.NewMemoryStore(nil), storetest.Faults{})
	g := newGuestList(t, store, deltalake.CreateOptions{})
	cost := func() int {
		before := store.Calls()
		g.ok(g.add("cy"))
		return store.Calls() - before
	}
	before := cost()
	g.ok(eraseCanary(t.Context(), store))
	cost() // it reads the log again
	if after := cost(); after != before {
		t.Errorf("an append takes %d requests, and took %d", after, before)
	}
}

// These names are stored, so they never change.
func TestStoredErasureAndSeal(t *testing.T) {
	ctx, g := t.Context(), newGuestList(t, deltalake.NewMemoryStore(nil), deltalake.CreateOptions{})
	from := g.table.Latest().End()
	for i, commit := range []string{
		`{"commitInfo":{"operation":"ERASE","operationParameters":{"weirErasure":"7"}}}
{"txn":{"appId":"weir.erasure.7","version":5}}
{"remove":{"path":"a.parquet","deletionTimestamp":1,"dataChange":true}}`,
		`{"commitInfo":{"operation":"SEAL HISTORY"}}
{"txn":{"appId":"weir.seal","version":3,"lastUpdated":2}}`,
	} {
		g.ok(nil, g.table.Store().Put(ctx, fmt.Sprintf("_delta_log/%020d.json", 2+i), []byte(commit+"\n")))
	}
	g.ok(g.table.Follow(ctx, from, deltalake.FollowOptions{}))
	if s := g.table.Latest(); s.ErasedRows(7) != 5 || s.Sealed() != 3 {
		t.Errorf("%d rows were erased, and the seal is version %d", s.ErasedRows(7), s.Sealed())
	}
}

// hidesBob erases the canary, and takes the mail out of the row of bob.
type hidesBob struct{ isCanary }

func (hidesBob) Columns() []string { return []string{"name", "mail"} }

func (hidesBob) Masked(b *deltalake.Batch) (_ *deltalake.Batch, rows []int32) {
	mail := column.NewVector(b.Columns[1].Type)
	for i := range b.Len {
		if b.Columns[1].StringAt(i) == "bob@example.test" {
			mail.AppendNull()
			rows = append(rows, int32(i))
		} else {
			mail.AppendFrom(b.Columns[1], i)
		}
	}
	columns := slices.Replace(slices.Clone(b.Columns), 1, 2, mail)
	return &deltalake.Batch{Schema: b.Schema, Len: b.Len, Columns: columns}, rows
}

// A reader of changes sees a masked row as an update, whether or not the table has a change data feed.
func TestEraseMasksRows(t *testing.T) {
	for _, feed := range []string{"true", "false"} {
		o := deltalake.CreateOptions{Properties: map[string]string{"delta.enableChangeDataFeed": feed}}
		g := newGuestList(t, deltalake.NewMemoryStore(time.Now), o)
		before := g.table.Latest()
		g.ok(g.table.Erase(t.Context(), 1, hidesBob{}))
		g.has("ann", "bob")
		step, err := before.Next(t.Context())
		g.ok(nil, err)
		removed, added := step.Rows(t.Context(), []string{"name", "mail"})
		net := map[string]int{}
		for sign, batches := range map[int]iter.Seq2[*deltalake.Batch, error]{-1: removed, 1: added} {
			for b, err := range batches {
				g.ok(nil, err)
				for i := range b.Len {
					net[fmt.Sprint(b.Columns[0].StringAt(i), " ", b.Columns[1].Null(i))] += sign
				}
			}
		}
		delete(net, "ann false") // a copy may be on both sides
		if got := fmt.Sprint(net); got != "map[bob false:-1 bob true:1 zz-canary false:-1]" || !step.Erases() {
			t.Errorf("with the feed %s, the changes are %s", feed, got)
		}
	}
}
