package driver

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
)

type account struct {
	User    string
	Shop    int32
	Version int64
	Day     string // changes, and with it the partition
	Amount  int64
}

// The table has the newest row of each key, whatever the order in which they come, over
// several subtasks, and with commits that are repeated.
func TestUpsert(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 21))
		s := newStage(t)
		options := []string{"upsert_version", "version", "upsert_key", "USER,shop", "auto_compact", "false"}
		if seed%2 == 0 {
			options = append(options, "partition_by", "day")
		}
		e := env[account](s, 0, 2, options...)
		c := s.committer(e)
		newest := map[string]account{}
		var versions []int64
		for epoch := dataflow.Epoch(1); epoch <= 8; epoch++ {
			var all []dataflow.CommitHandle
			for i := range 2 {
				e.Index = i
				w := s.writer(e, nil)
				for range r.IntN(60) {
					a := account{fmt.Sprint("u", r.IntN(6)), int32(r.IntN(3)), r.Int64N(1 << 40), fmt.Sprint("d", r.IntN(3)), r.Int64()}
					write(s, w, a)
					if key := fmt.Sprint(a.User, a.Shop); a.Version > newest[key].Version {
						newest[key] = a
					}
				}
				h, _ := s.prepare(w, i, epoch)
				all = append(all, h...)
			}
			said := s.commit(c, epoch, all)
			if r.IntN(3) == 0 { // its answer was lost, and perhaps the process
				if r.IntN(2) == 0 {
					c = s.committer(e)
				}
				if again := s.commit(c, epoch, all); again != said && len(all) > 0 {
					t.Errorf("seed %d, epoch %d: the commit says %q and then %q", seed, epoch, said, again)
				}
			}
			versions = append(versions, s.snapshot().Version())
		}
		want := slices.Collect(maps.Values(newest))
		got := accounts(t, s.snapshot())
		order := func(a, b account) int { return cmp.Compare(a.Version, b.Version) }
		slices.SortFunc(want, order)
		slices.SortFunc(got, order)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d:\n got %v\nwant %v", seed, got, want)
		}
		if last := versions[len(versions)-1]; last > 8 {
			t.Errorf("seed %d: 8 epochs made versions %v", seed, versions)
		}
	}
}

// A row that says so deletes the one of its key, if that is older.
func TestUpsertDeletes(t *testing.T) {
	t.Parallel()
	type thing struct {
		ID, Version int64
		Gone        *bool
	}
	yes, no := true, false
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 23))
		s := newStage(t)
		e := env[thing](s, 0, 1, "upsert_version", "version", "upsert_key", "id", "upsert_deleted", "GONE", "auto_compact", "false")
		c := s.committer(e)
		want := map[int64]int64{}
		deletes := 0
		for epoch := dataflow.Epoch(1); epoch <= 8; epoch++ {
			newest := map[int64]thing{}
			w := s.writer(e, nil)
			for range r.IntN(40) {
				row := thing{r.Int64N(12), r.Int64N(1 << 40), []*bool{nil, &no, &yes}[r.IntN(3)]}
				write(s, w, row)
				if row.Version > newest[row.ID].Version {
					newest[row.ID] = row
				}
			}
			h, _ := s.prepare(w, 0, epoch)
			s.commit(c, epoch, h)
			for id, row := range newest {
				have, ok := want[id]
				switch gone := row.Gone == &yes; {
				case ok && row.Version <= have:
				case !gone:
					want[id] = row.Version
				case ok:
					delete(want, id)
					deletes++
				}
			}
			got := map[int64]int64{}
			for row, err := range deltalake.Read[thing](t.Context(), s.snapshot(), deltalake.ScanOptions{}) {
				if err != nil {
					t.Fatal(err)
				}
				got[row.ID] = row.Version
			}
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d, epoch %d: the table has %v, want %v", seed, epoch, got, want)
			}
		}
		if deletes == 0 {
			t.Errorf("seed %d deletes nothing", seed)
		}
	}
}

func accounts(t *testing.T, snap *deltalake.Snapshot) (out []account) {
	t.Helper()
	for b, err := range snap.Scan(context.Background(), deltalake.ScanOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		for i := range b.Len {
			out = append(out, account{string(b.Column("user").Bytes(i)), b.Column("shop").Ints[i], b.Column("version").Longs[i], string(b.Column("day").Bytes(i)), b.Column("amount").Longs[i]})
		}
	}
	return out
}

func TestUpsertNamesColumns(t *testing.T) {
	s := newStage(t)
	for _, tt := range []struct{ version, key, want string }{
		{"at", "nobody", `Upsert names "nobody", which rows do not have`},
		{"price", "id", `Upsert names "price", which is a double`},
		{"at", "", "upsert_version and upsert_key belong together"},
	} {
		options := []string{"upsert_version", tt.version, "upsert_key", tt.key}
		if tt.key == "" {
			options = options[:2]
		}
		_, err := s.sink().OpenCommitter(context.Background(), env[purchase](s, 0, 1, options...))
		expect(t, err, tt.want)
	}
	_, err := s.sink().OpenCommitter(context.Background(), env[purchase](s, 0, 1, "upsert_version", "at", "upsert_key", "id", "upsert_deleted", "price"))
	expect(t, err, `Deleted names "price", which is a double: take a bool`)
	_, err = s.sink().OpenCommitter(context.Background(), env[purchase](s, 0, 1, "upsert_deleted", "price"))
	expect(t, err, "upsert_deleted deletes rows by their key, and there is none")
}
