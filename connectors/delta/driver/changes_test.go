package driver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

type stock struct {
	Shop  int64
	Item  *string // null has a row of its own
	Price float64
	Day   string
	Tags  []string
}

// With each epoch the table has what remains of all changes, though those of a row come through
// several subtasks and in any order, and though commits are repeated.
func TestChangesRemain(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(8) {
		r := rand.New(rand.NewPCG(seed, 41))
		s := newStage(t)
		options := []string{"upsert_key", "SHOP,item", "auto_compact", "false"}
		if seed%2 == 0 {
			options = append(options, "partition_by", "day")
		}
		e := env[stock](s, 0, 3, options...)
		c := s.committer(e)
		type key struct {
			shop int64
			item string
		}
		result := map[key]stock{}
		for epoch := dataflow.Epoch(1); epoch <= 8; epoch++ {
			var changes []stock
			var kinds []dataflow.ChangeKind
			for range r.IntN(60) {
				k := key{r.Int64N(4), fmt.Sprint(r.IntN(3))}
				row := stock{k.shop, &k.item, float64(r.IntN(3)), fmt.Sprint("d", r.IntN(2)), []string{"a", "b"}[:r.IntN(3)]}
				if k.item == "0" {
					row.Item = nil
				}
				was, there := result[k]
				switch {
				case there && r.IntN(3) == 0:
					changes, kinds = append(changes, was), append(kinds, dataflow.Delete)
					delete(result, k)
					continue
				case there:
					changes, kinds = append(changes, was, row), append(kinds, dataflow.UpdateBefore, dataflow.UpdateAfter)
				default:
					changes, kinds = append(changes, row), append(kinds, dataflow.Insert)
				}
				result[k] = row
			}
			r.Shuffle(len(changes), func(i, j int) {
				changes[i], changes[j] = changes[j], changes[i]
				kinds[i], kinds[j] = kinds[j], kinds[i]
			})
			var all []dataflow.CommitHandle
			for i := range 3 {
				e.Index = i
				w := s.writer(e, nil)
				b := batchOf(changes[len(changes)*i/3 : len(changes)*(i+1)/3]...)
				for j, k := range kinds[len(kinds)*i/3 : len(kinds)*(i+1)/3] {
					b.head.SetChange(j, k)
				}
				if n, err := w.Write(b, 0); n != b.Len() || err != nil {
					t.Fatal(n, err)
				}
				h, state := s.prepare(w, i, epoch)
				if holdsFiles(state) {
					t.Errorf("the writer keeps %s", state)
				}
				all = append(all, h...)
			}
			said := s.commit(c, epoch, all)
			if again := s.commit(c, epoch, all); again != said && len(all) > 0 {
				t.Errorf("seed %d, epoch %d: the commit says %q and then %q", seed, epoch, said, again)
			}
			want, got := map[string]int{}, map[string]int{}
			for _, row := range result {
				want[show(row)]++
			}
			for row, err := range deltalake.Read[stock](t.Context(), s.snapshot(), deltalake.ScanOptions{}) {
				if err != nil {
					t.Fatal(err)
				}
				got[show(row)]++
			}
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d, epoch %d: the table has\n%v, want\n%v", seed, epoch, got, want)
			}
		}
	}
}

func show(s stock) string {
	item := "null"
	if s.Item != nil {
		item = *s.Item
	}
	return fmt.Sprintf("%d %s %v %s %v", s.Shop, item, s.Price, s.Day, s.Tags)
}

// Two rows of a result that have one key cannot both be in the table, and that is said.
func TestKeyMustTellRows(t *testing.T) {
	s := newStage(t)
	e := env[stock](s, 0, 1, "upsert_key", "shop")
	c, w := s.committer(e), s.writer(e, nil)
	write(s, w, stock{Shop: 1, Price: 1}, stock{Shop: 1, Price: 2})
	h, _ := s.prepare(w, 0, 1)
	_, err := c.Commit(context.Background(), 1, h)
	expect(t, err, "several rows of the result have the same key: give Key more columns")
	if !errors.Is(err, spi.ErrStop) {
		t.Errorf("the commit would be repeated: %v", err)
	}
	expect(t, s.sink().Check(env[stock](s, 0, 1, "upsert_key", "shop", "commit_interval", "1m").Connector, map[string]string{"lake.root": s.folder}), "changes of rows cannot wait for commit_interval")
}
