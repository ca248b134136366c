package index

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/internal/testenv"
)

func ignore(*column.Batch, int) bool { return true }

func TestFreshness(t *testing.T) {
	r := newRig(t, 1)
	r.append(10)
	r.catchUp()
	h := r.set.Find("db", "t", []string{"k"}, 0)
	r.clock.Advance(time.Minute)
	for name, tt := range map[string]struct {
		declared time.Duration
		Freshness
		want bool
	}{
		"within the declared bound":  {time.Hour, Freshness{MinVersion: 1}, true},
		"beyond it":                  {time.Second, Freshness{}, false},
		"nobody has chosen a bound":  {0, Freshness{}, false},
		"within the session's bound": {0, Freshness{MaxLag: time.Hour}, true},
		"beyond the session's bound": {time.Hour, Freshness{MaxLag: time.Second}, false},
		"the session accepts no lag": {time.Hour, Freshness{MaxLag: -1}, false},
		"a later version":            {time.Hour, Freshness{MinVersion: 2}, false},
		"after the session's write":  {time.Hour, Freshness{After: r.set.Now()}, false},
	} {
		r.index.maxLag.Store(int64(tt.declared))
		if _, got := h.Lookup(longs(1), tt.Freshness, ignore); got != tt.want {
			t.Errorf("%s: answered is %t, want %t", name, got, tt.want)
		}
	}
	r.append(10)
	r.catchUp()
	if _, ok := h.Lookup(longs(1), Freshness{MaxLag: 1, MinVersion: 2, After: r.set.Now()}, ignore); !ok {
		t.Error("the handle did not follow a commit")
	}
	r.ok(r.writer.DropColumn(t.Context(), "s"))
	if err := r.sync(t.Context()); !errors.Is(err, errUnusable) || !h.Stale() {
		t.Errorf("without a column of the key: %v, stale is %t", err, h.Stale())
	}
}

// A lookup can ask for an earlier version for as long as it keeps doing so.
func TestEarlierVersions(t *testing.T) {
	r := newRig(t, 1)
	commit := func() deltalake.Fingerprint {
		r.append(100)
		r.catchUp()
		return r.writer.Latest().Fingerprint()
	}
	used, unused := commit(), commit()
	h := r.set.Find("db", "t", []string{"k"}, 0)
	count := func(v deltalake.Fingerprint) (rows int) {
		_, ok := h.Lookup(longs(1, 2, 3), Freshness{Exactly: v}, func(*column.Batch, int) bool { rows++; return true })
		if !ok {
			return -1
		}
		return rows
	}
	first := count(used)
	if second := count(unused); first <= 0 || second <= first {
		t.Fatalf("two versions have %d and %d rows", first, second)
	}
	for range 4 {
		commit()
		r.ok(nil, r.store.db.Compact(t.Context(), nil, []byte{0xff}, false))
		r.clock.Advance(keptFor / 2)
		if got := count(used); got != first {
			t.Fatalf("a version in use has %d rows, and had %d", got, first)
		}
	}
	other := used
	other.Sum = "of a table that was put back from a copy"
	if count(unused) != -1 || count(other) != -1 {
		t.Errorf("an unused version has %d rows, and a foreign one %d", count(unused), count(other))
	}
}

// A lookup that needs a commit has the follower poll at once. If that takes long, later lookups do not wait.
func TestLookupWaitsForPoll(t *testing.T) {
	r := newRig(t, 1)
	r.catchUp()
	h, answered := r.set.Find("db", "t", []string{"k"}, 0), make(chan bool)
	ask := func() {
		r.append(10)
		r.clock.Advance(time.Millisecond)
		f := Freshness{After: r.set.Now(), Wait: true}
		go func() {
			_, ok := h.Lookup(longs(1), f, ignore)
			answered <- ok
		}()
	}
	ask()
	r.wait(t.Context()) // the clock stands still, so only the lookup can end this
	r.catchUp()
	if !<-answered {
		t.Error("the lookup got no answer after the poll")
	}
	ask()
	<-r.index.hurry
	r.clock.Advance(longestWait)
	if <-answered {
		t.Error("the lookup got an answer without a poll")
	}
	ask()
	if <-answered {
		t.Error("the next lookup got an answer without a poll")
	}
}

// Neither a restart nor a deletion reads a data file again.
func TestFilesAreReadOnce(t *testing.T) {
	r := newRig(t, 1)
	r.append(200)
	for _, where := range []string{"k = 1", "k = 2"} {
		r.catchUp()
		r.ok(r.writer.Delete(t.Context(), r.expr(where)))
	}
	r.ok(nil, r.close(true))
	r.kill()
	file := r.path(r.writer.Latest().Files()[0].Path)
	r.ok(nil, os.Rename(file, file+".away"))
	r.catchUp()
	r.ok(nil, os.Rename(file+".away", file))
	r.ok(nil, r.differences(r.set, r.writer.Latest()))
}

func TestDamagedStoreIsBuiltAgain(t *testing.T) {
	r := newRig(t, 1)
	r.append(100)
	r.catchUp()
	key, _ := longs(1)[0].AppendKey([]byte{rowTag}, 0)
	r.ok(nil, r.store.db.Set(append(key, 2), []byte{0xff}, pebble.NoSync))
	r.append(1)
	r.catchUp()
	r.set.Find("db", "t", []string{"k"}, 0).Lookup(longs(0, 1), Freshness{}, func(*column.Batch, int) bool {
		t.Error("a part of the result was returned")
		return false
	})
	if err := r.sync(t.Context()); !errors.Is(err, errDamaged) {
		t.Errorf("got %v, want the damage", err)
	}
	r.catchUp()
	r.ok(nil, r.differences(r.set, r.writer.Latest()))
}

func TestSetFollowsCatalogAndTable(t *testing.T) {
	r, ctx, temp := newRig(t, 1), t.Context(), t.TempDir()
	r.ok(nil, os.MkdirAll(filepath.Join(temp, tempPrefix+"killed", "old"+storeSuffix), 0o700))
	set, err := Open(ctx, Options{Lake: r.lake, Temp: temp, Clock: r.clock})
	r.ok(nil, err)
	defer set.Close()
	await := func(what string, holds func() bool) {
		testenv.Eventually(t, what, func() bool {
			r.clock.Advance(4 * shortestPause)
			return holds()
		})
	}
	d := declared
	d.MaxLag = 0
	r.ok(nil, set.names.ChangeIndexes(ctx, d.Put))
	await("a session's bound starts the index", func() bool { return set.Find("db", "t", d.Columns, time.Hour) != nil })
	if set.Find("db", "t", d.Columns, 0) != nil || set.Find("db", "T", d.Columns, time.Hour) != nil ||
		set.Find("db", "t", []string{"s"}, time.Hour) != nil {
		t.Error("found an index without a bound, of another table, or by its second column")
	}
	d.MaxLag = time.Hour
	r.ok(nil, set.names.ChangeIndexes(ctx, d.Put))
	r.append(50)
	await("the commit", func() bool { return r.differences(set, r.writer.Latest()) == nil })

	h := set.Find("db", "t", d.Columns, 0)
	e, err := set.names.Table(ctx, "db", "t")
	r.ok(nil, err)
	e.Name, e.Location = "u", ""
	r.ok(nil, set.names.Alter(ctx, "db", "t", *e))
	await("the rename", func() bool { return h.Stale() && set.Find("db", "u", d.Columns, 0) != nil })
	r.ok(nil, set.names.Drop(ctx, "db", "u", true))
	await("the drop", func() bool {
		stores, _ := filepath.Glob(filepath.Join(temp, "*", "*"))
		return len(*set.byTable.Load()) == 0 && stores == nil
	})
	r.ok(nil, set.Close())
	if left, _ := os.ReadDir(temp); len(left) > 0 {
		t.Errorf("the set has left %v", left)
	}
}

// No lookup comes after the erasure. After a restart, an index without a bound does not even follow its table.
func TestAnIdleSetLosesErasedRows(t *testing.T) {
	const canary = "zz-canary"
	for _, restarted := range []bool{false, true} {
		r, ctx, purges := newRig(t, 1), t.Context(), new(atomic.Int64)
		o := Options{Lake: r.lake, Dir: t.TempDir(), Temp: t.TempDir(), Clock: r.clock}
		o.Erased = func() error {
			purges.Add(1)
			return nil
		}
		stored := func() bool {
			paths, _ := filepath.Glob(filepath.Join(o.Dir, "*", "*"))
			return slices.ContainsFunc(paths, func(path string) bool {
				data, _ := os.ReadFile(path) // it may just have been deleted
				return bytes.Contains(data, []byte(canary))
			})
		}
		await := func(what string, holds func() bool) {
			testenv.Eventually(t, what, func() bool {
				r.clock.Advance(time.Second)
				return holds()
			})
		}
		for b := range r.rows(1) {
			b.Columns[1] = column.NewVector(text)
			b.Columns[1].AppendString(canary)
			r.ok(r.writer.Append(ctx, deltalake.Batches(b), deltalake.WriteOptions{}))
		}
		d := declared
		d.MaxLag = 0
		r.ok(nil, r.set.names.ChangeIndexes(ctx, d.Put))
		start := func(used bool) *Set {
			set, err := Open(ctx, o)
			r.ok(nil, err)
			await("the index", func() bool { return !used || set.Find("db", "t", d.Columns, time.Hour) != nil })
			return set
		}
		r.ok(nil, start(true).Close())
		defer start(!restarted).Close()
		if !stored() || purges.Load() != 0 {
			t.Fatalf("before the erasure: stored is %t, after %d purges", stored(), purges.Load())
		}
		r.ok(r.writer.Erase(ctx, 1, erasuretest.Equals{Column: "s", Value: canary}))
		seal, err := r.writer.SealHistory(ctx)
		r.ok(nil, errors.Join(err, r.writer.CutHistory(ctx, seal, time.Time{}), r.set.names.AnnounceErasure(ctx)))
		await("the purge", func() bool { return !stored() && purges.Load() == 1 })
	}
}
