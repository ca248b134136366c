package tablecopy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
)

const keys = 12

func keyOf(k int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(k)) }

// A rig has a table with the columns k, v and w, and a copy of v by k that leaves out the key 0.
type rig struct {
	testing.TB
	*Copy
	lake     deltalake.Store
	writer   *deltalake.Table
	requests *meter.Meter
	serial   int
	padding  string
	onBatch  func() error
}

func newRig(t testing.TB, o Options) *rig {
	r := &rig{TB: t, lake: deltalake.NewMemoryStore(time.Now), requests: meter.New(0)}
	r.onBatch = func() error { return nil }
	r.create()
	o.Dir, o.Columns = t.TempDir(), []string{"K", "v"}
	o.Open = func(ctx context.Context) (*deltalake.Table, error) {
		return deltalake.Open(ctx, meter.Table(r.requests, r.lake), deltalake.TableOptions{ForgetRemoved: true})
	}
	o.Encode = func(b *column.Batch, emit func(int, []byte, []byte)) error {
		for i, k := range b.Column("k").Longs {
			if k != 0 {
				emit(i, keyOf(k), b.Column("v").Bytes(i))
			}
		}
		return r.onBatch()
	}
	r.Copy = New(o)
	t.Cleanup(func() {
		r.ok(nil, r.Close())
		if left, _ := os.ReadDir(o.Dir); len(left) > 0 || o.Memory.Bytes() != 0 {
			t.Errorf("the copy has left %v and %d bytes", left, o.Memory.Bytes())
		}
	})
	return r
}

func (r *rig) ok(_ any, err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) create() {
	long, text := column.Of(column.KindLong), column.Of(column.KindString)
	var err error
	r.writer, err = deltalake.Create(r.Context(), r.lake, deltalake.CreateOptions{
		Schema:     column.NewSchema(column.Col("k", long), column.Col("v", text), column.Col("w", text)),
		Properties: map[string]string{"delta.enableDeletionVectors": "true", "delta.columnMapping.mode": "name"},
	})
	r.ok(nil, err)
}

func (r *rig) rows(keys ...int64) iter.Seq2[*column.Batch, error] {
	b := column.NewBatch(r.writer.Latest().Schema())
	b.Len = len(keys)
	for _, k := range keys {
		r.serial++
		b.Columns[0].AppendLong(k)
		b.Columns[1].AppendString(fmt.Sprint(r.padding, r.serial))
		b.Columns[2].AppendString(fmt.Sprint(-r.serial))
	}
	return deltalake.Batches(b)
}

func (r *rig) append(keys ...int64) {
	r.ok(r.writer.Append(r.Context(), r.rows(keys...), deltalake.WriteOptions{}))
}

func (r *rig) delete(key int64) {
	where, err := deltalake.ParseExpr(fmt.Sprint("k = ", key))
	r.ok(nil, err)
	r.ok(r.writer.Delete(r.Context(), where))
}

// removeBefore deletes the objects with a prefix whose paths are less than end.
func (r *rig) removeBefore(prefix, end string) {
	for info, err := range r.lake.List(r.Context(), prefix, "") {
		if r.ok(nil, err); info.Path < end {
			r.ok(nil, r.lake.Delete(r.Context(), info.Path))
		}
	}
}

type content struct {
	version deltalake.Fingerprint
	values  [keys][]string
}

func (r *rig) scan() (c content) {
	snap := r.writer.Latest()
	c.version = snap.Fingerprint()
	for b, err := range snap.Scan(r.Context(), deltalake.ScanOptions{}) {
		r.ok(nil, err)
		for i, k := range b.Column("k").Longs {
			if k != 0 && k < keys {
				c.values[k] = append(c.values[k], b.Column("v").StringAt(i))
				slices.Sort(c.values[k])
			}
		}
	}
	return c
}

func (r *rig) has(want content) {
	r.Helper()
	var got content
	r.ok(nil, r.Read(func(v *View) (err error) {
		got.version = v.Version()
		for k := range int64(keys) {
			add := func(value string) bool { got.values[k] = append(got.values[k], value); return true }
			err = errors.Join(err, v.Get(keyOf(k), add))
			slices.Sort(got.values[k])
		}
		return err
	}))
	if !reflect.DeepEqual(got, want) {
		r.Fatalf("the copy has\n%v\nwant\n%v", got, want)
	}
}

func (r *rig) follow() {
	r.Helper()
	r.ok(nil, r.Update(r.Context()))
	r.has(r.scan())
}

// change makes a random change. oldest is the first version that can be restored.
func (r *rig) change(rng *rand.Rand, oldest *int64) {
	ctx, version := r.Context(), r.writer.Latest().Version()
	switch n := rng.IntN(20); {
	case n < 6:
		r.append(rng.Int64N(keys), rng.Int64N(keys), rng.Int64N(keys), rng.Int64N(keys), rng.Int64N(keys))
	case n < 12:
		r.delete(rng.Int64N(keys))
	case n < 15:
		r.ok(r.writer.Restore(ctx, max(*oldest, version-1-rng.Int64N(4))))
	case n == 15:
		r.ok(r.writer.Optimize(ctx, deltalake.OptimizeOptions{}))
	case n == 16:
		r.ok(r.writer.Overwrite(ctx, r.rows(1, 2, 2), deltalake.OverwriteOptions{}))
	case n == 17: // the same files have other values
		r.ok(r.writer.RenameColumn(ctx, "v", "x"))
		r.ok(r.writer.RenameColumn(ctx, "w", "v"))
		r.ok(r.writer.RenameColumn(ctx, "x", "w"))
		*oldest = version + 3
	case n == 18: // the log expires
		r.append(3)
		r.append(4)
		r.ok(nil, r.writer.WriteCheckpoint(ctx, r.writer.Latest()))
		*oldest = version + 2
		r.removeBefore("_delta_log/", fmt.Sprintf("_delta_log/%020d", *oldest))
	default:
		r.removeBefore("", "\xff")
		r.create()
		*oldest = 0
	}
}

// The copy equals a scan of its version after any history, and also during an update and after one that has failed.
func TestCopyEqualsScan(t *testing.T) {
	broken := errors.New("broken")
	for seed := range testenv.Seeds(24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			r := newRig(t, Options{SpillBytes: []int64{0, 1, 600}[seed%3]})
			r.follow()
			want, oldest := r.scan(), int64(0)
			r.onBatch = func() error {
				if r.has(want); rng.IntN(8) == 0 {
					return broken
				}
				return nil
			}
			for range 30 {
				for range 1 + rng.IntN(3) {
					r.change(rng, &oldest)
				}
				if err := r.Update(t.Context()); !errors.Is(err, broken) {
					r.ok(nil, err)
					want = r.scan()
				}
				r.has(want)
			}
		})
	}
}

func upTo(n int64) (keys []int64) {
	for k := range n {
		keys = append(keys, k)
	}
	return keys
}

// An update reads only new files, and a table of constant size has a copy of constant size.
func TestUpdatesAreIncremental(t *testing.T) {
	for _, volatile := range []bool{false, true} { // the second is the negative control
		r := newRig(t, Options{SpillBytes: 1, Volatile: volatile})
		r.append(upTo(keys)...)
		r.follow()
		first := r.writer.Latest().Files()[0].Path
		r.requests.Take()
		for range 2 * keys {
			r.delete(5)
			r.append(5)
			r.follow()
		}
		if again := r.requests.Take().Matching(first).Count(); again > 0 != volatile || r.store.count > 2*keys {
			t.Errorf("volatile %v: %d reads of the first file, %d entries", volatile, again, r.store.count)
		}
		r.follow()
		if log := r.requests.Take(); log.Count() > 2 || log.Count(meter.List) > 0 {
			t.Errorf("an unchanged table took\n%v", log)
		}
	}
}

func TestDuplicateKeys(t *testing.T) {
	twice := errors.New("twice")
	for _, spill := range []int64{0, 1} {
		r := newRig(t, Options{SpillBytes: spill, Duplicate: func(string) error { return twice }})
		r.append(1, 2, 3)
		r.follow()
		for _, added := range [][]int64{{2}, {7, 7}} {
			before := r.scan()
			r.append(added...)
			if err := r.Update(t.Context()); !errors.Is(err, twice) {
				t.Errorf("%v: got %v", added, err)
			}
			r.has(before)
			r.delete(added[0])
			r.append(added[0])
			r.follow()
		}
	}
}

// A copy that would stay in memory spills when its job runs short of it.
func TestSpillsUnderPressure(t *testing.T) {
	account := jobmem.NewPool(jobmem.Limits{Job: 128 << 20}, "").Open(func(err error) { t.Error(err) })
	r := newRig(t, Options{Memory: account.Operator("lookup", 0)})
	r.padding = strings.Repeat("x", 10<<10)
	r.append(upTo(1000)...)
	for _, others := range []int64{0, 90 << 20} {
		account.Operator("other", 0).Spillable().Report(others)
		r.follow()
		if spilled := r.store.db != nil; spilled != (others > 0) {
			t.Errorf("beside %d bytes, spilled is %v", others, spilled)
		}
	}
}

// A copy beyond SpillBytes stays in memory if both its job and the process have plenty.
func TestStaysWithinAllowance(t *testing.T) {
	for limits, want := range map[jobmem.Limits]bool{
		{}: true, {Process: 1 << 30}: false, {Job: 1 << 20, Process: 1 << 30}: true, {Job: 1 << 30, Process: 4 << 20}: true,
	} {
		account := jobmem.NewPool(limits, "").Open(func(err error) { t.Error(err) })
		r := newRig(t, Options{SpillBytes: 1, Memory: account.Operator("lookup", 0)})
		r.padding = strings.Repeat("x", 40<<10)
		r.append(upTo(keys)...)
		r.follow()
		if spilled := r.store.db != nil; spilled != want {
			t.Errorf("with %+v, spilled is %v", limits, spilled)
		}
	}
}

// A hash table returns the entries of a key in order, also if they are empty or large, or another key has their hash.
func TestHashTable(t *testing.T) {
	table, names := newHashTable(), []string{""}
	for i, seen := 0, map[uint32]string{}; len(names) == 1; i++ {
		name := fmt.Sprint(i)
		hash := uint32(maphash.String(table.seed, name))
		if other, ok := seen[hash]; ok {
			names = append(names, name, other)
		}
		seen[hash] = name
	}
	var all []entry
	for i := range 24 {
		value := strings.Repeat("x", []int{0, 1, 200, blockBytes + 1}[i%4])
		all = append(all, entry{names[i%3], value, position{fileID(i), int64(i) << 40}})
		table.add(all[i])
	}
	for _, name := range append(names, "absent") {
		var got []entry
		table.get([]byte(name), func(e entry) bool { got = append(got, e); return true })
		if !slices.Equal(got, slices.DeleteFunc(slices.Clone(all), func(e entry) bool { return e.key != name })) {
			t.Errorf("the %d entries of %q are wrong", len(got), name)
		}
	}
	if !slices.Equal(slices.Collect(table.all()), all) {
		t.Error("a scan differs from what was added")
	}
}
