package index

import (
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
)

func (r *rig) change() {
	ctx, t, where := r.Context(), r.writer, r.expr("k % 5 = ", r.random.IntN(5), " and w = ", r.random.IntN(2))
	switch r.random.IntN(20) {
	case 0, 1, 2, 3:
		r.ok(t.Delete(ctx, where))
	case 4, 5, 6:
		r.ok(t.Update(ctx, map[string]*deltalake.Expr{"v": r.expr("1 - v")}, where))
	case 7, 8:
		r.ok(t.Optimize(ctx, deltalake.OptimizeOptions{}))
	case 9: // as the rebuild of a view does
		r.ok(t.Overwrite(ctx, r.rows(100), deltalake.OverwriteOptions{}))
	case 10:
		version := t.Latest().Version()
		r.ok(t.Delete(ctx, where))
		r.catchUp()
		r.ok(t.Restore(ctx, version))
	case 11:
		r.ok(t.AddFields(ctx, deltalake.NewField{Field: column.Col(fmt.Sprint("c", t.Latest().Version()), long)}))
	case 12: // the same name and type, for another stored column
		r.ok(t.DropColumn(ctx, "v"))
		r.ok(t.AddFields(ctx, deltalake.NewField{Field: column.Col("v", long), After: "s"}))
	case 13:
		r.create(r.random.IntN(3) > 0, []string{"w"}[:r.random.IntN(2)]...)
		r.append(50)
	default:
		r.append(1 + r.random.IntN(150))
	}
}

// A fillingDisk is full after so many batches.
type fillingDisk struct {
	vfs.FS
	batches int
}

func (d *fillingDisk) GetDiskUsage(string) (u vfs.DiskUsage, _ error) {
	if d.batches > 0 {
		u.AvailBytes = diskReserve
	}
	d.batches--
	return u, nil
}

// interrupt stops an update after some batches, and leaves the store as it is then.
func (r *rig) interrupt() {
	s := r.store
	s.fs = &fillingDisk{s.fs, r.random.IntN(4)}
	if err := r.advance(r.Context()); !errors.Is(err, syscall.ENOSPC) {
		r.ok(nil, err)
	}
	s.fs = r.set.env.fs
}

// simulate returns the first difference between lookups and a scan. beforeKill gets each store with half an update.
func (r *rig) simulate(beforeKill func(*store)) error {
	r.set.env.limits = limits{batchBytes: 2000, runBytes: 6000, tableBytes: 4000}
	r.catchUp()
	for step := range 30 {
		for range 1 + r.random.IntN(2) {
			r.change()
		}
		if r.random.IntN(3) == 0 {
			r.interrupt()
			served, err := r.writer.At(r.Context(), r.index.versions[len(r.index.versions)-1].Version)
			r.ok(nil, err)
			if err := r.differences(r.set, served); err != nil {
				return fmt.Errorf("during the update of step %d: %w", step, err)
			}
			if r.store.torn {
				beforeKill(r.store)
			}
			if r.store.torn || r.random.IntN(2) == 0 {
				r.kill()
			}
		}
		if err := r.sync(r.Context()); err != nil {
			return fmt.Errorf("step %d: %w", step, err)
		}
		if err := r.differences(r.set, r.writer.Latest()); err != nil {
			return fmt.Errorf("step %d: %w", step, err)
		}
	}
	return nil
}

// Under random changes, rebuilds and kills, every lookup equals a scan of the same version.
func TestLookupsEqualScans(t *testing.T) {
	for seed := range testenv.Seeds(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if err := newRig(t, seed).simulate(func(*store) {}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// The negative control: a store that kept its version beside half an update would give wrong rows.
func TestSimulationFindsTornUpdates(t *testing.T) {
	testenv.QuickPart(t, "projects")
	for seed := range uint64(20) {
		r := newRig(t, seed)
		err := r.simulate(func(s *store) {
			value, err := json.Marshal(s.state)
			r.ok(nil, errors.Join(err, s.db.Set([]byte{stateTag}, value, pebble.NoSync)))
		})
		if err != nil && !errors.Is(err, errDamaged) { // the comparison has found it, and not the store
			return
		}
	}
	t.Error("no lookup differed from a scan")
}
