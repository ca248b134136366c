package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/agg"
)

// A shopSum is what a window of a shop's sales holds, or its best sale.
type shopSum struct {
	Shop       string
	Start, End time.Time
	Rank       int64
	Change     int64
	Sales      int64
	IDs        int64
}

type shopStats struct {
	Sales agg.Count
	IDs   agg.Sum[int64]
}

func (s *shopStats) add(x sale) { s.Sales.Add(); s.IDs.Add(x.ID) }

func summedJob(g *stream.Graph) error {
	rows := stream.Read(g, "sales", gen.Sequence(sales, saleOf, gen.Splits(1), gen.Rate(15_000)), stream.EventTime(func(s sale) time.Time { return s.At }, time.Second))
	byShop := stream.KeyBy(rows, func(s sale) string { return s.Shop })
	for name, w := range map[string]stream.Window{
		"early": stream.Tumbling(10 * time.Minute).Early(time.Minute), "sofar": stream.Cumulative(10*time.Minute, time.Minute), "hundreds": stream.Rows(700),
	} {
		sums := stream.Windowed(byShop, name, w, (*shopStats).add, agg.Merge[shopStats], func(p stream.Pane[string], s shopStats) shopSum {
			return shopSum{Shop: p.Key, Start: p.Start, End: p.End, Sales: s.Sales.Value(), IDs: s.IDs.Value()}
		})
		stream.Write(sums, name+" table", delta.Table(name, delta.Upsert("sales", "shop", "start", "end")))
	}
	best := stream.Top(byShop, "best", stream.Best(3, func(a, b sale) int { return cmp.Compare(b.ID%10_007, a.ID%10_007) }).In(stream.Tumbling(10*time.Minute)),
		func(p stream.Place[string], s sale) shopSum {
			return shopSum{Shop: p.Key, Start: p.Start, End: p.End, Rank: int64(p.Rank), Change: p.Change, IDs: s.ID}
		})
	stream.Write(best, "best table", delta.Table("best", delta.Upsert("change", "shop", "start", "rank")))
	return nil
}

// wantSums are the tables of summedJob, by walking over all sales.
func wantSums() map[string]map[string]shopSum {
	want := map[string]map[string]shopSum{"early": {}, "sofar": {}, "hundreds": {}, "best": {}}
	add := func(table, shop string, start, end time.Time, id int64) {
		k := fmt.Sprint(shop, start.Unix(), end.Unix(), 0)
		s := want[table][k]
		want[table][k] = shopSum{Shop: shop, Start: start, End: end, Sales: s.Sales + 1, IDs: s.IDs + id}
	}
	ranked := map[string][]sale{}
	for i := range int64(sales) {
		s := saleOf(i)
		start := s.At.Truncate(10 * time.Minute)
		add("early", s.Shop, start, start.Add(10*time.Minute), i)
		for end := s.At.Truncate(time.Minute).Add(time.Minute); !end.After(start.Add(10 * time.Minute)); end = end.Add(time.Minute) {
			add("sofar", s.Shop, start, end, i)
		}
		first := i/shops/700*700*shops + i%shops
		last := min(first+699*shops, sales-shops+i%shops)
		add("hundreds", s.Shop, saleOf(first).At, saleOf(last).At.Add(time.Microsecond), i)
		k := fmt.Sprint(s.Shop, start)
		ranked[k] = append(ranked[k], s)
	}
	for _, rows := range ranked {
		slices.SortFunc(rows, func(a, b sale) int { return cmp.Compare(b.ID%10_007, a.ID%10_007) })
		for i, s := range rows[:3] {
			start := s.At.Truncate(10 * time.Minute)
			end := start.Add(10 * time.Minute)
			want["best"][fmt.Sprint(s.Shop, start.Unix(), end.Unix(), i+1)] = shopSum{Shop: s.Shop, Start: start, End: end, Rank: int64(i + 1), IDs: s.ID}
		}
	}
	return want
}

// Windows and ranks that tell early what they have end up in tables as the whole input has
// them, over a restart of the cluster and at any parallelism.
func TestRunningResults(t *testing.T) {
	t.Parallel()
	want := wantSums()
	for _, parallelism := range testenv.Size([]int{4}, []int{1, 4}) {
		dir := overRestart(t, summedJob, parallelism)
		for name, want := range want {
			got := map[string]shopSum{}
			for row, err := range deltalake.Read[shopSum](t.Context(), tableOf(t, dir, name).Latest(), deltalake.ScanOptions{}) {
				if err != nil {
					t.Fatal(err)
				}
				row.Start, row.End, row.Change = row.Start.UTC(), row.End.UTC(), 0
				got[fmt.Sprint(row.Shop, row.Start.Unix(), row.End.Unix(), row.Rank)] = row
			}
			if !maps.Equal(got, want) {
				for k, w := range want {
					if got[k] != w {
						t.Errorf("parallelism %d: table %s has %+v, want %+v", parallelism, name, got[k], w)
						break
					}
				}
				t.Errorf("parallelism %d: table %s has %d rows, want %d", parallelism, name, len(got), len(want))
			}
		}
	}
}

// overRestart runs a job to its end, with a restart of the cluster after some checkpoints,
// and returns the folder with its tables.
func overRestart(t *testing.T, build Build, parallelism int) (dir string) {
	t.Helper()
	dir = t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	for _, done := range []func(jobmanager.Info) bool{
		func(i jobmanager.Info) bool { return len(i.Epochs) > 3 },
		func(i jobmanager.Info) bool { return i.Phase.Terminal() },
	} {
		runUntil(ctx, t, Options{Dir: dir, Log: testLog(t), Slots: 4, Jobs: map[string]Build{"job": build}}, "job", parallelism, done)
	}
	return dir
}
