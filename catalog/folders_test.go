package catalog

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// A dying store fails all changes after some.
type dying struct {
	deltalake.Store
	left atomic.Int64
}

func (d *dying) Put(ctx context.Context, path string, data []byte) error {
	if d.left.Add(-1) < 0 {
		return errBroken
	}
	return d.Store.Put(ctx, path, data)
}

func (d *dying) Delete(ctx context.Context, path string) error {
	if d.left.Add(-1) < 0 {
		return errBroken
	}
	return d.Store.Delete(ctx, path)
}

// A move that is interrupted at any step can be finished, undone, or led to a third name.
func TestInterruptedMoveGoesAnywhere(t *testing.T) {
	ctx, folders := t.Context(), []Folder{{"gold", "a"}, {"silver", "b"}, {Default, "c"}}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	objects := []string{"part-1.parquet", "_weir_view/ids/1", "_delta_log/00000000000000000000.json"}
	for _, goal := range folders {
		for steps := int64(0); ; steps++ {
			s := &dying{Store: tablestore.Adapt(objstore.NewMem(nil), objstore.Backoff{})}
			for _, name := range objects {
				check(s.Store.Put(ctx, "gold/a/"+name, []byte("{}")))
			}
			s.left.Store(steps)
			c := &Catalog{store: s, clock: clock.Wall()}
			if err := c.MoveFolder(ctx, folders[0], folders[1]); !errors.Is(err, errBroken) {
				check(err)
				break
			}
			c.store = s.Store
			check(c.MoveFolder(ctx, folders[0], goal))
			for _, f := range folders {
				if _, found, moving, err := c.FindFolder(ctx, f); found != (f == goal) || moving || err != nil {
					t.Errorf("to %v after %d steps: %v found %t, moving %t (%v)", goal, steps, f, found, moving, err)
				}
			}
			for _, name := range objects {
				_, err := c.Store(goal).Get(ctx, name)
				check(err)
			}
		}
	}
}
