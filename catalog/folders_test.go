package catalog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

// A watchedStore makes one change at a time, and calls before ahead of each. An error from that fails the change.
type watchedStore struct {
	deltalake.Store
	mu     sync.Mutex
	before func() error
}

func (w *watchedStore) change(do func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.before(); err != nil {
		return err
	}
	return do()
}

func (w *watchedStore) Put(ctx context.Context, path string, data []byte) error {
	return w.change(func() error { return w.Store.Put(ctx, path, data) })
}

func (w *watchedStore) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	return w.change(func() error { return w.Store.PutIfAbsent(ctx, path, data) })
}

func (w *watchedStore) Delete(ctx context.Context, path string) error {
	return w.change(func() error { return w.Store.Delete(ctx, path) })
}

var moveFolders = []Folder{{"gold", "a"}, {"silver", "b"}, {Default, "c"}}

// A movingTable starts in the first of moveFolders. Each of its versions adds a row.
type movingTable struct {
	t    *testing.T
	lake *Catalog
	rows int
}

const viewObject = "_weir_view/ids/1"

func newMovingTable(t *testing.T, rows int, properties map[string]string) *movingTable {
	m := &movingTable{t, &Catalog{store: deltalake.NewMemoryStore(nil), clock: clock.Wall()}, rows}
	store := m.lake.Store(moveFolders[0])
	schema := deltalake.NewSchema(deltalake.Col("id", deltalake.Of(deltalake.KindLong)))
	_, err := deltalake.Create(t.Context(), store, deltalake.CreateOptions{Schema: schema, Properties: properties})
	m.must(errors.Join(err, store.Put(t.Context(), viewObject, []byte("1"))))
	for range rows {
		m.must(m.addRow(moveFolders[0]))
	}
	return m
}

func (m *movingTable) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *movingTable) addRow(f Folder) error {
	t, err := deltalake.Open(m.t.Context(), m.lake.Store(f), deltalake.TableOptions{SkipChecksums: true})
	if err != nil {
		return err
	}
	b := deltalake.NewBatch(t.Latest().Schema())
	b.Columns[0].AppendLong(1)
	b.Len++
	_, err = t.Append(m.t.Context(), deltalake.Batches(b), deltalake.WriteOptions{})
	return err
}

func (m *movingTable) move(to Folder, before func() error) error {
	c := &Catalog{store: &watchedStore{Store: m.lake.store, before: before}, clock: m.lake.clock}
	return c.MoveFolder(m.t.Context(), moveFolders[0], to)
}

// read requires that each folder has all rows, has no table, or is closed, and that one has all versions.
func (m *movingTable) read() error {
	ctx, history := m.t.Context(), errors.New("no folder has the table")
	for _, f := range moveFolders {
		t, err := deltalake.Open(ctx, m.lake.Store(f), deltalake.TableOptions{})
		if holder, _ := m.lake.Holder(ctx, f); errors.Is(err, deltalake.ErrNotFound) || err != nil && holder != f {
			continue
		} else if err != nil {
			return fmt.Errorf("%v: %w", f, err)
		}
		rows := 0
		for b, err := range t.Latest().Scan(ctx, deltalake.ScanOptions{}) {
			if err != nil {
				return fmt.Errorf("%v: %w", f, err)
			}
			rows += b.Len
		}
		if _, err = t.Store().Stat(ctx, viewObject); rows != m.rows || err != nil {
			return fmt.Errorf("%v has %d rows of %d (%v)", f, rows, m.rows, err)
		}
		for version := 0; version <= m.rows && err == nil; version++ {
			_, err = m.lake.store.Stat(ctx, entryOf(f.path(), int64(version)))
		}
		if history != nil {
			history = err
		}
	}
	return history
}

// checkAt requires that the move has ended in a folder, and has left nothing behind.
func (m *movingTable) checkAt(f Folder) {
	m.t.Helper()
	m.must(m.read())
	for info, err := range m.lake.store.List(m.t.Context(), "", "") {
		if !strings.HasPrefix(info.Path, f.path()+"/") || strings.HasSuffix(info.Path, moveNote) || err != nil {
			m.t.Fatalf("after a move to %v there is %s (%v)", f, info.Path, err)
		}
	}
}

func TestAMovingTableCanAlwaysBeRead(t *testing.T) {
	for _, policy := range []string{"classic", "v2"} {
		for _, rows := range []int{0, 3, 4} {
			m := newMovingTable(t, rows, map[string]string{"delta.checkpointPolicy": policy, "delta.checkpointInterval": "3"})
			m.must(m.move(moveFolders[1], m.read))
			m.checkAt(moveFolders[1])
		}
	}
}

// A move that is interrupted at any step can be finished, undone, or led to a third name, and can be read meanwhile.
func TestInterruptedMoveGoesAnywhere(t *testing.T) {
	for _, goal := range moveFolders {
		for steps := 0; ; steps++ {
			m, left := newMovingTable(t, 1, nil), steps
			err := m.move(moveFolders[1], func() error {
				if left--; left < 0 {
					return errBroken
				}
				return nil
			})
			if !errors.Is(err, errBroken) {
				m.must(err)
				break
			}
			if _, found, moving, err := m.lake.FindFolder(t.Context(), moveFolders[0]); !found || moving != (steps > 0) {
				t.Fatalf("after %d steps: found %t, moving %t (%v)", steps, found, moving, err)
			}
			m.must(m.move(goal, m.read))
			m.checkAt(goal)
		}
	}
}

// A commit at any step of a move is either refused or taken along.
func TestAMoveLosesNoCommit(t *testing.T) {
	for steps := 0; ; steps++ {
		m, left := newMovingTable(t, 1, nil), steps
		m.must(m.move(moveFolders[1], func() error {
			if left--; left == -1 && m.addRow(moveFolders[0]) == nil {
				m.rows++
			}
			return nil
		}))
		m.checkAt(moveFolders[1])
		if left >= 0 {
			return
		}
	}
}

func TestAMoveDoesNotOverwriteCommitsOfItsCopy(t *testing.T) {
	m, written := newMovingTable(t, 1, nil), false
	err := m.move(moveFolders[1], func() error {
		if written = written || m.addRow(moveFolders[1]) == nil; written {
			return errBroken
		}
		return nil
	})
	if !errors.Is(err, errBroken) {
		t.Fatal(err)
	}
	m.must(m.addRow(moveFolders[0]))
	m.rows++
	if err := m.move(moveFolders[1], m.read); !errors.Is(err, errDiverged) {
		t.Fatalf("got %v, want %v", err, errDiverged)
	}
	m.must(m.move(moveFolders[2], m.read))
	for i, f := range moveFolders {
		if _, found, moving, err := m.lake.FindFolder(t.Context(), f); found != (i > 0) || moving || err != nil {
			t.Errorf("%v: found %t, moving %t (%v)", f, found, moving, err)
		}
	}
}
