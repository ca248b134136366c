package index

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
)

var (
	long, text = column.Of(column.KindLong), column.Of(column.KindString)
	declared   = catalog.Index{Database: "db", Table: "t", Name: "i", Columns: []string{"K", "s"}, MaxLag: time.Second}
	texts      = []string{"", "a", "a\x00", "ab"}
)

const keys = 20

// A rig has a table with the columns k, s, v and w, and a follower that runs only when it is told to.
type rig struct {
	testing.TB
	*follower
	random *rand.Rand
	clock  *clock.Fake
	lake   string
	writer *deltalake.Table
}

func newRig(t testing.TB, seed uint64) *rig {
	r := &rig{TB: t, random: rand.New(rand.NewPCG(seed, 0)), clock: clock.NewFake(time.Unix(0, 0)), lake: t.TempDir()}
	set, err := newSet(t.Context(), Options{Lake: r.lake, Dir: t.TempDir(), Clock: r.clock})
	r.ok(nil, err)
	set.env.fs = vfs.NewCrashableMem()
	r.start(set)
	r.create(true)
	t.Cleanup(func() {
		r.ok(nil, r.close(false))
		r.ok(nil, set.folder.close())
		set.env.cache.Unref()
	})
	return r
}

func (r *rig) ok(_ any, err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) start(set *Set) {
	r.follower = set.newFollower(declared)
	set.byTable.Store(&map[catalog.Folder][]*index{r.index.table: {r.index}})
}

// kill starts another follower on what a power failure leaves.
func (r *rig) kill() {
	if r.store != nil && r.random.IntN(3) > 0 { // as if a memtable had just filled up
		r.ok(nil, r.store.db.Flush())
	}
	disk := r.set.env.fs.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{})
	r.ok(nil, r.close(false))
	r.set.env.fs = disk
	r.start(r.set)
}

func (r *rig) path(name string) string { return filepath.Join(r.lake, "db", "t", name) }

func (r *rig) create(vectors bool, partitionBy ...string) {
	err := os.RemoveAll(r.path(""))
	r.ok(nil, err)
	schema := column.NewSchema(column.Col("k", long), column.Col("s", text), column.Col("v", long), column.Col("w", long))
	r.writer, err = deltalake.Create(r.Context(), deltalake.NewFolderStore(r.path("")), deltalake.CreateOptions{
		Schema: schema, PartitionColumns: partitionBy,
		Properties: map[string]string{"delta.enableDeletionVectors": fmt.Sprint(vectors), "delta.columnMapping.mode": "name"},
	})
	r.ok(nil, err)
}

// rows have so few values that keys and whole rows repeat.
func (r *rig) rows(n int) iter.Seq2[*column.Batch, error] {
	b := column.NewBatch(r.writer.Latest().Schema())
	b.Len = n
	for c, v := range b.Columns {
		for range n {
			switch {
			case r.random.IntN(10) == 0:
				v.AppendNull()
			case c == 0:
				v.AppendLong(r.random.Int64N(keys))
			case c == 1:
				v.AppendString(texts[r.random.IntN(len(texts))])
			default:
				v.AppendLong(r.random.Int64N(2))
			}
		}
	}
	return deltalake.Batches(b)
}

func (r *rig) append(n int) { r.ok(r.writer.Append(r.Context(), r.rows(n), deltalake.WriteOptions{})) }

func (r *rig) expr(parts ...any) *deltalake.Expr {
	e, err := deltalake.ParseExpr(fmt.Sprint(parts...))
	r.ok(nil, err)
	return e
}

func (r *rig) catchUp() { r.ok(nil, r.sync(r.Context())) }

func longs(values ...int64) []*column.Vector {
	return []*column.Vector{{Type: long, Len: len(values), Longs: values}}
}

func rowText(b *column.Batch, i int) (s string) {
	for c, v := range b.Columns {
		s += fmt.Sprint(b.Schema.Fields[c].Name, "=", v.Value(i), " ")
	}
	return s
}

// differences compares lookups by prefix and by whole keys with a scan. Each possible key is in one of them.
func (r *rig) differences(set *Set, snap *deltalake.Snapshot) error {
	const groups = 3
	var want [2][groups]map[string]int
	for g := range groups {
		want[0][g], want[1][g] = map[string]int{}, map[string]int{}
	}
	for b, err := range snap.Scan(r.Context(), deltalake.ScanOptions{}) {
		r.ok(nil, err)
		for i, k := range b.Columns[0].Longs {
			for c := 0; c < 2 && !b.Columns[c].Null(i); c++ {
				want[c][k%groups][rowText(b, i)]++
			}
		}
	}
	for c, columns := range [][]string{{"k"}, {"s", "k"}} {
		h := set.Find("db", "t", columns, 0)
		if h == nil {
			return fmt.Errorf("no index has the columns %v", columns)
		}
		for g := range int64(groups) {
			s, k := column.NewVector(text), column.NewVector(long)
			for key := g; key < keys; key += groups {
				for _, value := range slices.Backward(texts) {
					s.AppendString(value)
					k.AppendLong(key)
				}
			}
			s.AppendNull()
			k.AppendNull()
			got := map[string]int{}
			version, ok := h.Lookup([]*column.Vector{s, k}[1-c:], Freshness{}, func(b *column.Batch, i int) bool {
				got[rowText(b, i)]++
				return true
			})
			if !ok || version != snap.Version() || !maps.Equal(got, want[c][g]) {
				return fmt.Errorf("by %v, version %d (%t) has %v, want version %d with %v",
					columns, version, ok, got, snap.Version(), want[c][g])
			}
		}
	}
	return nil
}
