package catalog

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// A breaking store fails once, at the change that left counts down to.
type breaking struct {
	deltalake.Store
	left int
}

var errBroken = errors.New("broken off")

func (b *breaking) step() error {
	if b.left--; b.left == 0 {
		return errBroken
	}
	return nil
}

func (b *breaking) Copy(ctx context.Context, to, from string) error {
	if err := b.step(); err != nil {
		return err
	}
	return b.Store.(interface {
		Copy(ctx context.Context, to, from string) error
	}).Copy(ctx, to, from)
}

func (b *breaking) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	return errors.Join(b.Store.PutIfAbsent(ctx, path, data), b.step()) // it may be there all the same
}

func (b *breaking) Delete(ctx context.Context, path string) error {
	if err := b.step(); err != nil {
		return err
	}
	return b.Store.Delete(ctx, path)
}

// In an object store tables are renamed and dropped as in a folder. Broken off at any step the new
// place has the whole table or none, the old one takes no more rows, and saying so again ends it.
func TestObjectsMove(t *testing.T) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	schema, err := deltalake.ParseColumns("id long")
	must(err)
	row := func() *deltalake.Batch {
		b := deltalake.NewBatch(schema)
		b.Columns[0].AppendLong(1)
		b.Len++
		return b
	}
	const commits = 12 // a checkpoint is among them
	rows := func(s deltalake.Store, folder string) (int, error) {
		tbl, err := deltalake.Open(ctx, deltalake.Sub(s, folder), deltalake.TableOptions{})
		if err != nil {
			return 0, err
		}
		n := 0
		for b, err := range tbl.Latest().Scan(ctx, deltalake.ScanOptions{}) {
			if err != nil {
				return 0, err
			}
			n += b.Len
		}
		return n, nil
	}
	for _, drop := range []bool{false, true} {
		for broken, failed := 1, true; failed; broken++ {
			s := tablestore.Adapt(objstore.NewMem(nil), objstore.Backoff{})
			c := &Catalog{store: s, uri: "s3://bucket/lake", clock: clock.NewFake(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))}
			tbl, err := deltalake.Create(ctx, deltalake.Sub(s, "gold/t"), deltalake.CreateOptions{Schema: schema})
			must(err)
			for range commits {
				_, err := tbl.Append(ctx, deltalake.Batches(row()), deltalake.WriteOptions{})
				must(err)
			}
			change := func() error {
				if drop {
					return c.Drop(ctx, "gold", "t", true)
				}
				return c.Alter(ctx, "gold", "t", Entry{Database: "silver", Name: "u"})
			}
			c.store = &breaking{s, broken}
			err = change()
			if failed = err != nil; failed {
				if !errors.Is(err, errBroken) {
					t.Fatalf("broken at %d: %v", broken, err)
				}
				if n, err := rows(s, "silver/u"); err == nil && n != commits {
					t.Errorf("broken at %d the new place has %d rows", broken, n)
				}
				if there, err := c.isDelta(ctx, "gold/t"); err != nil || !there {
					must(err)
				} else if _, err := tbl.Append(ctx, deltalake.Batches(row()), deltalake.WriteOptions{}); err == nil {
					t.Errorf("broken at %d the old place took a row", broken)
				}
				if err := change(); err != nil && !errors.Is(err, ErrNotFound) {
					t.Fatalf("broken at %d, and then: %v", broken, err)
				}
			}
			place := "silver/u"
			for info, err := range s.List(ctx, "", "") {
				must(err)
				if strings.HasPrefix(info.Path, "gold/") {
					t.Errorf("broken at %d, %s is left", broken, info.Path)
				}
				if at, _, ok := strings.Cut(info.Path, "/_delta_log/"); ok {
					place = at
				}
			}
			if n, err := rows(s, place); err != nil || n != commits || strings.HasPrefix(place, trash) != drop {
				t.Errorf("broken at %d: %s has %d rows, %v", broken, place, n, err)
			}
			if broken > 200 {
				t.Fatal("it never ends")
			}
		}
	}
}
